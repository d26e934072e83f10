package feed_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/share/feed"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestHistoryBeginsAtTheGrant(t *testing.T) {
	t.Parallel()
	owner := newOwner(t)
	owner.write("gone", "secret")
	owner.remove("gone")
	private := file("plan")
	private.Attributes = entry.Attributes{Mode: 0o4700, User: "alice", Xattrs: "x"}
	save := owner.plan(2, func(e *pathedit.Editor) { e.Put("plan", private) })
	save.Changes[0].Saved = entry.Time{Seconds: 1_799_000_000}
	owner.do(save)
	s := grant(owner)
	owner.write("plan", "new plan")
	must(t, s.receive(protocol.Item{Grant: &protocol.Grant{Owner: "Alice's\x1b[2J"}}))
	s.sync()

	plan := save.Changes[0]
	value := protocol.Value{Kind: entry.File, Name: "plan", Size: 4, Hash: private.Hash, Tree: private.Manifest, Executable: true}
	equal(t, "first batch", *s.sent[0].Batch, protocol.Batch{
		Cursor: s.sent[0].Batch.Cursor, Time: s.share.Created,
		Versions: []protocol.Version{{Entry: plan.ID, Version: plan.Version, State: entry.Live, Value: value}},
	})
	v := s.guest.view()
	first, _, err := v.In(folder).At("plan", 1)
	must(t, err)
	equal(t, "attributes", first.Entry.Attributes, entry.Attributes{Mode: 0o644})
	names, err := v.NodeNames()
	must(t, err)
	var authors []string
	must(t, v.In(folder).Commits(9, 1, func(c meta.Commit) error {
		authors = append(authors, names[c.Node])
		return nil
	}))
	equal(t, "authors", authors, []string{"alice", "alice-s--2j"})
}

func TestSmallRevisionsShareALogEntry(t *testing.T) {
	t.Parallel()
	s := grant(newOwner(t))
	s.sync()
	equal(t, "commands for an empty folder", s.commands, 0)
	for i := range 70 {
		s.owner.write("f", fmt.Sprint(i))
	}
	s.sync()
	equal(t, "commands", s.commands, 1)
	r, err := s.guest.view().In(folder).Times().NewestUntil(s.owner.head().Time.Add(-10e9))
	must(t, err)
	equal(t, "revision by time", r, id.Revision(60))
}

func TestLargeRevisionIsAtomic(t *testing.T) {
	t.Parallel()
	owner := newOwner(t)
	writeAll := func(text string) {
		owner.edit(func(e *pathedit.Editor) {
			for i := range 600 { // New entries take the names of the old ones, in other pages.
				p := id.Path(fmt.Sprint("d", i%7, "/f", i))
				e.Remove(p)
				e.Put(p, file(text))
			}
		})
	}
	writeAll("one")
	s := grant(owner)
	for revision := range id.Revision(2) {
		s.step()
		must(t, s.receive(caughtUp))
		equal(t, "head after one page", s.guest.head().Revision, revision)
		s.reconnect()
		s.sync()
		writeAll(fmt.Sprint(revision))
	}
	s.step()
	owner.write("last", "x")
	owner.prune(3, 3) // while it is being sent
	s.sync()
	equal(t, "head", s.guest.head().Revision, id.Revision(3))
}

func TestCursors(t *testing.T) {
	t.Parallel()
	owner := newOwner(t)
	owner.write("f", "one")
	past := owner.head()
	owner.write("f", "two")
	s := grant(owner)
	for name, c := range map[string]protocol.Cursor{
		"before the grant":     {Revision: 1, Hash: past.Hash.Prefix()},
		"wrong before":         {Revision: 1},
		"zero with a hash":     {Hash: [8]byte{1}},
		"from another history": {Revision: 2},
	} {
		s.reader = feed.NewReader(c)
		items, err := s.next()
		equal(t, name, []any{len(items), err}, []any{0, &protocol.Refusal{Code: protocol.Diverged}})
	}
	s.reader = feed.NewReader(protocol.Cursor{Revision: ^uint64(0)})
	_, err := s.next()
	equal(t, "ahead", err, feed.ErrBehind)
}

func TestRepeatedRevisionsAreHarmless(t *testing.T) {
	t.Parallel()
	s := grant(newOwner(t))
	s.owner.write("f", "one")
	s.owner.write("f", "two")
	s.sync()
	must(t, s.receive(append(s.sent, caughtUp)...))
	equal(t, "head", s.guest.head().Revision, id.Revision(2))
}

func TestPurgeReachesEarlierVersions(t *testing.T) {
	t.Parallel()
	for _, pruned := range []id.Revision{0, 2, 3} {
		owner := newOwner(t)
		owner.write("d/other", "other")
		owner.write("d/f", "one")
		s := grant(owner)
		s.sync()
		owner.write("d/f", "two")
		s.sync()
		owner.remove("d/f")
		owner.prune(1, pruned)
		owner.purge("d")
		s.reconnect()
		s.sync()
		equal(t, "stored", []bool{s.guest.stores("one"), s.guest.stores("two"), s.guest.stores("other")}, []bool{false, false, true})
		before := s.commands
		s.reconnect()
		s.sync()
		equal(t, "commands after reconnecting", s.commands, before)
	}
}

func TestConflicts(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"copy", "history"} {
		for _, keep := range []command.Keep{command.KeepWinner, command.KeepLoser, command.KeepBoth} {
			s := grant(newMachine(t, "alice", map[string]string{"conflicts": mode}))
			s.owner.write("f", "base")
			s.owner.write("f", "theirs")
			s.owner.do(s.owner.plan(1, func(e *pathedit.Editor) { e.Put("f", file("mine")) }))
			s.sync()
			equal(t, "open", s.guest.conflicts(), s.owner.conflicts())
			sides, err := s.guest.view().In(s.guest.conflicts()[0].Folder).Sides(s.guest.conflicts()[0])
			must(t, err)
			got := []id.Digest{sides.Base.Entry.Hash, sides.Current.Entry.Hash, sides.Other.Entry.Hash}
			equal(t, "sides", got, []id.Digest{file("base").Hash, file("theirs").Hash, file("mine").Hash})

			s.owner.do(command.ResolveCmd{Folder: folder, Conflict: 1, Keep: keep, Seen: s.owner.head().Base()})
			s.reconnect()
			s.sync()
			equal(t, "resolution in mode "+mode, s.guest.conflicts()[0].Resolution, keep.String())
		}
	}
}

func TestSourcePrefersTheHead(t *testing.T) {
	t.Parallel()
	s := grant(newOwner(t))
	for _, p := range []id.Path{"a", "b", "c"} {
		s.owner.write(p, "same")
	}
	s.owner.remove("a")
	s.owner.write("c", "old")
	s.owner.write("c", "new")
	s.sync()
	v := s.guest.view()
	for text, p := range map[string]id.Path{"same": "b", "old": "c", "unknown": "none"} {
		want, exists, err := v.In(folder).At(p, 5)
		must(t, err)
		e, version, ok, err := v.In(folder).MirrorSource(file(text).Hash)
		must(t, err)
		equal(t, text, []any{e, version, ok}, []any{want.ID, want.VersionID, exists})
	}
}

func TestOwnSaves(t *testing.T) {
	t.Parallel()
	s := grant(newOwner(t))
	s.owner.write("f", "base")
	s.sync()
	s.owner.write("f", "theirs")
	first := s.guest.plan(1, func(e *pathedit.Editor) { e.Put("f", file("mine")) })
	second := first
	change := first.Changes[0]
	second.Changes = []entry.Change{{
		ID: change.ID, Version: entry.VersionID{2}, Base: change.Version, Old: change.New, New: file("mine again").At(change.New.Location),
	}}
	// preview returns the number of revisions that the queue adds, and of the paths afterwards.
	preview := func() []int {
		v, err := s.guest.ViewWith(s.guest.self, []meta.QueuedCommit{{Sequence: 1, CommitCmd: first}, {Sequence: 2, CommitCmd: second}})
		must(t, err)
		defer v.Close()
		totals, err := v.In(folder).Totals()
		must(t, err)
		return []int{len(v.In(folder).Queued()), int(totals.Files)}
	}
	equal(t, "before sending", preview(), []int{2, 1})
	s.owner.do(first)
	s.sync()
	equal(t, "after one save has lost a conflict", preview(), []int{1, 2})
	s.owner.do(second)
	s.sync()
	equal(t, "after both", preview(), []int{0, 2})

	out := s.guest.do(first)
	equal(t, "outcome", []any{out.Kind, out.Revision}, []any{meta.Unchanged, id.Revision(3)})
	refused := s.guest.plan(4, func(e *pathedit.Editor) { e.Put("g", file("x")) })
	s.guest.do(command.MirrorCmd{Folder: folder, Refused: refused.ID()})
	equal(t, "refusal", s.guest.try(refused).Reason, meta.ReasonOwnerRefused)
	equal(t, "second attempt", s.guest.try(refused).Kind, meta.Unchanged)
	s.sync()
}

func TestOnlyTheFeedWritesAMirror(t *testing.T) {
	t.Parallel()
	s := grant(newOwner(t))
	s.owner.write("f", "one")
	s.sync()
	for _, c := range []command.Command{
		command.RollbackCmd{Folder: folder},
		command.ResolveCmd{Folder: folder, Conflict: 1},
		command.TagCmd{Folder: folder, Name: "t", Revision: 1},
		command.PurgeCmd{Folder: folder, Path: "f"},
		command.FolderCmd{Op: command.FolderSet, ID: folder, Options: map[string]string{meta.OptionMirror: ""}},
	} {
		equal(t, fmt.Sprintf("%T", c), s.guest.try(c).Reason, meta.ReasonMirror)
	}
	for _, c := range []command.Command{
		command.MirrorCmd{Folder: folder},
		command.FolderCmd{Op: command.FolderSet, ID: folder, Options: map[string]string{meta.OptionMirror: "yes"}},
	} {
		equal(t, fmt.Sprintf("%T for an ordinary folder", c), s.owner.try(c).Kind, meta.Refused)
	}
}

func TestHostileOwner(t *testing.T) {
	t.Parallel()
	version := func(e byte, state entry.State, kind entry.Kind, parent byte, name string) protocol.Version {
		return protocol.Version{
			Entry: entry.ID{e}, Version: entry.VersionID(id.NewSession()), State: state,
			Value: protocol.Value{Kind: kind, Parent: entry.ID{parent}, Name: name},
		}
	}
	newFile := func(parent byte, name string) protocol.Version {
		return version(9, entry.Live, entry.File, parent, name)
	}
	redirect := func(e, to byte) protocol.Version {
		v := version(e, entry.Redirected, entry.File, 0, "r")
		v.Redirect = entry.ID{to}
		return v
	}
	sized := func(size int64) protocol.Version {
		v := newFile(0, "x")
		v.Value.Size = size
		return v
	}
	valid := []protocol.Version{
		version(1, entry.Live, entry.Dir, 0, "d"), version(2, entry.Live, entry.Dir, 1, "sub"),
		version(3, entry.Live, entry.File, 0, "f"), version(4, entry.Deleted, entry.Dir, 0, "gone"), redirect(5, 3),
	}
	s := grant(newOwner(t))
	head := protocol.Cursor{Revision: 1}
	must(t, s.receive(protocol.Item{Batch: &protocol.Batch{Cursor: head, Versions: valid}}, caughtUp))
	tree := s.guest.tree()
	for name, versions := range map[string][]protocol.Version{
		"dot dot":            {newFile(0, "..")},
		"slash":              {newFile(0, "../x")},
		"NUL":                {newFile(0, "a\x00")},
		"empty name":         {newFile(0, "")},
		"reserved":           {newFile(0, ".LockStep")},
		"root":               {version(0, entry.Live, entry.Dir, 0, "x")},
		"unknown kind":       {version(9, entry.Live, 9, 0, "x")},
		"unknown state":      {version(9, 0x81, entry.File, 0, "x")},
		"no value":           {version(9, entry.Live, entry.Absent, 0, "")},
		"empty symlink":      {version(9, entry.Live, entry.Symlink, 0, "x")},
		"negative size":      {sized(-1)},
		"huge":               {sized(1 << 62)},
		"unknown parent":     {newFile(8, "x")},
		"file as parent":     {newFile(3, "x")},
		"deleted parent":     {newFile(4, "x")},
		"taken name":         {newFile(0, "f")},
		"hidden over a file": {version(9, entry.Hidden, entry.File, 0, "f")},
		"same new name":      {newFile(0, "x"), version(8, entry.Live, entry.File, 0, "x")},
		"name taken twice":   {newFile(0, "f"), version(3, entry.Deleted, entry.File, 0, "f"), version(8, entry.Live, entry.File, 0, "f")},
		"changed twice":      {newFile(0, "x"), newFile(0, "y")},
		"other kind":         {version(3, entry.Live, entry.Dir, 0, "f")},
		"cycle":              {version(1, entry.Live, entry.Dir, 2, "d")},
		"deleted cycle":      {version(4, entry.Deleted, entry.Dir, 4, "gone")},
		"orphans":            {version(1, entry.Deleted, entry.Dir, 0, "d")},
		"redirect to itself": {redirect(9, 9)},
		"redirect to a dir":  {redirect(9, 1)},
		"redirect chain":     {redirect(9, 5)},
		"late redirect":      {newFile(0, "x"), redirect(3, 9)},
		"revived redirect":   {version(5, entry.Live, entry.File, 0, "r")},
		"too many":           make([]protocol.Version, command.MaxPageRecords+1),
	} {
		for _, pageSize := range []int{len(versions), 1} {
			var items []protocol.Item
			for page := range slices.Chunk(versions, pageSize) {
				batch := &protocol.Batch{Page: len(items), More: true, After: head, Cursor: protocol.Cursor{Revision: 2}, Versions: page}
				items = append(items, protocol.Item{Batch: batch})
			}
			items[len(items)-1].Batch.More = false
			if err := s.receive(append(items, caughtUp)...); !errors.Is(err, feed.ErrInvalid) {
				t.Fatalf("%s: got %v", name, err)
			}
		}
	}
	for _, b := range []protocol.Batch{{Page: 1, After: head}, {Page: -1, After: head}, {After: protocol.Cursor{Revision: 7}}} {
		b.Cursor.Revision = 8
		if s.receive(protocol.Item{Batch: &b}, caughtUp) == nil {
			t.Errorf("accepted %+v", b)
		}
	}
	// Nothing of the refused revisions may show up in the next one.
	next := &protocol.Batch{After: head, Cursor: protocol.Cursor{Revision: 2}, Versions: []protocol.Version{redirect(7, 3)}}
	unknown := &protocol.Conflicts{Open: []protocol.Conflict{{Entry: entry.ID{3}, Copy: entry.ID{9}}, {Copy: entry.ID{3}}}}
	must(t, s.receive(protocol.Item{Batch: next}, protocol.Item{Conflicts: unknown}, caughtUp))
	equal(t, "tree", s.guest.tree(), tree)
	equal(t, "changes", s.guest.head().Changes, uint64(1))
	equal(t, "conflicts", len(s.guest.conflicts()), 0)
}

// scriptedOwner sends items, closes done, and revokes the share.
type scriptedOwner struct {
	protocol.Owner
	items []protocol.Item
	done  chan struct{}
}

func (o scriptedOwner) Follow(_ context.Context, _ protocol.Cursor, emit func(protocol.Item) error) error {
	for _, item := range o.items {
		if err := emit(item); err != nil {
			return err
		}
	}
	close(o.done)
	return &protocol.Refusal{Code: protocol.Revoked}
}

func TestFollowCombinesWhatHasArrived(t *testing.T) {
	t.Parallel()
	s := grant(newOwner(t))
	owner := scriptedOwner{items: []protocol.Item{{Grant: &protocol.Grant{}}}, done: make(chan struct{})}
	for i := range 5 {
		s.owner.write("f", fmt.Sprint(i))
		items, err := s.next()
		must(t, err)
		owner.items = append(append(owner.items, items...), caughtUp)
	}
	var caughtUpAt []id.Revision
	err := s.importer.Follow(t.Context(), owner, func(item protocol.Item) error {
		<-owner.done
		if item.CaughtUp != nil {
			caughtUpAt = append(caughtUpAt, s.guest.head().Revision)
		}
		return nil
	})
	equal(t, "error", err, &protocol.Refusal{Code: protocol.Revoked})
	equal(t, "caught up at", caughtUpAt, []id.Revision{5})
	equal(t, "commands", s.commands, 1)
}
