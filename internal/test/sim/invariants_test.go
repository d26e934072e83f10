package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// convergeTimeout is the virtual time allowed for convergence once faults have stopped.
const convergeTimeout = 5 * time.Minute

// converge waits until every machine is in sync and then checks the invariants.
func (w *world) converge() {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), convergeTimeout)
	defer cancel()
	var head meta.Commit
	for range 50 {
		before := head
		for _, m := range w.machines {
			if err := m.await(ctx, (*folder.Engine).Flush); err != nil {
				w.failStuck(m, "committing local changes", err)
			}
		}
		head = w.head()
		for _, m := range w.machines {
			if err := m.await(ctx, func(e *folder.Engine, ctx context.Context) error { return e.WaitFor(ctx, head.Revision) }); err != nil {
				w.failStuck(m, fmt.Sprintf("pulling revision %d", head.Revision), err)
			}
		}
		if head == before {
			w.check(head)
			return
		}
	}
	w.failf("no convergence: the nodes keep creating revisions")
}

// await calls wait and intervenes as a user would. It restarts a node that needs a new session
// and reverts files that are blocked as possibly torn by a power loss.
func (m *machine) await(ctx context.Context, wait func(*folder.Engine, context.Context) error) error {
	for {
		var blocked *folder.BlockedError
		err := wait(m.running().engine, ctx)
		if err != nil && m.restartIfFenced() {
			continue
		}
		if !errors.As(err, &blocked) {
			return err
		}
		e := m.running().engine
		in, ierr := e.Inspect().Info()
		if ierr != nil || len(in.Kept) == 0 {
			return err
		}
		if _, err := e.Revert(ctx, false); err != nil {
			return err
		}
	}
}

func (w *world) failStuck(m *machine, what string, err error) {
	w.t.Helper()
	in, ierr := m.running().engine.Inspect().Info()
	w.failf("%s is stuck %s: %v\n%+v %v\nnode error: %v", m.name, what, err, in, ierr, m.running().failed)
}

// head returns the newest commit on any machine.
func (w *world) head() (head meta.Commit) {
	for i, m := range w.machines {
		v := m.running().machine.View()
		h, err := v.In(w.folder).Head()
		w.must(errors.Join(err, v.Close()))
		if i == 0 || h.Revision > head.Revision {
			head = h
		}
	}
	return head
}

// check verifies the invariants listed in the package comment.
func (w *world) check(head meta.Commit) {
	w.t.Helper()
	want := w.tree(head)
	for _, m := range w.machines {
		p := m.running()
		v := p.machine.View()
		h, err := v.In(w.folder).Head()
		w.must(errors.Join(err, v.Close()))
		if h != head {
			w.failf("history diverged: %s has head %+v, want %+v", m.name, h, head)
		}
		if got := m.tree(); !maps.Equal(got, want) {
			w.failf("folder differs from the head: %s has\n%swant\n%s", m.name, render(got), render(want))
		}
	}
	w.checkHistory(head)
	w.checkRollbacks()
	contents := w.contents(head)
	for _, u := range w.users {
		excused := u.m.excusedTornFiles()
		for _, g := range u.groups {
			w.checkAtomic(contents, u.withoutMoved(g), excused)
		}
		u.groups = nil
		u.retireWrites("")
		for text, reason := range u.required {
			sum := chunks.Sum(chunks.Chunk, []byte(text))
			if contents[sum] == 0 {
				w.failf("data loss: %q is not in history: %s", text, reason)
			}
			if !w.readable(sum) {
				w.failf("data loss: %q is in history, but no machine has its chunks: %s", text, reason)
			}
		}
		clear(u.required)
	}
	if w.singleWriter() && !w.hadRollback {
		w.checkNoConflicts()
	}
}

// excusedTornFiles returns the contents of .lockstep/torn if the machine had both a clock jump
// and a power loss. The node cannot tell torn files from edits in that case, so these contents
// may reach history in a revision of their own.
func (m *machine) excusedTornFiles() map[string]bool {
	out := make(map[string]bool)
	if m.clockJumped && m.boots > 0 {
		m.collectContents(m.disk.Root(), id.ReservedName+"/torn", out)
	}
	return out
}

// contents returns the texts of the files in the folder.
func (m *machine) contents() map[string]bool {
	out := make(map[string]bool)
	for p := range m.tree() {
		if text, ok := read(m.disk.Root(), id.Path(p)); ok {
			out[text] = true
		}
	}
	return out
}

func (m *machine) collectContents(f vfs.FS, p id.Path, out map[string]bool) {
	st, err := f.Lstat(p)
	m.w.must(err)
	if st.Kind != vfs.Dir {
		text, _ := read(f, p)
		out[text] = true
		return
	}
	names, err := f.ReadDir(p)
	m.w.must(err)
	for _, n := range names {
		m.collectContents(f, p+"/"+id.Path(n), out)
	}
}

// singleWriter reports whether only one user has ever written to the folder.
func (w *world) singleWriter() bool { return len(w.users) == 1 && !w.hadRemoval && !w.raced }

func (w *world) checkNoConflicts() {
	w.t.Helper()
	v := w.machines[0].running().machine.View()
	defer v.Close()
	w.must(v.In(w.folder).Conflicts(func(x meta.Conflict) error {
		w.failf("a single writer caused a conflict: %+v", x)
		return nil
	}))
}

// checkAtomic verifies that the files of g entered history in one revision. Excused contents
// may have been set aside.
func (w *world) checkAtomic(contents map[id.Digest]id.Revision, g group, excused map[string]bool) {
	w.t.Helper()
	in := make(map[id.Revision][]id.Path)
	for p, text := range g {
		r := contents[chunks.Sum(chunks.Chunk, []byte(text))]
		if excused[text] {
			continue
		}
		in[r] = append(in[r], p)
	}
	if len(in) > 1 {
		w.failf("files written together were committed in different revisions: %v", in)
	}
}

// contents maps every content hash in history to the first revision that has it.
func (w *world) contents(head meta.Commit) map[id.Digest]id.Revision {
	out := make(map[id.Digest]id.Revision)
	v := w.machines[0].running().machine.View()
	defer v.Close()
	for r := id.Revision(1); r <= head.Revision; r++ {
		w.must(v.In(w.folder).Changes(r, func(x meta.Version) error {
			for _, c := range []id.Digest{x.Entry.Hash, x.Lost.Hash} {
				if out[c] == 0 {
					out[c] = r
				}
			}
			return nil
		}))
	}
	return out
}

func (w *world) readable(sum id.Digest) bool {
	for _, m := range w.machines {
		if _, ok := m.running().serve(context.Background(), fetch.Want{Kind: chunks.Chunk, ID: sum}); ok {
			return true
		}
	}
	return false
}

// tree returns a one-line description of each path in a revision.
func (w *world) tree(head meta.Commit) map[string]string {
	out := make(map[string]string)
	v := w.machines[0].running().machine.View()
	defer v.Close()
	w.must(v.In(w.folder).Tree("", head.Revision, func(x meta.Version) error {
		e := x.Entry
		switch e.Kind {
		case entry.Dir:
			out[string(x.Path)] = fmt.Sprintf("dir %o", e.Mode)
		case entry.Symlink:
			out[string(x.Path)] = "link " + e.Target
		case entry.File:
			out[string(x.Path)] = fmt.Sprintf("file %o %s %d", e.Mode, e.Hash.Short(), e.ModTime.UnixNano())
		}
		return nil
	}))
	return out
}

// tree describes the folder on disk in the format of world.tree.
func (m *machine) tree() map[string]string {
	out := make(map[string]string)
	f := m.disk.Root()
	var walk func(dir id.Path)
	walk = func(dir id.Path) {
		names, err := f.ReadDir(dir)
		m.w.must(err)
		for _, n := range names {
			p := dir.Join(n)
			if p == id.ReservedName {
				continue
			}
			st, err := f.Lstat(p)
			m.w.must(err)
			switch st.Kind {
			case vfs.Dir:
				out[string(p)] = fmt.Sprintf("dir %o", st.Mode)
				walk(p)
			case vfs.Symlink:
				to, err := f.Readlink(p)
				m.w.must(err)
				out[string(p)] = "link " + to
			default:
				text, _ := read(f, p)
				out[string(p)] = fmt.Sprintf("file %o %s %d", st.Mode, chunks.Sum(chunks.Chunk, []byte(text)).Short(), st.MTime.UnixNano())
			}
		}
	}
	walk("")
	return out
}

func render(d map[string]string) string {
	var b strings.Builder
	for _, p := range slices.Sorted(maps.Keys(d)) {
		fmt.Fprintf(&b, "  %s: %s\n", p, d[p])
	}
	return b.String()
}

// rollbackResult records the target of a rollback and the revision it created.
type rollbackResult struct{ to, created id.Revision }

// checkHistory verifies that each machine's hash chain is valid and includes the previously
// checked head, and that machines at the same log index have the same conflicts.
func (w *world) checkHistory(head meta.Commit) {
	w.t.Helper()
	conflicts := make(map[uint64]string) // keyed by log index, since a conflict need not create a revision
	for _, m := range w.machines {
		v := m.running().machine.View()
		folder := v.In(w.folder)
		err := folder.CheckChain(1, func(c meta.ChainCheck) error {
			if c.Fault != "" {
				w.failf("broken hash chain: revision %d on %s: %s", c.Revision, m.name, c.Fault)
			}
			return nil
		})
		if w.last.Revision > 0 {
			previous, _, cerr := folder.Commit(w.last.Revision)
			if err = errors.Join(err, cerr); previous != w.last {
				w.failf("revision %d changed from %+v to %+v on %s", w.last.Revision, w.last, previous, m.name)
			}
		}
		all := ""
		err = errors.Join(err, folder.Conflicts(func(x meta.Conflict) error {
			all += fmt.Sprintf("%+v\n", x)
			return nil
		}))
		index, ierr := v.AppliedIndex()
		w.must(errors.Join(err, ierr, v.Close()))
		if other, exists := conflicts[index]; exists && all != other {
			w.failf("%s has conflicts\n%sbut another node has\n%s", m.name, all, other)
		}
		conflicts[index] = all
	}
	w.last = head
}

// checkRollbacks verifies that each rollback reproduced its target in a single revision.
func (w *world) checkRollbacks() {
	w.t.Helper()
	w.mu.Lock()
	rollbacks := w.rollbacks
	w.rollbacks = nil
	w.mu.Unlock()
	for _, r := range rollbacks {
		if previous, current := w.tree(meta.Commit{Revision: r.to}), w.tree(meta.Commit{Revision: r.created}); !maps.Equal(previous, current) {
			w.failf("rollback to revision %d created revision %d:\n%swant\n%s", r.to, r.created, render(current), render(previous))
		}
	}
}

// Edits to one file on both sides of a partition leave both versions and one conflict record.
// Edits to different files do not conflict.
func TestConflictAcrossPartition(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 3, func(w *world) {
		u, v := newUser(w.machines[1]), newUser(w.machines[2])
		w.users = append(w.users, u, v)
		u.must(errors.Join(u.write("a", "one"), u.write("first/b", "two"), u.write("second/b", "three")))
		w.converge()
		for _, m := range w.machines[:2] {
			w.setLinkDown(m, v.m, true)
			w.setLinkDown(v.m, m, true)
		}
		u.must(errors.Join(u.write("a", "four"), u.write("first/b", "five")))
		v.must(errors.Join(v.write("a", "six"), v.write("second/b", "seven")))
		time.Sleep(10 * time.Second)
		w.healNetwork()
		w.converge()
		view := w.machines[0].running().machine.View()
		defer view.Close()
		var got []meta.Conflict
		w.must(view.In(w.folder).Conflicts(func(x meta.Conflict) error {
			got = append(got, x)
			return nil
		}))
		if files := w.tree(w.head()); len(got) != 1 || got[0].Path != "a" || got[0].State != meta.ConflictOpen || len(files) != 6 {
			w.failf("the conflicts are %+v, and history has\n%s", got, render(files))
		}
	})
}
