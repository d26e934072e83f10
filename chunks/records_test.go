package chunks

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestImportRejectsInvalidRecords(t *testing.T) {
	t.Parallel()
	good, other := text(1, 5000), noise(2, 5000)
	records := AppendRecord(AppendRecord(nil, Chunk, id.Sum(good), good), Chunk, id.Sum(other), other)
	forged := AppendRecord(nil, Chunk, id.Sum(good), other) // valid checksums but the wrong hash
	flip := bytes.Clone(records)
	flip[len(flip)-1] ^= 1
	for name, b := range map[string][]byte{"wrong hash": forged, "a flipped bit": flip, "truncated": records[:len(records)-1]} {
		r := newTestStore(t)
		if _, err := r.Import(t.Context(), b); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
		if r.Has([]id.Digest{id.Sum(good)})[0] {
			t.Errorf("%s: a part was stored", name)
		}
	}
	r := newTestStore(t)
	for range 2 { // the second import is fully deduplicated
		if n, err := r.Import(context.Background(), records); n != 2 || err != nil {
			t.Errorf("%d objects, %v", n, err)
		}
	}
}
