// One search over all folders.
import { Button } from "../components/actions.js";
import { Card, Empty, Icon, Loaded, PageHeader, Warning } from "../components/basic.js";
import { iconOf } from "../components/entries.js";
import { FileRow, nameOf, placeOf } from "../components/filerow.js";
import { Thumbnail } from "../components/photos.js";
import { recover } from "../components/restore.js";
import { call } from "../lib/api.js";
import { briefTime, bytes, count, number } from "../lib/format.js";
import { useDebounced, useLoad } from "../lib/hooks.js";
import { parentOf, pathOf, versionAt } from "../lib/path.js";
import { folderURL, navigate, searchURL } from "../lib/router.js";
import { folderNamed, session, useChange } from "../lib/session.js";
import { html, useLayoutEffect, useRef, useState } from "../lib/view.js";
import { isMedia } from "../preview/content.js";

const LIMIT = 200;

/** SearchBox leads to the search page. */
export function SearchBox() {
  const [text, setText] = useState("");
  return html`<${SearchField} text=${text} onText=${setText} onEnter=${() => navigate(searchURL(text))} />`;
}

/** @param {{text: string, onText: (text: string) => void, onEnter?: () => void, takesFocus?: boolean}} props */
function SearchField({ text, onText, onEnter, takesFocus }) {
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  useLayoutEffect(() => {
    if (takesFocus) input.current?.focus();
  }, []);
  /** @param {SubmitEvent} event */
  function onSubmit(event) {
    event.preventDefault();
    if (matchMedia("(pointer: coarse)").matches) input.current?.blur(); // The keyboard covers the results.
    onEnter?.();
  }
  /** @param {EventOn<HTMLInputElement>} event */
  const onInput = (event) => onText(event.target.value);
  return html`<form class="search-field" role="search" onSubmit=${onSubmit}>
    <${Icon} name="search" />
    <input
      ref=${input}
      type="search"
      aria-label="Search all files"
      placeholder="Search all files"
      enterkeyhint="search"
      autocapitalize="off"
      spellcheck=${false}
      value=${text}
      onInput=${onInput}
    />
  </form>`;
}

/** @param {{query: import("../lib/router.js").Query}} props */
export function Search({ query }) {
  const [text, setText] = useState(query.q ?? "");
  useLayoutEffect(() => setText(query.q ?? ""), [query]);
  const words = useDebounced(text.trim());
  /** @param {string} typed */
  function onText(typed) {
    setText(typed);
    history.replaceState(null, "", searchURL(typed)); // Back from a file returns to these results.
  }
  return html`<${PageHeader} title="Search" />
    <${SearchField} text=${text} onText=${onText} takesFocus=${!text} />
    ${words ? html`<${Results} words=${words} />` : html`<${Hints} />`}`;
}

function Hints() {
  const seesHistory = session.value?.folders.some((folder) => folder.history);
  return html`<${Card}>
    <${Empty} icon="search" title="Find a file by its name">
      <p>Type words in any order, or a pattern such as <code>*.pdf</code>.</p>
      ${seesHistory && html`<p>Deleted files and earlier names are found too.</p>`}
    <//>
  <//>`;
}

/** @param {{words: string}} props */
function Results({ words }) {
  const results = useLoad((signal) => call("find", { query: words, limit: LIMIT }, signal), words, useChange());
  /** @param {Api.Found} found */
  const row = (found) => html`<${Result} key="${found.folder}/${found.path}" found=${found} />`;
  /** @param {Api.FindResult} result */
  function list({ items }) {
    if (items.length > 0)
      return html`<ul aria-label="Results">
        ${items.map(row)}
      </ul>`;
    return html`<${Empty} icon="search" title="No names match">Try fewer words. The text in files is not searched.<//>`;
  }
  return html`<${Warning} text=${results.data?.notice} />
    <p class="muted" role="status">${results.data ? summary(results.data) : "Searching…"}</p>
    <${Card}><${Loaded} from=${results}>${list}<//><//>`;
}

/** @param {Api.FindResult} result */
function summary({ items, more }) {
  return more ? `The best ${number(items.length)} results. Add a word to find others.` : count(items.length, "result");
}

/** @param {{found: Api.Found}} props */
function Result({ found }) {
  const { folder, deleted } = found;
  const path = pathOf(found);
  const isDirectory = found.kind === "directory";
  const facts = [
    found.earlier_path && `Was called ${nameOf(pathOf(found, "earlier_path"))}`,
    deleted ? `Deleted ${briefTime(deleted.saved ?? deleted.time)}` : found.mtime && briefTime(found.mtime),
    found.kind === "file" && bytes(found.size),
  ];
  const bringBack = () => recover(folder, { id: found.id, path });
  const canRecover = deleted && folderNamed(folder)?.write;
  const hasPicture = found.kind === "file" && !deleted && isMedia(path);
  const thumbnail = html`<${Thumbnail} key="${found.size} ${found.mtime}" version=${versionAt(folder, path)} />`;
  return html`<${FileRow}
    picture=${hasPicture && thumbnail}
    icon=${deleted ? "trash" : iconOf(found)}
    tone=${deleted ? "neutral" : "info"}
    title=${nameOf(path)}
    href=${folderURL(folder, isDirectory ? "files" : "view", path, { rev: deleted?.last_revision })}
    place=${placeOf(folder, parentOf(path))}
    facts=${facts}
  >
    ${canRecover && html`<${Button} aria-label="Recover ${nameOf(path)}" action=${bringBack}>Recover<//>`}
  <//>`;
}
