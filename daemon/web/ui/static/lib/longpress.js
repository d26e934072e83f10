// A finger that rests on an element. Safari on a phone has no event for that.

const HOLD_MS = 450;

/** @type {"none" | "waiting" | "held"} */
let press = "none";
/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;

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
      press = event.pointerType !== "mouse" && event.isPrimary ? "waiting" : "none";
      timer = setTimeout(hold, HOLD_MS, event);
    },
    onPointerUp: release,
    onPointerCancel: release, // The finger has begun to scroll.
    onContextMenu: replaceDefault,
    onDragStart: replaceDefault,
    /** @param {TouchEvent} event */
    onTouchEnd(event) {
      if (press === "held" && event.cancelable) event.preventDefault();
      press = "none";
    },
  };
}
