// The service worker for Android's share sheet. Its scope is the share target's URL alone, so it sees no request of
// the app or of a link. It has no token, stores nothing and uploads nothing: any site can post to a share target, so
// it only hands the files to a page, which asks the user.

const HOLD_MS = 120_000;

/**
 * TypeScript cannot mix its types for workers with those for pages.
 * @typedef {object} FetchEvent
 * @property {Request} request
 * @property {(response: Promise<Response>) => void} respondWith
 * @property {(work: Promise<unknown>) => void} waitUntil
 */

/** @type {Map<string, File[]>} The files that no page has asked for yet. */
const held = new Map();

/** @param {Request} request @param {string} id */
async function receive(request, id) {
  const form = await request.formData().catch(() => new FormData()); // The page says that nothing has come.
  const files = form.getAll("files").filter((value) => value instanceof File);
  const named = files.filter((file) => file.name);
  held.set(id, named);
  return Response.redirect(`./#/shared?id=${id}`, 303);
}

addEventListener("fetch", (plainEvent) => {
  const event = /** @type {Event & FetchEvent} */ (plainEvent);
  if (event.request.method !== "POST") return;
  const id = crypto.randomUUID();
  const response = receive(event.request, id);
  event.respondWith(response);
  // The browser stops an idle worker, which would lose the files.
  const expiry = response.then(() => new Promise((resolve) => setTimeout(resolve, HOLD_MS)));
  event.waitUntil(expiry.then(() => held.delete(id)));
});

addEventListener("message", ({ data: id, ports: [reply] }) => {
  reply.postMessage(held.get(id) ?? []);
  held.delete(id);
});
