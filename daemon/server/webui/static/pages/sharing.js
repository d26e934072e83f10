// A folder's guests or, if someone else shares it, the terms of that share.
import { Button, Dialog, notify, openDialog } from "../components/actions.js";
import { Badge, Card, Empty, Field, Icon, Loaded, Notice, Sentence } from "../components/basic.js";
import { Command } from "../components/command.js";
import { call } from "../lib/api.js";
import { bytes, dateTime, inputTime } from "../lib/format.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { accessName, live } from "../lib/status.js";
import { html, useState } from "../lib/view.js";

const REFRESH_MS = 3000;
const GIB = 2 ** 30;

export function Sharing({ folder }) {
  return folder.share ? html`<${Terms} share=${folder.share} />` : html`<${Guests} folder=${folder.name} />`;
}

const usage = ({ used, quota }) => (quota ? `${bytes(used)} of ${bytes(quota)} used` : `${bytes(used)} added`);

function Terms({ share }) {
  const facts = [
    accessName(share),
    share.write && usage(share),
    share.expires && `Until ${dateTime(share.expires)}`,
    share.state === "connected" ? "Connected" : share.last_contact && `Last contact ${dateTime(share.last_contact)}`,
  ];
  return html`<${Card} title="Shared by ${share.owner}">
    <div class="stack padded">
      <p class="muted">${facts.filter(Boolean).join(" · ")}</p>
      <p>
        ${share.write ? `Your changes appear under the name ${share.guest}.` : "Your changes stay on this machine."}
        ${" "}The owner sees nothing of your other folders.
      </p>
      <p>
        ${share.trusted ? "You trust the owner, so symbolic links, executable bits and Git directories are installed here." : "Symbolic links, executable bits and Git directories are not installed here, because they could run programs."}
      </p>
    </div>
  <//>`;
}

function Guests({ folder }) {
  // Invitations and contact times are not part of the status, so the list is polled.
  const tick = Math.floor(useStore(live).status.time / REFRESH_MS);
  const shares = useLoad((signal) => call("shares", { folder }, signal), folder, tick);
  const changed = shares.reload;
  const add = html`<${Button} class="primary" icon="plus" action=${() => openDialog(AddDialog, { folder, changed })}>Invite a guest<//>`;
  function list({ guests }) {
    if (guests.length === 0) {
      return html`<${Empty} icon="lock" title="Not shared with anyone"
        >A guest gets this folder, and nothing of your other folders or of its past.<//
      >`;
    }
    return html`<ul class="rows">
      ${guests.map((guest) => html`<${GuestRow} key=${guest.name} guest=${guest} changed=${changed} />`)}
    </ul>`;
  }
  return html`<${Card} title="Guests" actions=${add}><${Loaded} from=${shares}>${list}<//><//>`;
}

const states = {
  invited: { tone: "info", label: "Invited" },
  expired: { tone: "warn", label: "Expired" },
  suspended: { tone: "warn", label: "Suspended" },
};

function GuestRow({ guest, changed }) {
  const { folder, name, state, accepted, online } = guest;
  const badge = states[state] ?? (online ? { tone: "good", label: "Online" } : { label: "Offline" });
  const facts = [
    accessName(guest),
    (guest.write || guest.used > 0) && usage(guest),
    guest.expires && `Until ${dateTime(guest.expires)}`,
    state === "invited" && `Can accept until ${dateTime(guest.accept_by)}`,
    !online && guest.last_contact && `Last contact ${dateTime(guest.last_contact)}`,
  ];
  async function resume() {
    await call("share/set", { folder, name, resume: true });
    notify(`Resumed the share with ${name}`);
    changed();
  }
  const open = (dialog) => () => openDialog(dialog, { folder, guest, changed });
  return html`<li>
    <span class="tile neutral"><${Icon} name="link" /></span>
    <div class="grow">
      <div class="inline"><span class="title">${name}</span><${Badge} ...${badge} /></div>
      <p class="muted">${facts.filter(Boolean).join(" · ")}</p>
      ${state === "suspended" && html`<p class="muted">A recovery or a machine's removal suspended it. Resume it only if you know this guest.</p>`}
    </div>
    <div class="inline">
      ${state === "suspended" && html`<${Button} aria-label="Resume ${name}" action=${resume}>Resume<//>`}
      ${
        accepted
          ? html`<button aria-label="Change ${name}" onClick=${open(ChangeDialog)}>Change</button>`
          : html`<button aria-label="New invitation for ${name}" onClick=${open(AddDialog)}>New invitation</button>`
      }
      <button class="danger" aria-label="Revoke ${name}" onClick=${open(RevokeDialog)}>Revoke</button>
    </div>
  </li>`;
}

// termsOf returns the values of TermsFields for a guest, or the defaults.
const termsOf = (guest) => ({
  access: guest?.write ? "write" : "read",
  quota: guest?.quota ? `${Number((guest.quota / GIB).toPrecision(4))}` : "",
  expires: guest?.expires ? inputTime(guest.expires) : "",
});

// requestOf is the inverse of termsOf.
const requestOf = ({ access, quota, expires }) => ({
  write: access === "write",
  quota: Math.ceil(Number(quota) * GIB),
  expires: expires ? new Date(expires).toISOString() : undefined,
});

function TermsFields({ terms, onTerms }) {
  const control = (key) => ({ value: terms[key], onValue: (value) => onTerms({ ...terms, [key]: value }) });
  return html`<${Field} label="Access" options=${{ read: "Read only", write: "Read and write" }} ...${control("access")} />
    ${terms.access === "write" && html`<${Field} label="Quota in GiB" type="number" min="0.000000001" max="1000000" step="any" placeholder="No limit" ...${control("quota")} help="It counts all that the guest ever adds, because history keeps it." />`}
    <${Field} label="Share ends" type="datetime-local" max="2200-01-01T00:00" ...${control("expires")} help="Leave it empty to share until you revoke it." />`;
}

// AddDialog invites a new guest, or replaces the invitation of guest.
function AddDialog({ folder, guest, changed }) {
  const [name, setName] = useState(guest?.name ?? "");
  const [terms, setTerms] = useState(termsOf(guest));
  const [invitation, setInvitation] = useState(null);
  async function add() {
    setInvitation(await call("share/add", { folder, name: name.trim().toLowerCase(), ...requestOf(terms) }));
    changed();
    return false;
  }
  const form = html`<p>
      The guest will see the files that ${folder} has now, all later versions, and the names and addresses of your
      machines. It will not see your other folders, earlier versions, or files that are already deleted.
    </p>
    <${Field} label="Guest's name" placeholder="alice" required value=${name} onValue=${setName} help="Its changes appear under this name. Use letters, digits and hyphens." />
    <${TermsFields} terms=${terms} onTerms=${setTerms} />`;
  return html`<${Dialog} title="Share ${folder}" submit=${!invitation && "Create invitation"} action=${add}>
    ${invitation ? html`<${Invitation} ...${invitation} />` : form}
  <//>`;
}

function Invitation({ folder, name, token, accept_by, replaced, notice }) {
  return html`<p>Send this to ${name}, who installs Lockstep and runs it:</p>
    <${Command} text="lockstep share accept ${token} ~/${folder}" />
    <p>Or they run <code>lockstep ui</code>, choose Accept a share, and paste it there.</p>
    ${notice && html`<${Notice} tone="warn"><${Sentence} text=${notice} /><//>`}
    <p class="muted">
      Send it privately. It works once, until ${dateTime(accept_by)}.${replaced && " The earlier invitation no longer works."}
    </p>`;
}

function ChangeDialog({ folder, guest, changed }) {
  const before = termsOf(guest);
  const [terms, setTerms] = useState(before);
  const edited = (key) => terms[key] !== before[key];
  async function save() {
    // The fields round their values, so send only those that were edited.
    const { write, quota, expires } = requestOf(terms);
    await call("share/set", {
      folder,
      name: guest.name,
      ...(edited("access") && { write }),
      ...(edited("quota") && { quota }),
      ...(edited("expires") && { expires, never_expires: !expires }),
    });
    notify(`Changed the share with ${guest.name}`);
    changed();
  }
  return html`<${Dialog} title="Share with ${guest.name}" submit="Save" action=${save} disabled=${!Object.keys(terms).some(edited)}>
    <${TermsFields} terms=${terms} onTerms=${setTerms} />
  <//>`;
}

function RevokeDialog({ folder, guest: { name, accepted }, changed }) {
  async function revoke() {
    await call("share/rm", { folder, name });
    notify(`Stopped sharing ${folder} with ${name}`);
    changed();
  }
  return html`<${Dialog} title="Stop sharing ${folder} with ${name}?" submit="Stop sharing" danger action=${revoke}>
    <p>${accepted ? "The guest keeps the files that it has, and its changes stay in your history." : "The invitation stops working."}</p>
  <//>`;
}
