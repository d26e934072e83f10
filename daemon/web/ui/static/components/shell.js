// The frame around every page: navigation, the choice of page, and the state of the connection.
import { Store, useStore } from "../lib/hooks.js";
import { folderURL, route } from "../lib/router.js";
import { admin, followSession, inContainer, openableFolders, outage, session, titleOf } from "../lib/session.js";
import { html, useEffect, useLayoutEffect, useRef, useState } from "../lib/view.js";
import { Conflicts } from "../pages/conflicts.js";
import { Connect } from "../pages/connect.js";
import { Folder } from "../pages/folder.js";
import { Home } from "../pages/home.js";
import { OwnDevices } from "../pages/owndevices.js";
import { photoFolders, Photos } from "../pages/photos.js";
import { Search } from "../pages/search.js";
import { Shared } from "../pages/shared.js";
import { openDialog, Overlays } from "./actions.js";
import { Card, Empty, Icon, Loading, Notice, PageHeader, Sentence } from "./basic.js";
import { InstallButton } from "./install.js";
import { SignOutDialog } from "./signout.js";
import { UploadTray } from "./upload.js";

/** @import { Session } from "../lib/session.js" */

/** @type {Map<string, Function>} */
const pages = new Map(Object.entries({ "": Home, conflicts: Conflicts, search: Search, shared: Shared }));

/** @type {Map<string, Function>} */
const personPages = new Map([...pages, ["devices", OwnDevices], ["connect", Connect]]);

const Brand = () => html`<a class="brand" href="#/"><img src="icon.svg" alt="" />Lockstep</a>`;

/**
 * Doorway frames the pages that come before the files, such as signing in.
 * @param {{children: unknown}} props
 */
export const Doorway = ({ children }) => html`<main class="sign-in"><${Brand} />${children}</main>`;

/**
 * Shell asks for news every interval milliseconds. failure is a further reason why the page is out of date.
 * @param {{interval: number, failure?: Error | null}} props
 */
export function Shell({ interval, failure }) {
  const user = useStore(session);
  const error = useStore(outage) ?? failure;
  const { opened } = useStore(route);
  const main = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => followSession(interval), []);
  useLayoutEffect(() => {
    const isTyping = main.current?.querySelector("input:focus, textarea:focus");
    if (!isTyping) main.current?.focus();
    scrollTo(0, 0);
  }, [opened]);
  return html`<div class="shell ${error ? "disconnected" : ""}">
    <${Sidebar} user=${user} />
    <main ref=${main} tabindex="-1">
      ${error && html`<${Disconnected} error=${error} />`} ${admin.value && html`<${admin.value.FirstSteps} />`}
      <${Page} user=${user} isFailing=${Boolean(error)} />
    </main>
    <${Overlays}><${UploadTray} /><//>
  </div>`;
}

function reconnectAdvice() {
  if (!admin.value) return "Check your connection. If this lasts, ask whoever runs the server whether it is on";
  if (inContainer()) return "Check that you are on your home network, and that the Lockstep container is running";
  return "If Lockstep is not running, open it from your applications";
}

/** @param {{error: Error}} props */
function Disconnected({ error }) {
  const wasAnswered = "code" in error;
  return html`<${Notice} tone="bad" role="alert">
    <strong>Disconnected. Reconnecting…</strong>
    <p>This page is out of date. <${Sentence} text=${wasAnswered ? error.message : reconnectAdvice()} /></p>
  <//>`;
}

/** @param {{user: Session | null, isFailing: boolean}} props */
function Page({ user, isFailing }) {
  const current = useStore(route);
  // The pages that repair a machine must work even if its files cannot be listed.
  const adminPage = admin.value?.pages.get(current.page);
  if (adminPage) return html`<${adminPage} ...${current} />`;
  if (admin.value && current.page === "") return html`<${Home} user=${user} />`;
  if (!user) return !isFailing && html`<${Loading} />`;
  const folder = openableFolders().find(({ name }) => encodeURIComponent(name) === current.folder);
  if (folder) return html`<${admin.value?.Folder ?? Folder} ...${current} folder=${folder} />`;
  if (current.page === "photos" && photoFolders(user).length > 0) return html`<${Photos} user=${user} />`;
  const offered = user.person ? personPages : pages;
  return html`<${offered.get(current.page) ?? NotFound} ...${current} user=${user} />`;
}

function NotFound() {
  return html`<${PageHeader} title="Not found" />
    <${Card}>
      <${Empty} icon="search" title="There is no such folder or page"><a href="#/">Go to your files</a><//>
    <//>`;
}

/** @param {{href: string, icon: string, label: string, active?: boolean, children?: unknown}} props */
export function NavLink({ href, icon, label, active, children }) {
  const { page } = useStore(route);
  const isCurrent = active ?? href === `#/${page}`;
  return html`<a href=${href} aria-current=${isCurrent && "page"}>
    <${Icon} name=${icon} /><span class="push">${label}</span>${children}
  </a>`;
}

/** @param {{user: Session | null}} props */
function Sidebar({ user }) {
  const [open, setOpen] = useState(false);
  const current = useStore(route);
  useEffect(() => setOpen(false), [current]);
  const folders = user?.folders ?? [];
  const folderLinks = folders.map(({ name }) => {
    const active = current.folder === encodeURIComponent(name);
    return html`<${NavLink} key=${name} href=${folderURL(name)} active=${active} icon="folder" label=${titleOf(name)}>
      ${admin.value && html`<${admin.value.FolderDot} name=${name} />`}
    <//>`;
  });
  const canSearch = folders.some((folder) => !folder.upload_only);
  const hasPhotos = photoFolders(user).length > 0;
  const shortcut = html`<a class="button quiet narrow" href="#/photos" aria-label="Photos by date">
    <${Icon} name="image" /> Photos
  </a>`;
  return html`<header class="sidebar ${open ? "open" : ""}">
    <div class="inline">
      <${Brand} />
      ${hasPhotos && shortcut}
      <button class="quiet narrow" aria-label="Menu" aria-expanded=${open} onClick=${() => setOpen(!open)}>
        <${Icon} name=${open ? "x" : "menu"} />
      </button>
    </div>
    <nav aria-label="Main" onClick=${() => setOpen(false)}>
      <${NavLink} href="#/" icon="house" label="Home" />
      ${hasPhotos && html`<${NavLink} href="#/photos" icon="image" label="Photos" />`}
      ${canSearch && html`<${NavLink} href="#/search" icon="search" label="Search" />`}
      ${user?.person && html`<${NavLink} href="#/devices" icon="smartphone" label="Devices" />`}
      ${folders.length > 0 && html`<small>Folders</small>`} ${folderLinks}
      ${admin.value && html`<${admin.value.Navigation} />`}
    </nav>
    <div class="sidebar-footer">
      ${!admin.value && html`<${InstallButton} />`}
      <${ThemeSwitch} />
      <div class="inline">
        <small class="push">${user?.person ?? user?.name}</small>
        <button class="quiet" onClick=${() => openDialog(SignOutDialog, {})}><${Icon} name="log-out" />Sign out</button>
      </div>
    </div>
  </header>`;
}

const theme = new Store("auto");
theme.addEventListener("change", () => {
  document.documentElement.dataset.theme = theme.value;
  localStorage.setItem("lockstep-theme", theme.value);
});
theme.set(localStorage.getItem("lockstep-theme") ?? "auto");

function ThemeSwitch() {
  const current = useStore(theme);
  const options = Object.entries({ auto: "Auto", light: "Light", dark: "Dark" }).map(
    ([value, label]) =>
      html`<button aria-pressed=${value === current} onClick=${() => theme.set(value)}>${label}</button>`,
  );
  return html`<div class="segmented" role="group" aria-label="Theme">${options}</div>`;
}
