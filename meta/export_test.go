package meta

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Oracle checks each proposal against the conflict rules and returns the violations. Package
// meta/plain implements it, but importing that here would be an import cycle.
type Oracle interface {
	Commit(before, after *View, author id.Node, seq id.Sequence, c CommitCmd, o Outcome) []string
	Other(after *View, folder id.Folder, author id.Node, seq id.Sequence, o Outcome) []string
}

// newOracle creates the Oracle for a world. rules_plain_test.go sets it.
var newOracle func() Oracle

// SetOracle sets the function that newWorld uses to create its Oracle.
func SetOracle(create func() Oracle) { newOracle = create }

// applyChecked applies a proposal and fails the test if the oracle reports a violation.
func (w *world) applyChecked(env Envelope, c Command, b Body) Outcome {
	w.t.Helper()
	before := w.m.View()
	defer before.Close()
	o := w.proposeBody(env, b)
	after := w.m.View()
	defer after.Close()
	var violations []string
	if cmd, ok := c.(CommitCmd); ok {
		violations = w.oracle.Commit(before, after, env.Node, env.Sequence, cmd, o)
		if len(violations) > 0 {
			w.t.Fatalf("%s\n%s\n%s", w.transcript.String(), formatProposal(env.Node, cmd, o)+w.headTree(), strings.Join(violations, "\n"))
		}
		return o
	}
	if violations = w.oracle.Other(after, env.Lane, env.Node, env.Sequence, o); len(violations) > 0 {
		w.t.Fatalf("%s", strings.Join(violations, "\n"))
	}
	return o
}

// CheckHistories checks random histories of the given kind against an oracle; see histories.
func CheckHistories(t *testing.T, count int, kind string, create func() Oracle) {
	maxSteps, try := 16, map[string]func(*world, *dice){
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
		maxSteps = 40 // more steps are needed to reach states in which only some outcomes are known
	}
	histories(t, count, maxSteps, func(w *world, d *dice) {
		w.oracle = create()
		try(w, d)
	})
}
