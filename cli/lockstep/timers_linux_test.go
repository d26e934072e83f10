package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestMain acts as the program under test when TEST_RELAX is set.
func TestMain(m *testing.M) {
	if os.Getenv("TEST_RELAX") == "" {
		os.Exit(m.Run())
	}
	relaxTimers(os.Args[1:])
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	fmt.Println(os.Getpid(), slack, err, os.Args[1:], os.Getenv(relaxedEnv))
}

// Only the daemon gets the larger slack. It keeps its PID and arguments, and the marker
// variable is cleared.
func TestRelaxTimers(t *testing.T) {
	for _, tc := range []struct {
		args  []string
		slack bool
	}{
		{[]string{"--home", "h", "daemon"}, true},
		{[]string{"status"}, false},
	} {
		cmd := exec.Command(os.Args[0], tc.args...)
		cmd.Env = append(os.Environ(), "TEST_RELAX=1")
		out, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		relaxed := fmt.Sprintf("%d %d <nil> %v \n", cmd.Process.Pid, timerSlack, tc.args)
		if got := string(out); (got == relaxed) != tc.slack || !strings.HasPrefix(got, fmt.Sprint(cmd.Process.Pid, " ")) {
			t.Errorf("%v: %q", tc.args, got)
		}
	}
}
