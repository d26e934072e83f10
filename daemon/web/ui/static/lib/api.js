import { Store } from "./hooks.js";
import { Keys } from "./keys.js";

// The token is in local storage rather than a cookie, because browsers send cookies to every port
// of a host. The key includes the path, because a proxy can serve several nodes from one origin.
// A paired browser also has a copy; see cookies.js.
const tokenKey = `lockstep-token:${location.pathname}`;
const endedKey = `lockstep-ended:${location.pathname}`;

export const token = new Store(localStorage.getItem(tokenKey));
addEventListener("storage", () => token.set(localStorage.getItem(tokenKey)));

// While this page ends or replaces its token, a poll may be refused before the answer arrives. That is no news.
let isEndingToken = false;

/** The operations that change files, and take a key. */
const keyed = ["change", "arrange", "undo", "undelete", "rollback"];
const keys = new Keys();

/** The pauses before a change that got no answer is sent again. */
const REPEAT_AFTER_MS = [250, 1000, 2000];

/**
 * call sends an API request. It throws an Error with the HTTP status, code, hint and paths of the API's error.
 * A change to files gets a key unless it has one, so that it takes effect once, however often it is sent.
 * @template {Api.Name} N
 * @param {N} operation
 * @param {Api.RequestOf<N>} [request]
 * @param {AbortSignal} [signal]
 * @returns {Promise<Api.ResponseOf<N>>}
 */
export function call(operation, request, signal, bearer = token.value) {
  const fields = /** @type {{dry_run?: boolean}} */ (request ?? {});
  if (!keyed.includes(operation) || fields.dry_run) return send(operation, fields, signal, bearer);
  return keys.use(JSON.stringify([bearer, operation, fields]), (key) =>
    untilAnswered(() => send(operation, { key, ...fields }, signal, bearer)),
  );
}

/**
 * untilAnswered repeats a change a few times while no answer arrives.
 * @template T
 * @param {() => Promise<T>} attempt
 */
async function untilAnswered(attempt) {
  for (let repeats = 0; ; repeats++) {
    try {
      return await attempt();
    } catch (error) {
      const failure = /** @type {Failure} */ (error);
      if (failure.status) throw error;
      failure.hint = "the change may have been made. It is safe to try again";
      if (repeats === REPEAT_AFTER_MS.length) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, REPEAT_AFTER_MS[repeats]));
  }
}

/** @param {string} operation @param {object} request @param {AbortSignal | undefined} signal @param {string | null} bearer */
async function send(operation, request, signal, bearer) {
  let response, body;
  try {
    response = await fetch(`api/v1/${operation}`, {
      method: "POST",
      headers: { "Content-Type": "application/json", Authorization: `Bearer ${bearer}` },
      body: JSON.stringify(request),
      // Under the site's policy, no-referrer, some browsers hide the Origin that the server checks.
      referrerPolicy: "same-origin",
      signal,
    });
    body = await response.json();
  } catch (cause) {
    throw new Error("Lockstep cannot be reached", { cause });
  }
  if (response.status === 401 && bearer && bearer === token.value && !isEndingToken) {
    localStorage.setItem(endedKey, bearer);
    forgetToken();
  }
  if (!response.ok) throw Object.assign(new Error(), body, { status: response.status });
  return body;
}

/**
 * isNotSetUp reports whether an error comes from a machine that belongs to no cluster.
 * @param {Failure} error
 */
export const isNotSetUp = (error) => error.cause?.code === "not_set_up";

/**
 * signIn accepts a login URL or a token. An invalid one does not replace the current token.
 * @param {string} text
 */
export async function signIn(text) {
  const params = new URLSearchParams(text.split("#")[1]);
  let candidate = params.get("token") ?? text.trim();
  const code = params.get("code");
  if (code) candidate = (await call("login", { code }, undefined, "")).token;
  await call("status", {}, undefined, candidate).catch((error) => {
    if (!isNotSetUp(error)) throw error;
  });
  keepToken(candidate);
}

/** @param {string} accepted */
export function keepToken(accepted) {
  forgetRefusedToken();
  localStorage.setItem(tokenKey, accepted);
  token.set(accepted);
}

/** replaceToken signs out every browser but this one. */
export async function replaceToken() {
  isEndingToken = true;
  try {
    keepToken((await call("sign-out-others")).token);
  } finally {
    isEndingToken = false;
  }
}

/**
 * endToken has the server refuse the token from now on, and returns its warnings. Call forgetToken afterwards.
 * @returns {Promise<Api.SiteWarning[]>}
 */
export async function endToken() {
  isEndingToken = true;
  try {
    return (await call("sign-out", {}, AbortSignal.timeout(30_000))).warnings ?? [];
  } catch (error) {
    // An earlier attempt may have worked, although its answer was lost. A paused token could be resumed.
    const { status, cause } = /** @type {Failure} */ (error);
    if (status === 401 && cause?.code !== "owner_suspended") return [];
    throw error;
  } finally {
    isEndingToken = false;
  }
}

/** refusedToken returns the token whose refusal ended the last sign-in. It works again if it was only suspended. */
export const refusedToken = () => localStorage.getItem(endedKey);
export const forgetRefusedToken = () => localStorage.removeItem(endedKey);

export function forgetToken() {
  localStorage.removeItem(tokenKey);
  token.set(null);
}

/**
 * download saves a version, given as {target, rev}, through the browser's download manager. A directory needs zip-
 * link.
 * @param {Api.RequestOf<"zip-link">} version
 * @param {"link" | "zip-link"} operation
 */
export async function download(version, operation = "link") {
  const { url } = await call(operation, version);
  Object.assign(document.createElement("a"), { href: url, download: "" }).click();
}
