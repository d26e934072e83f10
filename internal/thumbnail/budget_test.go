package thumbnail

import (
	"testing"
	"testing/fstest"
)

func TestBudgetFitsTheMachine(t *testing.T) {
	const small, large = "MemTotal:     262144 kB\nMemFree: 1 kB\n", "MemTotal:    8388608 kB\n"
	for _, c := range []struct {
		machine, container string
		want               int64
	}{
		{"", "", maxMemory},
		{large, "max\n", maxMemory},
		{small, "max\n", 64 << 20},
		{large, "536870912\n", 128 << 20},
	} {
		root := fstest.MapFS{
			"proc/meminfo":             {Data: []byte(c.machine)},
			"sys/fs/cgroup/memory.max": {Data: []byte(c.container)},
		}
		if got := budgetOf(root); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
