// Sends the forms that have `data-passkey`: "create" and "get" run that ceremony, and "remove" none.
// A ceremony gets its challenge from ACTION/challenge, and posts its answer to ACTION.
"use strict";

const UNSUPPORTED = "This browser cannot use passkeys. Update it, or try another one.";
const OUTAGE = "The site is not available at the moment. Try again shortly.";

/** A minute less than the life of a challenge, which leaves time for a PIN or a fingerprint. */
const AUTOFILL_LIFETIME_MS = 4 * 60_000;

/** @type {Record<string, string>} The errors of the browser's prompt, by name. */
const PROMPT_ERRORS = {
  // Browsers do not tell these apart, so that a site cannot probe for passkeys.
  NotAllowedError: "The prompt was cancelled or timed out, or found no passkey. Try again.",
  InvalidStateError: "This device already has a passkey for your account. Use another device.",
  ConstraintError: "This device cannot store a passkey. Set up a screen lock, or use another device.",
  NotSupportedError: UNSUPPORTED,
  SecurityError: "Passkeys do not work at this address. Open the site at its usual one.",
};

/** An error whose message is written for the user. */
class Refusal extends Error {}

/** `true` while a form is being sent. A second request could cost the cookie of the first. */
let isBusy = false;

/** @type {AbortController | null} Set while autofill waits for the user to pick a passkey. */
let autofill = null;

addEventListener("submit", async (event) => {
  const form = /** @type {HTMLFormElement} */ (event.target);
  if (!form.dataset.passkey) return;
  event.preventDefault();
  if (isBusy) return;
  if (form.dataset.confirm && !confirm(form.dataset.confirm)) return;

  // A page can run only one ceremony at a time.
  autofill?.abort();
  setBusy(form, true);
  try {
    const answer = form.dataset.passkey === "remove" ? {} : await runCeremony(form, {});
    await finish(form, { ...Object.fromEntries(new FormData(form)), ...answer });
  } catch (error) {
    fail(form, error);
  }
});

// A challenge costs a stored session, and expires. So autofill asks for one only when the field
// gets the focus, and not for every visitor who looks at the page.
addEventListener("focusin", async (event) => {
  const field = /** @type {HTMLInputElement} */ (event.target);
  if (!field.form || !field.matches("[autocomplete~=webauthn]")) return;
  if (!(await window.PublicKeyCredential?.isConditionalMediationAvailable?.())) return;
  if (isBusy || autofill) return;

  // Browsers would offer the challenge for ever. After this, the next focus gets a new one.
  const controller = (autofill = new AbortController());
  setTimeout(() => controller.abort(), AUTOFILL_LIFETIME_MS);
  const { signal } = controller;

  // Until a passkey is picked, the user has asked for nothing, so a failure is not shown.
  const { form } = field;
  const answer = await runCeremony(form, { signal, mediation: "conditional" }).catch(() => null);
  autofill = null;
  if (!answer || isBusy) return;

  // The name is not sent: the user may have typed only its beginning before they picked a passkey.
  setBusy(form, true);
  await finish(form, answer).catch((error) => fail(form, error));
});

// After the back button, the page may be for somebody who is no longer signed in, or still busy.
addEventListener("pageshow", (event) => {
  if (event.persisted) location.reload();
});

// Only the browser knows the user's time zone.
addEventListener("DOMContentLoaded", () => {
  for (const time of document.querySelectorAll("time")) {
    const date = new Date(time.dateTime);
    time.textContent = date.toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
  }
});

/**
 * Gets a challenge, and returns the authenticator's answer.
 *
 * The binary fields are converted here: older browsers lack `parseRequestOptionsFromJSON`, and the
 * credentials of some password managers have no working `toJSON`.
 *
 * @param {HTMLFormElement} form
 * @param {CredentialRequestOptions} settings
 * @returns {Promise<object>}
 */
async function runCeremony(form, settings) {
  if (!window.PublicKeyCredential) throw new Refusal(UNSUPPORTED);

  const fields = Object.fromEntries(new FormData(form));
  const { id, options } = await post(`${form.action}/challenge`, fields, settings.signal);

  options.challenge = decode(options.challenge);
  const known = options.allowCredentials ?? options.excludeCredentials ?? [];
  for (const named of options.user ? [options.user, ...known] : known) {
    named.id = decode(named.id);
  }

  /** @type {any} */
  const credential =
    form.dataset.passkey === "create"
      ? await navigator.credentials.create({ publicKey: options })
      : await navigator.credentials.get({ publicKey: options, ...settings });

  /** @type {Record<string, string>} */
  const response = {};
  const parts = ["clientDataJSON", "attestationObject", "authenticatorData", "signature", "userHandle"];
  for (const name of parts) {
    if (credential.response[name]?.byteLength) response[name] = encode(credential.response[name]);
  }

  const rawId = encode(credential.rawId);
  return { id, credential: { id: rawId, rawId, type: credential.type, response } };
}

/**
 * Sends the answer, and opens the next page. The query has the page to return to.
 *
 * @param {HTMLFormElement} form
 * @param {object} answer
 * @returns {Promise<void>}
 */
async function finish(form, answer) {
  location.assign(await post(form.action + location.search, answer));
}

/**
 * @param {string} url
 * @param {object} body
 * @param {AbortSignal} [signal]
 * @returns {Promise<any>}
 */
async function post(url, body, signal) {
  const controller = new AbortController();
  signal?.addEventListener("abort", () => controller.abort());
  setTimeout(() => controller.abort(), 60_000);

  const response = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
    signal: controller.signal,
  }).catch(() => null);
  if (!response || response.status >= 500) throw new Refusal(OUTAGE);

  if (response.ok) {
    // The connection can still break before the body is complete.
    return response.json().catch(() => Promise.reject(new Refusal(OUTAGE)));
  }

  // A proxy's refusal is not JSON.
  const reply = await response.json().catch(() => ({}));
  if (reply.sign_in) {
    location.assign(reply.sign_in);
    throw new Refusal("Use your passkey first.");
  }
  // The response with the new cookie was lost. For a minute, the old one gets no challenge.
  if (reply.type === "urn:problem-type:session:superseded") {
    throw new Refusal("An earlier attempt was interrupted. Wait a minute, and reload the page.");
  }
  if (response.status === 429) throw new Refusal("Too many attempts. Try again in a few minutes.");
  if (response.status === 401) throw new Refusal("You are signed out. Reload the page to sign in.");
  throw new Refusal(reply.text ?? "That did not work. Reload the page, and try again.");
}

/**
 * @param {HTMLFormElement} form
 * @param {any} error
 * @returns {void}
 */
function fail(form, error) {
  setBusy(form, false);

  const known = error instanceof Refusal ? error.message : PROMPT_ERRORS[error.name];
  if (!known) console.error(error);

  // The focus brings the message into view. It also leaves the field, so autofill can begin again.
  const alert = /** @type {HTMLElement} */ (document.getElementById("error"));
  alert.textContent = known ?? "Your device could not use a passkey. Try again, or use another one.";
  alert.hidden = false;
  alert.focus();
}

/**
 * @param {HTMLFormElement} form
 * @param {boolean} value
 * @returns {void}
 */
function setBusy(form, value) {
  isBusy = value;
  form.setAttribute("aria-busy", String(value));

  // The messages are about an earlier attempt.
  for (const message of document.querySelectorAll("[role=alert]")) {
    message.setAttribute("hidden", "");
  }
}

/**
 * @param {string} base64url
 * @returns {Uint8Array}
 */
function decode(base64url) {
  const binary = atob(base64url.replaceAll("-", "+").replaceAll("_", "/"));
  return Uint8Array.from(binary, (character) => character.charCodeAt(0));
}

/**
 * @param {ArrayBuffer} bytes
 * @returns {string}
 */
function encode(bytes) {
  const base64 = btoa(String.fromCharCode(...new Uint8Array(bytes)));
  return base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}
