package materialize

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// raceSubset selects a part of the matrix that is known to cause data loss in file
// synchronizers, so that it can be sampled more densely.
type raceSubset struct {
	changes string // prefixes of change names, separated by "|"
	path    int    // index of the entry of change.paths that the user acts on
	child   string // if set, the user acts on this child of the path instead
	actions []string
	always  string   // a window that is exempt from sampling
	systems []string // defaults to the real filesystem with and without exchange and leases
}

func (f raceSubset) run(t *testing.T, stride int) *matrix {
	t.Helper()
	m := newMatrix(t, stride)
	if f.systems == nil {
		f.systems = []string{"linux", "linux without exchange and leases"}
	}
	for _, c := range changes(m.store) {
		if !slices.ContainsFunc(strings.Split(f.changes, "|"), func(s string) bool { return strings.HasPrefix(c.name, s) }) {
			continue
		}
		for _, system := range f.systems {
			if systems[system] == nil {
				t.Logf("skipping %q: not available on this platform", system)
				continue
			}
			for _, w := range m.run(race{system: system, change: c}) {
				for _, action := range f.actions {
					if m.sample() || w.window == f.always {
						at := c.paths[f.path]
						if f.child != "" {
							at = at.Join(f.child)
						}
						m.run(race{system: system, change: c, events: []event{{w.window, w.nth, action, at}}})
					}
				}
			}
		}
	}
	t.Logf("%d races", m.races)
	return m
}

// createActions are the user actions that create an entry at an unused path.
var createActions = []string{"create", "directory", "new empty directory", "symlink"}

// An install must not overwrite an entry that the user created after the last scan.
func TestInstallPreservesNewEntry(t *testing.T) {
	raceSubset{changes: "nothing to ", actions: createActions, always: "materialize/before-create"}.run(t, testutil.Scale(5, 1))
}

// A move must not overwrite an entry that the user created after the last scan.
func TestMovePreservesNewEntry(t *testing.T) {
	m := raceSubset{changes: "move ", path: 1, actions: createActions, always: "materialize/before-move"}.run(t, testutil.Scale(23, 3))
	// Expect two filesystems times four kinds of source for each action.
	if n := m.hit["materialize/before-move"]; systems["linux"] != nil && n < 2*4*len(createActions) {
		t.Errorf("only %d combinations of source and target were tested", n)
	}
}

// Deleting, replacing or moving a directory must not lose concurrent changes inside it.
func TestChangeInsideDeletedDirectory(t *testing.T) {
	raceSubset{changes: "directory to nothing|empty directory to |move directory", actions: []string{"child", "new empty directory", "directory"}}.run(t, testutil.Scale(13, 2))
	raceSubset{changes: "directory to |move directory", child: "c", actions: []string{"append", "replace", "write", "write preserving mtime"}}.run(t, testutil.Scale(43, 7))
}

// Replacing a file, moving it or setting its attributes must not lose a concurrent change to
// it.
func TestFileModifiedDuringCommit(t *testing.T) {
	raceSubset{changes: "file to |move file|attributes", actions: []string{
		"write", "append", "truncate", "write preserving mtime", "open, write later", "replace", "chmod",
	}}.run(t, testutil.Scale(23, 3))
}

// A program may write to a file after it has been displaced. The write must be reingested.
func TestWriteAfterDisplacement(t *testing.T) {
	m := newMatrix(t, 5)
	for _, c := range changes(m.store) {
		for _, system := range []string{"mem", "linux"} {
			r := race{system: system, change: c}
			if systems[system] == nil || c.old[c.paths[0]].Kind != entry.File || c.name == "big file" {
				continue
			}
			for _, w := range m.run(r) {
				for _, e := range r.firstEvents(w) {
					if e.path == displacedPath && m.sample() {
						r.events = []event{e}
						m.run(r)
					}
				}
			}
		}
	}
	t.Logf("%d races", m.races)
}

// Nothing outside the folder may change, even if the user moves entries there or replaces them
// with symlinks that point there.
func TestCommitStaysInsideFolder(t *testing.T) {
	raceSubset{changes: "", actions: []string{"symlink", "replace parent with symlink", "move outside", "move parent outside"}, systems: []string{"linux"}}.run(t, testutil.Scale(43, 7))
}

// Each of these races once caused data loss.
func TestRaceRegressions(t *testing.T) {
	m := newMatrix(t, 1)
	all := map[string]change{}
	for _, c := range changes(m.store) {
		all[c.name] = c
	}
	at := func(window, action, path string) event {
		return event{"materialize/" + window, 1, action, id.Path(path)}
	}
	for _, r := range []race{
		{system: "linux", change: all["file to file"], events: []event{at("before-exchange", "replace", "d/p"), at("before-undo", "open, write later", "d/p")}},
		{system: "linux", change: all["file to file"], events: []event{at("before-exchange", "replace", "d/p"), at("before-undo", "write preserving mtime", "d/p")}},
		{system: "linux", change: all["empty directory to directory"], events: []event{at("before-dir-mode", "new empty directory", "d/p")}},
		{system: "linux", change: all["file to directory"], events: []event{at("before-exchange", "replace", "d/p"), at("before-undo", "child", "d/p")}},
		{system: "linux", change: all["file to directory"], events: []event{at("before-exchange", "replace", "d/p"), at("before-undo", "write", "d/p/c")}},
		{system: "linux", change: all["file to file"], events: []event{at("exchanged", "write preserving mtime", "d/p")}},
		{system: "linux", change: all["attributes"], events: []event{at("before-attr", "chmod", "d/p")}},
		{system: "linux", change: all["attributes"], events: []event{at("before-set", "move outside", "d/p")}},
		{system: "linux", change: all["attributes"], events: []event{at("mode-set", "chmod", "d/p")}},
		{system: "linux without exchange and leases", change: all["move file"], events: []event{at("before-move", "write preserving mtime", "d/p")}},
		{system: "linux", change: all["big file"], events: []event{at("before-exchange", "write", "d/p"), at("before-undo", "write preserving mtime", "d/p")}},
		{system: "mem without exchange and leases", change: all["directory to file"], events: []event{at("before-exchange-dir", "chmod", "d/p")}},
	} {
		if systems[r.system] != nil {
			m.run(r)
		}
	}
	if m.hit["materialize/before-undo"] == 0 && systems["linux"] != nil {
		t.Error("no case triggered a rollback")
	}
}

// Each of these cases once caused data loss. A case consists of a user action, a kill, and a
// second action before or during recovery.
func TestRecoveryRaceRegressions(t *testing.T) {
	m := newMatrix(t, 1)
	all := map[string]change{}
	for _, c := range changes(m.store) {
		all[c.name] = c
	}
	at := func(window, action, path string) event {
		return event{"materialize/" + window, 1, action, id.Path(path)}
	}
	for _, l := range []struct {
		system, change string
		before         event
		killed         string
		then           event
	}{
		{"mem", "file to file", at("before-exchange", "directory", "d/p"), "exchanged", at("recover-rename", "rename parent", "d/p")},
		{"mem", "file to file", at("before-exchange", "replace", "d/p"), "exchanged", event{action: "write preserving mtime", path: "d/p"}},
	} {
		r := race{system: l.system, change: all[l.change], events: []event{l.before}}
		disks := m.killImages(r)
		i := slices.IndexFunc(disks, func(k killImage) bool { return k.at == visit{"materialize/" + l.killed, 1} })
		if i < 0 {
			t.Fatalf("%v: window %s was not reached", r, l.killed)
		}
		r.events = []event{l.then}
		if visited := m.runRecovery(r, disks[i]); l.then.window != "" && !slices.Contains(visited, visit{l.then.window, l.then.nth}) {
			t.Errorf("%v: recovery only reached %v", r, visited)
		}
	}
}
