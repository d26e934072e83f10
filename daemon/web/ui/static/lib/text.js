// Editing a text file without changing what the user did not touch. A textarea knows only "\n", and no byte order mark.

const BOM = "\uFEFF";

/**
 * decodeText keeps a byte order mark. It throws if saving the result would not give the same bytes.
 * @param {ArrayBuffer} content
 */
export function decodeText(content) {
  const refusal = "this file is not UTF-8 text, so editing it here would damage it. Download it to edit it";
  if (new Uint8Array(content).includes(0)) throw new Error(refusal);
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(content);
  } catch (cause) {
    throw new Error(refusal, { cause });
  }
}

/** @param {string} text */
const withoutMark = (text) => (text.startsWith(BOM) ? text.slice(1) : text);

/** @param {string} text */
export const toEditable = (text) => withoutMark(text).replace(/\r\n?/g, "\n");

/**
 * fromEditable reverses toEditable. A line that original has keeps its ending, and others end like the line above.
 * @param {string} edited @param {string} original
 */
export function fromEditable(edited, original) {
  const parts = withoutMark(original).split(/(\r\n?|\n)/); // Lines and their endings alternate.
  /** @type {Map<string, string[]>} The endings of equal lines, last first. */
  const endings = new Map();
  for (let i = parts.length - 3; i >= 0; i -= 2) {
    const known = endings.get(parts[i]) ?? [];
    known.push(parts[i + 1]);
    endings.set(parts[i], known);
  }

  const lines = edited.split("\n");
  let ending = parts[1] ?? "\n";
  let text = original.startsWith(BOM) ? BOM : "";
  for (const line of lines.slice(0, -1)) {
    ending = endings.get(line)?.pop() ?? ending;
    text += line + ending;
  }
  return text + lines.at(-1);
}
