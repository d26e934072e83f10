package e2e

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// act is what one side of a cut does to a file, or to a name where there is none.
type act string

const (
	keeps   act = "keep"
	edits   act = "edit" // to bytes of its own
	agrees  act = "same" // to bytes that the other side would write too
	removes act = "remove"
	modes   act = "chmod"
	moves   act = "move" // to a name of its own
)

// due is the plain model of the conflict rules: what two sides that do not see each
// other make of a file, the first one's change being committed first. Files are told
// by their name (the path's own is "", moved ones have the side's) and hold "base",
// "first", "second" or "same", with "+x" after a changed mode. The record is "" (none),
// "automatic" or "open"; the loser's bytes are then beside it, under "copy".
func due(first, second act, exists bool) (files map[string]string, record string) {
	alone := func(a act, side string) map[string]string {
		switch a {
		case edits:
			return map[string]string{"": side}
		case agrees:
			return map[string]string{"": "same"}
		case removes:
			return map[string]string{}
		case modes:
			return map[string]string{"": "base+x"}
		case moves:
			return map[string]string{"." + side: "base"}
		}
		if !exists {
			return map[string]string{}
		}
		return map[string]string{"": "base"}
	}
	one, two := alone(first, "first"), alone(second, "second")
	name, has := "", ""
	for name, has = range one {
	}
	wrote := func(a act) bool { return a == edits || a == agrees }
	switch {
	case second == keeps:
		return one, ""
	case first == keeps:
		return two, ""
	case first == removes && second == removes:
		return one, ""
	case first == removes: // what was done to a deleted file wins
		return two, "automatic"
	case second == removes && first == moves:
		return one, ""
	case second == removes:
		return one, "automatic"
	case first == moves && second == moves:
		return one, "automatic"
	case second == moves: // the file moves as it is now
		return map[string]string{".second": has}, ""
	case wrote(first) && wrote(second) && (first != second || first == edits):
		one["copy"] = two[""]
		return one, "open"
	case wrote(second) && strings.HasSuffix(has, "+x"):
		return map[string]string{name: two[""] + "+x"}, ""
	case wrote(second):
		return map[string]string{name: two[""]}, ""
	default: // the second one's mode
		return map[string]string{name: strings.TrimSuffix(has, "+x") + "+x"}, ""
	}
}

// stormModel is one round's files of which it is known what must become of them.
type stormModel struct {
	dir           string
	main, off     *stormWriter
	first, second map[string]act // by file
}

// modelRound lets two nodes, one of them cut off, do all that two can do to a file.
// It returns with the node still cut off; each side's changes are durable, and those
// of the other side committed.
func modelRound(t *testing.T, ctx context.Context, c *harness.Cluster, j *stormJournal, round int, rnd *rand.Rand) *stormModel {
	t.Helper()
	side := rnd.Perm(len(c.Nodes))
	m := &stormModel{dir: fmt.Sprintf("%s/%d", modelArea, round), first: map[string]act{}, second: map[string]act{}}
	m.main = &stormWriter{n: c.Nodes[side[0]], j: j, rnd: rnd}
	m.off = &stormWriter{n: c.Nodes[side[1]], j: j, rnd: rnd}
	all := []act{keeps, edits, agrees, removes, modes, moves}
	for _, a := range all {
		for _, b := range all {
			name := fmt.Sprintf("%s-%s", a, b)
			m.first[name], m.second[name] = a, b
			must(t, m.main.write(m.dir+"/"+name, []byte(m.content(name, "base"))))
			if (a == edits || a == agrees) && (b == edits || b == agrees) {
				m.first["new-"+name], m.second["new-"+name] = a, b
			}
		}
	}
	lockstep(t, ctx, m.main.n, 0, "wait", folderName, "--all")
	mode := []harness.CutMode{harness.Reset, harness.Stall}[rnd.IntN(2)]
	cut(t, m.off.n, mode)
	j.fault(fmt.Sprintf("%s is cut off (%d)", m.off.n.Name, mode))
	for _, name := range slices.Sorted(maps.Keys(m.first)) {
		must(t, m.act(m.main, "first", name, m.first[name]))
		must(t, m.act(m.off, "second", name, m.second[name]))
	}
	must(t, harness.Until(ctx, "the changes to be queued on "+m.off.n.Name, func() error { return m.queued(ctx) }))
	lockstep(t, ctx, m.main.n, 0, "wait", folderName)
	return m
}

func (m *stormModel) act(w *stormWriter, side, name string, a act) error {
	p := m.dir + "/" + name
	switch a {
	case edits, agrees:
		content := []byte(m.content(name, side))
		if a == agrees {
			content = []byte(m.content(name, "same"))
		}
		if w.rnd.IntN(2) == 0 {
			return w.write(p, content)
		}
		return w.replace(p, content)
	case removes:
		return w.remove(p)
	case modes:
		return w.chmod(p, 0o755)
	case moves:
		return w.rename(p, p+"."+side)
	}
	return nil
}

func (m *stormModel) content(name, what string) string { return what + " of " + m.dir + name }

// queued reports what of the changes on the node that is cut off is not durable yet.
func (m *stormModel) queued(ctx context.Context) error {
	for name, a := range m.second {
		p := m.dir + "/" + name
		if a == keeps {
			continue
		}
		if a == moves {
			p += ".second"
		}
		w, err := m.off.n.Client().Why(ctx, control.WhyRequest{Target: control.Target{Folder: folderName, Rel: control.RawPath(p)}})
		if err != nil {
			return err
		}
		if w.Step != "queued" {
			return fmt.Errorf("%s: %s", p, w.Step)
		}
	}
	return nil
}

// check compares what became of the files with the model: tree is what all disks
// hold, records are the conflicts of the round.
func (m *stormModel) check(tree harness.Tree, records []control.Conflict) (bad []string) {
	for name := range m.first {
		p := m.dir + "/" + name
		want, record := due(m.first[name], m.second[name], !strings.HasPrefix(name, "new-"))
		got := map[string]string{}
		for _, q := range tree.Find(func(q string, _ harness.Entry) bool {
			return q == p || strings.HasPrefix(q, p+".") || strings.HasPrefix(q, p+" ")
		}) {
			what := "other bytes"
			for _, s := range []string{"base", "first", "second", "same"} {
				if tree[q].Sum == harness.Sum([]byte(m.content(name, s))) {
					what = s
				}
			}
			if tree[q].Mode&0o100 != 0 {
				what += "+x"
			}
			at := strings.TrimPrefix(q, p)
			if strings.Contains(at, " (conflict ") {
				at = "copy"
			}
			got[at] += what
		}
		var states []string
		for _, k := range records {
			if k.Path == p || strings.HasPrefix(k.Path, p+".") {
				states = append(states, k.State)
			}
		}
		if !maps.Equal(got, want) || strings.Join(states, " ") != record {
			bad = append(bad, fmt.Sprintf("%s: %v with records %q, due are %v with %q", p, got, states, want, record))
		}
	}
	slices.Sort(bad)
	return bad
}

func TestStormModelIsTotal(t *testing.T) {
	t.Parallel()
	all := []act{keeps, edits, agrees, removes, modes, moves}
	open := 0
	for _, a := range all {
		for _, b := range all {
			files, record := due(a, b, true)
			if record == "open" {
				open++
			}
			if (a == keeps || b == keeps || a == b && a != edits && a != moves) && record != "" {
				t.Errorf("%s against %s: a record without a clash", a, b)
			}
			if len(files) == 0 && a != removes && b != removes {
				t.Errorf("%s against %s: all bytes are gone", a, b)
			}
		}
	}
	if open != 3 {
		t.Errorf("%d open conflicts, want edit/edit, edit/same and same/edit", open)
	}
}
