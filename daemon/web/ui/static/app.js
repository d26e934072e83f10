// The entry point. One app serves the administrator on loopback, and devices and logins on the public site.
import { Loaded } from "./components/basic.js";
import { Doorway, Shell } from "./components/shell.js";
import { call, token } from "./lib/api.js";
import { useLoad, useStore } from "./lib/hooks.js";
import { route } from "./lib/router.js";
import { admin } from "./lib/session.js";
import { acceptShares } from "./lib/sharesheet.js";
import { html, render } from "./lib/view.js";
import { Pair } from "./pages/pair.js";
import { AdminSignIn, followLoginLink, PublicSignIn } from "./pages/signin.js";

// A mistake on a laptop must be listed by the time that its author turns to the phone. A hidden page does not poll,
// which spares the battery.
const PUBLIC_POLL_MS = 2000;

async function start() {
  const site = await call("site");
  if (site.public) return site;
  admin.set(await import("./admin.js"));
  addEventListener("hashchange", followLoginLink);
  await followLoginLink();
  return site;
}

function App() {
  const site = useLoad(start);
  const bearer = useStore(token);
  const { address } = useStore(route);
  if (!site.data) return html`<${Doorway}><${Loaded} from=${site} /><//>`;
  if (admin.value) return html`<${bearer ? admin.value.Console : AdminSignIn} />`;
  if (address.startsWith("#pair=")) return html`<${Pair} key=${address} link=${address} />`;
  if (!bearer) return html`<${PublicSignIn} />`;
  return html`<${Shell} key=${bearer} interval=${PUBLIC_POLL_MS} />`;
}

acceptShares();
render(html`<${App} />`, /** @type {HTMLElement} */ (document.getElementById("app")));
