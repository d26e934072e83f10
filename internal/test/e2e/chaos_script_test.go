package e2e

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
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

// conflictScript is one round's set of scripted concurrent changes.
type conflictScript struct {
	dir             string
	online, offline *chaosWriter
	first, second   map[string]action // by file
}

// startConflictScript partitions one node and applies every pair of actions on it and on a
// connected node. On return the partition is still in place, the isolated node's changes are
// queued and the others are committed.
func startConflictScript(t *testing.T, ctx context.Context, c *harness.Cluster, j *chaosJournal, round int, rnd *rand.Rand) *conflictScript {
	t.Helper()
	side := rnd.Perm(len(c.Nodes))
	m := &conflictScript{dir: fmt.Sprintf("%s/%d", scriptArea, round), first: map[string]action{}, second: map[string]action{}}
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

func (m *conflictScript) apply(w *chaosWriter, side, name string, a action) error {
	p := m.dir + "/" + name
	switch a {
	case actEdit, actSameEdit:
		content := []byte(m.content(name, side))
		if a == actSameEdit {
			content = []byte(m.content(name, "same"))
		}
		// On a busy machine a temporary file can be synced before it is renamed. By design, a file that
		// has had another name is not merged with an identical new one.
		inPlace := w.rnd.IntN(2) == 0
		if inPlace || name == "new-same-same" {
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

func (m *conflictScript) content(name, what string) string { return what + " of " + m.dir + name }

// checkQueued returns an error unless the partitioned node has queued all of its changes.
func (m *conflictScript) checkQueued(ctx context.Context) error {
	for name, a := range m.second {
		p := m.dir + "/" + name
		if a == actKeep {
			continue
		}
		if a == actMove {
			p += ".second"
		}
		w, err := api.OpWhy.Call(ctx, m.offline.n.Client(), api.WhyRequest{Target: api.Target{Folder: folderName, Rel: api.RawPath(p)}})
		if err != nil {
			return err
		}
		if w.Step != "queued" {
			return fmt.Errorf("%s: %s", p, w.Step)
		}
	}
	return nil
}

// check returns the invariants that the converged tree and this round's conflict records violate.
func (m *conflictScript) check(tree harness.Tree, records []api.Conflict) (bad []string) {
	for name := range m.first {
		p := m.dir + "/" + name
		related := func(q string) bool { return q == p || strings.HasPrefix(q, p+".") || strings.HasPrefix(q, p+" ") }
		files := maps.Clone(tree)
		maps.DeleteFunc(files, func(q string, _ harness.Entry) bool { return !related(q) })
		own := slices.DeleteFunc(slices.Clone(records), func(k api.Conflict) bool { return !related(k.Path) })
		if problem := m.checkFile(name, files, own); problem != "" {
			bad = append(bad, fmt.Sprintf("%s: %s: files %q, conflicts %+v", p, problem, slices.Sorted(maps.Keys(files)), own))
		}
	}
	slices.Sort(bad)
	return bad
}

// checkFile checks what became of one file. It does not care which side won.
func (m *conflictScript) checkFile(name string, files harness.Tree, records []api.Conflict) string {
	did := func(a action) bool { return m.first[name] == a || m.second[name] == a }
	sum := func(what string) [32]byte { return harness.Sum([]byte(m.content(name, what))) }
	want, got := map[[32]byte]int{}, map[[32]byte]int{}
	for what, written := range map[string]bool{"first": m.first[name] == actEdit, "second": m.second[name] == actEdit, "same": did(actSameEdit)} {
		if written {
			want[sum(what)] = 1
		}
	}
	if len(want) == 0 && (!did(actRemove) || did(actMove) || did(actChmod)) {
		want[sum("base")] = 1
	}
	for p, e := range files {
		got[e.Sum]++
		if executable, moved := e.Mode&0o100 != 0, strings.Contains(p, "."); executable != did(actChmod) || moved != did(actMove) {
			return "a chmod or move was lost or invented"
		}
	}
	open := slices.DeleteFunc(slices.Clone(records), func(k api.Conflict) bool { return k.State != "open" })
	switch {
	case !maps.Equal(got, want):
		return "content was lost, duplicated or brought back"
	case len(open) != max(len(files)-1, 0):
		return "the open conflicts do not match the copies"
	case len(records) > 0 && did(actKeep):
		return "a single writer caused a conflict"
	}
	return ""
}
