// The page's side of share-worker.js.

const WORKER = "share-worker.js";
// This is the action of share_target in the manifest.
const SCOPE = "share-target";

/** acceptShares registers the worker. A browser that refuses that has no share sheet for pages either. */
export function acceptShares() {
  // Whatever this policy is given, it allows only one script.
  const policy = Reflect.get(window, "trustedTypes")?.createPolicy("share-worker", { createScriptURL: () => WORKER });
  navigator.serviceWorker?.register(policy?.createScriptURL("") ?? WORKER, { scope: SCOPE }).catch(() => {});
}

/**
 * takeShared returns the files of one share, once.
 * @param {string} id
 * @returns {Promise<File[]>}
 */
export async function takeShared(id) {
  const registration = await navigator.serviceWorker?.getRegistration(SCOPE);
  if (!registration?.active) return [];
  const { port1, port2 } = new MessageChannel();
  registration.active.postMessage(id, [port2]);
  return new Promise((resolve) => (port1.onmessage = (event) => resolve(event.data)));
}
