// Helpers for the scripts of served pages.
/* global home */
/* exported utf8, toHex, toBase64, fromBase64, canonical, notice, postJson, fetchPage, whileBusy, inputIn, codeOf, timestamp, repost */

/** @param {string} text */
const utf8 = (text) => new TextEncoder().encode(text);
/** @param {Uint8Array} bytes */
const toHex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
/** @param {Uint8Array} bytes */
const toBase64 = (bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
/** @param {string} text Base64 in either alphabet. */
const fromBase64 = (text) =>
  Uint8Array.from(atob(text.replace(/-/g, "+").replace(/_/g, "/")), (char) => char.charCodeAt(0));

/**
 * Canonical JSON (RFC 8785).
 * @param {unknown} value
 * @returns {string}
 */
function canonical(value) {
  if (Array.isArray(value)) return `[${value.map(canonical)}]`;
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  const fields = Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1));
  return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${canonical(field)}`)}}`;
}

/**
 * @param {ParentNode} parent
 * @param {string} selector
 */
const inputIn = (parent, selector) => /** @type {HTMLInputElement | null} */ (parent.querySelector(selector));

/**
 * @param {"good" | "bad" | "plain"} tone
 * @param {string} text
 */
const notice = (tone, text) =>
  Object.assign(document.createElement("p"), { className: `notice ${tone}`, textContent: text });

const NO_ANSWER = "The server did not answer. Check your connection, then try again.";
const LOGGED_OUT = "Your login has ended. Log in again in another tab, then retry here.";

/**
 * Posts JSON or a form's fields to this server, which answers in JSON. A refusal becomes an error with a message for the user.
 * @param {string} path
 * @param {string | URLSearchParams} body
 */
async function postJson(path, body) {
  const headers = typeof body === "string" ? { "content-type": "application/json" } : undefined;
  const response = await fetch(home + path, { method: "POST", headers, body }).catch(() => {
    throw new Error(NO_ANSWER);
  });
  const answer = await response.json().catch(() => null);
  if (response.ok && answer) return answer;
  const isLoggedOut = answer?.code?.startsWith("access.token-");
  const message = isLoggedOut
    ? LOGGED_OUT
    : `The server refused: ${answer?.detail ?? `status ${response.status}`}.${answer?.hint ? ` ${answer.hint}.` : ""}`;
  throw new Error(message, { cause: answer?.code });
}

/**
 * Loads another page of this server. The security policy forbids parsing HTML from text, but allows requesting a document.
 * @param {string} url
 * @returns {Promise<Document>}
 */
const fetchPage = (url) => new Promise((resolve, reject) => {
  const request = new XMLHttpRequest();
  request.open("GET", url);
  request.responseType = "document";
  request.addEventListener("loadend", () => {
    if (request.status === 200 && request.responseXML) resolve(request.responseXML);
    else reject(new Error(request.status === 401 ? LOGGED_OUT : NO_ANSWER));
  });
  request.send();
});

/**
 * The server's code for a refusal that `postJson` threw.
 * @param {unknown} error
 */
const codeOf = (error) => (error instanceof Error ? String(error.cause) : "");

/** @param {number} micros */
const timestamp = (micros) =>
  `${new Date(Math.floor(micros / 1000)).toISOString().slice(0, 23)}${String(micros % 1000).padStart(3, "0")}Z`;

/**
 * Posts fields to a page of this server, as a form would.
 * @param {string} path
 * @param {Iterable<[string, string]>} fields
 */
function repost(path, fields) {
  const form = Object.assign(document.createElement("form"), { method: "post", action: home + path });
  for (const [name, value] of fields) form.append(Object.assign(document.createElement("input"), { type: "hidden", name, value }));
  document.body.append(form);
  form.submit();
}

/**
 * Runs one task at a time for a part of the page, and shows a failure in that part's alert.
 * @param {Element} part
 * @param {() => Promise<unknown>} task
 */
async function whileBusy(part, task) {
  // Disabling the button instead would lose the keyboard focus.
  if (part.ariaBusy) return;
  part.ariaBusy = "true";
  const alert = part.querySelector(":scope > [role=alert]");
  alert?.replaceChildren();
  try {
    await task();
  } catch (error) {
    alert?.append(notice("bad", error instanceof Error ? error.message : String(error)));
    alert?.scrollIntoView({ block: "nearest" });
  } finally {
    part.ariaBusy = null;
  }
}
