// Runs in the sandboxed frame, which has no origin and no network. So this module and the renderers cannot import
// by URL, and ask the page around the frame for each file. See host.js for the other side.

/**
 * What the frame can say to the page. The bytes of an asset come back on the port that is sent along.
 * @typedef {{asset?: string, shown?: true, failure?: string, height?: number, link?: string}} Message
 */

/** Host is the frame's only way out. Names are relative to the directory of the static files. */
export class Host {
  /** @param {MessagePort} port */
  constructor(port) {
    this.port = port;
  }

  /** @param {Message} message */
  tell(message) {
    this.port.postMessage(message);
  }

  /**
   * @param {string} name
   * @returns {Promise<ArrayBuffer>}
   */
  read(name) {
    return new Promise((resolve, reject) => {
      const { port1, port2 } = new MessageChannel();
      port1.onmessage = ({ data }) => {
        port1.close();
        if (data) resolve(data);
        else reject(Object.assign(new Error(`cannot load ${name}`), { name: "AssetError" }));
      };
      this.port.postMessage({ asset: name }, [port2]);
    });
  }

  /** @param {string} name */
  async import(name) {
    const code = new Blob([await this.read(name)], { type: "text/javascript" });
    return import(URL.createObjectURL(code));
  }

  /** @param {string} name */
  async addStyle(name) {
    const href = URL.createObjectURL(new Blob([await this.read(name)], { type: "text/css" }));
    await new Promise((onload, onerror) => {
      document.head.append(Object.assign(document.createElement("link"), { rel: "stylesheet", href, onload, onerror }));
    });
  }
}

/**
 * @param {MessagePort} port
 * @param {"pdf" | "markdown"} kind
 * @param {ArrayBuffer} content
 */
export async function start(port, kind, content) {
  const host = new Host(port);
  addEventListener("click", (event) => {
    const link = /** @type {Element} */ (event.target).closest("a")?.getAttribute("href");
    if (link == null) return;
    event.preventDefault();
    host.tell({ link });
  });
  try {
    const [{ render }] = await Promise.all([host.import(`preview/${kind}.js`), host.addStyle("preview/frame.css")]);
    await render(host, content);
    host.tell({ shown: true });
  } catch (error) {
    host.tell({ failure: /** @type {Error} */ (error).name ?? "Error" });
  }
}
