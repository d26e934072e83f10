package e2e

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// faultRound is an entry in the fault log. It describes one injected fault and its outcome.
type faultRound struct {
	Time  time.Time `json:"time"`
	Build string    `json:"build"` // commit of the binary, with "+" if the tree was modified
	Kind  string    `json:"kind"`
	Seed  uint64    `json:"seed"`
	// What gives details of the fault, such as the failpoint name.
	What string `json:"what,omitempty"`
	// Result is "ok", "missed" if the fault did not trigger, or an error message.
	Result string `json:"result"`
	// Status summarizes the output of `lockstep status` just after the fault.
	Status string  `json:"status,omitempty"`
	Took   float64 `json:"took_s"`
}

const (
	roundOK     = "ok"
	roundMissed = "missed"
)

// faultLog is an append-only file with one JSON faultRound per line.
type faultLog struct {
	path   string
	rounds []faultRound
}

// openFaultLog reads the rounds logged so far and truncates an incomplete last line.
func openFaultLog(path string) (*faultLog, error) {
	l := &faultLog{path: path}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	} else if err != nil {
		return nil, err
	}
	validLen := 0
	for lines := bufio.NewReader(strings.NewReader(string(b))); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			break
		}
		var r faultRound
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			return nil, fmt.Errorf("%s: %q: %w", path, line, err)
		}
		l.rounds = append(l.rounds, r)
		validLen += len(line)
	}
	if validLen < len(b) {
		err = os.Truncate(path, int64(validLen))
	}
	return l, err
}

func (l *faultLog) add(r faultRound) error {
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(l.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(append(line, '\n'))
	l.rounds = append(l.rounds, r)
	return errors.Join(err, f.Close())
}

// count returns the number of rounds with the given kind, details and result. An empty what
// matches all details.
func (l *faultLog) count(kind, what, result string) (n int) {
	for _, r := range l.rounds {
		if r.Kind == kind && r.Result == result && (what == "" || r.What == what) {
			n++
		}
	}
	return n
}

// table summarizes the log as a Markdown table.
func (l *faultLog) table(kinds []faultKind) string {
	var out strings.Builder
	out.WriteString("| fault | target | passed | failed | missed | median duration | most common status |\n| --- | --- | --- | --- | --- | --- | --- |\n")
	for _, k := range kinds {
		var took []float64
		statuses := map[string]int{}
		passed, failed, missed := 0, 0, 0
		for _, r := range l.rounds {
			switch {
			case r.Kind != k.name:
				continue
			case r.Result == roundMissed:
				missed++
				continue
			case r.Result == roundOK:
				passed++
			default:
				failed++
			}
			took = append(took, r.Took)
			statuses[r.Status]++
		}
		mostCommon := ""
		for s, n := range statuses {
			if n > statuses[mostCommon] || n == statuses[mostCommon] && s < mostCommon {
				mostCommon = s
			}
		}
		median := "-"
		if len(took) > 0 {
			slices.Sort(took)
			median = fmt.Sprintf("%.1f s", took[len(took)/2])
		}
		fmt.Fprintf(&out, "| %s | %d | %d | %d | %d | %s | %s |\n", k.name, k.want, passed, failed, missed, median, strings.ReplaceAll(mostCommon, "|", `\|`))
	}
	return out.String()
}

// TestFaultTable prints a Markdown summary of the log in LOCKSTEP_FAULTS_LOG.
func TestFaultTable(t *testing.T) {
	path := os.Getenv("LOCKSTEP_FAULTS_LOG")
	if path == "" {
		t.Skip("set LOCKSTEP_FAULTS_LOG to the log to summarize")
	}
	l, err := openFaultLog(path)
	must(t, err)
	fmt.Print(l.table(faultKinds()))
	points, err := failpoints()
	must(t, err)
	fmt.Print("\n| failpoint | kills | missed |\n| --- | --- | --- |\n")
	for _, p := range points {
		fmt.Printf("| %s | %d | %d |\n", p, l.count("kill at a failpoint", p, roundOK), l.count("kill at a failpoint", p, roundMissed))
	}
}

func TestFaultLogResumesAfterPartialWrite(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "log")
	l, err := openFaultLog(path)
	must(t, err)
	must(t, l.add(faultRound{Kind: "k", What: "x", Result: roundOK}))
	must(t, l.add(faultRound{Kind: "k", What: "y", Result: roundMissed}))
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteString(`{"kind":"k","res`) // Simulate a kill in the middle of a line.
	must(t, errors.Join(err, f.Close()))
	l, err = openFaultLog(path)
	must(t, err)
	must(t, l.add(faultRound{Kind: "k", What: "x", Result: "lost"}))
	l, err = openFaultLog(path)
	must(t, err)
	if len(l.rounds) != 3 || l.count("k", "", roundOK) != 1 || l.count("k", "y", roundMissed) != 1 || l.count("k", "x", "lost") != 1 {
		t.Errorf("unexpected rounds: %+v", l.rounds)
	}
}

// markerFile returns the path of the file in which a test process records its current cluster.
// If the process is killed, the next run uses it to remove leftover daemons, mounts and
// namespaces.
func (l *faultLog) markerFile(pid int) string { return fmt.Sprintf("%s.left.%d", l.path, pid) }

// cleanUp removes the leftovers of killed test processes. It leaves running tests that share
// the log alone.
func (l *faultLog) cleanUp() error {
	files, err := filepath.Glob(l.path + ".left.*")
	for _, name := range files {
		pid, perr := strconv.Atoi(name[strings.LastIndex(name, ".")+1:])
		if perr == nil && syscall.Kill(pid, 0) != nil {
			if terr := cleanUpCluster(name); !errors.Is(terr, fs.ErrNotExist) { // Another run may have cleaned up first.
				err = errors.Join(err, terr)
			}
		}
	}
	return err
}

// cleanUpCluster kills the daemons and removes the mounts, network namespaces and files of the
// cluster named in a marker file.
func cleanUpCluster(name string) error {
	b, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	dir, base, _ := strings.Cut(strings.TrimSpace(string(b)), "\n")
	if !strings.HasPrefix(filepath.Base(dir), "lockstep-e2e-") || !strings.HasPrefix(base, "lockstep") {
		return errors.New(name + " does not name a test cluster")
	}
	mounts, err := mountsBelow(dir)
	if err != nil {
		return err
	}
	for _, m := range mounts {
		_ = (&faultDisk{dir: m}).freeze(false) // Processes blocked on a frozen disk cannot exit.
	}
	daemons, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		return err
	}
	for _, p := range daemons {
		line, err := os.ReadFile(p)
		if err != nil || !strings.Contains(string(line), "\x00--home\x00"+dir+"/") {
			continue // The process has exited or is unrelated.
		}
		if pid, err := strconv.Atoi(strings.Split(p, "/")[2]); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	for _, m := range slices.Backward(mounts) {
		_ = syscall.Unmount(m, syscall.MNT_DETACH)
	}
	names, _ := filepath.Glob("/run/netns/" + base + "-*")
	for _, n := range names {
		_ = exec.Command("ip", "netns", "del", filepath.Base(n)).Run()
	}
	return errors.Join(os.RemoveAll(dir), os.Remove(name))
}

// mountsBelow lists the mount points under dir in the order they were mounted.
func mountsBelow(dir string) (out []string, err error) {
	b, err := os.ReadFile("/proc/self/mountinfo")
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) > 4 && strings.HasPrefix(f[4], dir+"/") {
			out = append(out, f[4])
		}
	}
	return out, err
}

// writeMarker records the cluster's directory in case this process is killed.
func (f *faultRunner) writeMarker(dir string) {
	name := f.log.markerFile(os.Getpid())
	must(f.t, os.WriteFile(name, []byte(dir+"\n"+f.namespace()), 0o644))
	f.t.Cleanup(func() { os.Remove(name) })
}

// Cleanup removes the leftovers of a killed test and nothing else.
func TestFaultCleanup(t *testing.T) {
	testutil.SkipUnlessLong(t)
	requireRoot(t)
	l := &faultLog{path: filepath.Join(t.TempDir(), "log")}
	dir := filepath.Join(t.TempDir(), "lockstep-e2e-1")
	must(t, os.MkdirAll(dir+"/disk", 0o755))
	must(t, syscall.Mount("tmpfs", dir+"/disk", "tmpfs", 0, "size=1m"))
	t.Cleanup(func() { syscall.Unmount(dir+"/disk", syscall.MNT_DETACH) })
	start := func(home string) *exec.Cmd {
		c := exec.Command("sh", "-c", "read x", "daemon", "--home", home)
		in, err := c.StdinPipe()
		must(t, err)
		must(t, c.Start())
		t.Cleanup(func() { in.Close(); _ = c.Wait() })
		return c
	}
	ours, other := start(dir+"/a/home"), start(dir+"0/a/home")
	must(t, os.WriteFile(l.markerFile(os.Getpid()), []byte("/"), 0o644)) // a test that is still running
	gone := exec.Command("true")
	must(t, gone.Run())
	must(t, os.WriteFile(l.markerFile(gone.Process.Pid), []byte(dir+"\nlockstep0"), 0o644))
	must(t, l.cleanUp())
	must(t, harness.Until(testContext(t, time.Minute), "the daemon to exit", func() error {
		if st, err := os.ReadFile("/proc/" + strconv.Itoa(ours.Process.Pid) + "/stat"); err == nil && !strings.Contains(string(st), ") Z ") {
			return errors.New("still running")
		}
		return nil
	}))
	if err := other.Process.Signal(syscall.Signal(0)); err != nil {
		t.Errorf("an unrelated process was killed: %v", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory is still there: %v", err)
	}
	must(t, l.cleanUp())
}
