// The keys of requests that change files. The daemon applies a request once, however often its key is repeated.

/** After this long, the same request is more likely a new action than another try. */
const RETRY_WINDOW_MS = 10 * 60_000;

/** newKey does without crypto.randomUUID, which a page lacks unless its connection is secure. */
export const newKey = () => crypto.getRandomValues(new Uint32Array(4)).join("-");

/**
 * isInDoubt reports whether a request may have taken effect although it has failed: no answer arrived, or one that
 * only asks for patience.
 * @param {unknown} error
 */
export const isInDoubt = (error) => [undefined, 429, 502, 503, 504].includes(/** @type {Failure} */ (error).status);

/** Keys gives a request that the user tries again the key that it had before. */
export class Keys {
  /** @type {Map<string, {key: string, until: number}>} by the text of the request */
  #inDoubt = new Map();

  /**
   * use calls send with the key for a request, and returns or throws what send does.
   * @template T
   * @param {string} request @param {(key: string) => Promise<T>} send
   */
  async use(request, send, now = Date.now) {
    const earlier = this.#inDoubt.get(request);
    const key = earlier && now() < earlier.until ? earlier.key : newKey();
    this.#inDoubt.delete(request);
    try {
      const answer = await send(key);
      // The user has moved on. If they delete a file, recover it and delete it again, the last must not count as a
      // repeat of the first.
      this.#inDoubt.clear();
      return answer;
    } catch (error) {
      if (isInDoubt(error)) this.#inDoubt.set(request, { key, until: now() + RETRY_WINDOW_MS });
      throw error;
    }
  }
}
