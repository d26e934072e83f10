import { useEffect, useLayoutEffect, useRef, useState } from "./view.js";

/**
 * @template T
 * @typedef {{data?: T, error?: Failure, reload: () => void}} Load
 */

/**
 * @template T
 * @typedef {Load<T> & {cursors: any[], number: number, previous: (() => void) | null, next: (() => void) | null}} Pages
 */

/**
 * Store holds a value shared between components, which read it with useStore.
 * @template T
 */
export class Store extends EventTarget {
  /** @param {T} value */
  constructor(value) {
    super();
    this.value = value;
  }

  /** @param {T} value */
  set(value) {
    this.value = value;
    this.dispatchEvent(new Event("change"));
  }
}

/**
 * @template T
 * @param {Store<T>} store
 */
export function useStore(store) {
  const [, setValue] = useState(store.value);
  useLayoutEffect(() => {
    const update = () => setValue(store.value);
    store.addEventListener("change", update);
    return () => store.removeEventListener("change", update);
  }, [store]);
  return store.value;
}

/** connections counts the times that the daemon has become reachable. */
export const connections = new Store(0);

/**
 * useLoad calls load(abortSignal) and returns {data, error, reload}. A change of key discards the
 * result. A change of version refreshes it in the background, with one request at a time. A load
 * that failed is repeated after a reconnection.
 * @template T
 * @param {(signal: AbortSignal) => Promise<T>} load
 * @param {unknown} key
 * @param {unknown} version
 * @returns {Load<T>}
 */
export function useLoad(load, key = "", version = 0) {
  const id = JSON.stringify(key);
  /** @typedef {{id?: string, version?: unknown, attempt?: number, data?: T, error?: Failure}} Result */
  const [result, setResult] = useState(/** @type {Result} */ ({}));
  const [attempt, setAttempt] = useState(0);
  const reload = () => setAttempt((n) => n + 1);
  useEffect(() => {
    const controller = new AbortController();
    /** @param {{data?: T, error?: Failure}} outcome */
    const finish = (outcome) => controller.signal.aborted || setResult({ id, version, attempt, ...outcome });
    load(controller.signal).then(
      (data) => finish({ data }),
      (error) => finish({ error }),
    );
    return () => controller.abort();
  }, [id, attempt]);
  useEffect(() => {
    if (result.id === id && result.attempt === attempt && result.version !== version) reload();
  }, [result, version]);
  const connection = useStore(connections);
  useEffect(() => {
    if (result.error) reload();
  }, [connection]);
  return result.id === id ? { data: result.data, error: result.error, reload } : { reload };
}

/**
 * usePages is like useLoad for a paged list, and holds one page at a time. load(cursor, abortSignal)
 * returns {items, next}, where next is the following page's cursor, if there is one.
 * @template {{next?: unknown}} T
 * @param {(cursor: any, signal: AbortSignal) => Promise<T>} load
 * @param {unknown} [key]
 * @param {unknown} [version]
 * @returns {Pages<T>}
 */
export function usePages(load, key, version) {
  const id = JSON.stringify(key);
  const [position, setPosition] = useState({ id, cursors: /** @type {unknown[]} */ ([]) });
  const cursors = position.id === id ? position.cursors : [];
  const page = useLoad((signal) => load(cursors.at(-1), signal), [id, cursors.at(-1)], version);
  return {
    ...page,
    cursors,
    number: cursors.length + 1,
    previous: cursors.length > 0 ? () => setPosition({ id, cursors: cursors.slice(0, -1) }) : null,
    next: page.data?.next ? () => setPosition({ id, cursors: [...cursors, page.data?.next] }) : null,
  };
}

/**
 * useAction tracks an async function. run ignores calls while an earlier one is in progress.
 * @template {unknown[]} Args
 * @param {(...args: Args) => unknown} action
 */
export function useAction(action) {
  const [state, setState] = useState(/** @type {{busy: boolean, error?: Failure}} */ ({ busy: false }));
  const running = useRef(false);
  /** @param {Args} args */
  async function run(...args) {
    if (running.current) return;
    running.current = true;
    setState({ busy: true });
    try {
      await action(...args);
      setState({ busy: false });
    } catch (error) {
      setState({ busy: false, error: /** @type {Failure} */ (error) });
    }
    running.current = false;
  }
  return { ...state, run };
}

/**
 * useDebounced returns value once it has stopped changing.
 * @template T
 * @param {T} value
 */
export function useDebounced(value) {
  const [stable, setStable] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setStable(value), 200);
    return () => clearTimeout(timer);
  }, [value]);
  return stable;
}
