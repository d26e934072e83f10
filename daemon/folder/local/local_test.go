package local

import (
	"errors"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func open(t testing.TB) *DB {
	t.Helper()
	d, err := Open("local", Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

func commit(t testing.TB, b *Batch) {
	t.Helper()
	if err := b.Commit(true); err != nil {
		t.Fatal(err)
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func idOf(p id.Path) entry.ID {
	if p == "" {
		return entry.Root
	}
	sum := id.Sum([]byte(p))
	return entry.ID(sum[:])
}

// newRow returns a row whose inode and file number are n.
func newRow(p id.Path, kind entry.Kind, n uint64) (r Row) {
	r.ID, r.Kind, r.Parent, r.Name = idOf(p), kind, idOf(p.Dir()), p.Base()
	r.Stat.Ino, r.File, r.Fsynced = n, n, true
	return r
}

func apply(t *testing.T, d *DB, f id.Folder, updates ...reconcile.Update) {
	t.Helper()
	b := d.NewBatch()
	for _, u := range updates {
		b.Update(f, u)
	}
	commit(t, b)
}

// checkRow checks that every index leads to r.
func checkRow(t *testing.T, d *DB, f id.Folder, p id.Path, r Row) {
	t.Helper()
	tree := d.Tree(f)
	cached, _, err := d.Get(f, p)
	for i, got := range []Row{cached, tree.Lookup(p), tree.Get(r.ID), tree.ByInode(r.Stat.Ino)} {
		if got != r {
			t.Errorf("lookup %d of %q: got %+v, want %+v", i, p, got, r)
		}
	}
	_, got, _, pathErr := d.FilePath(r.File)
	if check(t, errors.Join(err, pathErr, tree.Err())); got != p {
		t.Errorf("file %d is at %q, want %q", r.File, got, p)
	}
}

func TestTreeRanges(t *testing.T) {
	d, f := open(t), id.Folder{1}
	paths := []id.Path{"a", "a/\x01", "a/b", "a/b/c", "a/b\xff", "a/b\xff/z", "a-b", "a-b/x", "ab", "\xff", "\xff/y"}
	for _, p := range paths {
		apply(t, d, f, reconcile.Update{New: newRow(p, entry.Dir, 0)})
		apply(t, d, id.Folder{2}, reconcile.Update{New: newRow(p+"2", entry.Dir, 0)})
	}
	for _, dir := range append([]id.Path{""}, paths...) {
		var got []id.Path
		check(t, d.Below(f, dir, func(p id.Path, _ Row) error { got = append(got, p); return nil }))
		if want := slices.DeleteFunc(slices.Clone(paths), func(p id.Path) bool { return !p.Below(dir) }); !slices.Equal(got, want) {
			t.Errorf("below %q: got %q, want %q", dir, got, want)
		}
	}
	tree := d.Tree(f)
	all := slices.Collect(tree.All(entry.Location{}))
	if len(all) != len(paths) {
		t.Fatalf("got %d rows, want %d", len(all), len(paths))
	}
	for i, r := range all {
		siblings := slices.DeleteFunc(slices.Clone(all[i+1:]), func(s Row) bool { return s.Parent != r.Parent })
		if !slices.Equal(slices.Collect(tree.All(r.Location)), all[i+1:]) || !slices.Equal(slices.Collect(tree.ChildrenAfter(r.Parent, r.Name)), siblings) {
			t.Errorf("wrong rows after %q", r.Name)
		}
	}
}

func TestIndexesFollowUpdates(t *testing.T) {
	d, f := open(t), id.Folder{1}
	a, b, file := newRow("a", entry.Dir, 1), newRow("b", entry.Dir, 2), newRow("a/f", entry.File, 3)
	apply(t, d, f, reconcile.Update{New: file}, reconcile.Update{New: a}, reconcile.Update{New: b})
	checkRow(t, d, f, "a/f", file)

	a2, b2 := a, b
	a2.Name, b2.Name = "b", "a"
	apply(t, d, f, reconcile.Update{Old: a, New: a2}, reconcile.Update{Old: b, New: b2})
	checkRow(t, d, f, "a", b2)
	checkRow(t, d, f, "b/f", file)
	if _, ok, _ := d.Get(f, "a/f"); ok {
		t.Error("the old path still has a row")
	}

	file.Parent = entry.ID{9}
	check(t, d.Rebind(f, reconcile.Rebind{From: a.ID, To: file.Parent}))
	checkRow(t, d, f, "b/f", file)

	// Another entry takes over the name and the inode, in both orders.
	for i := range 2 {
		old := file
		file.ID[0]++
		updates := []reconcile.Update{{Old: old}, {New: file}}
		apply(t, d, f, updates[i], updates[1-i])
		checkRow(t, d, f, "b/f", file)
	}
	apply(t, d, f, reconcile.Update{Old: file})
	if tree := d.Tree(f); tree.Get(file.ID).Exists() || tree.ByInode(3).Exists() || tree.Lookup("b/f").Exists() {
		t.Error("a deleted row is still found")
	}
}

func TestQueueIsInOrderByLane(t *testing.T) {
	d := open(t)
	b := d.NewBatch()
	for _, s := range []id.Sequence{300, 2, 1, 256} {
		b.Enqueue(Item{Lane: id.Folder{1}, Sequence: s, Body: []byte(s.String())})
		b.Enqueue(Item{Lane: id.Folder{2}, Sequence: s + 1000, Body: []byte("other")})
	}
	commit(t, b)
	b = d.NewBatch()
	b.Dequeue(id.Folder{1}, 2)
	commit(t, b)
	var got []string
	if err := d.Queue(id.Folder{1}, 1, func(i Item) error { got = append(got, string(i.Body)); return nil }); err != nil {
		t.Fatal(err)
	}
	if want := []string{"1", "256", "300"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestFileNumbersAreNotReused(t *testing.T) {
	dir := t.TempDir()
	d, err := Open(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	n := d.NewFile()
	b := d.NewBatch()
	b.SetFilePath(id.Folder{1}, "a", n)
	commit(t, b)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if d, err = Open(dir, Options{}); err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if m := d.NewFile(); m <= n {
		t.Errorf("number %d was reused after %d", m, n)
	}
	if f, p, ok, err := d.FilePath(n); f != (id.Folder{1}) || p != "a" || !ok || err != nil {
		t.Errorf("file %d: %v %q %v %v", n, f, p, ok, err)
	}
}

// A pull that was planned before a local commit can be recorded after it. If that lowered the index,
// a restarted node would replace its own edits with older versions.
func TestCommittedIndexNeverDecreases(t *testing.T) {
	d := open(t)
	for _, step := range []struct{ set, want uint64 }{{7, 7}, {5, 7}, {0, 7}, {8, 8}} {
		b := d.NewBatch()
		b.SetCommitted(id.Folder{1}, step.set)
		commit(t, b)
		if got, err := d.Committed(); err != nil || got != step.want {
			t.Errorf("after SetCommitted(%d): Committed() = %d, %v; want %d", step.set, got, err, step.want)
		}
	}
}

// A node that rejoins must catch up with the new history, even if it restarts on the way.
func TestCatchingUpKeepsIndexOfNewHistory(t *testing.T) {
	d := open(t)
	check(t, errors.Join(d.SetCommitted(500), d.NewHistory(100), d.SetCommitted(3)))
	if got, err := d.Committed(); err != nil || got != 100 {
		t.Errorf("Committed() = %d, %v; want 100", got, err)
	}
}

// Dirty lists files by ID. One that gets another ID before it is fsynced must be listed under that.
func TestFileStaysDirtyUnderAnotherID(t *testing.T) {
	d, f := open(t), id.Folder{1}
	written := newRow("a", entry.File, 1)
	written.Fsynced = false
	apply(t, d, f, reconcile.Update{Path: "a", New: written})
	original := d.Tree(f).Lookup("a")
	conflictCopy := original
	conflictCopy.ID = idOf("copy")
	apply(t, d, f, reconcile.Update{Path: "a", Old: original, New: conflictCopy})

	_, dirty, err := d.EndEpoch(f)
	check(t, err)
	if !dirty.Entries[conflictCopy.ID] {
		t.Errorf("the dirty entries are %v, want %s among them", dirty.Entries, conflictCopy.ID)
	}
}
