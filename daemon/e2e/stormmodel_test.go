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

// action is what one side of a partition does to a path.
type act string

const (
	keeps   act = "keep"
	edits   act = "edit" // write content unique to this side
	agrees  act = "same" // write the same content as the other side would
	removes act = "remove"
	modes   act = "chmod"
	moves   act = "move" // rename to a name unique to this side
)

// expectedOutcome models the conflict rules for two concurrent actions, of which first is
// committed first.
//
// The keys of files are "" for the original path, ".first" or ".second" for a renamed file, and
// "copy" for a conflict copy. The values are "base", "first", "second" or "same", followed by
// "+x" if the mode changed. The conflict record is "" (none), "automatic" or "open".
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
	case first == removes: // A change wins over a deletion.
		return two, "automatic"
	case second == removes && first == moves:
		return one, ""
	case second == removes:
		return one, "automatic"
	case first == moves && second == moves:
		return one, "automatic"
	case second == moves: // The rename carries the first side's change with it.
		return map[string]string{".second": has}, ""
	case wrote(first) && wrote(second) && (first != second || first == edits):
		one["copy"] = two[""]
		return one, "open"
	case wrote(second) && strings.HasSuffix(has, "+x"):
		return map[string]string{name: two[""] + "+x"}, ""
	case wrote(second):
		return map[string]string{name: two[""]}, ""
	default: // The second side changed the mode.
		return map[string]string{name: strings.TrimSuffix(has, "+x") + "+x"}, ""
	}
}

// conflictModel is one round's set of scripted concurrent changes, whose outcomes are known.
type stormModel struct {
	dir           string
	main, off     *stormWriter
	first, second map[string]act // by file
}

// startConflictModel partitions one node and applies every pair of actions on it and on a
// connected node. On return the partition is still in place, the isolated node's changes are
// queued and the others are committed.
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
	j.fault(fmt.Sprintf("%s partitioned (mode %d)", m.off.n.Name, mode))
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

// checkQueued returns an error unless the partitioned node has queued all of its changes.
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

// check compares the converged tree and this round's conflict records with the model.
func (m *stormModel) check(tree harness.Tree, records []control.Conflict) (bad []string) {
	for name := range m.first {
		p := m.dir + "/" + name
		want, record := due(m.first[name], m.second[name], !strings.HasPrefix(name, "new-"))
		got := map[string]string{}
		for _, q := range tree.Find(func(q string, _ harness.Entry) bool {
			return q == p || strings.HasPrefix(q, p+".") || strings.HasPrefix(q, p+" ")
		}) {
			what := "unknown content"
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
			bad = append(bad, fmt.Sprintf("%s: got %v with records %q, want %v with %q", p, got, states, want, record))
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
				t.Errorf("%s and %s: compatible actions produce a conflict record", a, b)
			}
			if len(files) == 0 && a != removes && b != removes {
				t.Errorf("%s and %s: the file is lost", a, b)
			}
		}
	}
	if open != 3 {
		t.Errorf("%d open conflicts, want edit/edit, edit/same and same/edit", open)
	}
}
