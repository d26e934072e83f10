package chunks

import (
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil/lossydisk"
)

// What Open takes for durable has to come from the disk.
func TestOpenReadsTheDisk(t *testing.T) {
	d := lossydisk.New(t)
	r := newRig(t, func(o *Options) { o.Dir = filepath.Join(d.Dir, "packs") })
	b := noise(1, 100_000)
	f := r.ingest(b, Pack)
	r.read0() // killed before it synced them itself
	d.Lose(b[9000:9100])
	r.open()
	if _, err := r.read(f); err == nil {
		t.Error("a chunk that the disk does not hold counts as durable")
	}
}
