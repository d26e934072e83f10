package sysmem

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestTotalOfTheMachine(t *testing.T) {
	const small, large = "MemTotal:     262144 kB\nMemFree: 1 kB\n", "MemTotal:    8388608 kB\n"
	for _, c := range []struct {
		machine, container string
		want               int64
	}{
		{"", "", math.MaxInt64},
		{large, "max\n", 8 << 30},
		{small, "max\n", 256 << 20},
		{large, "536870912\n", 512 << 20},
	} {
		root := fstest.MapFS{
			"proc/meminfo":             {Data: []byte(c.machine)},
			"sys/fs/cgroup/memory.max": {Data: []byte(c.container)},
		}
		if got := totalOf(root); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestHiddenLimitIsAssumedToBeSmall(t *testing.T) {
	root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal: 8388608 kB\n")}}
	if got := assuredOf(root); got != 8<<30 {
		t.Errorf("without cgroups: got %d", got)
	}
	root["proc/self/cgroup"] = &fstest.MapFile{Data: []byte("0::/box\n")}
	if got := assuredOf(root); got != 256<<20 {
		t.Errorf("with hidden cgroups: got %d", got)
	}
	root["sys/fs/cgroup/cgroup.procs"] = &fstest.MapFile{}
	if got := assuredOf(root); got != 8<<30 {
		t.Errorf("without a limit: got %d", got)
	}
}

func TestTotalOfTheService(t *testing.T) {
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
		if got := totalOf(root); got != 256<<20 {
			t.Errorf("%s: got %d", file, got)
		}
	}
}
