// The entry point: sign-in, navigation and the choice of page.
import { Form, Overlays } from "./components/actions.js";
import { Badge, Card, Empty, ErrorNotice, Field, Icon, Loading, Notice, PageHeader } from "./components/basic.js";
import { signIn, signOut, token } from "./lib/api.js";
import { Store, useStore } from "./lib/hooks.js";
import { folderURL, route } from "./lib/router.js";
import { folderState, followStatus, live, openConflicts } from "./lib/status.js";
import { html, render, useEffect, useLayoutEffect, useRef, useState } from "./lib/view.js";
import { Checkpoints } from "./pages/checkpoints.js";
import { Conflicts } from "./pages/conflicts.js";
import { Diagnostics } from "./pages/diagnostics.js";
import { Folder, UnsyncedFolder } from "./pages/folder.js";
import { Machines } from "./pages/machines.js";
import { Overview } from "./pages/overview.js";
import { settingUp, SetUp } from "./pages/setup.js";

const pages = new Map(
  Object.entries({
    "": Overview,
    conflicts: Conflicts,
    checkpoints: Checkpoints,
    machines: Machines,
    diagnostics: Diagnostics,
  }),
);
const linkError = new Store(null);

const Brand = () => html`<a class="brand" href="#/"><img src="icon.svg" alt="" />Lockstep</a>`;

function App() {
  return useStore(token) ? html`<${SignedIn} />` : html`<${SignIn} />`;
}

function SignedIn() {
  const { needsSetUp } = useStore(live);
  const busy = useStore(settingUp);
  useEffect(followStatus, []);
  if (needsSetUp || busy) return html`<main class="sign-in"><${Brand} /><${SetUp} /></main>`;
  return html`<${Shell} />`;
}

function SignIn() {
  const [text, setText] = useState("");
  function submit() {
    linkError.set(null);
    return signIn(text);
  }
  return html`<main class="sign-in">
    <${Brand} />
    <${Card}>
      <${Form} submit="Sign in" action=${submit}>
        <h1>Sign in</h1>
        <p>Run <code>lockstep ui</code> on the machine that you want to manage.</p>
        <${Field}
          label="Or paste a login link"
          type="password"
          required
          value=${text}
          onValue=${setText}
          help=${html`<code>lockstep ui --print</code> prints one.`}
        />
        <${ErrorNotice} error=${useStore(linkError)} />
      <//>
    <//>
  </main>`;
}

function Shell() {
  const { status, error } = useStore(live);
  const current = useStore(route);
  const main = useRef();
  useLayoutEffect(() => {
    main.current.focus();
    scrollTo(0, 0);
  }, [current.address]);
  return html`<div class="shell ${error ? "disconnected" : ""}">
    <${Sidebar} status=${status} current=${current} />
    <main ref=${main} tabindex="-1">
      ${
        error &&
        html`<${Notice} tone="bad" role="alert">
          <strong>Disconnected. Reconnecting…</strong>
          <p>This page is out of date. If Lockstep is not running, start it with <code>lockstep up --detach</code>.</p>
        <//>`
      }
      ${status ? html`<${Page} status=${status} current=${current} />` : !error && html`<${Loading} />`}
    </main>
    <${Overlays} />
  </div>`;
}

function Page({ status, current }) {
  const folder = status.folders.find(({ name }) => encodeURIComponent(name) === current.folder);
  const unsynced = status.unsubscribed.find((name) => encodeURIComponent(name) === current.folder);
  if (unsynced && !folder) return html`<${UnsyncedFolder} ...${current} status=${status} name=${unsynced} />`;
  return html`<${folder ? Folder : (pages.get(current.page) ?? NotFound)}
    ...${current}
    status=${status}
    folder=${folder}
  />`;
}

function NotFound() {
  return html`<${PageHeader} title="Not found" />
    <${Card}
      ><${Empty} icon="search" title="This machine has no such folder or page"
        ><a href="#/">Go to the overview</a><//
      ><//
    >`;
}

function Sidebar({ status, current }) {
  const [open, setOpen] = useState(false);
  const conflicts = status && openConflicts(status);
  const link = (href, active, icon, label, extra) =>
    html`<a key=${href} href=${href} aria-current=${active && "page"} onClick=${() => setOpen(false)}>
      <${Icon} name=${icon} /><span class="push">${label}</span>${extra}
    </a>`;
  const pageLink = (page, ...rest) => link(`#/${page}`, current.page === page, ...rest);
  function folderLink(folder) {
    const { tone, label } = folderState(folder);
    const dot = html`<span class="dot ${tone}" role="img" aria-label=${label} title=${label} />`;
    return link(folderURL(folder.name), current.folder === encodeURIComponent(folder.name), "folder", folder.name, dot);
  }
  return html`<header class="sidebar ${open ? "open" : ""}">
    <div class="inline">
      <${Brand} />
      <button class="quiet narrow" aria-label="Menu" aria-expanded=${open} onClick=${() => setOpen(!open)}>
        <${Icon} name=${open ? "x" : "menu"} />
      </button>
    </div>
    <nav aria-label="Main">
      ${pageLink("", "layout-dashboard", "Overview")}
      ${pageLink("conflicts", "git-compare-arrows", "Conflicts", conflicts > 0 && html`<${Badge} tone="warn" label=${conflicts} />`)}
      ${pageLink("checkpoints", "clock", "Checkpoints")} ${pageLink("machines", "laptop", "Machines")}
      ${pageLink("diagnostics", "stethoscope", "Diagnostics")}
      ${status?.folders.length > 0 && html`<small>Folders</small>`} ${status?.folders.map(folderLink)}
    </nav>
    <div class="sidebar-footer">
      <${ThemeSwitch} />
      <div class="inline">
        <small class="push">${status?.node.name}</small>
        <button class="quiet" onClick=${signOut}><${Icon} name="log-out" />Sign out</button>
      </div>
    </div>
  </header>`;
}

const theme = new Store();
theme.addEventListener("change", () => {
  document.documentElement.dataset.theme = theme.value;
  localStorage.setItem("lockstep-theme", theme.value);
});
theme.set(localStorage.getItem("lockstep-theme") ?? "auto");

function ThemeSwitch() {
  const current = useStore(theme);
  const option = ([value, label]) =>
    html`<button aria-pressed=${value === current} onClick=${() => theme.set(value)}>${label}</button>`;
  return html`<div class="segmented" role="group" aria-label="Theme">
    ${Object.entries({ auto: "Auto", light: "Light", dark: "Dark" }).map(option)}
  </div>`;
}

// followLoginLink signs in with the credentials in the address bar, and removes them from it.
async function followLoginLink() {
  const link = location.hash;
  if (!/^#(token|code)=/.test(link)) return;
  location.replace("#/");
  await signIn(link).catch((error) => linkError.set(error));
}

addEventListener("hashchange", followLoginLink);
await followLoginLink();
render(html`<${App} />`, document.getElementById("app"));
