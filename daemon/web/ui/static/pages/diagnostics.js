import { Button } from "../components/actions.js";
import { Actions, Badge, Card, Loaded, PageHeader, Sentence } from "../components/basic.js";
import { ThroughputChart } from "../components/charts.js";
import { call } from "../lib/api.js";
import { capitalize } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { titleOf } from "../lib/session.js";
import { machineTitle } from "../lib/status.js";
import { html, useState } from "../lib/view.js";

/** @type {Record<string, {tone: string, label: string}>} */
const levels = {
  problem: { tone: "bad", label: "Problem" },
  note: { tone: "warn", label: "Note" },
  ok: { tone: "good", label: "OK" },
  skipped: { tone: "neutral", label: "Skipped" },
};

/** @param {{status: Api.StatusResponse}} props */
export function Diagnostics({ status }) {
  const [run, setRun] = useState(0);
  const report = useLoad((signal) => call("doctor", {}, signal), run);
  /** @param {Api.DoctorReport} report */
  const list = ({ findings }) =>
    html`<ul class="rows">
      ${Object.keys(levels).flatMap((level) => findings?.filter((finding) => finding.level === level).map(findingRow))}
    </ul>`;
  return html`<${PageHeader}
      title="Diagnostics"
      subtitle="Lockstep ${status.node.version} on ${machineTitle(status.node.name)}"
    >
      <${Button} icon="refresh-cw" action=${() => setRun(run + 1)}>Check again<//>
    <//>
    <${ThroughputChart} />
    <${Card}><${Loaded} from=${report}>${list}<//><//>`;
}

/** @param {Api.Finding} finding */
function findingRow({ check, subject, level, waiting, message, fix, actions }) {
  const badge = waiting ? { tone: "neutral", label: "Waiting" } : levels[level];
  return html`<li>
    <div class="grow">
      <div class="inline">
        <span class="title">${capitalize(check)}${subject && `: ${machineTitle(titleOf(subject))}`}</span
        ><${Badge} ...${badge} />
      </div>
      <p class="muted"><${Sentence} text=${message} /><${Sentence} text=${fix} /></p>
      <${Actions} actions=${actions} />
    </div>
  </li>`;
}
