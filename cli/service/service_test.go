package service

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// The packaged units differ from the generated ones only in which node they run.
func TestPackagedUnitsMatchGenerated(t *testing.T) {
	t.Parallel()
	specific := regexp.MustCompile(`(?m)^(#|Description=|ExecStart=|User=).*`)
	for scope, file := range map[Scope]string{User: packagedUserUnit, System: packagedSystemUnit} {
		packaged, err := os.ReadFile("../../packaging/systemd/" + filepath.Base(file))
		if err != nil {
			t.Fatal(err)
		}
		generated, err := RenderUnit(t.TempDir(), scope, "")
		if err != nil {
			t.Fatal(err)
		}
		if specific.ReplaceAllString(string(packaged), "$1") != specific.ReplaceAllString(generated, "$1") {
			t.Errorf("the packaged unit:\n%s\ndiffers from the generated one:\n%s", packaged, generated)
		}
	}
}

func TestWatchdogTimeout(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		usec, pid, socket string
		want              time.Duration
	}{
		{"3000000", "", "/s", 3 * time.Second}, {"3000000", "1", "/s", 0}, {"3000000", "", "", 0}, {"", "", "/s", 0}, {"x", "", "/s", 0}, {"-1", "", "/s", 0},
	} {
		env := map[string]string{"WATCHDOG_USEC": c.usec, "WATCHDOG_PID": c.pid, "NOTIFY_SOCKET": c.socket}
		if got := watchdogTimeout(func(k string) string { return env[k] }); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// By default systemd stops a whole service when the kernel kills any of its processes for lack of memory. A server would
// then restart, decode the same file, and be stopped again.
func TestUnitOutlivesADecoderThatRunsOutOfMemory(t *testing.T) {
	t.Parallel()
	unit, err := RenderUnit(t.TempDir(), System, "")
	if !strings.Contains(unit, "\nOOMPolicy=continue\n") {
		t.Errorf("got %v:\n%s", err, unit)
	}
}
