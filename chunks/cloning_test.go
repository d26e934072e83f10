package chunks

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"testing"
)

// TestClonesTogether: of clones that come together each counts, one that is there twice too, whatever has happened to
// another; and those that go together do not rely on each other for what they share.
func TestClonesTogether(t *testing.T) {
	t.Parallel()
	r := newRig(t, withClones)
	ctx := context.Background()
	one := noise(1, 600_000)
	held := [][]byte{one, changed(one, 2), one, noise(3, 5000)}
	c := r.Cloning()
	var all []File
	for _, b := range append(held, noise(4, 600_000)) {
		all = append(all, r.ingest(b, Pack))
		if err := c.Add(ctx, all[len(all)-1], userFile(t, b)); err != nil {
			t.Fatal(err)
		}
	}
	all = all[:len(held)]
	r.sync()
	r.collect(all...) // the last one's manifest goes
	if kept, err := c.Flush(ctx); err != nil || kept != 1_205_000 {
		t.Errorf("with one that history has dropped: %d bytes, %v", kept, err)
	}
	r.collect(all...)
	if names, err := os.ReadDir(r.o.Clones); err != nil || len(names) != 3 || r.disk() > 5000 {
		t.Errorf("clones %v, %d bytes in packs: %v", names, r.disk(), err)
	}
	if n := r.dropClones(); n != 3 {
		t.Errorf("%d were dropped", n)
	}
	r.reopen()
	for i, f := range all {
		r.mustHold(f, held[i])
	}
}

// cloneMany adds so many new files of a size to a Cloning.
func (r *rig) cloneMany(c *Cloning, n, size int) map[File][]byte {
	r.t.Helper()
	held := make(map[File][]byte)
	for i := range n {
		b := noise(size+i, size)
		f := r.ingest(b, Pack)
		held[f] = b
		if err := c.Add(context.Background(), f, userFile(r.t, b)); err != nil {
			r.t.Fatal(err)
		}
	}
	r.sync()
	return held
}

// TestClonesHalfNoted: who ends the work, as ^C does, leaves no clone that a collection relies on and nobody can read; nor is
// one relied on that has some of its rows.
func TestClonesHalfNoted(t *testing.T) {
	t.Parallel()
	r := newRig(t, withClones)
	first := noise(1, 5000)
	r.clone(r.ingest(first, Pack), first)
	c := r.Cloning()
	held := r.cloneMany(c, 20, 5000)
	maps.Copy(held, r.cloneMany(c, 3, 600_000))
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, _ = c.Flush(ctx) // it may go on or end
	for f, b := range r.cloneMany(c, 1, 7000) {
		if err := r.AddFile(context.Background(), cloneNumber(f), f); err != nil {
			t.Fatal(err)
		}
		held[f] = b
	}
	r.collect(slices.Collect(maps.Keys(held))...)
	for f, b := range held {
		r.mustHold(f, b)
	}
	if _, err := c.Flush(context.Background()); err != nil {
		t.Error(err)
	}
}

// TestSmallClonesNeedRoom: what goes into packs as clones go takes room, however small each is.
func TestSmallClonesNeedRoom(t *testing.T) {
	t.Parallel()
	r := newRig(t, withClones)
	ctx, c := context.Background(), r.Cloning()
	held := r.cloneMany(c, 40, 50_000)
	if _, err := c.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	r.collect(slices.Collect(maps.Keys(held))...)
	full := errors.New("full")
	n, err := r.DropClones(ctx, func(File) (bool, error) { return false, nil }, func() error { return full })
	if !errors.Is(err, full) || r.disk() > 2*outBytes {
		t.Errorf("%d were dropped, packs have %d bytes: %v", n, r.disk(), err)
	}
	for f, b := range held {
		r.mustHold(f, b)
	}
}
