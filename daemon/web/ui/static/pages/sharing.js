// A folder's guests, links and logins or, if someone else shares it, the terms of that share.
import { Button, Dialog, notify, openDialog } from "../components/actions.js";
import { Badge, Card, Empty, Field, Icon, Loaded, Warning } from "../components/basic.js";
import { Command } from "../components/command.js";
import { LinkDialog, LoginDialog } from "../components/links.js";
import { PublicDialog, Serving } from "../components/public.js";
import { ResumeShareDialog } from "../components/remedies.js";
import { reportRevoked, RevokeShareDialog } from "../components/revoked.js";
import { readOrWrite, requestOf, ShareName, TermsFields, termsOf, usage } from "../components/terms.js";
import { call } from "../lib/api.js";
import { dateTime, revisionName } from "../lib/format.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { display, pathOf } from "../lib/path.js";
import { titleOf } from "../lib/session.js";
import { accessName, live } from "../lib/status.js";
import { html, useState } from "../lib/view.js";

/** @typedef {{folder: string, changed: () => void}} FolderProps */
/** @typedef {FolderProps & {guest: Api.Guest}} GuestProps */
/** @typedef {{title: string, add: string, dialog: (props: FolderProps) => Children, none: Children}} Section */

const REFRESH_MS = 3000;

/** @param {{folder: Api.FolderStatus}} props */
export function Sharing({ folder }) {
  return folder.share ? html`<${Terms} share=${folder.share} />` : html`<${Shares} folder=${folder.name} />`;
}

/** @param {{share: Api.AcceptedShare}} props */
function Terms({ share }) {
  const facts = [
    accessName(share),
    share.allow_hooks && "Hooks allowed",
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
        ${share.trusted ? "You trust the owner, so symbolic links, executable bits, hooks and Git directories are installed here." : "Symbolic links, executable bits, hooks and Git directories are not installed here, because they could run programs."}
      </p>
    </div>
  <//>`;
}

/**
 * sections describes the card for each kind of share.
 * @type {Record<string, Section>}
 */
const sections = {
  guest: {
    title: "Guests",
    add: "Invite a guest",
    dialog: AddDialog,
    none: html`<${Empty} icon="lock" title="No guests"
      >A guest gets this folder, and nothing of your other folders or of its past.<//
    >`,
  },
  link: {
    title: "Links",
    add: "Make a link",
    dialog: (props) => html`<${LinkDialog} path="" isDirectory ...${props} />`,
    none: html`<p class="padded muted">
      A link opens in any browser. To make one for a single file or subfolder, go to Files.
    </p>`,
  },
  login: {
    title: "WebDAV logins",
    add: "Add a login",
    dialog: LoginDialog,
    none: html`<p class="padded muted">
      A login lets a browser or a WebDAV app open this folder. To share only one subfolder, go to Files.
    </p>`,
  },
};

/** @param {{folder: string}} props */
function Shares({ folder }) {
  // Invitations and contact times are not part of the status, so the list is polled.
  const tick = Math.floor((useStore(live).status?.time ?? 0) / REFRESH_MS);
  const shares = useLoad((signal) => call("shares", { folder }, signal), folder, tick);
  const changed = shares.reload;
  const guests = shares.data?.guests ?? [];
  /** @param {[string, Section]} entry */
  function card([kind, { title, add, dialog, none }]) {
    const ofKind = guests.filter((guest) => guest.kind === kind);
    const rows = ofKind.map((guest) => html`<${GuestRow} key=${guest.name} guest=${guest} changed=${changed} />`);
    const button = html`<${Button}
      class=${kind === "guest" ? "primary" : ""}
      icon="plus"
      action=${() => openDialog(dialog, { folder, changed })}
      >${add}<//
    >`;
    return html`<${Card} title=${title} actions=${button}
      >${
        rows.length > 0
          ? html`<ul class="rows">
              ${rows}
            </ul>`
          : none
      }<//
    >`;
  }
  /** @param {Api.Shares} serving */
  function page(serving) {
    const needsSite = guests.some(({ kind }) => kind !== "guest");
    const site = needsSite && html`<${Serving} ...${serving} turnOn=${() => openDialog(PublicDialog)} />`;
    const devices = guests.filter(({ kind, person }) => kind === "device" && !person).map(({ name }) => name);
    const paired = html`<p>These <a href="#/machines">devices</a> can open it too: ${devices.join(", ")}.</p>`;
    const people = guests.filter(({ kind }) => kind === "person");
    return [
      people.length > 0 && html`<${PeopleCard} people=${people} />`,
      Object.entries(sections).map(card),
      devices.length > 0 && paired,
      site,
    ];
  }
  return html`<${Loaded} from=${shares}>${page}<//>`;
}

/** @param {{people: Api.Guest[]}} props */
function PeopleCard({ people }) {
  /** @param {Api.Guest} person */
  const row = (person) =>
    html`<li key=${person.name}>
      <span class="tile neutral"><${Icon} name="users" /></span>
      <div class="grow">
        <div class="inline">
          <bdi class="title">${person.label ?? person.name}</bdi
          >${person.state === "suspended" && html`<${Badge} ...${states.suspended} />`}
        </div>
        <p class="muted">${accessName(person)}, with old versions and deleted files</p>
      </div>
    </li>`;
  return html`<${Card} title="People" actions=${html`<a class="button" href="#/people">Change under People</a>`}>
    <ul class="rows">
      ${people.map(row)}
    </ul>
  <//>`;
}

/**
 * placeOf says what a link leads to.
 * @param {Api.Guest} share
 */
function placeOf({ path, revision, gone }) {
  if (gone) return "No longer works, because its file or folder has been deleted";
  const name = path
    ? display(pathOf(typeof path === "string" ? { path } : { path_b64: path.b64 }))
    : "The whole folder";
  return revision ? `${name}, as of ${revisionName(revision)}` : name;
}

/** @type {Record<string, string>} */
const kindIcons = { guest: "laptop", link: "link", login: "lock" };

/** @type {Record<string, {tone: string, label: string} | undefined>} */
const states = {
  invited: { tone: "info", label: "Invited" },
  expired: { tone: "warn", label: "Expired" },
  left: { tone: "warn", label: "Left" },
  suspended: { tone: "warn", label: "Suspended" },
};

/** @param {{guest: Api.Guest, changed: () => void}} props */
function GuestRow({ guest, changed }) {
  const { folder, name, kind, state, accepted, online } = guest;
  const presence = online ? { tone: "good", label: "Online" } : { label: "Offline" };
  const badge = states[guest.left ? "left" : state] ?? (kind === "guest" && presence);
  const facts = [
    (kind === "link" || guest.path || guest.gone) && placeOf(guest),
    guest.device && `Made by ${guest.device}`,
    guest.upload_only ? "Upload only" : accessName(guest),
    guest.allow_hooks && "Hooks allowed",
    (guest.write || guest.used > 0) && usage(guest),
    guest.expires && `Until ${dateTime(guest.expires)}`,
    state === "invited" && guest.accept_by && `Can accept until ${dateTime(guest.accept_by)}`,
    !online && guest.last_contact && `Last contact ${dateTime(guest.last_contact)}`,
  ];
  const whySuspended = guest.replaced
    ? "What it showed may have been replaced by something else. Resume it only if all that is there now may be shared."
    : `A recovery, a machine's removal or a lost device suspended it. Resume it only if you know this ${kind}.`;
  async function resume() {
    if (guest.replaced) return openDialog(ResumeShareDialog, { folder, name, changed });
    const after = await call("share/set", { folder, name, resume: true });
    if (after.state === "suspended") {
      const first = after.person
        ? `the folders of ${after.person_title ?? after.person}, under People`
        : `the device ${after.device}, under Machines`;
      throw new Error(`first resume ${first}`);
    }
    notify(`Resumed the share with ${name}`);
    changed();
  }
  /** @param {(props: GuestProps) => Children} dialog */
  const open = (dialog) => () => openDialog(dialog, { folder, guest, changed });
  return html`<li>
    <span class="tile neutral"><${Icon} name=${kindIcons[kind]} /></span>
    <div class="grow">
      <div class="inline"><${ShareName} ...${guest} />${badge && html`<${Badge} ...${badge} />`}</div>
      <p class="muted">${facts.filter(Boolean).join(" · ")}</p>
      ${state === "suspended" && html`<p class="muted">${whySuspended}</p>`}
      ${
        state === "suspended" &&
        kind === "guest" &&
        html`<p class="muted">
          If all your machines have new addresses, revoke it and invite the guest again instead. Its files stay.
        </p>`
      }
      ${guest.left && html`<p>This guest has left. Choose Revoke to end its access.</p>`}
      ${guest.needs_quota && html`<p>This guest has files waiting for quota. Choose Change to allow more.</p>`}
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

/**
 * AddDialog invites a new guest, or replaces the invitation of guest.
 * @param {FolderProps & {guest?: Api.Guest}} props
 */
function AddDialog({ folder, guest, changed }) {
  const [name, setName] = useState(guest?.label ?? guest?.name ?? "");
  const [terms, setTerms] = useState(termsOf(guest));
  const [invitation, setInvitation] = useState(/** @type {Api.ShareInvitation | null} */ (null));
  async function add() {
    setInvitation(await call("share/add", { folder, name, ...requestOf(terms) }));
    changed();
    return false;
  }
  const form = html`<p>
      The guest will see the files that ${titleOf(folder)} has now, all later versions, and the names and addresses of
      your machines. It will not see your other folders, earlier versions, or files that are already deleted.
    </p>
    <${Field}
      label="Guest's name"
      placeholder="alice"
      required
      value=${name}
      onValue=${setName}
      help="Its changes appear under this name."
    />
    <${TermsFields} terms=${terms} onTerms=${setTerms} />`;
  return html`<${Dialog} title="Share ${titleOf(folder)}" submit=${!invitation && "Create invitation"} action=${add}>
    ${invitation ? html`<${Invitation} ...${invitation} />` : form}
  <//>`;
}

/** @param {Api.ShareInvitation & {accept_by: string}} props */
function Invitation({ name, token, accept_by, replaced, notice = "" }) {
  return html`<p>
      Send this to ${name}, who installs and opens Lockstep, chooses <strong>Accept a share</strong>, and pastes it:
    </p>
    <${Command} text=${token} />
    <${Warning} text=${notice} />
    <p class="muted">
      Send it privately. It works once, until${" "}
      ${dateTime(accept_by)}.${replaced && " The earlier invitation no longer works."}
    </p>`;
}

/** @param {GuestProps} props */
function ChangeDialog({ folder, guest, changed }) {
  const before = termsOf(guest);
  const [terms, setTerms] = useState(before);
  /** @param {keyof typeof terms} key */
  const edited = (key) => terms[key] !== before[key];
  async function save() {
    // The fields round their values, so send only those that were edited.
    const { write, allow_hooks, quota, expires } = requestOf(terms);
    const result = await call("share/set", {
      folder,
      name: guest.name,
      ...(edited("access") && { write }),
      ...((edited("access") || edited("hooks")) && { allow_hooks }),
      ...(edited("quota") && { quota }),
      ...(edited("expires") && { expires, never_expires: !expires }),
    });
    changed();
    return reportRevoked(`Changed the share with ${guest.name}`, result);
  }
  return html`<${Dialog}
    title="Share with ${guest.name}"
    submit="Save"
    action=${save}
    disabled=${JSON.stringify(terms) === JSON.stringify(before)}
  >
    <${TermsFields}
      terms=${terms}
      onTerms=${setTerms}
      choices=${guest.kind === "link" || guest.upload_only ? null : readOrWrite}
    />
  <//>`;
}

/** @param {GuestProps} props */
function RevokeDialog({ folder, guest: { name, kind, accepted }, changed }) {
  if (kind !== "guest")
    return html`<${RevokeShareDialog} ...${{ folder, name, changed }} label="the ${kind} ${name}" />`;
  async function revoke() {
    const result = await call("share/rm", { folder, name });
    changed();
    return reportRevoked(`Stopped sharing ${titleOf(folder)} with ${name}`, result);
  }
  return html`<${Dialog}
    title="Stop sharing ${titleOf(folder)} with ${name}?"
    submit="Stop sharing"
    danger
    action=${revoke}
  >
    <p>
      ${accepted ? "The guest keeps the files that it has, and its changes stay in your history." : "The invitation stops working."}
    </p>
  <//>`;
}
