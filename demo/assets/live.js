// The live part of the panel. All pages also work without this script.
"use strict";

(() => {
  const MAX_EVENTS = 12;

  // Reloads a page that the browser restored from its cache, because its content may be out of date.
  addEventListener("pageshow", (event) => {
    if (event.persisted) location.reload();
  });

  // In the cart every click counts, so keep it from the script against double clicks.
  document.addEventListener("submit", (event) => {
    if (event.target.matches("[action='/cart']")) event.stopPropagation();
  });

  const panel = document.querySelector("aside.panel[data-live]");
  const details = document.getElementById("session-details");
  const list = document.getElementById("happenings");
  const hint = document.getElementById("happenings-hint");
  if (!panel || !details || !list || !("EventSource" in window)) return;

  const say = (text, over) => {
    const item = document.createElement("li");
    const at = document.createElement("span");
    at.textContent = new Date().toLocaleTimeString();
    item.append(at, text);
    item.className = over ? "new over" : "new";
    list.prepend(item);
    hint.textContent = "";
    while (list.children.length > MAX_EVENTS) list.lastElementChild.remove();
  };

  const source = new EventSource("/live");
  source.addEventListener("session", (event) => {
    const fragment = new DOMParser().parseFromString(event.data, "text/html");
    details.replaceChildren(...fragment.body.childNodes);
  });
  source.addEventListener("happened", (event) => say(event.data, false));
  source.addEventListener("ended", (event) => {
    source.close();
    say(event.data, true);
    document.getElementById("session-record")?.remove();
    const link = document.createElement("a");
    link.href = location.pathname;
    link.textContent = "Reload the page";
    hint.append(link);
  });
  addEventListener("pagehide", () => source.close());
})();
