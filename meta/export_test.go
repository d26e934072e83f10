package meta

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Judge is told of each proposal of a history, and says what is not as the rules demand: see
// package meta/plain, which tests inside of this package cannot import.
type Judge interface {
	Commit(before, after *View, author id.Node, seq id.Sequence, c CommitCmd, o Outcome) []string
	Other(after *View, folder id.Folder, author id.Node, seq id.Sequence, o Outcome) []string
}

// plainRules makes the Judge of a world. plain_test.go sets it.
var plainRules func() Judge

// JudgeWorlds has the histories that tests tell judged by what judge makes.
func JudgeWorlds(judge func() Judge) { plainRules = judge }

// judged applies a proposal and has it judged.
func (w *world) judged(env Envelope, c Command, b Body) Outcome {
	w.t.Helper()
	before := w.m.View()
	defer before.Close()
	o := w.body(env, b)
	after := w.m.View()
	defer after.Close()
	var wrong []string
	if cmd, ok := c.(CommitCmd); ok {
		wrong = w.judge.Commit(before, after, env.Node, env.Sequence, cmd, o)
		if len(wrong) > 0 {
			w.t.Fatalf("%s\n%s\n%s", w.story.String(), tell(env.Node, cmd, o)+w.headTree(), strings.Join(wrong, "\n"))
		}
		return o
	}
	if wrong = w.judge.Other(after, env.Lane, env.Node, env.Sequence, o); len(wrong) > 0 {
		w.t.Fatalf("%s", strings.Join(wrong, "\n"))
	}
	return o
}

// JudgedHistories has random histories of a kind judged: see histories.
func JudgedHistories(t *testing.T, few int, kind string, judge func() Judge) {
	most, try := 16, map[string]func(*world, *dice){
		"edits":     func(w *world, d *dice) { modelled(w, d, false) },
		"renames":   renamed("x", "y", "z"),
		"backups":   renamed("x", "y", "x~"),
		"trees":     directoriesRenamed,
		"queues":    kept("edit", "move", "create", "delete", "edit", "move", "mkdir", "chmod", "two"),
		"exchanges": kept("swap", "edit", "move", "create", "delete", "swap"),
		"kinds":     kept("link", "over", "move", "edit", "two", "create", "over", "delete", "mkdir", "chain", "hear", "bring", "bring"),
		"storms":    stormy,
	}[kind]
	if kind == "kinds" || kind == "storms" {
		most = 40 // it takes a while to get to where the outcomes of some are known
	}
	histories(t, few, most, func(w *world, d *dice) {
		w.judge = judge()
		try(w, d)
	})
}
