// The daemon's problems, as the administrator sees them.
import { call } from "../lib/api.js";
import { titleOf } from "../lib/session.js";
import { isAtLeast } from "../lib/status.js";
import { html } from "../lib/view.js";
import { Button } from "./actions.js";
import { Actions, Explained } from "./basic.js";

/** @param {Api.Problem[]} problems */
export const alertsAmong = (problems) => problems.filter(({ alert_id }) => alert_id);

/** @param {Api.StatusResponse} status @param {...string} topics */
export const problemsAbout = (status, ...topics) =>
  (status.all_problems ?? []).filter(({ subject }) => topics.includes(subject.topic ?? ""));

/** @param {Api.Problem[]} alerts */
export const dismiss = (alerts) => call("alerts/dismiss", { ids: alerts.map(({ alert_id = 0 }) => alert_id) });

/** @param {Api.Problem} problem */
function toneOf(problem) {
  if (problem.severity === "danger") return "bad";
  const isCalm = problem.severity === "waiting" || !isAtLeast(problem, "notice");
  return isCalm ? "info" : "warn";
}

/** @param {{problem: Api.Problem, inFolder?: boolean, next?: () => void}} props */
function Problem({ problem, inFolder, next }) {
  const { message, hint, actions, paths, subject, severity, reason } = problem;
  const lacksSubject = reason?.code === "folder_problem" && !inFolder;
  const title = lacksSubject && `${titleOf(subject.folder ?? "")}: `;
  // A phone shows only the start of a banner. These kinds need no more than their button.
  const isPlain = severity === "paused" || severity === "choice" || subject.topic === "people";
  const isShortcut = isPlain && actions?.filter(({ op, command }) => op || command).length === 1;
  let buttons;
  if (isShortcut) buttons = html`<div class="shortcut"><${Actions} actions=${actions} /></div>`;
  if (problem.alert_id) buttons = html`<${Button} action=${() => dismiss([problem])}>Dismiss alert<//>`;
  const words = { title, message, hint, paths, actions: isShortcut ? [] : actions, next };
  return html`<${Explained} tone=${toneOf(problem)} buttons=${buttons} ...${words} />`;
}

/**
 * Problems has a banner for each problem. inFolder leaves out the folder's name. next is as in Suggestions.
 * @param {{problems: Api.Problem[], inFolder?: boolean, next?: () => void}} props
 */
export function Problems({ problems, inFolder, next }) {
  const alerts = alertsAmong(problems);
  const banners = problems.map((problem, i) => {
    const key = problem.alert_id ?? `${problem.code} ${i}`;
    return html`<${Problem} key=${key} problem=${problem} inFolder=${inFolder} next=${next} />`;
  });
  const dismissAll = html`<div class="inline"><${Button} action=${() => dismiss(alerts)}>Dismiss all alerts<//></div>`;
  return html`${banners}${alerts.length > 2 && dismissAll}`;
}
