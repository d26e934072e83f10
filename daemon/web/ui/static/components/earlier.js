// Devices that were removed, and can still be reported as lost.
import { dateTime } from "../lib/format.js";
import { Store, useStore } from "../lib/hooks.js";
import { deviceTitle } from "../lib/person.js";
import { html } from "../lib/view.js";

/** lossReported opens EarlierDevices. What was reported may have been a thief's decoy, named like the stolen device. */
export const lossReported = new Store(false);

/**
 * EarlierDevices lists Api.Devices.removed. It starts closed, because replacing a phone is far more common than a theft.
 * @param {{devices?: Api.Device[] | null, report: (device: Api.Device) => void}} props
 */
export function EarlierDevices({ devices, report }) {
  const isOpen = useStore(lossReported);
  if (!devices?.length) return null;
  /** @param {Api.Device} device */
  const row = (device) =>
    html`<div key=${device.name} class="inline">
      <span class="grow">${deviceTitle(device)}, added ${dateTime(device.created)}</span>
      <button aria-label="It was lost: ${deviceTitle(device)}" onClick=${() => report(device)}>It was lost</button>
    </div>`;
  return html`<details class="padded" open=${isOpen}>
    <summary>Is a lost device missing from this list?</summary>
    <div class="stack">
      <p>
        These were removed, but devices or links that were added with them still work. A thief may have removed the
        stolen one.
      </p>
      ${devices.map(row)}
    </div>
  </details>`;
}
