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
type action string

const (
	actKeep     action = "keep"
	actEdit     action = "edit" // write content unique to this side
	actSameEdit action = "same" // write the same content as the other side would
	actRemove   action = "remove"
	actChmod    action = "chmod"
	actMove     action = "move" // rename to a name unique to this side
)

// expectedOutcome models the conflict rules for two concurrent actions, of which first is
// committed first.
//
// The keys of files are "" for the original path, ".first" or ".second" for a renamed file, and
// "copy" for a conflict copy. The values are "base", "first", "second" or "same", followed by
// "+x" if the mode changed. The conflict record is "" (none), "automatic" or "open".
func expectedOutcome(first, second action, exists bool) (files map[string]string, record string) {
	alone := func(a action, side string) map[string]string {
		switch a {
		case actEdit:
			return map[string]string{"": side}
		case actSameEdit:
			return map[string]string{"": "same"}
		case actRemove:
			return map[string]string{}
		case actChmod:
			return map[string]string{"": "base+x"}
		case actMove:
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
	wrote := func(a action) bool { return a == actEdit || a == actSameEdit }
	switch {
	case second == actKeep:
		return one, ""
	case first == actKeep:
		return two, ""
	case first == actRemove && second == actRemove:
		return one, ""
	case first == actRemove: // A change wins over a deletion.
		return two, "automatic"
	case second == actRemove && first == actMove:
		return one, ""
	case second == actRemove:
		return one, "automatic"
	case first == actMove && second == actMove:
		return one, "automatic"
	case second == actMove: // The rename carries the first side's change with it.
		return map[string]string{".second": has}, ""
	case wrote(first) && wrote(second) && (first != second || first == actEdit):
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
type conflictModel struct {
	dir             string
	online, offline *chaosWriter
	first, second   map[string]action // by file
}

// startConflictModel partitions one node and applies every pair of actions on it and on a
// connected node. On return the partition is still in place, the isolated node's changes are
// queued and the others are committed.
func startConflictModel(t *testing.T, ctx context.Context, c *harness.Cluster, j *chaosJournal, round int, rnd *rand.Rand) *conflictModel {
	t.Helper()
	side := rnd.Perm(len(c.Nodes))
	m := &conflictModel{dir: fmt.Sprintf("%s/%d", modelArea, round), first: map[string]action{}, second: map[string]action{}}
	m.online = &chaosWriter{n: c.Nodes[side[0]], j: j, rnd: rnd}
	m.offline = &chaosWriter{n: c.Nodes[side[1]], j: j, rnd: rnd}
	all := []action{actKeep, actEdit, actSameEdit, actRemove, actChmod, actMove}
	for _, a := range all {
		for _, b := range all {
			name := fmt.Sprintf("%s-%s", a, b)
			m.first[name], m.second[name] = a, b
			must(t, m.online.write(m.dir+"/"+name, []byte(m.content(name, "base"))))
			if (a == actEdit || a == actSameEdit) && (b == actEdit || b == actSameEdit) {
				m.first["new-"+name], m.second["new-"+name] = a, b
			}
		}
	}
	lockstep(t, ctx, m.online.n, 0, "wait", folderName, "--all")
	mode := []harness.PartitionMode{harness.Reset, harness.Stall}[rnd.IntN(2)]
	partition(t, m.offline.n, mode)
	j.fault(fmt.Sprintf("%s partitioned (mode %d)", m.offline.n.Name, mode))
	for _, name := range slices.Sorted(maps.Keys(m.first)) {
		must(t, m.apply(m.online, "first", name, m.first[name]))
		must(t, m.apply(m.offline, "second", name, m.second[name]))
	}
	must(t, harness.Until(ctx, "the changes to be queued on "+m.offline.n.Name, func() error { return m.checkQueued(ctx) }))
	lockstep(t, ctx, m.online.n, 0, "wait", folderName)
	return m
}

func (m *conflictModel) apply(w *chaosWriter, side, name string, a action) error {
	p := m.dir + "/" + name
	switch a {
	case actEdit, actSameEdit:
		content := []byte(m.content(name, side))
		if a == actSameEdit {
			content = []byte(m.content(name, "same"))
		}
		if w.rnd.IntN(2) == 0 {
			return w.write(p, content)
		}
		return w.replace(p, content)
	case actRemove:
		return w.remove(p)
	case actChmod:
		return w.chmod(p, 0o755)
	case actMove:
		return w.rename(p, p+"."+side)
	}
	return nil
}

func (m *conflictModel) content(name, what string) string { return what + " of " + m.dir + name }

// checkQueued returns an error unless the partitioned node has queued all of its changes.
func (m *conflictModel) checkQueued(ctx context.Context) error {
	for name, a := range m.second {
		p := m.dir + "/" + name
		if a == actKeep {
			continue
		}
		if a == actMove {
			p += ".second"
		}
		w, err := m.offline.n.Client().Why(ctx, control.WhyRequest{Target: control.Target{Folder: folderName, Rel: control.RawPath(p)}})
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
func (m *conflictModel) check(tree harness.Tree, records []control.Conflict) (bad []string) {
	for name := range m.first {
		p := m.dir + "/" + name
		want, record := expectedOutcome(m.first[name], m.second[name], !strings.HasPrefix(name, "new-"))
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

func TestConflictModelCoversAllActions(t *testing.T) {
	t.Parallel()
	all := []action{actKeep, actEdit, actSameEdit, actRemove, actChmod, actMove}
	open := 0
	for _, a := range all {
		for _, b := range all {
			files, record := expectedOutcome(a, b, true)
			if record == "open" {
				open++
			}
			if (a == actKeep || b == actKeep || a == b && a != actEdit && a != actMove) && record != "" {
				t.Errorf("%s and %s: compatible actions produce a conflict record", a, b)
			}
			if len(files) == 0 && a != actRemove && b != actRemove {
				t.Errorf("%s and %s: the file is lost", a, b)
			}
		}
	}
	if open != 3 {
		t.Errorf("%d open conflicts, want edit/edit, edit/same and same/edit", open)
	}
}
