package sysmem

import (
	"math"
	"testing"
)

func TestOnlySmallBudgetsShrinkSizes(t *testing.T) {
	for _, c := range []struct {
		total           int64
		processes, want int
	}{
		{math.MaxInt64, 1, 2000},
		{256_000_000, 1, 2000},
		{1 << 30, 4, 2000},
		{128 << 20, 1, 1090},
		{256 << 20, 4, 545},
		{256 << 20, 50, 500},
	} {
		if got := scale(2000, budgetOf(c.total, c.processes)); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
