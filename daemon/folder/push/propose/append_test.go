package propose

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// appendNested appends two saves, of which the second needs the first, and returns the second's entry.
func (r *run) appendNested(t *testing.T) entry.ID {
	t.Helper()
	parent, child := change("parent").Changes, change("child").Changes
	child[0].New.Parent = parent[0].ID
	check(t, r.p.Append(folder, "", parent))
	check(t, r.p.Append(folder, "", child))
	return child[0].ID
}

func (r *run) unsentSaves(t *testing.T) int {
	t.Helper()
	count, err := r.p.opts.Local.UnsentSaves(folder)
	check(t, err)
	return count
}

func (l *leader) expectPath(e entry.ID, want id.Path) {
	l.t.Helper()
	v := l.machine.View()
	defer v.Close()
	if got := v.In(folder).Entries().Path(e); got != want {
		l.t.Errorf("the entry is at %q, want %q", got, want)
	}
}

func TestAppendedSavesOutlastTheRemovalOfTheirFolder(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.start()
	_, err := r.p.Do(t.Context(), command.FolderCmd{Op: command.FolderRemove, ID: folder})
	check(t, err)
	child := r.appendNested(t)
	eventually(t, "the refusal", func() bool { return len(r.p.Refusals()) == 1 })
	check(t, r.stop())

	r = l.start()
	eventually(t, "the refusal after a restart", func() bool { return len(r.p.Refusals()) == 1 })
	_, err = r.p.Do(t.Context(), command.FolderCmd{Op: command.FolderRestore, ID: folder})
	check(t, err)
	eventually(t, "an empty queue", func() bool { return r.unsentSaves(t) == 0 })
	l.expectPath(child, "parent/child")
	if refusals := r.p.Refusals(); len(refusals) > 0 {
		t.Errorf("%v remain", refusals)
	}
	check(t, r.stop())
}

// The node stops syncing a folder while a save of its engine is refused.
func TestRefusedSaveOutlastsItsOwner(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open()
	lane, err := r.p.Lane(folder)
	check(t, err)
	save := change("edit")
	save.Portable = true
	check(t, lane.Begin().Commit(r.p.opts.Local.NewBatch(), save))
	check(t, r.p.KeepQueued(folder))
	r.p.Release(folder)
	check(t, r.stop())
	l.must(meta.Envelope{Node: self, Session: id.Session{9}, Lane: folder, Sequence: 1}, change("other"))

	r = l.start()
	eventually(t, "an empty queue", func() bool { return r.queued(t) == 0 })
	l.expectPath(save.Changes[0].ID, "edit")
	check(t, r.stop())
}

func TestAppendedSavesOutlastReusedSequenceNumbers(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open()
	child := r.appendNested(t)
	check(t, r.stop())
	l.must(meta.Envelope{Node: self, Session: id.Session{9}, Lane: folder, Sequence: 1}, change("other"))

	r = l.start()
	eventually(t, "an empty queue", func() bool { return r.unsentSaves(t) == 0 })
	l.expectPath(child, "parent/child")
	check(t, r.stop())
}
