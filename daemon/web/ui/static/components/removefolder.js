// Removing a folder from all machines.
import { call } from "../lib/api.js";
import { useLoad } from "../lib/hooks.js";
import { writtenName } from "../lib/person.js";
import { navigate } from "../lib/router.js";
import { titleOf } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Dialog, notify, notifyFailure, openDialog } from "./actions.js";
import { Loaded } from "./basic.js";
import { usePeople } from "./terms.js";

/** @param {{name: string}} props */
export function RemoveEverywhereButton({ name }) {
  const open = () => openDialog(RemoveEverywhereDialog, { name });
  return html`<button class="danger" onClick=${open}>Remove everywhere</button>`;
}

/** @param {Api.FolderRemoveResult} preview */
function Consequences({ path, private_to, person_title, guests }) {
  const people = usePeople();
  const losers = guests?.map((name) => writtenName(name, people));
  const stays = private_to
    ? `This is ${person_title ?? private_to}’s own folder, which is normally in no directory. Then none of its files stay.`
    : html`The files in its directory on each machine${path && html`, such as <code>${path}</code> here`}. They no
      longer sync.`;
  return html`<p><strong>What stays:</strong> ${stays}</p>
    <p>
      <strong>What is lost after 30 days:</strong> Its earlier versions and deleted files, and any files that no machine
      has in its directory. Until then, you can restore the folder under Activity.
    </p>
    ${losers && html`<p><strong>What ends now:</strong> The access of ${losers.join(", ")}, even if you restore the folder.</p>`}`;
}

/** @param {Api.FolderRemoveResult} preview */
const describe = (preview) => html`<${Consequences} ...${preview} />`;

/** @param {{name: string}} props */
export function RemoveEverywhereDialog({ name }) {
  const request = { name, everywhere: true };
  const preview = useLoad((signal) => call("folder/rm", { ...request, dry_run: true }, signal));
  async function remove() {
    const done = `Removed ${titleOf(name)} from all machines`; // The session may forget the title with the folder.
    const [warning] = (await call("folder/rm", request)).warnings ?? [];
    if (warning) notifyFailure({ ...warning, message: `${done}, but ${warning.message}` });
    else notify(done);
    navigate("#/");
  }
  return html`<${Dialog}
    title="Remove ${titleOf(name)} from all machines?"
    submit="Remove from all machines"
    danger
    disabled=${!preview.data}
    action=${remove}
  >
    <${Loaded} from=${preview}>${describe}<//>
  <//>`;
}
