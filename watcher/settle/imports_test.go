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
