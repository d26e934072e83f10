// Dialogs that create links and WebDAV logins, and show their secrets once.
import { call } from "../lib/api.js";
import { bytes, count, dateTime, revisionName } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { baseName, display, revision, target } from "../lib/path.js";
import { admin, titleOf } from "../lib/session.js";
import { html, useState } from "../lib/view.js";
import { Dialog, openDialog } from "./actions.js";
import { Field, Loaded, Notice } from "./basic.js";
import { Command } from "./command.js";
import { PublicDialog, Serving } from "./public.js";
import { QRCode } from "./qr.js";
import { readOrWrite, requestOf, TermsFields, termsOf } from "./terms.js";

export { QRCode };

const WEEK_MS = 7 * 24 * 3600 * 1000;
const DEFAULT_QUOTA = 10e9;

/**
 * Site says who would serve a new link or login. After turning links on, the user returns through reopen.
 * @param {{folder: string, reopen: () => void}} props
 */
function Site({ folder, reopen }) {
  const { data } = useLoad((signal) => call("shares", { folder }, signal), folder);
  return data && html`<${Serving} ...${data} turnOn=${() => openDialog(PublicDialog, { next: reopen })} />`;
}

/**
 * LinkDialog makes a link to a path. If rev is a number, the link stays at that revision. For a directory, it first says
 * how much the link would show. Set isDirectory if in doubt.
 * @param {{folder: string, path: string, rev?: number | string, isDirectory?: boolean, changed?: () => void}} props
 */
export function LinkDialog(props) {
  const { folder, path, rev, changed } = props;
  const place = { target: target(folder, path), rev: rev ? revision(rev) : undefined };
  const preview = useLoad(async (signal) =>
    props.isDirectory ? call("share/link", { ...place, dry_run: true }, signal) : null,
  );
  const isDirectory = props.isDirectory && !preview.data?.file;
  const [name, setName] = useState("");
  const [terms, setTerms] = useState(
    termsOf({ quota: DEFAULT_QUOTA, expires: new Date(Date.now() + WEEK_MS).toISOString() }),
  );
  const [link, setLink] = useState(/** @type {Api.ShareLink | null} */ (null));
  async function create() {
    const { upload_only, quota, expires } = requestOf(terms);
    const limits = { quota, no_quota: !quota, expires, never_expires: !expires };
    setLink(await call("share/link", { ...place, name: name.trim(), upload_only, ...limits }));
    changed?.();
    return false;
  }
  const title = display(baseName(path)) || titleOf(folder);
  const showsDirectory = isDirectory && terms.access !== "upload";
  function effect() {
    if (terms.access === "upload") {
      return html`<p>
        Anyone with this link can add files to this folder. They see nothing of what is in it, and cannot replace
        anything.
      </p>`;
    }
    const when = rev ? `It stays as it was in ${revisionName(Number(rev))}.` : "They also see later changes.";
    if (!isDirectory) return html`<p>Anyone with this link can see this file. ${when}</p>`;
    /** @param {Api.ShareLink} link */
    const extent = ({ shows }) => html`<${Extent} title=${title} isFolder=${!path} shows=${shows} />`;
    return html`<${Loaded} from=${preview}>${extent}<//>
      <p>${when} Names that start with a dot stay hidden.</p>`;
  }
  const choices = isDirectory && !rev ? { read: "View and download", upload: "Upload only" } : null;
  // The text takes the focus. Otherwise the date field would, and a phone may open its picker.
  const form = html`<div class="stack" tabindex="-1" autofocus>${effect()}</div>
    ${admin.value && html`<${Site} folder=${folder} reopen=${() => openDialog(LinkDialog, props)} />`}
    <${TermsFields} terms=${terms} onTerms=${setTerms} choices=${choices} />
    <${Field}
      label="Name"
      placeholder="Optional"
      value=${name}
      onValue=${setName}
      help="It helps you to tell your links apart."
    />`;
  return html`<${Dialog}
    title=${showsDirectory && !link ? `Make a link to all of ${title}?` : `Link to ${title}`}
    submit=${!link && "Create link"}
    disabled=${showsDirectory && !preview.data}
    action=${create}
  >
    ${link ? html`<${NewLink} ...${link} />` : form}
  <//>`;
}

/**
 * Extent says how much a link to a directory would show. isFolder is true if that is a folder's root.
 * @param {{title: string, isFolder: boolean, shows: Api.LinkContent}} props
 */
function Extent({ title, isFolder, shows }) {
  let what = `all of ${title}`;
  if (isFolder && shows.private) what = admin.value ? `the whole private folder ${title}` : "your whole private folder";
  return html`<${Notice} tone="warn" role="status">
    <strong>Anyone with this link can see ${what}: ${count(shows.files, "file")} (${bytes(shows.bytes)}).</strong>
  <//>`;
}

/** @param {Api.ShareLink} props */
function NewLink({ url, name, label = name, expires, ...serving }) {
  return html`<${QRCode} text=${url} alt="QR code of the link" />
    <${Command} text=${url} />
    <${Serving} ...${serving} />
    <p class="muted">
      Copy it now, because it cannot be shown again. ${expires && `It works until ${dateTime(expires)}. `}To revoke it,
      look for${" "}
      <strong>${label}</strong> in the Sharing tab.
    </p>`;
}

/**
 * LoginDialog creates a login for a folder or, with a path, for one of its directories.
 * @param {{folder: string, path?: string, changed?: () => void}} props
 */
export function LoginDialog(props) {
  const { folder, path = "", changed } = props;
  const [name, setName] = useState("");
  const [terms, setTerms] = useState(termsOf());
  const [login, setLogin] = useState(/** @type {Api.ShareInvitation | null} */ (null));
  async function create() {
    const { rel } = target(folder, path);
    setLogin(await call("share/add", { folder, path: rel, name, webdav: true, ...requestOf(terms) }));
    changed?.();
    return false;
  }
  const place = display(baseName(path)) || folder;
  const form = html`<p>A login opens ${place} in a browser or a WebDAV app. It shows nothing else, and no history.</p>
    <${Site} folder=${folder} reopen=${() => openDialog(LoginDialog, props)} />
    <${Field}
      label="Name"
      placeholder="Sam Müller"
      required
      value=${name}
      onValue=${setName}
      help="Its changes appear under this name."
    />
    <${TermsFields} terms=${terms} onTerms=${setTerms} choices=${{ ...readOrWrite, upload: "Upload only" }} />`;
  return html`<${Dialog} title="Login for ${place}" submit=${!login && "Create login"} action=${create}>
    ${login ? html`<${NewLogin} ...${login} />` : form}
  <//>`;
}

/** @param {Api.ShareInvitation} props */
function NewLogin({ url, browser_url, user, password, ...serving }) {
  const lines = { "Browser address": browser_url, User: user, Password: password, "WebDAV address": url };
  /** @param {[string, string | undefined]} entry */
  const line = ([label, text]) =>
    html`<div class="field" role="group" aria-label=${label}>
      <strong>${label}</strong><${Command} text=${text} />
    </div>`;
  return html`${Object.entries(lines).map(line)}
    <${Serving} ...${serving} />
    <p class="muted">Copy these now, because the password cannot be shown again.</p>`;
}
