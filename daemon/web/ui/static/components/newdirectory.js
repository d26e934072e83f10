// The question before a directory is created. A mistyped path would otherwise become an empty folder that is in sync.
import { call } from "../lib/api.js";
import { html, useLayoutEffect, useRef, useState } from "../lib/view.js";
import { Checkbox, Notice } from "./basic.js";

/**
 * useNewDirectory returns a question for a form. The form's action first calls mayUse, which returns false if the user
 * must answer that. There is no question if typed is empty, or is the path that the page has suggested.
 * @param {string} typed @param {string} [suggested]
 */
export function useNewDirectory(typed, suggested) {
  const [found, setFound] = useState(/** @type {{typed: string, path: string, agreed: boolean} | null} */ (null));
  const missing = found?.typed === typed ? found : null; // An answer holds for one path only.

  async function mayUse() {
    if (!typed || typed === suggested || missing?.agreed) return true;
    const { path, missing: isMissing } = await call("directory", { path: typed });
    setFound(isMissing ? { typed, path, agreed: false } : null);
    return !isMissing;
  }

  /** @param {boolean} agreed */
  const answer = (agreed) => setFound(missing && { ...missing, agreed });
  return { mayUse, question: missing && html`<${Question} ...${missing} answer=${answer} />` };
}

/** @param {{path: string, agreed: boolean, answer: (agreed: boolean) => void}} props */
function Question({ path, agreed, answer }) {
  // In a long form, the question could be out of view, and the button would then seem to do nothing.
  const ref = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => ref.current?.scrollIntoView({ block: "nearest" }), []);
  return html`<div ref=${ref}>
    <${Notice} tone="warn" role="alert">
      <p><code>${path}</code> does not exist. Check its spelling, and that its disk is connected.</p>
      <${Checkbox} required value=${agreed} onValue=${answer}>Create it as a new directory<//>
    <//>
  </div>`;
}
