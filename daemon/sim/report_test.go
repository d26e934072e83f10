package sim

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"runtime/pprof"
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
	saved := make(chan string, 1)
	go func() { saved <- w.saveForReplay() }()
	select {
	case s := <-saved:
		fmt.Fprint(os.Stderr, s)
	case <-time.After(3 * time.Second): // within the margin that startWatchdog leaves before the deadline
		fmt.Fprintln(os.Stderr, "Timed out saving the replay file; a lock is probably held.")
	}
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

// report saves a replay file and returns the trace, the history and replay instructions.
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
	return trace + w.saveForReplay()
}

// saveForReplay writes the replay file and returns instructions for using it.
func (w *world) saveForReplay() string {
	path := filepath.Join(os.TempDir(), fmt.Sprintf("lockstep-sim-%d.log", w.seed))
	if err := w.save(path); err != nil {
		return fmt.Sprintf("The replay file is incomplete: %v\n", err)
	}
	return fmt.Sprintf("To replay: LOCKSTEP_SIM_REPLAY=%s go test -run 'TestReplay$' ./daemon/sim\n", path)
}
