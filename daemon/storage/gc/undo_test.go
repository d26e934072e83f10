package gc

import (
	"slices"
	"testing"
	"time"
)

func TestUndoBudgetGoesToTheMostRecent(t *testing.T) {
	var oldestFirst []undoFile
	for i, size := range []int64{1, 30_000, 10_000, 20_000} {
		file := undoFile{saved: time.Unix(int64(i), 0)}
		file.Size = size
		oldestFirst = append(oldestFirst, file)
	}
	for budget, want := range map[int64][]int64{
		19_999:               nil,
		30_000:               {20_000, 10_000},
		60_001:               {20_000, 10_000, 30_000},
		60_000 + minUndoCost: {20_000, 10_000, 30_000, 1},
	} {
		var got []int64
		for _, file := range mostRecent(slices.Clone(oldestFirst), budget) {
			got = append(got, file.Size)
		}
		if !slices.Equal(got, want) {
			t.Errorf("a budget of %d holds %v, want %v", budget, got, want)
		}
	}
}

func TestUndoRereadsHistoryOnlyWhenASkippedFileFits(t *testing.T) {
	done := undoProgress{revision: 7}
	if got := done.resume(1000); got != done {
		t.Errorf("with nothing skipped: %+v", got)
	}
	done = done.skip(300).skip(100).skip(200)
	if got := done.resume(99); got != done {
		t.Errorf("without room: %+v", got)
	}
	if got := done.resume(100); got != (undoProgress{}) {
		t.Errorf("with room: %+v", got)
	}
}
