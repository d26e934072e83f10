/** Turns lets only so many tasks run at a time. The others wait in the order of their arrival. */
export class Turns {
  /** @type {Set<() => void>} what starts each task that waits */
  #waiting = new Set();
  #free;

  /** @param {number} atOnce */
  constructor(atOnce) {
    this.#free = atOnce;
  }

  /**
   * run returns the task's result. If the signal is aborted before the task's turn, it fails and never calls the task.
   * @template T
   * @param {() => Promise<T>} task
   * @param {AbortSignal} signal
   */
  async run(task, signal) {
    signal.throwIfAborted();
    if (this.#free > 0) this.#free--;
    else await this.#wait(signal);
    try {
      return await task();
    } finally {
      this.#passOn();
    }
  }

  /**
   * @param {AbortSignal} signal
   * @returns {Promise<void>}
   */
  #wait(signal) {
    return new Promise((start, fail) => {
      this.#waiting.add(start);
      signal.addEventListener("abort", () => {
        this.#waiting.delete(start);
        fail(signal.reason);
      });
    });
  }

  #passOn() {
    const [startNext] = this.#waiting;
    if (!startNext) {
      this.#free++;
      return;
    }
    this.#waiting.delete(startNext);
    startNext();
  }
}
