// Preact with htm templates, which need no build step. Interpolated values become text nodes or
// attribute values and are never parsed as HTML.
import { h } from "../third_party/preact.js";
import htm from "../third_party/htm.js";

export { h, render } from "../third_party/preact.js";
export { useEffect, useId, useLayoutEffect, useMemo, useRef, useState } from "../third_party/hooks.js";
export const html = htm.bind(h);
