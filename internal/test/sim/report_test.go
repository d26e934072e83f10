package sim

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"testing"
	"time"
)

// hangTimeout is the real time after which a scenario is considered hung. A goroutine blocked
// on a mutex stops the virtual clock, so virtual timeouts cannot detect this.
const hangTimeout = 5 * time.Minute

// startWatchdog prints the trace and panics if the scenario hangs. It must be called outside
// the synctest bubble.
func (w *world) startWatchdog(t *testing.T) *time.Timer {
	after, reason := hangTimeout, "the scenario is hung"
	if end, ok := t.Deadline(); ok && time.Until(end) < after+5*time.Second {
		after, reason = max(time.Until(end)-5*time.Second, time.Second), "the scenario did not finish before the test deadline"
	}
	return time.AfterFunc(after, func() {
		w.dumpTrace(reason)
		debug.SetTraceback("all")
		panic(fmt.Sprintf("seed %d: %s", w.seed, reason))
	})
}

// withSeedLabel runs f with a goroutine label that shows the seed in tracebacks.
func (w *world) withSeedLabel(f func()) {
	pprof.Do(context.Background(), pprof.Labels("seed", fmt.Sprint(w.seed)), func(context.Context) { f() })
}

// reportPanic prints the trace after a panic, including a synctest deadlock. It must be
// deferred.
func (w *world) reportPanic() {
	if r := recover(); r != nil {
		w.dumpTrace(r)
		panic(r)
	}
}

// dumpTrace writes the trace to stderr, because a panic may discard the test log.
func (w *world) dumpTrace(reason any) {
	fmt.Fprintf(os.Stderr, "%s\nseed %d: %v\n", w.formatTrace(), w.seed, reason)
}

// reportErrors adds the failure report after a non-fatal error, such as one from a background
// goroutine.
func (w *world) reportErrors() {
	w.mu.Lock()
	reported := w.reported
	w.mu.Unlock()
	if w.t.Failed() && !reported {
		w.t.Error(w.report())
	}
}

// report returns the trace and the history.
func (w *world) report() string {
	w.mu.Lock()
	w.reported = true
	w.mu.Unlock()
	trace := w.formatTrace()
	for _, m := range w.members() {
		if p := m.running(); p != nil {
			trace += "History on " + m.name + ":\n" + p.history()
			break
		}
	}
	return trace
}

// Both a non-fatal error and a panic must print the trace.
func TestFailurePrintsTrace(t *testing.T) {
	t.Parallel()
	const fails = "LOCKSTEP_SIM_FAILS"
	if how := os.Getenv(fails); how != "" {
		simulate(t, 1, 1, func(w *world) {
			w.must(newUser(w.machines[0]).write("a", "one"))
			if how == "panic" {
				panic("something is wrong")
			}
			w.t.Error("something is wrong")
		})
		return
	}
	for _, how := range []string{"error", "panic"} {
		c := exec.Command(os.Args[0], "-test.run", "^TestFailurePrintsTrace$")
		c.Env = append(os.Environ(), fails+"="+how)
		if out, err := c.CombinedOutput(); err == nil || !strings.Contains(string(out), "n1's disk: write a") {
			t.Errorf("%s: %v\n%s", how, err, out)
		}
	}
}
