package testutil

import (
	"flag"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"testing"
)

// init makes the tests that import this package faster. GOGC and -parallel override it.
func init() {
	if !testing.Testing() {
		return
	}
	// Tests allocate much and retain little, so the default would spend up to half of their time on collections.
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	// Many tests wait for timers, elections or the disk, so one for each core would leave the cores idle.
	testing.Init()
	if err := flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
}

// ShareMemory lets several daemons run in this process. Each would otherwise give the whole process the memory limit
// that suits one, and the runtime would collect without pause. Programs that the tests start inherit the setting.
func ShareMemory() {
	if err := os.Setenv("GOMEMLIMIT", "off"); err != nil {
		panic(err)
	}
}
