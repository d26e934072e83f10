package sim

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	pebblefs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// logArchive keeps compacted log entries so that the whole log can be replayed.
type logArchive struct {
	mu      sync.Mutex
	entries map[uint64]*raft.Log
}

// add archives a log prefix that is about to be deleted. It ignores deletions that reach the
// end of the log, which may include uncommitted entries.
func (c *logArchive) add(l *raft.InmemStore, lo, hi uint64) {
	if last, err := l.LastIndex(); err != nil || hi >= last {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := lo; i <= hi; i++ {
		e := new(raft.Log)
		if l.GetLog(i, e) == nil {
			c.entries[i] = e
		}
	}
}

// committed assembles the applied log from the running machines. If an entry is missing, it
// returns the entries before it and an error.
func (w *world) committed() (out []meta.IndexedEntry, err error) {
	last := uint64(0)
	has := make(map[uint64]*raft.Log)
	for _, m := range w.members() {
		p := m.running()
		if p == nil {
			continue
		}
		applied := p.machine.AppliedIndex()
		last = max(last, applied)
		m.log.archive.mu.Lock()
		for i := uint64(1); i <= applied; i++ {
			e := new(raft.Log)
			if m.log.GetLog(i, e) == nil {
				has[i] = e
			} else if old := m.log.archive.entries[i]; old != nil && has[i] == nil {
				has[i] = old
			}
		}
		m.log.archive.mu.Unlock()
	}
	for i := uint64(1); i <= last; i++ {
		e := has[i]
		if e == nil {
			return out, fmt.Errorf("no running machine has log entry %d", i)
		}
		x := meta.IndexedEntry{Index: i}
		if e.Type == raft.LogCommand {
			x.Data = e.Data
		}
		out = append(out, x)
	}
	return out, nil
}

// recording holds the inputs of the deterministic components: the state machine and the
// reconciler.
type recording struct {
	Log       []meta.IndexedEntry
	Decisions []decision
}

// save writes a recording for TestReplay to path.
func (w *world) save(path string) error {
	log, err := w.committed()
	var b bytes.Buffer
	return errors.Join(err, gob.NewEncoder(&b).Encode(recording{log, w.recentDecisions()}), os.WriteFile(path, b.Bytes(), 0o600))
}

// replayFile feeds a recording to the reconciler and to a new state machine, logs the results,
// and returns each folder's head.
func replayFile(t *testing.T, path string, logf func(string, ...any)) map[id.Folder]meta.Commit {
	b, err := os.ReadFile(path)
	var saved recording
	if err = errors.Join(err, gob.NewDecoder(bytes.NewReader(b)).Decode(&saved)); err != nil {
		t.Fatal(err)
	}
	for _, x := range saved.Decisions {
		x.replay(t, logf)
	}
	fs := pebblefs.NewMem()
	s, err := store.Open("meta", store.Options{FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	m, err := meta.NewMachine(s, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range saved.Log {
		if err := m.Apply(e.Index, e.Data); err != nil {
			t.Fatal(err)
		}
		if out, ok := m.Result(e.Index); ok {
			logf("%d: %+v", e.Index, out)
		}
	}
	v := m.View()
	defer v.Close()
	folders, err := v.Folders()
	if err != nil {
		t.Fatal(err)
	}
	heads := make(map[id.Folder]meta.Commit)
	for _, f := range folders {
		if heads[f.ID], err = v.Head(f.ID); err != nil {
			t.Fatal(err)
		}
		logf("folder %s: revision %d, hash %s", f.Name, heads[f.ID].Revision, heads[f.ID].Hash)
	}
	return heads
}

// TestReplay checks that a recording reproduces the same head. If LOCKSTEP_SIM_REPLAY is set,
// it replays that file instead.
func TestReplay(t *testing.T) {
	t.Parallel()
	if path := os.Getenv("LOCKSTEP_SIM_REPLAY"); path != "" {
		replayFile(t, path, func(format string, a ...any) { fmt.Printf(format+"\n", a...) })
		return
	}
	path := filepath.Join(t.TempDir(), "log")
	var want meta.Commit
	simulate(t, 1, 3, func(w *world) {
		u := newUser(w.machines[0])
		for i := range 9 {
			u.must(u.write(id.Path(fmt.Sprint("f", i%4)), fmt.Sprint("text ", i)))
			time.Sleep(time.Second)
			if i%3 == 2 {
				w.converge()
				w.must(w.machines[i/3].running().raft.Snapshot(w.t.Context()))
			}
		}
		w.converge()
		want = w.head()
		w.must(w.save(path))
		if n := len(w.recentDecisions()); n < 9 {
			w.t.Errorf("recorded %d decisions, want at least 9", n)
		}
	})
	if got := replayFile(t, path, t.Logf)[id.Folder{0xf0}]; got != want {
		t.Errorf("replayed to %+v, want %+v", got, want)
	}
}

// Both a non-fatal error and a panic must print the trace and save a replay file.
func TestFailureIsSaved(t *testing.T) {
	t.Parallel()
	const fails = "LOCKSTEP_SIM_FAILS"
	if how := os.Getenv(fails); how != "" {
		simulate(t, 1, 1, func(w *world) {
			u := newUser(w.machines[0])
			u.must(u.write("a", "one"))
			w.converge()
			switch how {
			case "error":
				w.t.Error("something is wrong")
			case "panic":
				panic("something is wrong")
			}
		})
		return
	}
	for _, how := range []string{"error", "panic"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			c := exec.Command(os.Args[0], "-test.run", "^TestFailureIsSaved$")
			c.Env = append(os.Environ(), fails+"="+how, "TMPDIR="+t.TempDir())
			out, err := c.CombinedOutput()
			path := regexp.MustCompile(`LOCKSTEP_SIM_REPLAY=(\S+)`).FindSubmatch(out)
			if err == nil || path == nil || !bytes.Contains(out, []byte("n1's disk: write a")) {
				t.Fatalf("%v\n%s", err, out)
			}
			if head := replayFile(t, string(path[1]), func(string, ...any) {})[id.Folder{0xf0}]; head.Revision != 1 {
				t.Errorf("replayed to %+v", head)
			}
		})
	}
}

// decision records the inputs and the result of one call to the reconciler.
type decision struct {
	Machine  string
	At       time.Time
	Path     id.Path
	Head     reconcile.Head
	Queue    reconcile.Queue
	Recorded reconcile.Recorded
	Disk     reconcile.Disk
	Result   reconcile.Decision
}

// maxDecisions is the number of decisions recorded per machine.
const maxDecisions = 500

// decisionLog is a ring buffer of a machine's recent decisions. It survives restarts.
type decisionLog struct {
	mu   sync.Mutex
	last []decision
	n    int // total number recorded
}

// decide calls the reconciler and records the decision.
func (m *machine) decide(p id.Path, h reconcile.Head, q reconcile.Queue, r reconcile.Recorded, d reconcile.Disk) reconcile.Decision {
	x := decision{m.name, time.Now(), p, h, q, r, d, reconcile.Decide(p, h, q, r, d)}
	a := &m.decisions
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.last) < maxDecisions {
		a.last = append(a.last, x)
	} else {
		a.last[a.n%maxDecisions] = x
	}
	a.n++
	return x.Result
}

// recentDecisions returns the recorded decisions of each machine, oldest first.
func (w *world) recentDecisions() (out []decision) {
	for _, m := range w.members() {
		m.decisions.mu.Lock()
		at := 0
		if m.decisions.n > maxDecisions {
			at = m.decisions.n % maxDecisions
		}
		out = append(append(out, m.decisions.last[at:]...), m.decisions.last[:at]...)
		m.decisions.mu.Unlock()
	}
	return out
}

// replay repeats the call and fails the test if the result differs.
func (x decision) replay(t *testing.T, logf func(string, ...any)) {
	got := reconcile.Decide(x.Path, x.Head, x.Queue, x.Recorded, x.Disk)
	logf("%s %s %q: %v\n  head %+v\n  queue %+v\n  recorded %+v\n  disk %+v", x.At.UTC().Format(timeFormat), x.Machine, x.Path, got.Action, x.Head, x.Queue, x.Recorded, x.Disk)
	if previous, current := fmt.Sprintf("%+v", x.Result), fmt.Sprintf("%+v", got); previous != current {
		t.Errorf("%s: recorded decision %s for %q, but the replay returned %s", x.Machine, previous, x.Path, current)
	}
}
