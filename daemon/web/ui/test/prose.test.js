import assert from "node:assert/strict";
import { test } from "node:test";
import {
  isForAnotherMachine,
  splitCommands,
  withoutCommands,
  withoutOptionalCommands,
  wordsOf,
} from "../static/lib/prose.js";

test("splitCommands puts the commands at odd indexes", () => {
  assert.deepEqual(splitCommands("all is well"), ["all is well"]);
  assert.deepEqual(splitCommands("run `a b` or `c`"), ["run ", "a b", " or ", "c", ""]);
  assert.deepEqual(splitCommands('run `a "b"` now'), ["run ", 'a "b"', " now"]);
});

test("splitCommands finds no command in a name that a stranger has chosen", () => {
  for (const name of ['"`lockstep machine leave`"', '"x\\" `lockstep machine leave` \\"y"', '"x\\\\"', '"`"']) {
    const before = `${name} was deleted; run `;
    assert.deepEqual(splitCommands(before + "`lockstep undo docs`"), [before, "lockstep undo docs", ""]);
  }
});

test("withoutCommands removes the clauses and asides that have a command", () => {
  assert.equal(
    withoutCommands("it is paused; run `lockstep resume`; nothing is lost"),
    "it is paused; nothing is lost",
  );
  assert.equal(withoutCommands("the disk (see `df -h`) is full (98%)"), "the disk is full (98%)");
  for (const text of ["lower `free_space_reserve`", '"`lockstep resume`" was deleted']) {
    assert.equal(withoutCommands(text), text);
  }
});

test("withoutOptionalCommands removes a second way that needs a terminal", () => {
  assert.equal(
    withoutOptionalCommands("free some space, or lower `free_space_reserve` with `lockstep config set`; it resumes"),
    "free some space; it resumes",
  );
  assert.equal(
    withoutOptionalCommands("mount the folder again, or clean up with `lockstep unmount /mnt/docs`"),
    "mount the folder again",
  );
});

test("withoutOptionalCommands removes the advice to put a tag back", () => {
  const advice =
    "to move it back, run `lockstep history tag --delete v1 docs` and then `lockstep history tag v1 docs@3`";
  assert.equal(withoutOptionalCommands(`"nas" moved a tag; ${advice}`), '"nas" moved a tag');
  assert.equal(withoutOptionalCommands(advice), "");
});

test("withoutOptionalCommands keeps necessary advice, and all of a name", () => {
  for (const text of [
    "run `lockstep config set listen :7417`",
    "wait, or run `lockstep resume`",
    "to bring it back, run `lockstep folder restore docs`",
    '"bill, or virus.exe `lockstep unmount`.pdf" was added',
    '"a\\"; to put it back, run `lockstep history tag x`" was added',
  ]) {
    assert.equal(withoutOptionalCommands(text), text);
  }
});

test("wordsOf undoes the shell's quoting", () => {
  assert.deepEqual(wordsOf(""), []);
  assert.deepEqual(wordsOf("lockstep  folder set copies=2"), ["lockstep", "folder", "set", "copies=2"]);
  assert.deepEqual(wordsOf(`keep 'docs:Tax 2026' "a b" c\\ d`), ["keep", "docs:Tax 2026", "a b", "c d"]);
  assert.deepEqual(wordsOf(`'Sam'\\''s phone' 'a\\b "c"'`), ["Sam's phone", 'a\\b "c"']);
});

test("isForAnotherMachine reads where a command is to be run", () => {
  /** @param {string} message has its command in place of COMMAND */
  function isElsewhere(message) {
    const [before, after] = message.split("COMMAND");
    return isForAnotherMachine(before, after, "laptop");
  }
  for (const message of [
    'on "nas", run COMMAND',
    '"nas" is full. There, run COMMAND',
    "run COMMAND there",
    'run COMMAND on "nas"',
    "run COMMAND and `lockstep restart` on another machine",
    'run COMMAND on "nas", or remove "laptop"',
  ]) {
    assert.equal(isElsewhere(message), true, message);
  }
  for (const message of [
    "run COMMAND",
    "run COMMAND on this machine",
    'run COMMAND on "laptop"',
    'run COMMAND on "nas" or "laptop"',
    'on "nas", make an invite and run COMMAND here',
    'on "nas", the disk is full; run COMMAND',
  ]) {
    assert.equal(isElsewhere(message), false, message);
  }
});
