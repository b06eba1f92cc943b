// The frame of the tour: going from step to step, pressing buttons, and saying what they did.
import { $, $$, capital, element, list, put } from "./lab/dom.js";
import { act } from "./lab/requests.js";
import { down, nameOf, onSnapshot, update } from "./lab/state.js";

/** @typedef {[fact: string, moral?: string]} Result what was measured, and what that teaches */

const STEPS = $$(".step");
/** The step in which things are killed. */
const COSTS = $("#costs");

let current = STEPS[0];

/** @returns {boolean} whether a button's work is under way */
export const isBusy = () => document.body.classList.contains("busy");

/**
 * Shows a result in a step, in place of the last one.
 * @param {HTMLElement} step
 * @param {Result} result
 * @param {"done" | "waiting" | "failed"} kind
 */
export function say(step, [fact, moral = ""], kind = "done") {
  $(".said", step).dataset.kind = fact ? kind : "";
  put($(".fact", step), fact);
  put($(".moral", step), moral);
}

/**
 * @param {Error} error
 * @returns {Result}
 */
export function failure(error) {
  // This is how `fetch` reports that nobody listens.
  return [error instanceof TypeError ? "The lab is not responding." : error.message];
}

/**
 * Makes a button do its work. Presses meanwhile, of any button, are dropped.
 * @param {HTMLElement} button
 * @param {() => Promise<Result>} work
 */
export function onPress(button, work) {
  button.addEventListener("click", (event) => {
    // The second click of a double click would undo or repeat quick work.
    if (event.detail > 1 || button.ariaDisabled === "true") return;
    run(button, work);
  });
}

/**
 * @param {HTMLElement} button
 * @param {() => Promise<Result>} work
 */
async function run(button, work) {
  if (isBusy()) return;
  const step = current;
  document.body.classList.add("busy");
  button.ariaBusy = "true";
  say(step, [""]);

  // On a phone, the picture is below the button.
  if (button.closest(".actions") && matchMedia("(max-width: 72rem)").matches) {
    button.closest(".actions").scrollIntoView();
  }

  try {
    const result = await work();
    await update();
    say(step, result);
    button.classList.add("done");
  } catch (error) {
    say(step, failure(error), "failed");
    $(".said", step).scrollIntoView({ block: "nearest" });
  } finally {
    document.body.classList.remove("busy");
    button.ariaBusy = null;
  }
}

/** @returns {Promise<Result>} */
async function startAll() {
  await act("start-all");
  return [""];
}

/** Names what is not running, except in the step whose pictures show it. */
function showDown() {
  const names = down().map(nameOf);
  $("#down").hidden = names.length === 0 || current === COSTS;
  put($("#down span"), capital(`${list(names)} ${names.length > 1 ? "are" : "is"} not running.`));
}

/** Shows the step that the address names. */
function go() {
  const named = location.hash === "#you" ? COSTS : STEPS[Number(location.hash.slice(1)) - 1];
  current = named ?? STEPS[0];

  STEPS.forEach((step, at) => {
    step.hidden = step !== current;
    $("#steps").children[at].ariaCurrent = step === current ? "step" : null;
  });
  document.title = `${$("h2", current).textContent} · Session lab`;
  showDown();
}

/**
 * @param {number} at the index of a step
 * @param {string} text
 * @param {string} className
 * @returns {HTMLElement}
 */
const link = (at, text, className) => Object.assign(element("a", text, className), { href: `#${at + 1}` });

/**
 * Gives a step its number, a place for results, and links to its neighbours.
 * @param {HTMLElement} step
 * @param {number} at
 */
function frame(step, at) {
  const title = $("h2", step);
  title.tabIndex = -1;
  title.before(element("p", `Step ${at + 1} of ${STEPS.length}`, "eyebrow"));

  const said = Object.assign(element("div", "", "said"), { role: "status" });
  said.append(element("p", "", "fact"), element("p", "", "moral"));

  const pager = element("div", "", "pager");
  if (at > 0) pager.append(link(at - 1, "Back", "back"));
  if (at + 1 < STEPS.length) pager.append(link(at + 1, "Next", "button quiet next"));
  step.append(said, pager);

  const entry = Object.assign(link(at, "", ""), { title: title.textContent });
  entry.append(element("b", String(at + 1)), element("span", ` ${step.dataset.name}`));
  $("#steps").append(entry);
}

export function build() {
  STEPS.forEach(frame);
  go();
  addEventListener("hashchange", () => {
    const hasLeftCosts = current === COSTS;
    go();
    scrollTo(0, 0);
    $("h2", current).focus({ preventScroll: true });

    // The other steps need what the reader has killed.
    if (hasLeftCosts && current !== COSTS && down().length > 0) {
      say(COSTS, [""]);
      run($("#start-all"), startAll);
    }
  });

  onPress($("#start-all"), startAll);
  onSnapshot(showDown);
}
