package chunks

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// fixtureObjects returns the objects in the testdata packs, in order.
func fixtureObjects() [][]byte {
	return [][]byte{noise(1, 1000), text(2, 8000), noise(3, 3000), {42}, text(4, 3000)}
}

// TestOldPacks opens intact and corrupt version 1 packs without an index. The -update flag
// regenerates them, which must not be done for a released format.
func TestOldPacks(t *testing.T) {
	t.Parallel()
	intact := filepath.Join("testdata", "v1", "sound.pack")
	damaged := filepath.Join("testdata", "v1", "damaged.pack")
	if *update {
		writeFixtures(t, intact, damaged)
	}
	for _, c := range []struct {
		file    string
		missing map[int]bool
	}{
		{intact, nil},
		// The second record has a flipped bit, the third has an overwritten header and the last
		// is truncated.
		{damaged, map[int]bool{1: true, 2: true, 4: true}},
	} {
		b, err := os.ReadFile(c.file)
		if err != nil {
			t.Fatal(err)
		}
		r := newTestStore(t, func(o *Options) {
			if err := os.Mkdir(o.Dir, 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(o.Dir, packName(1)), b, 0o600); err != nil {
				t.Fatal(err)
			}
		})
		for i, want := range fixtureObjects() {
			got, err := r.Get(context.Background(), id.Sum(want), Chunk, nil)
			switch {
			case c.missing[i] && !errors.Is(err, ErrMissing):
				t.Errorf("%s: object %d: %v", c.file, i, err)
			case !c.missing[i] && (err != nil || !bytes.Equal(got, want)):
				t.Errorf("%s: object %d: %v", c.file, i, err)
			}
		}
		// The store must still accept writes.
		for _, b := range fixtureObjects() {
			r.checkContent(r.ingest(b, Pack), b)
		}
		r.reopen()
		for _, b := range fixtureObjects() {
			r.checkContent(r.ingest(b, Pack), b)
		}
	}
}

func writeFixtures(t *testing.T, intact, damaged string) {
	r := newTestStore(t)
	at := map[int]int64{}
	for i, b := range fixtureObjects() {
		if err := r.Put(context.Background(), Chunk, id.Sum(b), b); err != nil {
			t.Fatal(err)
		}
		at[i+1] = r.writer.appender.active[mainDir].end
	}
	r.sync()
	b, err := os.ReadFile(filepath.Join(r.o.Dir, packName(1)))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Dir(intact), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(intact, b, 0o644); err != nil {
		t.Fatal(err)
	}
	b[at[2]-1] ^= 1
	copy(b[at[2]:], bytes.Repeat([]byte{0x58}, 16)) // overwrite the third record's header
	if err := os.WriteFile(damaged, b[:len(b)-5], 0o644); err != nil {
		t.Fatal(err)
	}
}
