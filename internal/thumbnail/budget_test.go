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

func TestBudgetFitsTheService(t *testing.T) {
	for file, groups := range map[string]string{
		"system.slice/lockstep.service/memory.max":                   "0::/system.slice/lockstep.service\n",
		"system.slice/memory.max":                                    "0::/system.slice/lockstep.service\n",
		"memory/system.slice/lockstep.service/memory.limit_in_bytes": "4:memory:/system.slice/lockstep.service\n0::/\n",
		"memory/memory.limit_in_bytes":                               "5:cpu:/\n4:memory:/docker/1\n",
	} {
		root := fstest.MapFS{
			"proc/self/cgroup":      {Data: []byte(groups)},
			"sys/fs/cgroup/" + file: {Data: []byte("268435456\n")},
		}
		if got := budgetOf(root); got != 64<<20 {
			t.Errorf("%s: got %d", file, got)
		}
	}
}
