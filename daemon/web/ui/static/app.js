// The entry point. One app serves the administrator on a port of its own, and devices and logins on the public site.
import { Loaded } from "./components/basic.js";
import { Doorway, Shell } from "./components/shell.js";
import { call, token } from "./lib/api.js";
import { canRecall, keepCookiesCurrent, recallToken } from "./lib/cookies.js";
import { useLoad, useStore } from "./lib/hooks.js";
import { route } from "./lib/router.js";
import { admin, site } from "./lib/session.js";
import { acceptShares } from "./lib/sharesheet.js";
import { html, render } from "./lib/view.js";
import { Pair } from "./pages/pair.js";
import { AdminSignIn, followLoginLink, PublicSignIn } from "./pages/signin.js";

// A mistake on a laptop must be listed by the time that its author turns to the phone. A hidden page does not poll,
// which spares the battery.
const PUBLIC_POLL_MS = 2000;

async function start() {
  site.set(await call("site"));
  if (site.value.public) {
    // This comes before any page, because the one for pairing must know whose sign-in it would replace.
    if (canRecall()) await recallToken().catch(() => {}); // PublicSignIn tries again, and says what is wrong.
    keepCookiesCurrent();
    return site.value;
  }
  admin.set(await import("./admin.js"));
  addEventListener("hashchange", followLoginLink);
  await followLoginLink();
  return site.value;
}

function App() {
  const started = useLoad(start);
  const bearer = useStore(token);
  const { address } = useStore(route);
  if (!started.data) return html`<${Doorway}><${Loaded} from=${started} /><//>`;
  if (admin.value) return html`<${bearer ? admin.value.Console : AdminSignIn} />`;
  if (address.startsWith("#pair=")) return html`<${Pair} key=${address} link=${address} />`;
  if (!bearer) return html`<${PublicSignIn} />`;
  return html`<${Shell} key=${bearer} interval=${PUBLIC_POLL_MS} />`;
}

acceptShares();
render(html`<${App} />`, /** @type {HTMLElement} */ (document.getElementById("app")));
