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

// way is how a daemon is brought to a failpoint. The zero way is what another node does.
type way struct {
	lacks   string                             // what its system refuses it: see lacking
	after   []string                           // kills, one of which it recovers from
	fails   string                             // the check before, as if its user had been there in that moment
	prepare func(context.Context, *scene)      // before the writers begin
	slow    bool                               // too long for rounds that have little time
	do      func(context.Context, *scene, int) // again and again, until it is dead
}

// scene is who takes part: n is the one to be killed.
type scene struct {
	f        *faults
	n, other *harness.Node
}

// ways has the failpoints to which random changes do not lead.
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

// elsewhere are the beginnings of failpoints to which these rounds do not come.
var elsewhere = []string{
	"chunks.gc.",                                // TestKilledInUpkeep
	"chunks.clone.",                             // TestThinKilled: they need a disk that can clone
	"folder/before-place", "folder/before-torn", // cutPoints: only where a power cut has taken something from the disk
}

// step is what a user does to a directory of his.
type step func(n *harness.Node, dir string)

// brought has another node's user do one thing after the other, each when it has come to the disk.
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

// arrives waits until a path is on the disk of the node that is to be killed, or that has happened.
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

// wayFiles is of how many files a step is made.
const wayFiles = 12

func wayFile(n *harness.Node, dir string, i int) string {
	return at(n, fmt.Sprintf("%s/file-%d", dir, i))
}

func makeFiles(n *harness.Node, dir string) {
	for i := range wayFiles {
		_ = writeText(n, fmt.Sprintf("%s/file-%d", dir, i), fmt.Sprint(dir, i))
	}
}

// recaseFiles renames each file to a name that some disks take for the same.
func recaseFiles(n *harness.Node, dir string) {
	for i := range wayFiles {
		_ = os.Rename(wayFile(n, dir, i), at(n, fmt.Sprintf("%s/FILE-%d", dir, i)))
	}
}

// writeLarge writes a file whose stage is kept over a restart, and therefore elsewhere than others.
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

// huge are directories of which one commit cannot tell that each is gone: a commit has 5 MiB of names, and a path up to 4 KiB.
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

// replaceHuge puts a file in the directory's place: then the deletion of what was below it is told path by path.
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

// dies waits for the kill where much has to be looked at before.
func (s *scene) dies(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	_ = harness.Until(ctx, "the kill", func() error {
		if s.n.Running() {
			return errors.New("it runs")
		}
		return nil
	})
}

// lacksEnv names what the program that this one becomes is refused by the system.
const lacksEnv = "LOCKSTEP_TEST_LACKS"

// lacking is put before a daemon's command line, for what it is not to have: the privilege of root to pass by
// modes, so that it is to its files as any user is; or the exchange of two names, as on some filesystems.
func lacking(what string) ([]string, error) {
	if what == "" {
		return nil, nil
	}
	self, err := os.Executable()
	return []string{"env", lacksEnv + "=" + what, self}, err
}

// init becomes the daemon that lacks something: before all else, for what a thread is refused the others are not.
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
	fmt.Fprintln(os.Stderr, "take away the", what+":", err)
	os.Exit(1)
}

// refuseExchange has the system answer to an exchange as a filesystem does that has none.
func refuseExchange() error {
	const number, flags = 0, 16 + 4*8 // in struct seccomp_data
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
