// The words for what a change, or its undo, has really done.
import { capitalize, count } from "./format.js";
import { baseName, display, fromRaw, pathOf } from "./path.js";

/** @type {Record<string, string>} */
export const skipReasons = {
  changed: "it has changed since",
  occupied: "something else is in its old place",
  not_empty: "it still has files in it",
  purged: "its earlier content was purged",
  pruned: "its earlier version was pruned",
  untracked: "this revision only started or stopped syncing it",
  only_copy: "it cannot come back in the other folder",
  owner_only: "it, or something in it such as a symlink, can be changed only on the owner's computers",
};

/**
 * subjectOf names one item, or counts several.
 * @param {{path: string}[]} items
 */
export const subjectOf = (items) =>
  items.length === 1 ? display(baseName(items[0].path)) : count(items.length, "item");

/** @param {(string | false | undefined)[]} parts */
const sentences = (parts) => parts.flatMap((part) => (part ? capitalize(part).replace(/\.$/, "") : [])).join(". ");

/** @param {number[]} numbers */
const sum = (numbers) => numbers.reduce((total, n) => total + n, 0);

/** @param {number} n */
const itemsWere = (n) => `${count(n, "item")} ${n === 1 ? "was" : "were"}`;

/**
 * arranged says what became of a selection.
 * @param {{verb: string, place?: string}} words as in "moved" and "trip"
 * @param {{path: string}[]} items
 * @param {Pick<Api.ArrangeResult, "done" | "vanished" | "taken" | "renamed" | "stayed" | "waiting">[]} results
 */
export function arranged({ verb, place }, items, results) {
  const done = sum(results.map((result) => result.done));
  const vanished = sum(results.map((result) => result.vanished));
  const stayed = sum(results.map((result) => result.stayed ?? 0));
  const taken = results.flatMap((result) => result.taken ?? []).map((name) => ({ path: fromRaw(name) }));
  const renamed = results.flatMap((result) => result.renamed ?? []).map((name) => ({ path: fromRaw(name) }));
  const newName = items.length === 1 && renamed.length === 1 ? ` as ${subjectOf(renamed)}` : "";
  const subject = done === items.length ? subjectOf(items) : count(done, "item");
  const text = sentences([
    done > 0 ? `${verb} ${subject}${place ? ` to ${place}` : ""}${newName}` : `nothing was ${verb}`,
    !newName && renamed.length === 1 && `1 item got the new name ${subjectOf(renamed)}`,
    renamed.length > 1 && `${count(renamed.length, "item")} got new names, such as ${subjectOf([renamed[0]])}`,
    taken.length > 0 && `skipped ${subjectOf(taken)}, whose ${taken.length === 1 ? "name is" : "names are"} taken`,
    vanished > 0 && `${itemsWere(vanished)} already gone`,
    stayed > 0 && `${itemsWere(stayed)} changed meanwhile, and also stayed in the old place`,
    results.some((result) => result.waiting) && "the originals stay until your other machines have confirmed the move",
  ]);
  return { text, isComplete: vanished + stayed === 0 };
}

/**
 * undone says what the undo of a change's revisions has done, and what it has left alone.
 * @param {{result: Pick<Api.UndoResult, "changes" | "skipped" | "notice">, items: Partial<Api.RollbackChange>[]}[]} answers
 */
export function undone(answers) {
  const changes = sum(answers.map(({ result }) => result.changes));
  const skipped = sum(answers.map(({ result }) => result.skipped));
  const notices = [...new Set(answers.flatMap(({ result }) => result.notice || []))];
  const hasNotice = notices.length > 0;
  if (skipped === 0) {
    const outcome = changes > 0 ? "the change was undone" : "the change had already been undone";
    return { text: sentences([outcome, ...notices]), isComplete: true, hasNotice };
  }
  // A login is not told the paths.
  const example = answers.flatMap(({ items }) => items).find((item) => item.why);
  const left = example?.why
    ? `left ${subjectOf([{ path: pathOf(example) }])} alone, because ${skipReasons[example.why]}`
    : `left ${count(skipped, "item")} alone, because of later changes`;
  const text = sentences([
    changes > 0 ? "only part of the change was undone" : "nothing was undone",
    left,
    example && skipped > 1 && `${itemsWere(skipped)} left alone in all`,
    ...notices,
  ]);
  return { text, isComplete: false, hasNotice };
}

/**
 * whoSees says who can see what is put into a directory.
 * @param {Api.DirectoryAudience} audience
 * @param {{title: string, owner?: string}} folder owner names the person whose own folder it is, which may be "you"
 */
export function whoSees({ others, link, login }, { title, owner }) {
  const insiders = owner ? `${owner} and whoever runs the server` : "you";
  const outsiders = [link && "a link", login && "a login"].filter(Boolean).join(" or ");
  const usual = others ? `everyone with access to the folder “${title}”` : insiders;
  if (outsiders) return capitalize(`${usual} can see them. So can anyone who has ${outsiders} for this place.`);
  return capitalize(`${others ? usual : `only ${usual}`} can see them.`);
}
