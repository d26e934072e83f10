// Carrying on after the server is lost: the offer, the confirmation, and then its shares and backups.
import { call } from "../lib/api.js";
import { spellsName } from "../lib/format.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { titleOf } from "../lib/session.js";
import { live, machineTitle } from "../lib/status.js";
import { html, useState } from "../lib/view.js";
import { Button, Dialog, openDialog } from "./actions.js";
import { Explained, Field, Loaded, Notice } from "./basic.js";
import { Problems, problemsAbout } from "./problems.js";
import { PublicDialog } from "./public.js";
import { RelayAdvice } from "./relay.js";
import { ResumePeople } from "./suspended.js";

const mayBeAway =
  "This machine may merely be away, as on a holiday. If so, do nothing: your changes are kept until it is back";

/**
 * LostMachine has the ways out while history waits for machines that are out of reach. Home offers them only after a
 * day, because most machines in this state are merely away from home.
 * @param {{status: import("../lib/status.js").Status}} props
 */
export function LostMachine({ status: { cluster, messages } }) {
  if (cluster.has_quorum || !messages.quorum_advice) return null;
  const awaited = cluster.reasons?.find(({ code }) => code === "voters_awaited")?.nodes ?? [];
  const missing = (cluster.nodes ?? []).filter(({ name }) => awaited.includes(name));
  const lost = missing.find(({ server }) => server) ?? missing[0];
  // A machine that turns this one away has probably recovered already, and a second recovery would split them.
  const isTurnedAway = cluster.nodes?.some(({ connection }) => connection?.cause?.code === "not_recognized");
  const carryOn = {
    op: "recover",
    lead: "if it is gone for good",
    label: `Carry on without ${machineTitle(lost?.name)}…`,
  };
  // A machine that was recovered from a backup has a new identity, so the others cannot tell that it is back.
  const joinAgain = { op: "join", lead: "if you have recovered a new server from a backup", label: "Join again…" };
  const actions = lost && !isTurnedAway ? [carryOn, joinAgain] : [joinAgain];
  return html`<${Explained} tone="info" message=${messages.quorum_advice.message} actions=${actions} />`;
}

/**
 * recovered waits until the node has restarted without the lost machine. Requests fail meanwhile.
 * @param {string} [lost]
 */
async function recovered(lost) {
  for (const deadline = Date.now() + 120_000; Date.now() < deadline;) {
    const status = await call("status").catch(() => null);
    if (status?.cluster.has_quorum && !status.cluster.nodes?.some(({ name }) => name === lost)) return;
    await new Promise((resolve) => setTimeout(resolve, 250));
  }
  throw new Error("this machine has not restarted yet; Home shows its progress");
}

export function RecoverDialog() {
  const [typed, setTyped] = useState("");
  const [stolen, setStolen] = useState(false);
  const preview = useLoad((signal) => call("recover", { dry_run: true }, signal));
  const lost = preview.data?.lost;
  const lostTitle = machineTitle(lost);
  async function recover() {
    const wasServer = live.value.status?.cluster.nodes?.some(({ name, server }) => server && name === lost);
    const result = { ...(await call("recover", { remove_others: stolen })), lost: lostTitle };
    await recovered(lost);
    openDialog(RecoveredDialog, { result, wasServer });
    return false;
  }
  /** @param {Api.LostBackup} remote */
  const mayBeNewer = ({ name, writer }) =>
    html`<p>
      If ${machineTitle(writer)} received files while it was alone, the backup ${name} may have them. You get them back
      when you reconnect it, in the last step.
    </p>`;
  /** @param {Api.RecoverResult} plan */
  const describe = ({ unreachable, following, suspended_shares, lost_folders, lost_remotes }) =>
    html`<p><strong>This machine cannot reach ${unreachable?.map(machineTitle).join(", ")}.</strong></p>
      <p>${mayBeAway}.</p>
      <p>
        Otherwise, first switch on every machine that still works. Files and older versions that only the unreachable
        machines have will be missing.
      </p>
      ${lost_folders && html`<p>No remaining machine syncs or stores these folders: ${lost_folders.map(titleOf).join(", ")}.</p>`}
      <label class="check">
        <input type="checkbox" checked=${stolen} onChange=${() => setStolen(!stolen)} />
        Could someone else have it? Lock ${lostTitle} out. Each of your other machines then needs a new invite.
      </label>
      ${following && !stolen && html`<p>These machines will follow by themselves: ${following.map(machineTitle).join(", ")}.</p>`}
      ${suspended_shares && html`<p>All shares will be suspended, and you can then resume each.</p>`}
      ${lost_remotes?.map(mayBeNewer)}
      <${Field}
        label="If ${lostTitle} is gone for good, type its name"
        value=${typed}
        onValue=${setTyped}
        required
        help=${typed && !confirmed ? `To go on, type “${lostTitle}”.` : undefined}
      />`;
  const confirmed = spellsName(typed, lost ?? "") || spellsName(typed, lostTitle);
  return html`<${Dialog}
    title="Is ${lostTitle || "a machine"} gone for good?"
    submit="Recover"
    danger
    action=${recover}
    disabled=${!confirmed}
  >
    <${Loaded} from=${preview}>${describe}<//>
  <//>`;
}

/** LockOutDialog is the way out when a stolen machine has removed this one, or keeps it from removing others. */
export function LockOutDialog() {
  const [typed, setTyped] = useState("");
  const preview = useLoad((signal) => call("recover", { remove_others: true, dry_run: true }, signal));
  async function lockOut() {
    const result = await call("recover", { remove_others: true });
    await recovered(result.others?.[0]);
    openDialog(RecoveredDialog, { result: { ...result, lost: "the other machines" } });
    return false;
  }
  /** @param {Api.RecoverResult} plan */
  const describe = ({ others, suspended_shares, lost_folders }) =>
    html`<p>
        <strong>This locks out ${others?.map(machineTitle).join(", ")}.</strong> Each then needs a new invite from this
        machine.
      </p>
      <p>Do this on one machine only. Files and older versions that only the others have will be missing.</p>
      ${lost_folders && html`<p>This machine does not sync or store these folders: ${lost_folders.map(titleOf).join(", ")}.</p>`}
      ${suspended_shares && html`<p>All shares will be suspended, and you can then resume each.</p>`}
      <${Field} label="If a machine was stolen, type “stolen”" value=${typed} onValue=${setTyped} required />`;
  const confirmed = typed.trim().toLowerCase() === "stolen";
  const title = "Lock out all other machines?";
  return html`<${Dialog} title=${title} submit="Lock them out" danger action=${lockOut} disabled=${!confirmed}>
    <${Loaded} from=${preview}>${describe}<//>
  <//>`;
}

/** @param {{result: Api.RecoverResult, wasServer?: boolean}} props */
function RecoveredDialog({ result, wasServer }) {
  const { status } = useStore(live);
  const comeBack = () => openDialog(RecoveredDialog, { result, wasServer });
  return html`<${Dialog} title="Carrying on without ${result.lost}">
    <p>Changes are added to history again.</p>
    ${
      result.others_removed
        ? html`<p>All other machines are locked out. Invite each one that you trust again, under Machines.</p>`
        : html`<p>If ${result.lost} comes back, it rejoins as an ordinary machine, and not as a server.</p>`
    }
    ${result.following && html`<p>Leave ${result.following.map(machineTitle).join(", ")} on, to follow within a minute.</p>`}
    ${wasServer && html`<p>When you have a new server, invite it under Machines, and say that it stays on.</p>`}
    <${RelayAdvice} name=${result.lost} reasons=${result.relay} />
    <${ResumeShares} formerURL=${result.public_url} next=${comeBack} />
    ${status && html`<${Problems} problems=${problemsAbout(status, "lost_backup")} next=${comeBack} />`}
  <//>`;
}

/**
 * LinksAreOff warns that resuming a link or a login is not enough, if the machine that served them is gone.
 * @param {{shares: Api.Shares, formerURL?: string, next: () => void}} props
 */
function LinksAreOff({ shares: { guests, served_by }, formerURL, next }) {
  const needsSite = guests?.some(({ kind }) => kind !== "guest");
  const devices = useLoad((signal) => call("devices", {}, signal)).data?.devices;
  const isMissed = needsSite || devices?.length;
  if (served_by || !isMissed) return null;
  const open = () => openDialog(PublicDialog, { next, onClose: next, formerURL });
  const turnOn = html`<button type="button" onClick=${open}>Turn on links…</button>`;
  return html`<${Notice} tone="warn" actions=${turnOn}>
    <strong>None of your machines serves links now.</strong>
    <p>
      Links, WebDAV logins and phones that you have handed out work again only if you turn on links with the same
      address as before${formerURL && html`, which was <strong>${formerURL}</strong>`}.
    </p>
  <//>`;
}

/**
 * ResumeShares lists the shares that a recovery has suspended. next reopens the dialog that it is in.
 * formerURL is where a lost machine served links.
 * @param {{formerURL?: string, next: () => void}} props
 */
export function ResumeShares({ formerURL, next }) {
  const shares = useLoad((signal) => call("shares", {}, signal));
  /** @param {Api.Guest} share */
  function shareRow({ folder, name, kind, write, upload_only }) {
    const resume = () => call("share/set", { folder, name, resume: true }).then(shares.reload);
    const rights = upload_only ? "upload to" : write ? "change" : "read";
    return html`<div class="inline" key="${folder}/${name}">
      <span class="push">The ${kind} <strong>${name}</strong> could ${rights} ${titleOf(folder)}.</span>
      <${Button} aria-label="Resume ${name} in ${titleOf(folder)}" action=${resume}>Resume<//>
    </div>`;
  }
  /** @param {Api.Shares} shares */
  function listShares({ guests }) {
    const suspended = (guests ?? []).filter(({ state, person }) => state === "suspended" && !person);
    if (suspended.length === 0) return null;
    return html`<p>These shares are suspended. Resume those that you still want, but none that you had revoked.</p>
      ${suspended.map(shareRow)}`;
  }
  return html`<${Loaded} from=${shares}>${listShares}<//>
    <${ResumePeople} />
    ${shares.data && html`<${LinksAreOff} shares=${shares.data} formerURL=${formerURL} next=${next} />`}`;
}
