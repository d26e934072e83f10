package content

import (
	"maps"
	"slices"
	"testing"
)

func TestRefusedImportDoesNotHoldUpLaterSaves(t *testing.T) {
	var refused map[uint64]bool
	for i, pass := range []struct {
		sizes map[uint64]int64
		room  int64
		want  []uint64
	}{
		{map[uint64]int64{1: 60, 2: 60}, 100, []uint64{1, 2}},
		{map[uint64]int64{1: 60, 2: 60, 3: 5}, 100, []uint64{1, 2}},
		{map[uint64]int64{1: 60, 2: 60, 4: 200}, 100, []uint64{1, 2, 4}},
		{map[uint64]int64{1: 60, 2: 60, 4: 200}, 320, nil},
	} {
		refused = refuse(pass.sizes, refused, func(bytes int64) bool { return bytes <= pass.room })
		if got := slices.Sorted(maps.Keys(refused)); !slices.Equal(got, pass.want) {
			t.Errorf("pass %d refuses %v, want %v", i, got, pass.want)
		}
	}
}
