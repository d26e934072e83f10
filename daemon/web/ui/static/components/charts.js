import { call } from "../lib/api.js";
import { count, dateTime, rate } from "../lib/format.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { live, THROUGHPUT_WINDOW } from "../lib/status.js";
import { html, useState } from "../lib/view.js";
import { Card, Loaded } from "./basic.js";

/** @import { Sample } from "../lib/status.js" */

export function ThroughputChart() {
  const { samples } = useStore(live);
  const last = samples[samples.length - 1];
  const peak = Math.max(1024, ...samples.flatMap((sample) => [sample.sent, sample.received]));
  const scale = 2 ** Math.ceil(Math.log2(peak));
  /** @param {Sample} sample */
  const x = (sample) => 100 - (100 * (last.time - sample.time)) / THROUGHPUT_WINDOW;
  /** @param {"sent" | "received"} field */
  function series(field) {
    const points = samples.map((sample) => `${x(sample)},${100 - (100 * sample[field]) / scale}`).join(" ");
    return html`<g class=${field}
      ><polygon points="${x(samples[0])},100 ${points} 100,100" /><polyline points=${points}
    /></g>`;
  }
  const legend = html`<small class="legend received">Down ${rate(last.received)}</small
    ><small class="legend sent">Up ${rate(last.sent)}</small>`;
  return html`<${Card} title="Throughput" actions=${legend}>
    <div class="padded">
      <small>${rate(scale)}</small>
      <svg
        class="chart"
        viewBox="0 0 100 100"
        preserveAspectRatio="none"
        role="img"
        aria-label="Download and upload rates over the last two minutes"
      >
        <path d="M0 0H100M0 50H100M0 100H100" />
        ${series("received")}${series("sent")}
      </svg>
      <div class="axis"><small>2 minutes ago</small><small>Now</small></div>
    </div>
  <//>`;
}

const MINUTE = 60_000;
/** @type {Record<string, {buckets: number, width: number}>} */
const ranges = {
  Hour: { buckets: 60, width: MINUTE },
  Day: { buckets: 48, width: 30 * MINUTE },
  Month: { buckets: 30, width: 1440 * MINUTE },
  Year: { buckets: 52, width: 7 * 1440 * MINUTE },
};

/**
 * loadActivity defaults to the shortest range that covers the folder's history, up to a month.
 * @param {string} folder
 * @param {string | null} range
 * @param {AbortSignal} signal
 * @returns {Promise<Api.Activity & {range: string}>}
 */
async function loadActivity(folder, range, signal) {
  if (range) return { range, ...(await loadRange(folder, range, signal)) };
  for (range of ["Hour", "Day"]) {
    const activity = await loadActivity(folder, range, signal);
    const start = new Date(activity.buckets?.[0].start ?? 0);
    if (!activity.first || new Date(activity.first) >= start) return activity;
  }
  return loadActivity(folder, "Month", signal);
}

/** @param {string} folder @param {string} range @param {AbortSignal} signal */
function loadRange(folder, range, signal) {
  const { buckets, width } = ranges[range];
  const midnight = new Date().setHours(24, 0, 0, 0);
  const until = midnight - Math.floor((midnight - Date.now()) / width) * width;
  return call(
    "activity",
    { folder, buckets, since: new Date(until - buckets * width).toISOString(), until: new Date(until).toISOString() },
    signal,
  );
}

/**
 * ActivityChart shows revisions over time. Choosing a bar calls onSelect with the bar's end time.
 * @param {{folder: Api.FolderStatus, selected?: string, onSelect: (end: string) => void}} props
 */
export function ActivityChart({ folder, selected, onSelect }) {
  const [chosen, setRange] = useState(/** @type {string | null} */ (null));
  const activity = useLoad((signal) => loadActivity(folder.name, chosen, signal), chosen, folder.head_revision);
  const range = chosen ?? activity.data?.range;
  const choices = html`<div class="segmented" role="group" aria-label="Time range">
    ${Object.keys(ranges).map((name) => html`<button aria-pressed=${name === range} onClick=${() => setRange(name)}>${name}</button>`)}
  </div>`;

  /** @param {Api.Activity} activity */
  function chart({ buckets }) {
    if (!buckets) return null;
    const peak = Math.max(...buckets.map((bucket) => bucket.revisions));
    const total = buckets.reduce((sum, bucket) => sum + bucket.revisions, 0);
    /** @param {Api.ActivityBucket} bucket */
    function bar({ start, end, revisions }) {
      if (revisions === 0) return html`<div><span /></div>`;
      const label = `${count(revisions, "revision")} from ${dateTime(start)}`;
      return html`<button
        title=${label}
        aria-label=${label}
        aria-pressed=${end === selected}
        onClick=${() => onSelect(end)}
      >
        <span style=${{ height: `${Math.max(6, (100 * revisions) / peak)}%` }} />
      </button>`;
    }
    return html`<div class="padded">
      <div class="bars">${buckets.map(bar)}</div>
      <div class="axis">
        <small>${dateTime(buckets[0].start)}</small><small>${count(total, "revision")}</small><small>Now</small>
      </div>
    </div>`;
  }
  return html`<${Card} title="Changes" actions=${choices}><${Loaded} from=${activity}>${chart}<//><//>`;
}
