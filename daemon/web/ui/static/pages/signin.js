// Signing in: the administrator with a link, and a visitor of the public site with a password or a pairing code.
import { Form } from "../components/actions.js";
import { Card, ErrorNotice, Field, Loaded, Notice } from "../components/basic.js";
import { Doorway } from "../components/shell.js";
import { DraftWarning, forgetWork, SignOutCaveats } from "../components/signout.js";
import { call, forgetRefusedToken, keepToken, refusedToken, signIn } from "../lib/api.js";
import { canRecall, forgetCookies, recallToken } from "../lib/cookies.js";
import { Store, useAction, useLoad, useStore } from "../lib/hooks.js";
import { inContainer, site } from "../lib/session.js";
import { html, useState } from "../lib/view.js";
import { CodeForm } from "./pair.js";

const linkError = new Store(/** @type {Error | null} */ (null));

/** followLoginLink signs in with the credentials in the address bar, and removes them from it. */
export async function followLoginLink() {
  const link = location.hash;
  if (!/^#(token|code)=/.test(link)) return;
  const page = new URLSearchParams(link.slice(1)).get("page") ?? "";
  location.replace(`#/${page.replace(/^\//, "")}`);
  await signIn(link).catch((error) => linkError.set(error));
}

function WhereToGetLink() {
  if (inContainer()) {
    return html`<p>Restart the Lockstep container, and open the newest link in its log. Each link works once.</p>
      <p class="muted">Your NAS shows the log in the app in which you started the container.</p>`;
  }
  if (site.value.on_network)
    return html`<p>Restart Lockstep, and open the newest link in its log. Each link works once.</p>`;
  return html`<p>
    On the machine that you want to manage, open Lockstep from your applications, or run <code>lockstep ui</code>.
  </p>`;
}

export function AdminSignIn() {
  const [text, setText] = useState("");
  function submit() {
    linkError.set(null);
    return signIn(text);
  }
  return html`<${Doorway}>
    <${SignOutCaveats} />
    <${Card}>
      <${Form} submit="Sign in" action=${submit}>
        <h1>Sign in</h1>
        <${WhereToGetLink} />
        <${Field}
          label="Or paste a login link"
          type="password"
          required
          value=${text}
          onValue=${setText}
          help=${!inContainer() && html`<code>lockstep ui --print</code> prints one.`}
        />
        <${ErrorNotice} error=${useStore(linkError)} />
      <//>
    <//>
  <//>`;
}

/** @returns {(() => Promise<void>) | null} a function that tries this browser's last sign-in again, if it has one. */
function earlierSignIn() {
  const bearer = refusedToken();
  if (!bearer) return canRecall() ? recallToken : null;
  return async () => {
    await call("session", {}, undefined, bearer);
    keepToken(bearer);
  };
}

export function PublicSignIn() {
  const [signInAgain, setSignInAgain] = useState(earlierSignIn);
  function forget() {
    forgetRefusedToken();
    forgetCookies();
    forgetWork();
    setSignInAgain(null);
  }
  return html`<${Doorway}>
    <${SignOutCaveats} />
    ${signInAgain ? html`<${Refused} signInAgain=${signInAgain} forget=${forget} />` : html`<${SignInForms} />`}
  <//>`;
}

function SignInForms() {
  // People and their devices have only codes. A password is for the rarer login.
  const [hasCode, setHasCode] = useState(true);
  return html`<${Card}><${hasCode ? CodeForm : PasswordForm} /><//>
    <button onClick=${() => setHasCode(!hasCode)}>${hasCode ? "I have a password" : "I have a pairing code"}</button>`;
}

/** @param {{signInAgain: () => Promise<void>, forget: () => void}} props */
function Refused({ signInAgain, forget }) {
  // The owner may have resumed or revoked it since it was refused.
  const check = useLoad(signInAgain);
  const retry = useAction(signInAgain);
  const [startsOver, setStartsOver] = useState(false);
  // Other errors, such as a failed connection or a busy server, say nothing about the access.
  const refusal = [retry.error, check.error].find((error) => error?.status === 401);
  if (!refusal) return html`<${Loaded} from=${check} />${check.error && html`<${SignInForms} />`}`;

  const isPaused = refusal.cause?.code === "owner_suspended";
  const isWaiting = isPaused && !startsOver;
  const actions = html`<button aria-busy=${retry.busy} onClick=${() => retry.run()}>Try again</button>
    ${!isWaiting && html`<button onClick=${forget}>Forget it</button>`}`;
  const startOver = html`<button class="quiet" onClick=${() => setStartsOver(true)}>Sign in another way</button>`;
  return html`<${Notice} tone="warn" role="alert" actions=${actions}>
      <${isPaused ? Paused : Ended} />
      ${!isWaiting && html`<${DraftWarning} action="Forgetting it" />`}
    <//>
    <${ErrorNotice} error=${retry.error} />
    ${isWaiting ? startOver : html`<${SignInForms} />`}`;
}

function Paused() {
  return html`<h1>Your access is paused</h1>
    <p>Ask whoever runs the server to resume it.</p>
    <p>If another of your devices still works and has a Devices page, you can also get a new code there.</p>`;
}

function Ended() {
  return html`<strong>Your access has ended</strong>
    <p>
      It was revoked, or it has expired. To get in again, make a new code under Devices on another of your devices, or
      ask whoever runs the server.
    </p>`;
}

function PasswordForm() {
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  async function submit() {
    const { token } = await call("login", { user: user.trim(), password: password.trim() }, undefined, "");
    keepToken(token);
  }
  return html`<${Form} submit="Sign in" action=${submit}>
    <h1>Sign in</h1>
    <p>Enter what the owner of the files has sent you.</p>
    <${Field} label="User" autocomplete="username" required value=${user} onValue=${setUser} />
    <${Field}
      label="Password"
      type="password"
      autocomplete="current-password"
      required
      value=${password}
      onValue=${setPassword}
    />
  <//>`;
}
