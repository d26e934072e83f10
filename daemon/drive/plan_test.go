package drive

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
	"github.com/lockstep-sync/lockstep/meta/rules/rulestest"
)

// planFixture applies plans by the real rules. The content of a file is one number, which is also its size.
type planFixture struct {
	t         *testing.T
	tree      *rulestest.Tree
	newID     func() [16]byte
	commits   int
	conflicts int
}

// newPlanFixture has the tree "d/ d/f=1 e/ g=2 l@".
func newPlanFixture(t *testing.T) *planFixture {
	fx := &planFixture{t: t, tree: rulestest.NewTree(), newID: workspace.NewIDs()}
	fx.must(api.DriveChange{Action: api.DriveMakeDirectory, Path: "d"})
	fx.must(api.DriveChange{Action: api.DriveMakeDirectory, Path: "e"})
	fx.must(api.DriveChange{Action: api.DriveMakeSymlink, Path: "l", Target: "g"})
	fx.save("d/f", nil, 1)
	fx.save("g", nil, 2)
	return fx
}

func (fx *planFixture) do(c api.DriveChange) (*api.DriveEntry, error) {
	fx.t.Helper()
	content := entry.Content{Size: c.Size, Hash: id.Sum(fmt.Append(nil, c.Size))}
	now := entry.TimeOf(time.Unix(int64(1000+fx.commits), 0))
	plan, err := planChange(fx.tree, changeRequest{DriveChange: c, content: content, now: now, newID: fx.newID})
	if len(plan.changes) > 0 {
		fx.commit(plan.changes)
	}
	return new(EntryOf(plan.result)), err
}

func (fx *planFixture) commit(changes []entry.Change) {
	fx.t.Helper()
	fx.commits++
	result, err := rules.Apply(fx.tree, rules.Commit{Changes: changes, Author: "a", Revision: id.Revision(fx.commits), KeepLastEdit: true})
	if err != nil {
		fx.t.Fatal(err)
	}
	fx.tree.Add(result)
	fx.conflicts += len(result.Conflicts)
	if err := fx.tree.Check(); err != nil {
		fx.t.Fatal(err)
	}
}

func (fx *planFixture) must(c api.DriveChange) *api.DriveEntry {
	fx.t.Helper()
	result, err := fx.do(c)
	if err != nil {
		fx.t.Fatalf("%+v: %v", c, err)
	}
	return result
}

func (fx *planFixture) save(p api.RawPath, base *api.DriveEntry, content int64) *api.DriveEntry {
	fx.t.Helper()
	return fx.must(api.DriveChange{Action: api.DriveSave, Path: p, Base: base, Size: content})
}

func (fx *planFixture) open(p id.Path) *api.DriveEntry { return new(EntryOf(fx.tree.Paths()[p])) }

// expect compares the tree with want, in which a conflict copy has a "~" after its original name.
func (fx *planFixture) expect(want string) {
	fx.t.Helper()
	paths := fx.tree.Paths()
	var words []string
	for p := range maps.Keys(paths) {
		x := paths[p]
		word := string(p.Dir().Join(rules.OriginalName(x.Name)))
		if word != string(p) {
			word += "~"
		}
		words = append(words, word+map[entry.Kind]string{entry.Dir: "/", entry.Symlink: "@", entry.File: fmt.Sprint("=", x.Size)}[x.Kind])
	}
	slices.Sort(words)
	if got := strings.Join(words, " "); got != want {
		fx.t.Errorf("the tree is %q, want %q", got, want)
	}
}

func TestPlanEachAction(t *testing.T) {
	t.Parallel()
	const unchanged = "d/ d/f=1 e/ g=2 l@"
	type change = api.DriveChange
	for _, c := range []struct {
		change
		tree    string
		refusal reason.Code
	}{
		{change: change{Action: api.DriveSave, Path: "g", Size: 3}, tree: "d/ d/f=1 e/ g=3 l@"},
		{change: change{Action: api.DriveSave, Path: "g", Size: 2}},
		{change: change{Action: api.DriveSave, Path: "g", Exclusive: true}, refusal: reason.DriveExists.Code()},
		{change: change{Action: api.DriveSave, Path: "d"}, refusal: reason.DriveIsDirectory.Code()},
		{change: change{Action: api.DriveSave, Path: "l"}, refusal: reason.DriveExists.Code()},
		{change: change{Action: api.DriveSave, Path: "x/f"}, refusal: reason.DriveNotFound.Code()},
		{change: change{Action: api.DriveSave, Path: "l/f"}, refusal: reason.DriveNotDirectory.Code()},
		{change: change{Action: api.DriveSave, Path: "d/../g"}, refusal: reason.DriveInvalidPath.Code()},
		{change: change{Action: api.DriveMakeDirectory, Path: ".LockStep"}, refusal: reason.DriveInvalidPath.Code()},
		{change: change{Action: api.DriveMakeDirectory, Path: "d"}, refusal: reason.DriveExists.Code()},
		{change: change{Action: api.DriveMakeSymlink, Path: "x"}, refusal: reason.DriveInvalidPath.Code()},
		{change: change{Action: api.DriveSetAttributes, Mode: new(uint32(0o700))}},
		{change: change{Action: api.DriveSetAttributes, Path: "g", Mode: new(uint32(0o4644))}},
		{change: change{Action: api.DriveRemove}, refusal: reason.DriveInvalidPath.Code()},
		{change: change{Action: api.DriveRemove, Path: "d"}, refusal: reason.DriveNotEmpty.Code()},
		{change: change{Action: api.DriveRemove, Path: "d", Recursive: true}, tree: "e/ g=2 l@"},
		{change: change{Action: api.DriveRename, From: "g", Path: "g"}},
		{change: change{Action: api.DriveRename, From: "g", Path: "d/f"}, tree: "d/ d/f=2 e/ l@"},
		{change: change{Action: api.DriveRename, From: "g", Path: "l"}, tree: "d/ d/f=1 e/ l=2"},
		{change: change{Action: api.DriveRename, From: "d", Path: "e"}, tree: "e/ e/f=1 g=2 l@"},
		{change: change{Action: api.DriveRename, From: "e", Path: "d"}, refusal: reason.DriveNotEmpty.Code()},
		{change: change{Action: api.DriveRename, From: "g", Path: "d", Recursive: true}, tree: "d=2 e/ l@"},
		{change: change{Action: api.DriveRename, From: "g", Path: "e"}, refusal: reason.DriveIsDirectory.Code()},
		{change: change{Action: api.DriveRename, From: "e", Path: "g"}, refusal: reason.DriveNotDirectory.Code()},
		{change: change{Action: api.DriveRename, From: "d", Path: "d/x"}, refusal: reason.DriveInvalidPath.Code()},
		{change: change{Action: api.DriveRename, From: "d/f", Path: "d", Recursive: true}, refusal: reason.DriveInvalidPath.Code()},
		{change: change{Action: api.DriveCopy, From: "g", Path: "d/f"}, tree: "d/ d/f=2 e/ g=2 l@"},
		{change: change{Action: api.DriveCopy, From: "d", Path: "x"}, refusal: reason.DriveIsDirectory.Code()},
		{change: change{Action: api.DriveCopy, From: "d", Path: "e", Recursive: true}, tree: "d/ d/f=1 e/ e/f=1 g=2 l@"},
	} {
		t.Run(fmt.Sprint(c.Action, " ", c.From, " ", c.Path), func(t *testing.T) {
			fx := newPlanFixture(t)
			wantCommits := fx.commits
			if c.tree != "" {
				wantCommits++
			}
			_, err := fx.do(c.change)
			if api.DriveCode(err) != c.refusal || (err == nil) != (c.refusal == "") {
				t.Fatalf("got %v, want %q", err, c.refusal)
			}
			fx.expect(cmp.Or(c.tree, unchanged))
			if fx.commits != wantCommits || fx.conflicts > 0 {
				t.Errorf("%d commits and %d conflicts, want %d and none", fx.commits, fx.conflicts, wantCommits)
			}
		})
	}
}

func TestPlanKeepsWhatTheClientHasNotSeen(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		do   func(fx *planFixture, stale *api.DriveEntry)
		tree string
	}{
		"two saves": {func(fx *planFixture, stale *api.DriveEntry) {
			fx.save("g", fx.save("g", stale, 3), 4)
		}, "g=9 g~=4"},
		"a save after a change of mode": {func(fx *planFixture, stale *api.DriveEntry) {
			base := fx.must(api.DriveChange{Action: api.DriveSetAttributes, Path: "g", Base: stale, Mode: new(uint32(0o600))})
			fx.save("g", base, 3)
		}, "g=9 g~=3"},
		"a save after one that history had": {func(fx *planFixture, stale *api.DriveEntry) {
			fx.save("g", nil, 8)
			fx.save("g", fx.save("g", stale, 9), 3)
		}, "g=8 g~=3"},
		"two saves by renaming": {func(fx *planFixture, base *api.DriveEntry) {
			for content := range int64(2) {
				fx.save("tmp", nil, 3+content)
				base = fx.must(api.DriveChange{Action: api.DriveRename, From: "tmp", Path: "g", Base: base})
			}
		}, "g=9 g~=4"},
		"a save of the old content": {func(fx *planFixture, stale *api.DriveEntry) { fx.save("g", stale, 2) }, "g=9"},
		"a new file":                {func(fx *planFixture, _ *api.DriveEntry) { fx.save("g", &api.DriveEntry{}, 3) }, "g=9 g~=3"},
		"a removal": {func(fx *planFixture, stale *api.DriveEntry) {
			fx.must(api.DriveChange{Action: api.DriveRemove, Path: "g", Base: stale})
		}, "g=9"},
	} {
		t.Run(name, func(t *testing.T) {
			fx := newPlanFixture(t)
			stale := fx.open("g")
			fx.save("g", nil, 9)
			c.do(fx, stale)
			fx.expect("d/ d/f=1 e/ " + c.tree + " l@")
		})
	}
}

func TestPlanKeepsTheCurrentPlaceAndAttributes(t *testing.T) {
	t.Parallel()
	fx := newPlanFixture(t)
	opened := fx.open("g")
	old := fx.tree.Paths()["g"]
	next := old.Entry
	next.Name = "h"
	next.Attributes = entry.Attributes{Mode: 0o600, User: "alice", Xattrs: "x"}
	fx.commit([]entry.Change{{ID: old.ID, Version: fx.newID(), Base: old.Version, Old: old.Entry, New: next}})

	fx.must(api.DriveChange{Action: api.DriveSave, Path: "g", Base: opened, Mode: &opened.Mode, Size: 3})
	if got := fx.tree.Paths()["h"]; got.Size != 3 || got.Diff(next.Attributes) != entry.ModTime {
		t.Errorf("after a save: %+v", got)
	}
	fx.must(api.DriveChange{Action: api.DriveRename, From: "d/f", Path: "h"})
	if got := fx.tree.Paths()["h"]; got.ID != old.ID || got.Diff(next.Attributes) != entry.ModTime|entry.Mode {
		t.Errorf("after a rename: %+v", got)
	}
	if fx.conflicts > 0 {
		t.Errorf("%d conflicts", fx.conflicts)
	}
}
