package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

const killAtFailpoint = "kill at a failpoint"

func killKinds() []faultKind {
	return []faultKind{{name: killAtFailpoint, want: 500, setup: setupKills}}
}

// failpointName matches the failpoint names in Go source, which have the form package/name or
// package.group.name.
var failpointName = regexp.MustCompile(`"((?:folder|pull|materialize|vfs)/[a-z-]+|chunks\.[a-z]+\.[a-z]+)"`)

// failpoints lists the failpoints found in the source tree.
func failpoints() ([]string, error) {
	found := map[string]bool{}
	err := filepath.WalkDir("../../..", func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(p, ".go") || strings.HasSuffix(p, "_test.go") {
			return err
		}
		b, err := os.ReadFile(p)
		if err != nil || !strings.Contains(string(b), "internal/failpoint") && filepath.Base(filepath.Dir(p)) != "materialize" {
			return err
		}
		for _, m := range failpointName.FindAllSubmatch(b, -1) {
			found[string(m[1])] = true
		}
		return nil
	})
	var out []string
	for p := range found {
		out = append(out, p)
	}
	slices.Sort(out)
	return out, err
}

// nextPoint returns the least exercised failpoint. Failpoints that earlier rounds missed are
// tried less often.
func (f *faultRunner) nextPoint(points []string) string {
	turn := func(p string) int {
		return f.log.count(killAtFailpoint, p, roundOK) + 8*f.log.count(killAtFailpoint, p, roundMissed)
	}
	return slices.MinFunc(points, func(a, b string) int { return turn(a) - turn(b) })
}

// setupKills runs conflicting writers on three nodes. Each round arms a kill failpoint on one
// node and drives the node to it.
func setupKills(ctx context.Context, f *faultRunner) func(context.Context) error {
	f.startCluster(ctx, 3, nil)
	f.share(ctx)
	lockstep(f.t, ctx, f.c.Nodes[0], 0, "folder", "set", folderName, "merge=text")
	points, err := failpoints()
	must(f.t, err)
	only := os.Getenv("LOCKSTEP_FAULTS_POINT")
	points = slices.DeleteFunc(points, func(p string) bool { return !strings.Contains(p, only) || !supportedPoint(p) })
	if len(points) == 0 {
		f.t.Skipf("no supported failpoint matches %q", only)
	}
	return func(ctx context.Context) error {
		point := f.nextPoint(points)
		f.current.What = point
		victim := f.c.Nodes[f.rnd.IntN(3)]
		if leader := f.c.Leader(ctx); leader != nil && f.rnd.IntN(3) == 0 {
			victim = leader
		}
		writers := slices.Clone(f.c.Nodes)
		if isRevertPoint(point) { // Reverting would discard writes that the journal expects in history.
			writers = slices.DeleteFunc(writers, func(n *harness.Node) bool { return n == victim })
		}
		w, s := triggers[point], f.newKillScenario(victim)
		if w.prepare != nil {
			w.prepare(ctx, s)
		}
		stopWriters := f.startWriters(true, writers...)
		defer stopWriters()
		missed := f.driveToKill(ctx, s, point, w)
		if missed != nil && !errors.Is(missed, errMissed) {
			return missed
		}
		if err := f.restart(ctx, victim); err != nil {
			return err
		}
		if err := f.checkStatus(ctx, victim, killedNotice); err != nil {
			return err
		}
		stopWriters()
		if _, err := victim.Run(ctx, "folder", "set", folderName, "only=", "mode=both"); err != nil {
			return err
		}
		if victim.Wrap != nil { // Without its privileges the daemon cannot sync the unreadable files left by the writers.
			victim.Wrap = nil
			f.journal.down(victim.Name)
			if err := victim.Stop(ctx); err != nil {
				return err
			}
			if err := f.restart(ctx, victim); err != nil {
				return err
			}
		}
		if err := f.finishRound(ctx); err != nil {
			return err
		}
		return missed
	}
}

// restart starts a killed node and logs how long that took.
func (f *faultRunner) restart(ctx context.Context, n *harness.Node) error {
	start := time.Now()
	before, err := n.Usage()
	if err != nil {
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	used, err := n.Usage()
	if err != nil {
		return err
	}
	f.t.Logf("  %s started in %.1f s (%.1f s of CPU time, %.1f s waiting for a CPU)",
		n.Name, time.Since(start).Seconds(), (used.CPU - before.CPU).Seconds(), n.RunQueueDelay().Seconds())
	f.started(n)
	return nil
}

func isRevertPoint(point string) bool {
	return point == "folder/reverting" || point == "folder/before-aside"
}

// supportedPoint reports whether the kill rounds can reach a failpoint in the time available.
func supportedPoint(point string) bool {
	if triggers[point].slow && os.Getenv("LOCKSTEP_FAULTS_TIME") != "" && os.Getenv("LOCKSTEP_FAULTS_POINT") == "" {
		return false
	}
	return !slices.ContainsFunc(coveredElsewhere, func(prefix string) bool { return strings.HasPrefix(point, prefix) })
}

func (f *faultRunner) newKillScenario(n *harness.Node) *killScenario {
	s := &killScenario{f: f, victim: n, peer: f.c.Nodes[0]}
	if s.peer == n {
		s.peer = f.c.Nodes[1]
	}
	return s
}

// driveToKill uses a trigger to drive the victim to a kill failpoint.
func (f *faultRunner) driveToKill(ctx context.Context, s *killScenario, point string, w trigger) (err error) {
	if w.do == nil {
		w.do = changeOnPeer
	}
	if s.victim.Wrap, err = denyWrapper(w.deny); err != nil {
		return err
	}
	nth := 1 + f.rnd.IntN(2)
	if len(w.after) > 0 {
		before := fmt.Sprintf("%s=kill@%d", w.after[f.rnd.IntN(len(w.after))], 2+f.rnd.IntN(3))
		if err := f.killAt(ctx, s, before, w.do); err != nil && !errors.Is(err, errMissed) {
			return err
		}
	}
	if len(w.after) > 0 || w.prepare != nil {
		nth = 1 // A recovery or a prepared change may reach the failpoint only once.
	}
	arm := fmt.Sprintf("%s=kill@%d", point, nth)
	if w.fails != "" {
		arm += "," + w.fails + "=error"
	}
	return f.killAt(ctx, s, arm, w.do)
}

// killAt restarts the victim with the failpoints in arm and calls do until it dies. If it
// survives, killAt kills it and returns errMissed.
func (f *faultRunner) killAt(ctx context.Context, s *killScenario, arm string, do func(context.Context, *killScenario, int)) error {
	n := s.victim
	f.journal.down(n.Name)
	if err := n.Kill(); err != nil {
		return err
	}
	err := n.Start(ctx, failpoint.Env+"="+arm)
	if err != nil && strings.Contains(err.Error(), "signal: killed") {
		return n.Kill() // The failpoint was reached during startup.
	} else if err != nil {
		return err
	}
	f.started(n)
	for start, i := f.journal.now(n.Name), 0; n.Running() && f.keepWaiting(n, start, 3*time.Second); i++ {
		do(ctx, s, i)
		time.Sleep(10 * time.Millisecond)
	}
	missed := n.Running()
	f.journal.down(n.Name)
	if err := n.Kill(); err != nil {
		return err
	}
	if missed {
		return errMissed
	}
	return nil
}

// changeOnPeer makes a change on the peer for the victim to install.
func changeOnPeer(_ context.Context, s *killScenario, i int) {
	applyChange(s.peer, fmt.Sprintf("steps/%d-%d", s.f.seed%10, i%3), i/3)
	time.Sleep(50 * time.Millisecond)
}

// toggleOnly alternates the victim between syncing part of the folder and all of it.
func toggleOnly(ctx context.Context, s *killScenario, i int) {
	_, _ = s.victim.Run(ctx, "folder", "set", folderName, []string{"only=*,!/" + treeArea, "only="}[i%2])
}

// triggerMerge makes concurrent, mergeable edits to a text file on two nodes.
func triggerMerge(ctx context.Context, s *killScenario, i int) {
	p := fmt.Sprintf("letters/%d-%d.txt", s.f.seed, i)
	_ = writeText(s.victim, p, letter)
	waitCtx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_ = harness.Until(waitCtx, "the file to sync", func() error {
		_, err := os.Stat(treePath(s.peer, p))
		return err
	})
	_ = writeText(s.victim, p, editedLetter("Dear all", "Dear Ann"))
	_ = writeText(s.peer, p, editedLetter("Yours", "Love"))
}

// triggerRevert makes a local-only change on a receive-only node and reverts it.
func triggerRevert(ctx context.Context, s *killScenario, i int) {
	if i == 0 {
		_, _ = s.victim.Run(ctx, "folder", "set", folderName, "mode=receive")
	}
	_ = writeText(s.victim, fmt.Sprintf("%s/own-%d", treeArea, i), fmt.Sprintf("%d %d", s.f.seed, i))
	time.Sleep(100 * time.Millisecond)
	_, _ = s.victim.Run(ctx, "folder", "revert", folderName)
}

// applyChange performs step i of a cycle that exercises every kind of install operation. No
// other writer uses dir.
func applyChange(n *harness.Node, dir string, i int) {
	p := func(name string) string { return filepath.Join(treePath(n, dir), name) }
	switch i % 4 {
	case 0:
		for _, name := range []string{"mode", "edit", "gone", "moves", "to a directory", "sub/below", "closed/below"} {
			_ = writeText(n, dir+"/"+name, fmt.Sprint(name, i))
		}
		_ = os.MkdirAll(p("to a file"), 0o755)
		_ = os.Chmod(p("closed"), 0o555)
	case 1:
		_ = os.Chmod(p("mode"), 0o700)
		_ = os.Chmod(p("sub"), 0o700)
		_ = os.Chtimes(p("gone"), time.Unix(1, 0), time.Unix(1, 0))
		_ = writeText(n, dir+"/edit", "edited")
		_ = writeText(n, dir+"/closed/below", "edited") // Root can write to the read-only directory.
	case 2:
		_ = os.Rename(p("moves"), p("moved"))
		_ = os.Rename(p("sub"), p("sub moved"))
		_ = os.Remove(p("gone"))
		_ = errors.Join(os.Remove(p("to a directory")), os.Mkdir(p("to a directory"), 0o755))
		_ = errors.Join(os.Remove(p("to a file")), writeText(n, dir+"/to a file", "a file"))
	case 3:
		_ = os.RemoveAll(treePath(n, dir))
	}
}

func writeText(n *harness.Node, path, text string) error {
	if err := os.MkdirAll(filepath.Dir(treePath(n, path)), 0o755); err != nil {
		return err
	}
	return os.WriteFile(treePath(n, path), []byte(text), 0o644)
}

// trigger describes how to drive a daemon to a failpoint. The zero value makes ordinary changes
// on a peer.
type trigger struct {
	deny    string                                    // capability to deny the daemon; see denyWrapper
	after   []string                                  // kill at one of these failpoints first, to force a recovery
	fails   string                                    // failpoint that returns an error, to simulate a concurrent edit
	prepare func(context.Context, *killScenario)      // called before the writers start
	slow    bool                                      // skip in time-limited runs
	do      func(context.Context, *killScenario, int) // called repeatedly until the daemon dies
}

// killScenario holds the participants of a kill round.
type killScenario struct {
	f            *faultRunner
	victim, peer *harness.Node
}

// triggers covers the failpoints that ordinary changes do not reach.
var triggers = map[string]trigger{
	"folder/leaving":               {do: toggleOnly},
	"folder/widened":               {do: toggleOnly},
	"folder/merging":               {do: triggerMerge},
	"folder/reverting":             {do: triggerRevert},
	"folder/before-aside":          {do: triggerRevert},
	"folder/piece":                 {slow: true, prepare: makeHuge, do: replaceHuge},
	"materialize/before-move":      {do: onPeer(makeFiles, recaseFiles)},
	"materialize/before-keep":      {do: onPeer(writeLarge("one"), writeLarge("two"), writeLarge("three"))},
	"materialize/before-put-back":  {fails: "materialize/displaced"},
	"materialize/before-undo":      {fails: "materialize/exchanged"},
	"materialize/before-aside":     {deny: "exchange"},
	"materialize/moved-aside":      {deny: "exchange"},
	"materialize/removed-dir":      {deny: "exchange"},
	"materialize/before-writable":  {deny: "privilege"},
	"materialize/before-mode-back": {deny: "privilege"},
	"materialize/before-readable":  {deny: "privilege", do: onPeer(makeFiles, chmodFiles(0), chmodFiles(0o600))},
	"materialize/recover-mode":     {deny: "privilege", after: []string{"materialize/before-mode-back"}},
	"materialize/recover-mtime":    {after: []string{"materialize/mode-set"}, do: onPeer(makeFiles, ageFiles)},
	"materialize/recover-rename":   {deny: "exchange", after: []string{"materialize/moved-aside"}},
	"materialize/recover-step": {after: []string{
		"materialize/placed", "materialize/displaced", "materialize/before-sync", "materialize/before-record", "materialize/intents-durable",
	}},
}

// coveredElsewhere lists prefixes of the failpoints that other tests exercise.
var coveredElsewhere = []string{
	"chunks.gc.",                                // TestKillDuringMaintenance
	"chunks.clone.",                             // TestThinKillDuringGC, which has a disk with reflinks
	"folder/disk-checked", "folder/before-torn", // recoveryPoints, which need a power loss
}

// editStep modifies files in dir.
type editStep func(n *harness.Node, dir string)

// onPeer returns a trigger action that runs steps on the peer, waiting for each to reach the
// victim.
func onPeer(steps ...editStep) func(context.Context, *killScenario, int) {
	return func(ctx context.Context, s *killScenario, i int) {
		dir := fmt.Sprintf("ways/%d-%d", s.f.seed, i)
		for k, do := range steps {
			do(s.peer, dir)
			marker := fmt.Sprintf("%s/done-%d", dir, k)
			_ = writeText(s.peer, marker, marker)
			s.waitPath(ctx, marker)
		}
	}
}

// waitPath waits briefly until path exists on the victim or the victim has died.
func (s *killScenario) waitPath(ctx context.Context, path string) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_ = harness.Until(ctx, path, func() error {
		if _, err := os.Stat(treePath(s.victim, path)); err != nil && s.victim.Running() {
			return err
		}
		return nil
	})
}

// stepFiles is the number of files that an editStep modifies.
const stepFiles = 12

func stepFile(n *harness.Node, dir string, i int) string {
	return treePath(n, fmt.Sprintf("%s/file-%d", dir, i))
}

func makeFiles(n *harness.Node, dir string) {
	for i := range stepFiles {
		_ = writeText(n, fmt.Sprintf("%s/file-%d", dir, i), fmt.Sprint(dir, i))
	}
}

// recaseFiles changes only the case of each file's name.
func recaseFiles(n *harness.Node, dir string) {
	for i := range stepFiles {
		_ = os.Rename(stepFile(n, dir, i), treePath(n, fmt.Sprintf("%s/FILE-%d", dir, i)))
	}
}

// writeLarge writes a file that is large enough to be staged in the area that survives
// restarts.
func writeLarge(text string) editStep {
	return func(n *harness.Node, dir string) {
		_ = writeText(n, dir+"/large", strings.Repeat(dir+text, 6<<20/len(dir+text)))
	}
}

func chmodFiles(mode os.FileMode) editStep {
	return func(n *harness.Node, dir string) {
		for i := range stepFiles {
			_ = os.Chmod(stepFile(n, dir, i), mode)
		}
	}
}

func ageFiles(n *harness.Node, dir string) {
	for i := range stepFiles {
		_ = errors.Join(os.Chmod(stepFile(n, dir, i), 0o700), os.Chtimes(stepFile(n, dir, i), time.Unix(1, 0), time.Unix(1, 0)))
	}
}

// hugeDirCount is the number of directories whose deletions do not fit in one commit. A commit
// holds 5 MiB of paths, each up to 4 KiB long.
const hugeDirCount = 1700

func hugeDir(s *killScenario) string { return treePath(s.victim, fmt.Sprintf("huge-%d", s.f.seed)) }

func makeHuge(ctx context.Context, s *killScenario) {
	deep := hugeDir(s) + strings.Repeat("/"+strings.Repeat("d", 250), 14)
	err := os.MkdirAll(deep, 0o755)
	for i := 0; i < hugeDirCount && err == nil; i++ {
		err = os.Mkdir(filepath.Join(deep, fmt.Sprint(i)), 0o755)
	}
	must(s.f.t, err)
	_, err = s.victim.Run(ctx, "wait", folderName, "--timeout", "1m")
	must(s.f.t, err)
}

// replaceHuge replaces the huge directory with a file, which makes the daemon commit a separate
// deletion for each path in it.
func replaceHuge(ctx context.Context, s *killScenario, i int) {
	if i > 0 {
		return
	}
	dir := hugeDir(s)
	away := filepath.Join(filepath.Dir(s.victim.Home), "away")
	must(s.f.t, os.Rename(dir, away))
	must(s.f.t, os.WriteFile(dir, []byte(dir), 0o644))
	must(s.f.t, os.RemoveAll(away))
	s.waitKilled(ctx)
}

// waitKilled waits up to a minute for the victim to reach its failpoint.
func (s *killScenario) waitKilled(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	_ = waitExit(ctx, s.victim)
}

// denyEnv makes the test binary drop the named capability and exec its arguments.
const denyEnv = "LOCKSTEP_TEST_LACKS"

// denyWrapper returns a command prefix that denies the daemon a capability. With "privilege",
// root is subject to file permissions. With "exchange", RENAME_EXCHANGE fails as it does on
// some filesystems.
func denyWrapper(what string) ([]string, error) {
	if what == "" {
		return nil, nil
	}
	self, err := os.Executable()
	return []string{"env", denyEnv + "=" + what, self}, err
}

// init implements denyWrapper. The restrictions are per thread, so they must be applied during
// initialization, while the goroutine is locked to the thread that calls exec.
func init() {
	what := os.Getenv(denyEnv)
	if what == "" {
		return
	}
	var err error
	switch what {
	case "privilege":
		err = errors.Join(unix.Prctl(unix.PR_CAPBSET_DROP, unix.CAP_DAC_OVERRIDE, 0, 0, 0), unix.Prctl(unix.PR_CAPBSET_DROP, unix.CAP_DAC_READ_SEARCH, 0, 0, 0))
	case "exchange":
		err = denyExchange()
	}
	if err == nil {
		err = errors.Join(os.Unsetenv(denyEnv), syscall.Exec(os.Args[1], os.Args[1:], os.Environ()))
	}
	fmt.Fprintln(os.Stderr, "deny", what+":", err)
	os.Exit(1)
}

// denyExchange installs a seccomp filter that fails RENAME_EXCHANGE with EINVAL.
func denyExchange() error {
	const number, flags = 0, 16 + 4*8 // offsets in struct seccomp_data
	prog := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: number},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_RENAMEAT2, Jf: 3},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: flags},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.RENAME_EXCHANGE, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EINVAL)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	filter := unix.SockFprog{Len: uint16(len(prog)), Filter: &prog[0]}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&filter))); errno != 0 {
		return errno
	}
	return nil
}
