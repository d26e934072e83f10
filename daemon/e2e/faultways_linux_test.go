package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// trigger describes how to drive a daemon to a failpoint. The zero value makes ordinary changes
// on a peer.
type way struct {
	lacks   string                             // capability to deny the daemon; see denyWrapper
	after   []string                           // kill at one of these failpoints first, to force a recovery
	fails   string                             // failpoint that returns an error, to simulate a concurrent edit
	prepare func(context.Context, *scene)      // called before the writers start
	slow    bool                               // skip in time-limited runs
	do      func(context.Context, *scene, int) // called repeatedly until the daemon dies
}

// killScenario holds the participants of a kill round.
type scene struct {
	f        *faults
	n, other *harness.Node
}

// triggers covers the failpoints that ordinary changes do not reach.
var ways = map[string]way{
	"folder/leaving":               {do: narrow},
	"folder/widened":               {do: narrow},
	"folder/merging":               {do: writeLetters},
	"folder/reverting":             {do: revertOwn},
	"folder/before-aside":          {do: revertOwn},
	"folder/piece":                 {slow: true, prepare: makeHuge, do: replaceHuge},
	"materialize/before-lift":      {do: brought(makeFiles, recaseFiles)},
	"materialize/before-keep":      {do: brought(writeLarge("one"), writeLarge("two"), writeLarge("three"))},
	"materialize/before-put-back":  {fails: "materialize/displaced"},
	"materialize/before-undo":      {fails: "materialize/exchanged"},
	"materialize/before-move-back": {fails: "materialize/moved"},
	"materialize/before-aside":     {lacks: "exchange"},
	"materialize/moved-aside":      {lacks: "exchange"},
	"materialize/removed-dir":      {lacks: "exchange"},
	"materialize/before-writable":  {lacks: "privilege"},
	"materialize/before-mode-back": {lacks: "privilege"},
	"materialize/before-readable":  {lacks: "privilege", do: brought(makeFiles, chmodFiles(0), chmodFiles(0o600))},
	"materialize/recover-mode":     {lacks: "privilege", after: []string{"materialize/before-mode-back"}},
	"materialize/recover-mtime":    {after: []string{"materialize/mode-set"}, do: brought(makeFiles, ageFiles)},
	"materialize/recover-rename":   {after: []string{"materialize/before-lift"}, do: brought(makeFiles, recaseFiles)},
	"materialize/recover-step": {after: []string{
		"materialize/placed", "materialize/displaced", "materialize/before-sync", "materialize/before-record", "materialize/intents-durable", "materialize/moved",
	}},
}

// coveredElsewhere lists prefixes of the failpoints that other tests exercise.
var elsewhere = []string{
	"chunks.gc.",                                // TestKillDuringMaintenance
	"chunks.clone.",                             // TestThinKillDuringGC, which has a disk with reflinks
	"folder/before-place", "folder/before-torn", // recoveryPoints, which need a power loss
}

// editStep modifies files in dir.
type step func(n *harness.Node, dir string)

// onPeer returns a trigger action that runs steps on the peer, waiting for each to reach the
// victim.
func brought(steps ...step) func(context.Context, *scene, int) {
	return func(ctx context.Context, s *scene, i int) {
		dir := fmt.Sprintf("ways/%d-%d", s.f.seed, i)
		for k, do := range steps {
			do(s.other, dir)
			sign := fmt.Sprintf("%s/done-%d", dir, k)
			_ = writeText(s.other, sign, sign)
			s.arrives(ctx, sign)
		}
	}
}

// waitPath waits briefly until path exists on the victim or the victim has died.
func (s *scene) arrives(ctx context.Context, path string) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_ = harness.Until(ctx, path, func() error {
		if _, err := os.Stat(at(s.n, path)); err != nil && s.n.Running() {
			return err
		}
		return nil
	})
}

// stepFiles is the number of files that an editStep modifies.
const wayFiles = 12

func wayFile(n *harness.Node, dir string, i int) string {
	return at(n, fmt.Sprintf("%s/file-%d", dir, i))
}

func makeFiles(n *harness.Node, dir string) {
	for i := range wayFiles {
		_ = writeText(n, fmt.Sprintf("%s/file-%d", dir, i), fmt.Sprint(dir, i))
	}
}

// recaseFiles changes only the case of each file's name.
func recaseFiles(n *harness.Node, dir string) {
	for i := range wayFiles {
		_ = os.Rename(wayFile(n, dir, i), at(n, fmt.Sprintf("%s/FILE-%d", dir, i)))
	}
}

// writeLarge writes a file that is large enough to be staged in the area that survives
// restarts.
func writeLarge(text string) step {
	return func(n *harness.Node, dir string) {
		_ = writeText(n, dir+"/large", strings.Repeat(dir+text, 6<<20/len(dir+text)))
	}
}

func chmodFiles(mode os.FileMode) step {
	return func(n *harness.Node, dir string) {
		for i := range wayFiles {
			_ = os.Chmod(wayFile(n, dir, i), mode)
		}
	}
}

func ageFiles(n *harness.Node, dir string) {
	for i := range wayFiles {
		_ = errors.Join(os.Chmod(wayFile(n, dir, i), 0o700), os.Chtimes(wayFile(n, dir, i), time.Unix(1, 0), time.Unix(1, 0)))
	}
}

// hugeDirCount is the number of directories whose deletions do not fit in one commit. A commit
// holds 5 MiB of paths, each up to 4 KiB long.
const huge = 1700

func hugeDir(s *scene) string { return at(s.n, fmt.Sprintf("huge-%d", s.f.seed)) }

func makeHuge(ctx context.Context, s *scene) {
	deep := hugeDir(s) + strings.Repeat("/"+strings.Repeat("d", 250), 14)
	err := os.MkdirAll(deep, 0o755)
	for i := 0; i < huge && err == nil; i++ {
		err = os.Mkdir(filepath.Join(deep, fmt.Sprint(i)), 0o755)
	}
	must(s.f.t, err)
	_, err = s.n.Run(ctx, "wait", folderName, "--timeout", "1m")
	must(s.f.t, err)
}

// replaceHuge replaces the huge directory with a file, which makes the daemon commit a separate
// deletion for each path in it.
func replaceHuge(ctx context.Context, s *scene, i int) {
	if i > 0 {
		return
	}
	dir := hugeDir(s)
	away := filepath.Join(filepath.Dir(s.n.Home), "away")
	must(s.f.t, os.Rename(dir, away))
	must(s.f.t, os.WriteFile(dir, []byte(dir), 0o644))
	must(s.f.t, os.RemoveAll(away))
	s.dies(ctx)
}

// waitKilled waits up to a minute for the victim to reach its failpoint.
func (s *scene) dies(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	_ = harness.Until(ctx, "the daemon to be killed", func() error {
		if s.n.Running() {
			return errors.New("still running")
		}
		return nil
	})
}

// denyEnv makes the test binary drop the named capability and exec its arguments.
const lacksEnv = "LOCKSTEP_TEST_LACKS"

// denyWrapper returns a command prefix that denies the daemon a capability. With "privilege",
// root is subject to file permissions. With "exchange", RENAME_EXCHANGE fails as it does on
// some filesystems.
func lacking(what string) ([]string, error) {
	if what == "" {
		return nil, nil
	}
	self, err := os.Executable()
	return []string{"env", lacksEnv + "=" + what, self}, err
}

// init implements denyWrapper. The restrictions are per thread, so they must be applied during
// initialization, while the goroutine is locked to the thread that calls exec.
func init() {
	what := os.Getenv(lacksEnv)
	if what == "" {
		return
	}
	var err error
	switch what {
	case "privilege":
		err = errors.Join(unix.Prctl(unix.PR_CAPBSET_DROP, unix.CAP_DAC_OVERRIDE, 0, 0, 0), unix.Prctl(unix.PR_CAPBSET_DROP, unix.CAP_DAC_READ_SEARCH, 0, 0, 0))
	case "exchange":
		err = refuseExchange()
	}
	if err == nil {
		err = errors.Join(os.Unsetenv(lacksEnv), syscall.Exec(os.Args[1], os.Args[1:], os.Environ()))
	}
	fmt.Fprintln(os.Stderr, "deny", what+":", err)
	os.Exit(1)
}

// denyExchange installs a seccomp filter that fails RENAME_EXCHANGE with EINVAL.
func refuseExchange() error {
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
