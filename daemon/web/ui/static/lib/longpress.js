// A finger that rests on an element. Safari on a phone has no event for that.

const HOLD_MS = 450;

/** @type {"none" | "waiting" | "held"} */
let press = "none";
/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;

// Lifting the finger can click. By then something else may be under it, such as the bar of the new selection.
addEventListener("click", swallowAfterHold, { capture: true });
addEventListener("pointerdown", () => (press = "none"), { capture: true });

/** @param {MouseEvent} event */
function swallowAfterHold(event) {
  const isFromKeyboard = event.detail === 0;
  if (press !== "held" || isFromKeyboard) return;
  press = "none";
  event.preventDefault();
  event.stopPropagation();
}

/**
 * onLongPress returns the listeners for an element. A long press calls action instead of clicking, dragging or opening
 * the browser's menu. A mouse is not affected.
 * @param {(event: Event) => void} action
 */
export function onLongPress(action) {
  /** @param {Event} event */
  function hold(event) {
    if (press !== "waiting") return;
    press = "held";
    action(event);
  }
  /** @param {Event} event */
  function replaceDefault(event) {
    if (press === "none") return;
    event.preventDefault();
    hold(event); // Android may decide before the timer that the press is long.
  }
  function release() {
    clearTimeout(timer);
    if (press === "waiting") press = "none";
  }
  return {
    /** @param {PointerEvent} event */
    onPointerDown(event) {
      clearTimeout(timer);
      if (event.pointerType === "mouse" || !event.isPrimary) return;
      press = "waiting";
      timer = setTimeout(hold, HOLD_MS, event);
    },
    onPointerUp: release,
    onPointerCancel: release, // The finger has begun to scroll.
    onContextMenu: replaceDefault,
    onDragStart: replaceDefault,
  };
}
