package chunks

import (
	"bytes"
	"context"
	"testing"
)

func TestTally(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	ctx := context.Background()
	a, b := noise(1, 1<<20), text(2, 200_000)
	r.files.set(1, noise(3, 100_000))
	fa, fb, located := r.ingest(a, Pack), r.ingest(b, Pack), r.ingest(noise(3, 100_000), Locate(1))
	longer := r.ingest(append(bytes.Clone(a), "and more"...), Pack)
	zeros := r.ingest(make([]byte, 1<<20), Pack)
	r.sync()
	c := r.NewTally()
	for _, f := range []File{fa, fb, fa, longer, located, zeros} {
		if err := c.Add(ctx, f); err != nil {
			t.Fatal(err)
		}
	}
	if want := int64(4<<20 + 300_000 + 8); c.Files != want {
		t.Errorf("%d bytes of files, want %d", c.Files, want)
	}
	if least, limit := int64(1<<20+300_000), int64(1<<20+300_000+MaxChunk/16); c.Distinct < least || c.Distinct > limit {
		t.Errorf("%d bytes are distinct, want %d to %d", c.Distinct, least, limit)
	}
	if c.Packed != c.Distinct-100_000 || c.Stored > c.Packed-100_000 || c.Stored < 1<<20 {
		t.Errorf("Distinct = %d, Packed = %d, Stored = %d", c.Distinct, c.Packed, c.Stored)
	}
	packs, err := r.PackBytes()
	if err != nil || packs < c.Stored || packs > c.Stored+10_000 || packs != r.diskUsage() {
		t.Errorf("PackBytes = %d, Stored = %d, size on disk = %d (%v)", packs, c.Stored, r.diskUsage(), err)
	}
}
