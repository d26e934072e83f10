package thumbnail

import "testing"

func TestBudgetFitsTheMachine(t *testing.T) {
	for total, want := range map[int64]int64{256 << 20: 64 << 20, 512 << 20: 128 << 20, 8 << 30: maxMemory} {
		if got := budgetOf(total); got != want {
			t.Errorf("%d MiB: got %d", total>>20, got)
		}
	}
}
