package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// racer modifies files on a node while newer versions are being installed, and records what it
// wrote. It touches each file at most once.
type racer struct {
	t       *testing.T
	n       *harness.Node
	rnd     *rand.Rand
	outside string
	wrote   map[string]racingWrite // by path
	counts  map[string]int
}

// racingWrite is the content that an action wrote.
type racingWrite struct {
	action  string
	content []byte
}

const raceBytes = 4096

// padded pads text to a fixed length, so that writes do not change the file size.
func padded(text string) []byte {
	return append([]byte(text), bytes.Repeat([]byte("."), raceBytes-len(text))...)
}

// act applies a random action to path.
func (r *racer) act(path string, round int) {
	p := treePath(r.n, path)
	if st, err := os.Lstat(filepath.Dir(p)); err != nil || !st.IsDir() {
		return // An earlier action replaced the directory with a symlink.
	}
	content := padded(fmt.Sprintf("user edit, round %d, %s", round, path))
	k := r.rnd.IntN(len(racerActions))
	d := racerActions[k]
	if err := d.do(r, p, content); errors.Is(err, fs.ErrNotExist) {
		return // The file was briefly absent, so nothing was written.
	} else if err != nil {
		r.t.Errorf("%s %s: %v", d.name, path, err)
		return
	}
	r.counts[d.name]++
	if d.writes {
		r.wrote[path] = racingWrite{action: d.name, content: content}
	}
}

var racerActions = []struct {
	name   string
	writes bool
	do     func(r *racer, p string, content []byte) error
}{
	{"write in place", true, func(r *racer, p string, content []byte) error { return r.write(p, 0, content, false) }},
	{"truncate and write", true, func(r *racer, p string, content []byte) error { return r.write(p, os.O_TRUNC, content, false) }},
	{"write and restore mtime", true, func(r *racer, p string, content []byte) error { return r.write(p, 0, content, true) }},
	{"write to a mapping", true, (*racer).writeMapped},
	{"replace", true, func(r *racer, p string, content []byte) error {
		return errors.Join(os.WriteFile(p+".tmp", content, 0o644), os.Rename(p+".tmp", p))
	}},
	{"delete and create", true, func(r *racer, p string, content []byte) error {
		if err := os.Remove(p); err != nil {
			return err
		}
		return os.WriteFile(p, content, 0o644)
	}},
	{"rename and write", true, func(r *racer, p string, content []byte) error {
		if err := os.Rename(p, p+" away"); err != nil {
			return err
		}
		return r.write(p+" away", 0, content, false)
	}},
	{"chmod", false, func(r *racer, p string, _ []byte) error { return os.Chmod(p, 0o600) }},
	{"delete", false, func(r *racer, p string, _ []byte) error { return os.Remove(p) }},
	{"symlink to outside", false, func(r *racer, p string, _ []byte) error {
		return errors.Join(os.Remove(p), os.Symlink(filepath.Join(r.outside, "f"), p))
	}},
	{"replace directory with symlink to outside", false, func(r *racer, p string, _ []byte) error {
		d := filepath.Dir(p)
		if err := os.Rename(d, d+" away"); err != nil {
			return err
		}
		return os.Symlink(r.outside, d)
	}},
}

// write overwrites the file at p in place, optionally restoring its modification time.
func (r *racer) write(p string, flags int, content []byte, keepMTime bool) error {
	f, err := os.OpenFile(p, os.O_WRONLY|flags, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return err
	}
	if r.rnd.IntN(2) == 0 {
		time.Sleep(time.Duration(r.rnd.IntN(2000)) * time.Microsecond) // Widen the gap between open and write.
	}
	if _, err := f.WriteAt(content, 0); err != nil || !keepMTime {
		return err
	}
	ns := unix.NsecToTimespec(st.ModTime().UnixNano())
	return unix.UtimesNanoAt(unix.AT_FDCWD, fmt.Sprintf("/proc/self/fd/%d", f.Fd()), []unix.Timespec{ns, ns}, 0)
}

func (r *racer) writeMapped(p string, content []byte) error {
	f, err := os.OpenFile(p, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	m, err := unix.Mmap(int(f.Fd()), 0, raceBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	copy(m, content)
	// Writes to a mapping generate no event. The chmod avoids waiting for a periodic scan.
	return errors.Join(unix.Msync(m, unix.MS_SYNC), unix.Munmap(m), f.Chmod(0o640))
}

// check verifies that everything the racer wrote is on disk or in history, and that nothing
// outside the folder changed.
func (r *racer) check(ctx context.Context, round int) {
	r.t.Helper()
	missing := func() (out []string) {
		have := map[string]bool{}
		for _, v := range versions(r.t, ctx, r.n, fmt.Sprintf("r%d", round)) {
			have[v.Content] = true
		}
		for _, e := range snapshot(r.t, r.n) {
			have[fmt.Sprintf("%x", e.Sum)] = true
		}
		for p, w := range r.wrote {
			if !have[hexSum(w.content)] {
				out = append(out, fmt.Sprintf("%s (%s)", p, w.action))
			}
		}
		slices.Sort(out)
		return out
	}
	// A displaced file may not be rechecked for a minute. The limit does not apply to the commands, because
	// killing one would end the test before it has named the lost writes.
	waiting, cancel := context.WithTimeout(ctx, 100*time.Second)
	defer cancel()
	if err := harness.Until(waiting, "all of the user's writes", func() error {
		if m := missing(); len(m) > 0 {
			return fmt.Errorf("%d are lost: %q", len(m), m)
		}
		return nil
	}); err != nil {
		r.t.Errorf("round %d: %v", round, err)
	}
	outside, err := harness.Snapshot(r.outside)
	if must(r.t, err); len(outside) != 1 || outside["f"].Sum != harness.Sum([]byte("outside")) || outside["f"].Mode != 0o644 {
		r.t.Errorf("round %d: the directory outside the folder changed: %+v", round, outside)
	}
}

// The user writes, replaces, removes and renames files while the daemon is installing new
// versions of them. No write may be lost, nothing outside the folder may change, and the trees
// must converge.
func TestLocalEditsRaceWithPull(t *testing.T) {
	testutil.SkipUnlessLong(t)
	seconds := envInt(t, "LOCKSTEP_SECONDS", 60)
	ctx := testContext(t, time.Duration(seconds)*time.Second+10*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	seed := uint64(envInt(t, "LOCKSTEP_SEED", int(time.Now().UnixNano()%1e9)+1))
	t.Logf("LOCKSTEP_SEED=%d", seed)
	r := &racer{t: t, n: b, rnd: rand.New(rand.NewPCG(seed, 3)), outside: t.TempDir(), counts: map[string]int{}}
	must(t, os.WriteFile(filepath.Join(r.outside, "f"), []byte("outside"), 0o644))
	const dirs, files = 6, 60
	writes, races := 0, 0
	end := time.Now().Add(time.Duration(seconds) * time.Second)
	for round := 0; time.Now().Before(end) && !t.Failed(); round++ {
		var paths []string
		for d := range dirs {
			for f := range files {
				paths = append(paths, fmt.Sprintf("r%d/d%d/%03d", round, d, f))
			}
		}
		r.wrote = map[string]racingWrite{}
		for _, p := range paths {
			writeFile(t, a, p, padded("first "+p))
		}
		waitSynced(t, ctx, c, a)
		for _, p := range paths {
			writeFile(t, a, p, padded("second "+p))
		}
		// Files are installed in path order, microseconds apart. Editing just ahead of the
		// latest installed file therefore races with the daemon.
		for i := 0; i < len(paths); i++ {
			if waitSecondVersion(treePath(b, paths[i]), paths[i], 2*time.Second) {
				races++
			}
			i += 1 + r.rnd.IntN(12)
			for range 1 + r.rnd.IntN(3) {
				if i < len(paths) {
					r.act(paths[i], round)
					i++
				}
			}
		}
		must(t, c.WaitEqual(ctx))
		waitIdle(t, ctx, c)
		writes += len(r.wrote)
		r.check(ctx, round)
	}
	t.Logf("%d racing writes, %d bursts directly after an install; actions: %v", writes, races, r.counts)
}

// waitSecondVersion polls until a file no longer has its first version, and reports whether it
// has the second.
func waitSecondVersion(full, p string, limit time.Duration) bool {
	for end := time.Now().Add(limit); time.Now().Before(end); {
		b, err := os.ReadFile(full)
		if err != nil || !bytes.HasPrefix(b, []byte("first ")) {
			return err == nil && strings.HasPrefix(string(b), "second "+p)
		}
	}
	return false
}
