package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	kardianos "github.com/kardianos/service"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestMain(m *testing.M) {
	testutil.ShareMemory()
	testscript.Main(m, map[string]func(){
		"lockstep": func() {
			os.Exit(Main(SignalContext(), System(), os.Args[1:]))
		},
	})
}

// TestScripts runs the scripts in testdata against real lockstep processes. They can use three
// extra commands:
//
//   - `exits CODE COMMAND...` checks a command's exit code.
//   - `eventually [-stdout REGEXP] COMMAND...` retries until the command succeeds and its
//     output matches.
//   - `capture NAME REGEXP` sets a variable to the first submatch in the last stdout.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Setup: func(e *testscript.Env) error {
			e.Setenv("LOCKSTEP_AUTOSTART", "external")
			e.Setenv("LOCKSTEP_UI_PORT", "0")
			e.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path="+os.DevNull) // A metered connection must not pause it.
			e.Setenv("LOCKSTEP_HOME", e.WorkDir+"/home")
			e.Setenv("LOCKSTEP_NOTIFICATIONS", "off")
			e.Defer(func() { // a script that fails may leave detached daemons behind
				logs, _ := filepath.Glob(filepath.Join(e.WorkDir, "*", "logs"))
				for _, dir := range logs {
					stopDaemon(context.Background(), filepath.Dir(dir))
				}
			})
			return nil
		},
		// Lines marked [extended] run only in the extended suite.
		Condition: func(cond string) (bool, error) {
			if cond == "nohup" {
				return signal.Ignored(syscall.SIGHUP), nil
			}
			if cond == "systemd" {
				return kardianos.Platform() == "linux-systemd", nil
			}
			if cond != "extended" {
				return false, fmt.Errorf("unknown condition %q", cond)
			}
			return testutil.Extended(), nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"exits": exits, "eventually": eventually, "capture": capture},
	})
}

func eventually(ts *testscript.TestScript, neg bool, args []string) {
	wanted := regexp.MustCompile("")
	if len(args) > 2 && args[0] == "-stdout" {
		wanted, args = regexp.MustCompile("(?m)"+args[1]), args[2:]
	}
	if neg || len(args) == 0 {
		ts.Fatalf("usage: eventually [-stdout REGEXP] COMMAND...")
	}
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		err := ts.Exec(args[0], args[1:]...)
		if err == nil && wanted.MatchString(ts.ReadFile("stdout")) {
			return
		}
		if time.Now().After(deadline) {
			ts.Fatalf("%q: %v, and stdout matches %q: %v", args, err, wanted, wanted.MatchString(ts.ReadFile("stdout")))
		}
	}
}

func capture(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: capture NAME REGEXP")
	}
	m := regexp.MustCompile("(?m)" + args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
	if len(m) != 2 {
		ts.Fatalf("capture: no match, or not one group, of %q in stdout", args[1])
	}
	ts.Setenv(args[0], m[1])
}

func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND...")
	}
	want, err := strconv.Atoi(args[0])
	if err != nil {
		ts.Fatalf("exits: %v", err)
	}
	got := 0
	if err := ts.Exec(args[1], args[2:]...); err != nil {
		ee, ok := errors.AsType[*exec.ExitError](err)
		if !ok {
			ts.Fatalf("exits: %v", err)
		}
		got = ee.ExitCode()
	}
	if got != want {
		ts.Fatalf("%q: exit code %d, want %d", args[1:], got, want)
	}
}
