// The choice of how much history a folder keeps.
import { count } from "../lib/format.js";
import { titleOf } from "../lib/session.js";
import { html, useState } from "../lib/view.js";
import { Dialog } from "./actions.js";
import { Field, Sentence } from "./basic.js";

const presets = {
  "all=30d,daily=1y,monthly=all": "Standard: thin out after 30 days",
  all: "Everything, forever",
  "all=30d,daily=1y": "One year",
  "all=30d": "30 days",
};
/** @type {Record<string, string>} */
const explanations = {
  "all=30d,daily=1y,monthly=all": "Every version for 30 days, one a day for a year, and one a month forever.",
  all: "No version is ever deleted, so history keeps growing.",
  "all=30d,daily=1y": "Every version for 30 days, and one a day for a year.",
  "all=30d": "Every version for 30 days, and nothing older.",
};

/** @param {{value: string, onValue: (value: string) => void}} props */
export function RetentionField({ value, onValue }) {
  const [custom, setCustom] = useState(!Object.hasOwn(presets, value));
  /** @param {string} choice */
  function choose(choice) {
    setCustom(choice === "custom");
    if (choice !== "custom") onValue(choice);
  }
  return html`<${Field}
      label="History to keep"
      options=${{ ...presets, custom: "Custom…" }}
      value=${custom ? "custom" : value}
      onValue=${choose}
      help=${custom ? undefined : explanations[value]}
    />
    ${custom && html`<${Field} label="Rules" required value=${value} onValue=${onValue} help="For example, all=7d,daily=3m,yearly=all." />`}`;
}

/**
 * RetentionDialog confirms a policy, given the result of retention-preview.
 * @param {{preview: Api.RetentionResult, save: () => unknown}} props
 */
export function RetentionDialog({ preview, save }) {
  return html`<${Dialog}
    title="Limit the history of ${titleOf(preview.folder)}?"
    submit="Limit history"
    danger
    action=${save}
  >
    <p>${explanations[preview.policy] ?? html`The rules are <code>${preview.policy}</code>.`}</p>
    <p>
      This deletes ${count(preview.pruned, "existing revision")}, and others as they age, on every machine.${" "}
      <${Sentence} text=${preview.notice} />
    </p>
    <p>Current files and tagged revisions are kept.</p>
  <//>`;
}
