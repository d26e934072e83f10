// A folder's deleted files.
import { Button, openDialog } from "../components/actions.js";
import { Badge, Card, Empty, Loaded } from "../components/basic.js";
import { BatchDialog } from "../components/batch.js";
import {
  EntryRow,
  EntryTable,
  keyOf,
  ListingNote,
  ListingPager,
  SelectionBar,
  useEntrySelection,
  useSearch,
} from "../components/entries.js";
import { recover } from "../components/restore.js";
import { useListing } from "../lib/listing.js";
import { display, itemOf, target } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { admin, canRestore, useChange } from "../lib/session.js";
import { html } from "../lib/view.js";

/** @param {import("./folder.js").PageProps} props */
export function Deleted({ folder: { name } }) {
  const canRecover = canRestore(name);
  const [search, searchBox] = useSearch();
  const pages = useListing(
    { target: target(name), deleted: true, recursive: true, search, sort: "time", descending: true },
    useChange(),
  );
  const selection = useEntrySelection(name, pages.data?.items ?? []);

  /** @param {Api.ListEntry} entry */
  function row(entry) {
    const item = itemOf(entry);
    const { path } = item;
    const label = display(path);
    const href =
      entry.kind === "directory"
        ? folderURL(name, "files", path, { rev: entry.deleted?.last_revision })
        : folderURL(name, "versions", path, { rev: entry.revision });
    const button = html`<${Button} aria-label="Recover ${label}" action=${() => recover(name, item)}>Recover<//>`;
    const select = canRecover && selection.checkbox(`Select ${label}`, [keyOf(item)]);
    return html`<${EntryRow} key=${path} entry=${entry} label=${label} href=${href} select=${select}>
      ${entry.purged ? html`<${Badge} label="Purged" />` : canRecover && button}
    <//>`;
  }
  /** @param {Api.BrowseResponse} page */
  function table({ items }) {
    if (items.length > 0)
      return html`<${EntryTable} event="Deleted" select=${canRecover && selection.pageCheckbox}>${items.map(row)}<//>`;
    return html`<${Empty} icon="trash" title=${search ? "No names match" : "No deleted files"}>
      Deleted files can be recovered here, wherever they were deleted.
    <//>`;
  }
  const recoverSelected = () =>
    openDialog(BatchDialog, {
      folder: name,
      operation: "undelete",
      items: selection.items,
      onDone: selection.deselectItems,
    });
  return html`<${Card} title="Deleted files" actions=${searchBox}>
      <${ListingNote} pages=${pages} />
      <${Loaded} from=${pages}>${table}<//>
      <${ListingPager} pages=${pages} />
    <//>
    <${SelectionBar} selection=${selection}>
      <button class="primary" aria-label="Recover selected" onClick=${recoverSelected}>Recover</button>
    <//>
    ${admin.value && html`<${admin.value.Purges} folder=${name} />`}`;
}
