// Dialogs that create links and WebDAV logins, and show their secrets once.
import { call, revision } from "../lib/api.js";
import { dateTime, revisionName } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { baseName, display, target } from "../lib/path.js";
import { html, useState } from "../lib/view.js";
import { Dialog, openDialog } from "./actions.js";
import { Field } from "./basic.js";
import { Command } from "./command.js";
import { PublicDialog, Serving } from "./public.js";
import { readOrWrite, requestOf, TermsFields, termsOf } from "./terms.js";

const WEEK_MS = 7 * 24 * 3600 * 1000;
const DEFAULT_QUOTA = 10 * 2 ** 30;

// Site says who would serve a new link or login. After turning links on, the user returns through reopen.
function Site({ folder, reopen }) {
  const { data } = useLoad((signal) => call("shares", { folder }, signal), folder);
  return data && html`<${Serving} ...${data} turnOn=${() => openDialog(PublicDialog, { next: reopen })} />`;
}

/** LinkDialog makes a link to a path. If rev is a number, the link stays at that revision. */
export function LinkDialog(props) {
  const { folder, path, rev, isDirectory, changed } = props;
  const [name, setName] = useState("");
  const [terms, setTerms] = useState(
    termsOf({ quota: DEFAULT_QUOTA, expires: new Date(Date.now() + WEEK_MS).toISOString() }),
  );
  const [link, setLink] = useState(null);
  async function create() {
    const { upload_only, quota, expires } = requestOf(terms);
    const place = { target: target(folder, path), rev: rev && revision(rev) };
    const limits = { quota, no_quota: !quota, expires, never_expires: !expires };
    setLink(await call("share/link", { ...place, name: name.trim().toLowerCase(), upload_only, ...limits }));
    changed?.();
    return false;
  }
  function effect() {
    if (terms.access === "upload")
      return "add files to this directory. They see nothing of what is in it, and cannot replace anything";
    return rev
      ? `view and download this as it was in ${revisionName(rev)}`
      : "view and download this, including later changes";
  }
  const choices = isDirectory && !rev ? { read: "View and download", upload: "Upload only" } : null;
  const hidesNames = isDirectory && terms.access !== "upload";
  const form = html`<p>
      Anyone who has the link can ${effect()}.${hidesNames && " Names that start with a dot stay hidden."}
    </p>
    <${Site} folder=${folder} reopen=${() => openDialog(LinkDialog, props)} />
    <${TermsFields} terms=${terms} onTerms=${setTerms} choices=${choices} />
    <${Field}
      label="Name"
      placeholder="Optional"
      value=${name}
      onValue=${setName}
      help="It appears in the Sharing tab and in history. Use letters, digits and hyphens."
    />`;
  return html`<${Dialog}
    title="Link to ${display(baseName(path)) || folder}"
    submit=${!link && "Create link"}
    action=${create}
  >
    ${link ? html`<${NewLink} ...${link} />` : form}
  <//>`;
}

function NewLink({ url, name, expires, ...serving }) {
  const { data } = useLoad((signal) => call("qr", { text: url }, signal), url);
  return html`${data && html`<img class="qr" src="data:image/png;base64,${data.png}" alt="QR code of the link" />`}
    <${Command} text=${url} />
    <${Serving} ...${serving} />
    <p class="muted">
      Copy it now, because it cannot be shown again. ${expires && `It works until ${dateTime(expires)}. `}To revoke it,
      look for${" "}
      <strong>${name}</strong> in the Sharing tab.
    </p>`;
}

/** LoginDialog creates a WebDAV login. */
export function LoginDialog({ folder, changed }) {
  const [name, setName] = useState("");
  const [terms, setTerms] = useState(termsOf(null));
  const [login, setLogin] = useState(null);
  async function create() {
    setLogin(await call("share/add", { folder, name: name.trim().toLowerCase(), webdav: true, ...requestOf(terms) }));
    changed();
    return false;
  }
  const form = html`<p>A login lets a WebDAV app or a file manager open ${folder}, without Lockstep.</p>
    <${Site} folder=${folder} reopen=${() => openDialog(LoginDialog, { folder, changed })} />
    <${Field}
      label="Name"
      placeholder="phone"
      required
      value=${name}
      onValue=${setName}
      help="Its changes appear under this name. Use letters, digits and hyphens."
    />
    <${TermsFields} terms=${terms} onTerms=${setTerms} choices=${{ ...readOrWrite, upload: "Upload only" }} />`;
  return html`<${Dialog} title="WebDAV login for ${folder}" submit=${!login && "Create login"} action=${create}>
    ${login ? html`<${NewLogin} ...${login} />` : form}
  <//>`;
}

function NewLogin({ url, user, password, ...serving }) {
  const line = ([label, text]) =>
    html`<div class="field" role="group" aria-label=${label}>
      <strong>${label}</strong><${Command} text=${text} />
    </div>`;
  return html`${Object.entries({ Address: url, User: user, Password: password }).map(line)}
    <${Serving} ...${serving} />
    <p class="muted">Enter these in the app now, because the password cannot be shown again.</p>`;
}
