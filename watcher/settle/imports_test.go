package settle

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

func TestEditsAndImportsTakeTurns(t *testing.T) {
	m, now, file := New(Config{ImportBatch: 1}), time.Unix(1000, 0), vfs.Stat{Kind: vfs.File, Mode: 0o644}
	for i := range 6 {
		m.FoundAtRest(id.Path(fmt.Sprint("i", i)), file, true, now)
	}
	edit := func(p id.Path) {
		m.Touch(p, now)
		now = now.Add(time.Second)
		for _, due := range m.Due(now, 10) {
			m.Observe(due, Observation{Stat: file}, now)
		}
	}
	expect := func(want ...id.Path) {
		t.Helper()
		var got []id.Path
		for _, s := range m.Close(now) {
			got = append(got, s.Path)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got the batch %q, want %q", got, want)
		}
	}
	edit("a")
	expect("a")
	edit("b")
	expect("i0", "i1")
	expect("b")
	m.Touch("i2", now) // It is no longer at rest, and imports do not wait for it.
	expect("i3", "i4")
	expect("i5")
	edit("i2")
	expect("i2")
	if !m.Idle() || m.Len() != 0 {
		t.Errorf("%d paths remain", m.Len())
	}
}

func TestSizeOfImportBatches(t *testing.T) {
	const full = 2000
	file := vfs.Stat{Kind: vfs.File, Mode: 0o644}
	dir := vfs.Stat{Kind: vfs.Dir, Mode: 0o755}
	for name, c := range map[string]struct {
		// report makes a path with the given stat dirty, pause before the import.
		report func(*Tracker, id.Path, time.Time)
		stat   vfs.Stat
		pause  time.Duration
		// dirSize is the number of paths for each imported directory, including itself.
		dirSize int
		want    int
	}{
		"after an edit":               {(*Tracker).Touch, file, time.Second, 3000, editingImportBatch},
		"after a deletion":            {(*Tracker).Touch, vfs.Stat{}, time.Second, 3000, editingImportBatch},
		"long after an edit":          {(*Tracker).Touch, file, editingPeriod, 3000, full},
		"after a new directory":       {(*Tracker).Touch, dir, time.Second, 3000, full},
		"after a find of a scan":      {(*Tracker).Found, file, time.Second, 3000, full},
		"it ends with a directory":    {(*Tracker).Found, file, time.Second, 300, 1800},
		"a small batch does the same": {(*Tracker).Touch, file, time.Second, 100, 200},
	} {
		t.Run(name, func(t *testing.T) {
			m := New(Config{})
			now := time.Unix(1000, 0)
			c.report(m, "first", now)
			now = now.Add(time.Second)
			for _, due := range m.Due(now, 1) {
				m.Observe(due, Observation{Stat: c.stat}, now)
			}
			if got := m.Close(now); len(got) != 1 {
				t.Fatalf("test setup: got the batch %v", got)
			}

			const total = 3000
			now = now.Add(c.pause)
			for i := 1; i <= total; i++ {
				st := file
				if i%c.dirSize == 0 {
					st = dir
				}
				m.FoundAtRest(id.Path(fmt.Sprint("i", i)), st, true, now)
			}
			reported := len(m.Close(now))
			if reported != c.want {
				t.Errorf("the batch has %d paths, want %d", reported, c.want)
			}
			for m.Ready(now) {
				reported += len(m.Close(now))
			}
			if reported != total || m.Len() != 0 {
				t.Errorf("%d of %d paths were reported, and %d remain", reported, total, m.Len())
			}
		})
	}
}

// The consumer may be too busy to take a batch. Its paths are not edits when they are offered again.
func TestReturnedImportsKeepBatchesLarge(t *testing.T) {
	m := New(Config{})
	now := time.Unix(1000, 0)
	for i := range 6000 {
		m.FoundAtRest(id.Path(fmt.Sprint("i", i)), vfs.Stat{Kind: vfs.File, Mode: 0o644}, true, now)
	}
	first := m.Close(now)
	m.Return(first, now)
	now = now.Add(time.Minute)
	for m.Len() > 0 {
		if got := len(m.Close(now)); got != len(first) {
			t.Fatalf("a batch has %d paths, want %d", got, len(first))
		}
	}
}
