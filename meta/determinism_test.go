package meta

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// dump returns all rows of db in hex, one per line.
func dump(t testing.TB, db *kv.DB) []byte {
	t.Helper()
	var out bytes.Buffer
	it, err := db.Iter(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for it.Next() {
		fmt.Fprintf(&out, "%x = %x\n", it.Key(), it.Value())
	}
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// The same log must produce a byte-identical store regardless of batching, spilling, crashes
// and snapshot restores.
func TestReplayProperty(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		w := someHistory(t, r).world
		want := dump(t, w.db)
		for _, limit := range []int{maxBatch, 1, 1000} {
			if got := replay(w.t, r, w, limit); !bytes.Equal(got, want) {
				r.Fatalf("limit %d: the stores differ:\n%s", limit, diffLines(got, want))
			}
		}
	})
}

// administer proposes a random, possibly invalid command that changes no files.
func (w *world) administer(r *rapid.T, node id.Node) {
	n := byte(rapid.IntRange(1, 3).Draw(r, "n"))
	other := id.Folder{0xf1, n}
	var c command.Command
	switch rapid.IntRange(0, 9).Draw(r, "command") {
	case 0:
		c = command.FolderCmd{Op: command.FolderCreate, ID: other, Name: fmt.Sprint("other", n)}
	case 1:
		c = command.FolderCmd{Op: command.FolderRemove, ID: other}
	case 2:
		c = command.FolderCmd{
			Op: command.FolderSet, ID: w.folder,
			Options: map[string]string{"conflicts": oneOf(r, "option", "", "history")},
		}
	case 3:
		c = command.InviteCmd{Op: command.InviteAdd, Hash: id.Digest{n, 1}, Expires: w.now.Add(time.Hour)}
	case 4:
		c = command.InviteCmd{Op: command.InviteRevoke, Hash: id.Digest{n, 1}}
	case 5:
		c = command.NodeCmd{
			Op: command.NodeAdmit, Invite: id.Digest{n, 1}, Record: command.NodeRecord{ID: id.Node{0xd, n}, Name: "d"},
		}
	case 6:
		c = command.NodeCmd{
			Op:     oneOf(r, "op", command.NodeUpdate, command.NodeRemove),
			Record: command.NodeRecord{ID: id.Node{0xd, n}, Name: "e"},
		}
	case 7:
		c = command.NodeCmd{
			Op: command.NodeReplace, Old: id.Node{0xd, n}, Record: command.NodeRecord{ID: id.Node{0xd, n%3 + 1}},
		}
	case 8:
		w.start(node, w.session[node][0]+1) // simulate a daemon restart
		return
	case 9:
		c = oneOf[command.Command](r, "in the folder", command.TagCmd{
			Folder: w.folder, Name: fmt.Sprint("t", n), Revision: id.Revision(n),
		},
			command.TagCmd{Folder: w.folder, Name: fmt.Sprint("t", n), Remove: true},
			command.PruneCmd{Folder: w.folder, Drop: someRanges(r, w.head().Revision)})
	}
	w.do(node, c)
}

// restored returns a new Machine on a copy of db, as if restored from a snapshot.
func restored(t testing.TB, db *kv.DB) (*StateMachine, *kv.DB) {
	t.Helper()
	to := memDB(t)
	b := to.NewBatch()
	it, err := db.Iter(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for it.Next() {
		b.Set(it.Key(), it.Value())
	}
	m, err := NewStateMachine(oneDB{to}, nil)
	if err := errors.Join(err, it.Close(), b.Commit(false)); err != nil {
		t.Fatal(err)
	}
	if err := m.Reload(); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(dump(t, to), dump(t, db)) {
		t.Fatal("the restored store differs from the original")
	}
	return m, to
}

// replay applies w's log to a new machine in batches, with crashes and snapshots.
func replay(t testing.TB, r *rapid.T, w *world, limit int) []byte {
	db := memDB(t)
	m, err := NewStateMachine(oneDB{db}, nil)
	if err != nil {
		t.Fatal(err)
	}
	m.limit = limit
	for i := 0; i < len(w.log); {
		k := min(rapid.IntRange(1, 8).Draw(r, "batch"), len(w.log)-i)
		if rapid.IntRange(0, 3).Draw(r, "crash") == 0 {
			crash(t, m, db, w.log[i:i+k])
			if m, err = NewStateMachine(oneDB{db}, nil); err != nil {
				t.Fatal(err)
			}
			m.limit = limit
		}
		if rapid.IntRange(0, 7).Draw(r, "snapshot") == 0 {
			m, db = restored(t, db)
			m.limit = limit
		}
		// Repeat some applied entries, as Raft does after a crash.
		if err := m.ApplyBatch(w.log[max(0, i-2) : i+k]); err != nil {
			t.Fatal(err)
		}
		i += k
	}
	return dump(t, db)
}

// crash applies entries but abandons the last one before it completes, leaving its spilled rows
// behind.
func crash(t testing.TB, m *StateMachine, db *kv.DB, entries []IndexedEntry) {
	x := newTxn(db, 1)
	applied := m.AppliedIndex()
	for _, e := range entries[:len(entries)-1] {
		if e.Index <= applied {
			continue
		}
		if _, _, err := newApplier(x, nil).applyEntry(e.Data); err != nil {
			t.Fatal(err)
		}
		x.endEntry(e.Index)
	}
	if last := entries[len(entries)-1]; last.Index > applied {
		if _, _, err := newApplier(x, nil).applyEntry(last.Data); err != nil {
			t.Fatal(err)
		}
	}
	x.batch.Discard()
}

func diffLines(a, b []byte) string {
	x, y := bytes.Split(a, []byte("\n")), bytes.Split(b, []byte("\n"))
	for i := range min(len(x), len(y)) {
		if !bytes.Equal(x[i], y[i]) {
			return fmt.Sprintf("%.400s\n%.400s", x[i], y[i])
		}
	}
	return fmt.Sprintf("%d and %d rows", len(x), len(y))
}

func TestTwoFoldersInOneBatch(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	other := id.Folder{0xf1}
	w.must(w.do(nodeB, command.FolderCmd{Op: command.FolderCreate, ID: other, Name: "other"}))
	for i := range 10 {
		for _, f := range []id.Folder{w.folder, other} {
			w.must(w.do(nodeB, command.CommitCmd{
				Folder: f, Origin: command.OriginEdit,
				Changes: fresh(put(id.Path(fmt.Sprint("f", i)), command.Base{}, file(fmt.Sprint(i)))),
			}))
		}
	}
	db := memDB(t)
	m, err := NewStateMachine(oneDB{db}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := m.ApplyBatch(w.log); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(dump(t, db), dump(t, w.db)) {
		t.Error("stores differ")
	}
}

// oneBadRead injects EIO into the table read that decrements left to zero.
type oneBadRead struct{ left atomic.Int64 }

func (*oneBadRead) String() string { return "one bad read" }

func (b *oneBadRead) MaybeError(op errorfs.Op) error {
	if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") && b.left.Add(-1) == 0 {
		return syscall.EIO
	}
	return nil
}

// A failed read must never be mistaken for a missing row. The test fails each read in turn and
// requires either an error or the correct state.
func TestFailedReadStopsTheMachine(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	var puts, dels []op
	for i := range 2000 {
		p := id.Path(fmt.Sprintf("f%06d", i))
		puts = append(puts, put(p, command.Base{}, file(fmt.Sprint("c", i%200))))
		if i%10 == 0 {
			dels = append(dels, del(p, command.Base{}))
		}
	}
	w.commit(nodeA, puts...)
	b := w.head()
	for i := range dels {
		dels[i].Base = b
	}
	mem, bad := vfs.NewMem(), new(oneBadRead)
	open := func(dir string) (*kv.DB, *StateMachine) {
		db, err := kv.Open(dir, kv.Options{NoWAL: true, FS: errorfs.Wrap(mem, bad)})
		if err != nil {
			t.Fatal(err)
		}
		m, err := NewStateMachine(oneDB{db}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return db, m
	}
	db, m := open("start")
	if err := errors.Join(m.ApplyBatch(w.log), db.Close()); err != nil {
		t.Fatal(err)
	}
	w.commit(nodeB, dels...)
	w.must(w.do(nodeB, command.RollbackCmd{Folder: w.folder, Target: b.Revision, TargetHash: b.Hash}))
	want := dump(t, w.db)
	for n := int64(1); ; n++ {
		dir := fmt.Sprint("copy-", n)
		if _, err := vfs.Clone(mem, mem, "start", dir); err != nil {
			t.Fatal(err)
		}
		db, m := open(dir)
		bad.left.Store(n)
		err := m.ApplyBatch(w.log)
		unread := bad.left.Swap(0) > 0
		if err == nil && !bytes.Equal(dump(t, db), want) {
			t.Errorf("failing read %d changed the state without an error", n)
		}
		_ = db.Close()
		if unread {
			return // fewer reads than n
		}
	}
}
