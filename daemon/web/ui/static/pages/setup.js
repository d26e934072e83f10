// The page of a machine that belongs to no cluster, and the dialog that takes it out of one.
import { AcceptShareDialog, InvitationField, invitationIn } from "../components/acceptshare.js";
import { Dialog, Form, notify, openDialog } from "../components/actions.js";
import { AutostartField, startAutomatically, useAutostart } from "../components/autostart.js";
import { VolumeWarning } from "../components/addfolder.js";
import { Card, ErrorNotice, Field, Loaded, Notice } from "../components/basic.js";
import { beginFirstSteps } from "../components/firststeps.js";
import { FromBackupDialog, useBackupRecovery } from "../components/frombackup.js";
import { tokenIn } from "../components/invites.js";
import { LostSite } from "../components/public.js";
import { unawareNotice } from "../components/revoked.js";
import { becomeServer, StaysOnField } from "../components/server.js";
import { usePeople } from "../components/terms.js";
import { call } from "../lib/api.js";
import { spellsName } from "../lib/format.js";
import { Store, useAction, useLoad, useStore } from "../lib/hooks.js";
import { writtenName } from "../lib/person.js";
import { navigate } from "../lib/router.js";
import { inContainer, site, titleOf } from "../lib/session.js";
import { live } from "../lib/status.js";
import { html, useEffect, useState } from "../lib/view.js";

/** @typedef {{isServer: boolean, startsAutomatically: boolean}} Answers They are applied once the machine is set up. */

// The tab stores the answers while it follows a recovery from a backup, which is long enough for a reload.
const RECOVERY_ANSWERS = "lockstep-recovery-answers";

/** @returns {Answers | null} */
const storedAnswers = () => JSON.parse(sessionStorage.getItem(RECOVERY_ANSWERS) ?? "null");

/**
 * settingUp keeps the set-up page open until a machine that has joined knows the cluster's folders, and until the
 * answers for a recovery are applied.
 */
export const settingUp = new Store(storedAnswers() !== null);

// departure is the result of leaving a cluster in this tab.
const departure = new Store(/** @type {Api.LeaveResult | null} */ (null));

export function SetUp() {
  const [way, setWay] = useState("begin");
  const [invite, setInvite] = useState("");
  const [typedName, setName] = useState("");
  // A container's host name is a random number.
  const defaultName = inContainer() && way !== "recover" ? "nas" : "";
  const name = typedName.trim() || defaultName;
  const [staysOnAnswer, setStaysOn] = useState(storedAnswers()?.isServer);
  // A machine that is managed from another one is a server, and a recovery usually replaces one.
  const isRemote = Boolean(site.value.on_network);
  const beginsServer = isRemote && way === "begin";
  const staysOn = beginsServer || (staysOnAnswer ?? (isRemote || way === "recover"));
  const [automatic, setAutomatic] = useState(true);
  const [submitted, setSubmitted] = useState(false);
  const autostart = useAutostart().data;
  const offersAutostart = !inContainer() && autostart?.state === "off" && autostart.can_change;
  const answers = { isServer: staysOn, startsAutomatically: Boolean(offersAutostart && automatic) };
  const left = useStore(departure);
  const recovery = useBackupRecovery();
  const followEarlierRecovery = useAction(async () => {
    const stored = storedAnswers();
    try {
      const earlier = await call("setup/progress");
      const endedDuringReload = stored && earlier.recovered;
      if (!earlier.running && !earlier.failure && !endedDuringReload) return;
      setWay("recover");
      await finishRecovery(stored ?? answers);
    } finally {
      sessionStorage.removeItem(RECOVERY_ANSWERS);
      if (stored) settingUp.set(false);
    }
  });
  useEffect(() => {
    document.title = "Set up · Lockstep";
    followEarlierRecovery.run(); // A recovery goes on while the page is closed.
  }, []);

  /**
   * finish waits until create has set the machine up, applies the user's other answers, and leaves this page.
   * @template Result
   * @param {() => Promise<Result>} create
   * @param {Answers} answers
   */
  async function finish(create, { isServer, startsAutomatically }) {
    navigate("#/"); // Later, this would close the dialog.
    settingUp.set(true);
    try {
      const result = await create();
      // If the machine cannot catch up, Home says why.
      const knownAs = (await call("status", { linearizable: true }).catch(() => null))?.node.name ?? "";
      const isNumbered = /-\d{1,3}$/.test(knownAs) && !spellsName(name, knownAs); // Another machine has the name.
      if (name && isNumbered) notify(`This machine is known as ${knownAs}`);
      if (isServer) await becomeServer();
      // This comes second, because a server must start without a login.
      if (startsAutomatically) await startAutomatically();
      if (isRemote) beginFirstSteps();
      live.set({ ...live.value, needsSetUp: false });
      departure.set(null);
      return result;
    } finally {
      settingUp.set(false);
    }
  }

  /** @param {Answers} given */
  async function finishRecovery(given) {
    sessionStorage.setItem(RECOVERY_ANSWERS, JSON.stringify(given));
    try {
      openDialog(FromBackupDialog, await finish(recovery.follow, given));
    } finally {
      sessionStorage.removeItem(RECOVERY_ANSWERS);
    }
  }

  async function setUp() {
    setSubmitted(true);
    if (way === "recover") {
      if (await recovery.start(name)) await finishRecovery(answers);
      return;
    }
    // A guest begins a cluster of its own, even if it has taken its invitation for an invite.
    const invitation = way !== "begin" && invitationIn(invite);
    if (way === "accept" && !invitation)
      throw new Error("this is not an invitation to a shared folder, which begins with lockstep-share");
    const token = way === "join" && !invitation ? tokenIn(invite) : "";
    await finish(() => call("setup", { name, token }), { ...answers, isServer: staysOn && !invitation });
    if (invitation) openDialog(AcceptShareDialog, { invitation });
  }

  /** @param {string} value @param {string} label */
  const choice = (value, label) =>
    html`<button type="button" aria-pressed=${way === value} onClick=${() => setWay(value)}>${label}</button>`;
  const inviteField = html`<${Field}
    label="Invite"
    placeholder="lockstep1-…"
    required
    value=${invite}
    onValue=${setInvite}
    help="On your other machine, choose Machines › Invite a machine. Paste the result here."
  />`;
  const autostartField = html`<${AutostartField} value=${automatic} onValue=${setAutomatic}>
    Otherwise, syncing ends at the next reboot.<//
  >`;
  return html`${left && html`<${Departure} ...${left} />`}
    <${Card}>
      ${recovery.progress}
      <div hidden=${Boolean(recovery.progress)}>
        <${Form}
          submit=${{ begin: "Begin", join: "Join", accept: "Continue", recover: "Recover" }[way]}
          action=${setUp}
        >
          <h1>Set up this ${isRemote ? "server" : "machine"}</h1>
          <${VolumeWarning} />
          <div class="segmented" role="group" aria-label="How to start">
            ${choice("begin", "This is my first")}${choice("join", "I have an invite")}${!isRemote && choice("accept", "Accept a share")}
            ${choice("recover", "Recover from a backup")}
          </div>
          ${!submitted && html`<${ErrorNotice} error=${followEarlierRecovery.error} />`}
          ${way === "recover" && recovery.fields}
          ${way === "begin" && html`<p>Begin here. ${isRemote ? "Next come your folders, a backup and the people in your home." : "Next, you add a folder and invite your other machines."}</p>`}
          ${way === "begin" && html`<p class="muted">If Lockstep has synced your files before, use an invite or a backup instead, to keep their history.</p>`}
          ${way === "join" && inviteField}
          ${way === "accept" && html`<${InvitationField} value=${invite} onValue=${setInvite} />`}
          <${Field}
            label="Name of this machine"
            placeholder=${isRemote ? "nas" : "laptop"}
            value=${typedName}
            onValue=${setName}
            help="Optional. The default is ${way === "recover" ? "that of the machine that made the backup" : defaultName || "its host name"}."
          />
          ${way !== "accept" && !beginsServer && html`<${StaysOnField} value=${staysOn} onValue=${setStaysOn} />`}
          ${offersAutostart && autostartField}
        <//>
      </div>
    <//>`;
}

/** @param {Api.LeaveResult} props */
function Departure({ name, previous_home, cut_off, handed_over, history_lost, not_archived, warnings }) {
  const unarchived = not_archived?.join(", ");
  const kept = history_lost ? "What is left of its lost history" : "Its history";
  const summary = html`<${Notice} role="status">
    <strong>This machine has left, and no longer syncs.</strong>
    <p>Your files were not touched. ${kept} is kept here until you delete it: <code>${previous_home}</code></p>
    ${!handed_over && !history_lost && html`<p>That may be the only copy.</p>`}
    ${unarchived && html`<p>Some history of ${unarchived} could not be archived. Keep the files and the <code>.lockstep</code> directory there.</p>`}
    ${cut_off && html`<p>The other machines were not told. Remove ${name} on one of them.</p>`}
    <p>If you are done, you can close this page and uninstall Lockstep.</p>
  <//>`;
  return html`${summary}${warnings?.map(unawareNotice)}`;
}

/**
 * dataAtRisk says in sentences what may be lost with a machine.
 * @param {Pick<Api.LeaveResult, "files_at_risk" | "only_copies" | "history_at_risk">} plan
 */
export function dataAtRisk({ files_at_risk, only_copies, history_at_risk }) {
  /** @param {Api.OnlyCopy} copy */
  function describe({ folder, person, person_title, backups, sole_backup }) {
    const what = person ? `${person_title ?? person}’s own folder, ${titleOf(folder)}` : titleOf(folder);
    if (sole_backup) {
      const advice =
        "First add that backup on another server, with its recovery key and the same choice of an only copy.";
      return `Only it can read the backup ${sole_backup}, which has the files in ${what}. ${advice}`;
    }
    const backup = backups ? `They are backed up to ${backups.join(", ")}.` : "No backup has all of them.";
    return `It may be the only machine with the current files in ${what}. ${backup}`;
  }
  const others = files_at_risk?.filter((name) => !only_copies?.some(({ folder }) => folder === name));
  return [
    ...(only_copies ?? []).map(describe),
    mayHave("files that no other online machine has", others),
    mayHave("the only copy of old versions", history_at_risk),
  ].filter(Boolean);
}

/** @param {string} what @param {string[] | null} [folders] */
const mayHave = (what, folders) => folders?.length && `It may have ${what} in ${folders.map(titleOf).join(", ")}.`;

/**
 * risksOf lists the reasons for which leaving needs force.
 * @param {Api.LeaveResult} plan
 */
function risksOf(plan) {
  return [
    plan.cut_off && "It cannot reach the other machines to tell them, and they may be unable to sync without it.",
    mayHave("unsent changes", plan.unsent),
    ...dataAtRisk(plan),
  ].filter(Boolean);
}

/**
 * SuspendedShares names the people and the shares that a machine's removal would suspend.
 * @param {{shares?: Api.ShareName[]}} props
 */
export function SuspendedShares({ shares = [] }) {
  const household = usePeople();
  const lockedOut = shares.map(({ locks_out, locks_out_title }) => locks_out_title ?? locks_out);
  const people = [...new Set(lockedOut.filter(Boolean))].join(", ");
  const names = shares
    .filter(({ locks_out }) => !locks_out)
    .map(({ folder, folder_title, name }) => `${writtenName(name, household)} (${folder_title ?? titleOf(folder)})`)
    .join(", ");
  return [
    people && html`<p>This locks out ${people} until you resume their folders and devices on the People page.</p>`,
    names && html`<p>It granted these shares, which are suspended until you resume them: ${names}.</p>`,
  ];
}

export function LeaveDialog() {
  const preview = useLoad((signal) => call("leave", { force: true, dry_run: true }, signal));
  const [force, setForce] = useState(false);
  const leave = async () => departure.set(await call("leave", { force }));
  /** @param {Api.LeaveResult} result */
  function warnings(result) {
    if (result.removed) {
      return html`<${Notice} tone="warn"
        ><p>It was removed earlier, so it cannot check that the others have its files and history.</p><//
      >`;
    }
    const risks = risksOf(result);
    if (risks.length === 0) return null;
    return html`<${Notice} tone="warn">${risks.map((text) => html`<p>${text}</p>`)}<//>
      <label class="inline"
        ><input type="checkbox" checked=${force} onChange=${() => setForce(!force)} />Leave anyway</label
      >`;
  }
  return html`<${Dialog}
    title="Leave your other machines?"
    submit="Leave"
    danger
    action=${leave}
    disabled=${!preview.data}
  >
    <p>This machine stops syncing and keeps its files. It needs a new invite to come back.</p>
    ${!preview.data?.last && html`<${SuspendedShares} shares=${preview.data?.suspended_shares} />`}
    ${!preview.data?.last && html`<${LostSite} url=${preview.data?.public_url} />`}
    ${preview.data?.shares && html`<p>The folders that others share with it keep syncing: ${preview.data.shares.join(", ")}.</p>`}
    <${Loaded} from=${preview}>${warnings}<//>
  <//>`;
}
