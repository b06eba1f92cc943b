// The lab's page. It shows the lab's newest snapshot, and what the servers answered you.
import { SIGNED_IN, SIGNED_OUT, STEPS, WORDS } from "./tour.js";

const WAYS = ["sticky", "cluster", "storage"];
const NAMES = { sticky: "sticky session", cluster: "clustering", storage: "storage" };
const KINDS = { sticky: "sticky session", cluster: "clustered session", storage: "stored session" };
const SERVERS = ["a", "b", "c"];
const PLACES = [...SERVERS, "storage"];
const ALICE = { user: "alice", password: "wonderland" };

let lab; // the newest snapshot
let isSignedIn = false; // whether you signed in, and have not signed out
const cookies = {}; // the cookies that your browser sent last, by way
let home; // the server that knew you when you last asked with your sticky session
let expiresAt; // when your session ends if you do nothing
let token; // your newest token

const $ = (id) => document.getElementById(id);
const list = (words) => new Intl.ListFormat("en-GB").format(words);
const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);
const count = (number, thing) => `${number.toLocaleString("en")} ${thing}${number === 1 ? "" : "s"}`;
const clock = (ms) => new Date(ms).toLocaleTimeString("en-GB");
const short = (text) => `${text.slice(0, 6)}… (${text.length} characters)`;
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

function element(tag, text = "", className = "") {
  return Object.assign(document.createElement(tag), { textContent: text, className });
}

/** Sets a text only if it differs, so that screen readers do not read it again. */
function put(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// --- Requests ---

/** Sends a request through the balancer. `as` is "stranger", "thief" or "changed". A request with a token sends no cookie. */
async function ask(way, path = "session", { method = "GET", body, as, bearer } = {}) {
  const headers = {};
  if (body !== undefined) headers["Content-Type"] = "application/json";
  if (as) headers["lab-as"] = as;
  if (bearer) headers.Authorization = `Bearer ${bearer}`;
  const response = await fetch(`/${way}/api/${path}`, {
    method,
    headers,
    body: JSON.stringify(body),
    credentials: bearer ? "omit" : "same-origin",
  });
  const header = (name) => response.headers.get(`lab-${name}`)?.replaceAll("...", "…");
  const answer = {
    way,
    request: `${method} /${way}/api/${path}`,
    status: response.status,
    said: await response.json().catch(() => ({})),
    server: header("server"),
    ms: Number(header("us")) / 1000,
    credential: bearer ? `token ${short(bearer)}` : header("sent") ? `Cookie: ${header("sent")}` : "no cookie",
    set: header("set"),
  };
  if (!as && !bearer) {
    cookies[way] = header("sent");
    if (way === "sticky") home = answer.said.subject && answer.server;
    if (way === "cluster" && path === "session") expiresAt = answer.said.expires_at;
  }
  return answer;
}

/** Asks the lab for something that only it can do. */
async function act(path) {
  const response = await fetch(`/lab/${path}`, { method: "POST" });
  if (!response.ok) throw new Error(await response.text());
  return response.status === 204 ? null : response.json();
}

/** Asks in each way who you are. */
async function visit() {
  const [, ...answers] = await Promise.all(["cookie", ...WAYS].map((way) => ask(way)));
  return answers;
}

/** Signs you in wherever no server knows you, or anew everywhere. */
async function signIn({ anew = false } = {}) {
  const one = async (way) => {
    const isKnown = !anew && (await ask(way)).said.subject;
    return isKnown ? null : ask(way, "sign-in", { method: "POST", body: ALICE });
  };
  isSignedIn = true;
  return Promise.all([...WAYS, "cookie"].map(one));
}

async function signOut() {
  await Promise.all([...WAYS, "cookie"].map((way) => ask(way, "sign-out", { method: "POST" })));
  isSignedIn = false;
}

const read = (part) => JSON.parse(atob(part.replaceAll("-", "+").replaceAll("_", "/")));
const written = (claims) =>
  btoa(JSON.stringify(claims)).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");

/** Gets a token for your session, and signs you in first if need be. */
async function newToken() {
  await signIn();
  const { said } = await ask("cluster", "token", { method: "POST" });
  if (!said.access_token) throw new Error("There is no server that could give you a token. Start one first.");
  token = { text: said.access_token, endsAt: read(said.access_token.split(".")[1]).exp * 1000 };
  return token;
}

// --- What the last press did ---

function verdict({ status, said }) {
  if (said.subject) return `you are ${said.subject}`;
  if (status === 200) return "you are anonymous";
  return status === 401 ? "refused" : "cannot tell who you are";
}

/** Says in which ways the servers know you. */
function summary(answers) {
  const names = (holds) => answers.filter(holds).map(({ way }) => NAMES[way]);
  const known = names(({ said }) => said.subject);
  const strange = names(({ status, said }) => status === 200 && !said.subject);
  const silent = names(({ status }) => status !== 200);
  if (known.length === WAYS.length) return "All three ways know you.";
  if (strange.length === WAYS.length) return "None of the three ways knows you.";
  if (silent.length === WAYS.length) return "No server can answer you.";
  const sentence = (names, one, many) => (names.length ? capital(`${list(names)} ${names[1] ? many : one}.`) : "");
  const sentences = [
    sentence(known, "knows you", "know you"),
    sentence(strange, "does not know you", "do not know you"),
    sentence(silent, "cannot tell who you are", "cannot tell who you are"),
  ];
  return sentences.filter(Boolean).join(" ");
}

/** The line that shows a request and its answer. */
function line({ way, request, credential, server, ms, set, ...answer }) {
  const item = element("li");
  const by = server ? `server ${server.toUpperCase()}` : way === "cookie" ? "the lab" : "no server";
  item.append(
    `${request}, `,
    element("b", credential),
    element("span", ` → ${by}, ${ms.toFixed(1)} ms: `),
    element("strong", verdict(answer)),
  );
  if (set) item.append(", ", element("b", `Set-Cookie: ${set}`));
  return item;
}

/** Shows the result of a button in its own section, with the responses that prove it, and clears the others. */
function say(sentence, proof = [], section = $("card")) {
  const lines = proof.map((one) => (typeof one === "string" ? element("li", one) : line(one)));
  for (const other of document.querySelectorAll("main > section")) {
    put(other.querySelector(".said"), other === section ? sentence : "");
    other.querySelector(".wire").replaceChildren(...(other === section ? lines : []));
  }
}

let queue = Promise.resolve();

/** Works on the presses of a button in turn. `decide` says at once what a press means. */
function onPress(button, decide) {
  button.addEventListener("click", (event) => {
    // The second click of a double click would press what the first one changed.
    if (event.detail > 1) return;
    const work = decide();
    queue = queue.then(() => run(work, button.closest("section")));
  });
}

async function run(work, section) {
  try {
    const [sentence, proof] = await work();
    say(sentence, proof, section);
    await refresh();
  } catch (error) {
    say(error instanceof TypeError ? "The lab is not responding." : error.message, [], section);
  }
}

// --- The first table: where the sessions are ---

const cells = (row) => [...$(row).cells].slice(1);
const stateOf = (place) => (place === "storage" ? lab.storage.state : lab.servers[place]);
const nameOf = (place) => (place === "storage" ? "the storage" : `server ${place.toUpperCase()}`);
const isAllUp = () => PLACES.every((place) => stateOf(place) === "up");

function showPlace(place) {
  const state = stateOf(place);
  const row = $(place);
  const button = row.querySelector("button");
  const verb = state === "up" ? "Kill" : "Start";
  row.classList.toggle("down", state !== "up");
  const program = place === "storage" ? lab.storage.name : "";
  put(row.querySelector("small"), state === "up" ? program : state);
  put(button, verb);
  button.ariaLabel = `${verb} ${nameOf(place)}`;
  button.className = state === "up" ? "danger" : "quiet";
  WAYS.forEach((way, at) => showSessions(cells(place)[at], place, way));
}

/** Shows the sessions that a place keeps in one of the ways, or those that were lost with it. */
function showSessions(cell, place, way) {
  const { kept, lost, you_lost, last } = lab.ways[way];
  const isUp = Boolean(kept[place]);
  const all = isUp ? kept[place].sessions : (lost[place] ?? 0);
  const isYours = isUp ? kept[place].you : all > 0 && you_lost === place;
  const others = all - Number(isYours);

  let text = others ? `${isYours ? "and " : ""}${others}${isUp ? "" : " lost"}` : isYours && !isUp ? "lost" : "";
  if (all === 0) text = isUp ? "nobody" : "nothing lost";
  if (way === "storage" && isUp && place !== "storage") text = "asks the storage";
  if (way !== "storage" && place === "storage") text = "not needed";

  const [yours, words, unit, dots, answered] = cell.children;
  yours.hidden = !isYours;
  yours.firstElementChild.classList.toggle("lost", !isUp);
  put(words, text);
  unit.hidden = !isUp || others === 0;
  put(unit, isYours ? " more" : others === 1 ? " session" : " sessions");
  answered.hidden = !isUp || last !== place;
  while (dots.children.length < others) dots.append(element("i"));
  [...dots.children].forEach((dot, at) => (dot.className = `dot ${at >= others ? "none" : isUp ? "" : "lost"}`));
}

function showNumbers(way, at) {
  const { signed_in, of, kept, median_us, asked, failed } = lab.ways[way];
  const [number, total] = cells("signed-in")[at].children;
  if (number.textContent !== String(signed_in)) {
    const isStill = !number.textContent || matchMedia("(prefers-reduced-motion: reduce)").matches;
    number.textContent = signed_in;
    if (!isStill) number.animate([{ background: "var(--mark)" }, { background: "transparent" }], 600);
  }
  number.classList.toggle("bad", signed_in < of);
  put(total, ` of ${of}`);
  const keepers = Object.values(kept).filter((place) => place?.sessions);
  const bytes = keepers.reduce((sum, place) => sum + place.bytes, 0);
  const where = way === "storage" ? "" : ` on ${count(keepers.length, "server")}`;
  put(cells("takes")[at], median_us ? `${(median_us / 1000).toFixed(1)} ms` : "–");
  put(cells("failed")[at], `${failed.toLocaleString("en")} of ${asked.toLocaleString("en")}`);
  put(cells("kept")[at], bytes ? `${(bytes / 1000).toFixed(1)} KB${where}` : "nothing");
}

async function kill(place) {
  await act(place === "storage" ? "storage/kill" : `servers/${place}/kill`);
  const answers = isSignedIn ? await visit() : [];
  await refresh();
  const lost = WAYS.filter((way) => lab.ways[way].lost[place]).map((way) => count(lab.ways[way].lost[place], KINDS[way]));
  return [`${capital(nameOf(place))} was killed, and ${list(lost) || "no session"} with it. ${summary(answers)}`, answers];
}

/** Starts one place, or all, and signs you in again where you were signed out. */
async function start(place) {
  await act(place === "all" ? "start-all" : place === "storage" ? "storage/start" : `servers/${place}/start`);
  await refresh();
  const runs = place === "all" ? "Everything runs again." : `${capital(nameOf(place))} runs again.`;
  if (!isAllUp()) return [runs];
  if (isSignedIn) await signIn();
  return [`${runs} Visitors who were signed out sign in again.`];
}

async function measure() {
  const button = $("measure").querySelector("button");
  button.textContent = "Measuring…";
  try {
    const { rows } = await act("measure");
    const body = $("measure").parentElement;
    while (body.rows.length > 1) body.deleteRow(1);
    for (const { name, ...counts } of rows) {
      const row = body.insertRow();
      row.append(Object.assign(element("th", capital(name)), { scope: "row" }));
      row.append(...WAYS.map((way) => element("td", `${counts[way]} of 30`, counts[way] < 30 ? "bad" : "")));
    }
  } finally {
    button.textContent = "Measure all";
  }
  if (isSignedIn) await signIn();
  return ["Done. The last rows show how many of the 30 visitors were still signed in each time."];
}

// --- The second table: how a server knows who you are ---

/** Gives a row one cell for each column, in place of the text that explains its button. */
function addCells(row) {
  row.querySelector("td[colspan]")?.remove();
  for (const head of [...row.closest("table").tHead.rows[0].cells].slice(row.cells.length)) {
    const cell = row.insertCell();
    cell.dataset.head = head.firstChild.data;
    if (row.className === "place") cell.append($("place").content.cloneNode(true));
    if (row.id === "signed-in") cell.append(element("b", "", "big"), element("span"));
  }
}

function fill(row, texts, isBad = () => false) {
  addCells($(row));
  cells(row).forEach((cell, at) => {
    put(cell, texts[at]);
    cell.classList.toggle("bad", Boolean(isBad(at)));
  });
}

/** Shows your credentials. For one that you do not have, it says what it would be. */
function showCredentials() {
  const record = `your session${lab.you.record_bytes ? ` (${count(lab.you.record_bytes, "byte")})` : ", once you sign in"}`;
  const signed = `who you are, signed${token ? ` (${token.text.length} characters)` : ", once you get a token"}`;
  const isOver = token && token.endsAt < Date.now();
  const end = isOver ? "it has expired" : `at ${token ? clock(token.endsAt) : "a fixed time"}, whatever happens`;
  fill("browser-keeps", [
    cookies.cookie ?? "your name, once you sign in",
    cookies.cluster ?? "an id and a secret, once you sign in",
    signed,
    signed,
  ]);
  fill("server-keeps", ["nothing", record, "nothing", record]);
  fill("ends", [
    "when your browser drops it",
    `when you sign out, or ${expiresAt ? `at ${clock(expiresAt)} if you stay idle` : "after the idle timeout"}`,
    end,
    isOver ? end : token && !expiresAt ? "it has ended with the session" : "with the session",
  ]);
}

/** Asks with each of the four credentials, as somebody else would who has them. */
const askWithEach = (as, bearer) =>
  Promise.all([
    ask("cookie", "session", { as }),
    ask("cluster", "session", { as }),
    ask("cluster", "lab/token", { bearer }),
    ask("cluster", "me", { bearer }),
  ]);

async function changeLetter() {
  const [head, claims, signature] = (await newToken()).text.split(".");
  const forged = [head, written({ ...read(claims), sub: "blice" }), signature].join(".");
  const answers = await askWithEach("changed", forged);
  fill("changed", answers.map((answer) => capital(verdict(answer))), (at) => answers[at].said.subject);
  const believed = answers.filter(({ said }) => said.subject).length;
  return [`One letter of each was changed, as anybody can do. ${believed} of 4 were accepted.`, answers];
}

async function remember() {
  await signIn();
  const note = "x".repeat(5000);
  const isKept = async (way) => {
    await ask(way, "session/entries/note", { method: "PUT", body: note });
    return (await ask(way)).said.entries?.note === note;
  };
  const [byCookie, bySession] = [await isKept("cookie"), await isKept("cluster")];
  const session = bySession ? "The server keeps them" : "They are lost";
  fill("remembered", [byCookie ? "Your browser keeps them" : "Your browser drops them", session, "Nobody keeps them", session]);
  return ["The lab asked to remember 5,000 letters about you."];
}

let countdown; // asks each second whether the copied token still works

/** Copies what your browser keeps, signs you out, and tries the copies. */
async function steal() {
  const { text, endsAt } = await newToken();
  await act("steal");
  await signOut();
  const signedOut = performance.now();
  const answers = await askWithEach("thief", text);
  const out = `Out, ${Math.ceil(performance.now() - signedOut)} ms after you`;
  const left = () => `Still in, for ${Math.ceil((endsAt - Date.now()) / 1000)} s more`;
  const isIn = answers.map(({ said }) => Boolean(said.subject));
  fill("stolen", isIn.map((isIn, at) => (!isIn ? out : at === 0 ? "Still in, for good" : left())), (at) => isIn[at]);

  clearInterval(countdown);
  countdown = setInterval(async () => {
    const { status } = await ask("cluster", "lab/token", { bearer: text });
    const isOver = status === 401;
    put(cells("stolen")[2], isOver ? "Out: the token has expired" : left());
    cells("stolen")[2].classList.toggle("bad", !isOver);
    if (isOver) clearInterval(countdown);
  }, 1000);
  await visit();
  const heads = [...$("who").querySelectorAll("th[scope=col]")].map((head) => head.firstChild.data.toLowerCase());
  const names = list(heads.filter((_, at) => isIn[at])) || "nothing";
  return [`You are signed out. Still valid for a thief: ${names}.`, answers];
}

// --- The tour ---

let step = 0; // the one after the last is the card "You"
let phase = "ready"; // "working" once the button of the step was pressed, and then "done"
let here; // the server that keeps your sticky session, if it is up

const actions = {
  async askTwice() {
    const stranger = { as: "stranger" };
    const answers = [await ask("sticky", "session", stranger), await ask("sticky", "session", stranger)];
    const known = answers.filter(({ said }) => said.subject).length;
    return [["Neither server knows you.", "One server knows you.", "Both servers know you."][known], answers];
  },

  async signIn() {
    const [sticky] = await signIn({ anew: true });
    const answers = await visit();
    return [summary(answers), [sticky, answers[0]]];
  },

  async visitFiveTimes() {
    const servers = WAYS.map(() => []);
    const sentence = "These servers answered you:";
    const proof = () => WAYS.map((way, at) => `${capital(NAMES[way]).padEnd(16, "\u00a0")}${servers[at].join(" ")}`);
    for (let visits = 0; visits < 5; visits++) {
      if (visits > 0) await pause(300);
      (await visit()).forEach(({ server }, at) => servers[at].push(server?.toUpperCase() ?? "–"));
      say(sentence, proof());
    }
    return [sentence, proof()];
  },

  killHere: () => kill(here),

  async getToken() {
    const { text } = await newToken();
    const [head, claims, signature] = text.split(".");
    const proof = [JSON.stringify(read(head)), JSON.stringify(read(claims)), `Signature: ${signature}`];
    return [`Your token has ${text.length} characters. It is signed, but not secret. It says:`, proof];
  },

  steal,
};

/** Whether the button of this step can be pressed: from the third step on you have to be signed in. */
const isReady = () => step < 2 || Boolean(here);

function showCard() {
  here = lab.servers[home] === "up" ? home : undefined;
  const isTour = step < STEPS.length;
  const sign = $("sign");
  sign.hidden = $("words").hidden = isTour;
  put(sign, isSignedIn ? "Sign out" : "Sign in");
  if (phase === "done") put($("do"), "Next");
  if (phase !== "ready") return;

  const { title, text, button } = isTour ? STEPS[step] : isSignedIn ? SIGNED_IN : SIGNED_OUT;
  const withHere = (text) => text.replaceAll("{here}", here ? nameOf(here) : "one server");
  put($("number"), isTour ? `${step + 1} of ${STEPS.length}` : "");
  put($("title"), title);
  put($("text"), withHere(text));
  put($("do"), !isTour || isReady() ? withHere(button) : "Sign in as alice");
}

function go(to) {
  step = to;
  phase = "ready";
  say("");
  document.querySelectorAll("nav a").forEach((link, at) => (link.ariaCurrent = at === step ? "step" : null));
  $("card").after($(STEPS[step]?.table ?? "ways"));
  showCard();
}

/** Goes to the step that the address names. */
function goToHash() {
  const named = Number(location.hash.slice(1)) - 1;
  go(location.hash === "#you" ? STEPS.length : STEPS[named] ? named : 0);
}

async function pressCard() {
  if (step === STEPS.length) {
    const answers = await visit();
    return [summary(answers), answers];
  }
  if (phase === "done") {
    const result = isAllUp() ? [""] : await start("all");
    history.pushState(null, "", step + 1 < STEPS.length ? `#${step + 2}` : "#you");
    go(step + 1);
    return result;
  }
  if (!isReady()) {
    await signIn();
    return [summary(await visit())];
  }
  phase = "working";
  try {
    const result = await actions[STEPS[step].run]();
    phase = "done";
    return result;
  } finally {
    if (phase !== "done") phase = "ready";
  }
}

async function pressSign() {
  await (isSignedIn ? signOut() : signIn());
  const answers = await visit();
  return [summary(answers), answers];
}

// --- All together ---

function show(snapshot) {
  lab = snapshot;
  PLACES.forEach(showPlace);
  WAYS.forEach(showNumbers);
  $("storage").querySelector("button").hidden = Boolean(lab.storage.note);
  put($("storage-note"), lab.storage.note ?? "");
  put($("takes").querySelector("small"), `median of the last 100${lab.debug_build ? ", debug build" : ""}`);
  showCredentials();
  showCard();
}

async function refresh() {
  show(await (await fetch("/lab/state")).json());
}

function build() {
  document.querySelectorAll("tbody tr:not(:has(td))").forEach(addCells);
  cells("storage")[2].append(Object.assign(element("small"), { id: "storage-note" }));
  document.querySelectorAll("nav a").forEach((link, at) => (link.title = STEPS[at]?.title ?? "Visit the servers"));
  for (const [word, meaning] of WORDS) $("words").append(element("dt", word), element("dd", meaning));
  for (const place of PLACES) {
    onPress($(place).querySelector("button"), () => (stateOf(place) === "up" ? () => kill(place) : () => start(place)));
  }
  onPress($("changed").querySelector("button"), () => changeLetter);
  onPress($("remembered").querySelector("button"), () => remember);
  onPress($("stolen").querySelector("button"), () => steal);
  onPress($("do"), () => pressCard);
  onPress($("sign"), () => pressSign);
  $("measure").querySelector("button").addEventListener("click", () => run(measure, $("ways")));
}

/** Finds out how things stand when the page opens, or when the lab is back. */
async function arrive() {
  await refresh();
  isSignedIn = Boolean(lab.you.name) && (await visit()).some(({ said }) => said.subject);
}

build();
await arrive();
goToHash();
addEventListener("popstate", goToHash);

const events = new EventSource("/lab/events");
events.onmessage = ({ data }) => show(JSON.parse(data));
events.onerror = () => ($("gone").hidden = false);
events.onopen = () => {
  if ($("gone").hidden) return;
  $("gone").hidden = true;
  run(async () => [await arrive()]);
};
