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

	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// racer is a user of a receiving node who does one thing to each file, once, while a newer
// version of it arrives, and writes down what he wrote.
type racer struct {
	t       *testing.T
	n       *harness.Node
	rnd     *rand.Rand
	outside string
	wrote   map[string][]byte // path -> what he left there
	deeds   map[string]int
}

const raceBytes = 4096

// full is a file's content: of one size, so that a write need not show in it.
func full(text string) []byte {
	return append([]byte(text), bytes.Repeat([]byte("."), raceBytes-len(text))...)
}

// act does one thing at random to a path.
func (r *racer) act(path string, round int) {
	p := at(r.n, path)
	if st, err := os.Lstat(filepath.Dir(p)); err != nil || !st.IsDir() {
		return // he has put a symlink there
	}
	mine := full(fmt.Sprintf("of the user, round %d, %s", round, path))
	k := r.rnd.IntN(len(racerDeeds))
	d := racerDeeds[k]
	if err := d.do(r, p, mine); errors.Is(err, fs.ErrNotExist) {
		return // there was nothing at the moment: then he has written nothing
	} else if err != nil {
		r.t.Errorf("%s %s: %v", d.name, path, err)
		return
	}
	r.deeds[d.name]++
	if d.writes {
		r.wrote[path] = mine
	}
}

var racerDeeds = []struct {
	name   string
	writes bool
	do     func(r *racer, p string, mine []byte) error
}{
	{"write in place", true, func(r *racer, p string, mine []byte) error { return r.write(p, 0, mine, false) }},
	{"truncate and write", true, func(r *racer, p string, mine []byte) error { return r.write(p, os.O_TRUNC, mine, false) }},
	{"write behind the mtime", true, func(r *racer, p string, mine []byte) error { return r.write(p, 0, mine, true) }},
	{"write to a mapping", true, (*racer).mapped},
	{"replace", true, func(r *racer, p string, mine []byte) error {
		return errors.Join(os.WriteFile(p+".tmp", mine, 0o644), os.Rename(p+".tmp", p))
	}},
	{"delete and create", true, func(r *racer, p string, mine []byte) error {
		if err := os.Remove(p); err != nil {
			return err
		}
		return os.WriteFile(p, mine, 0o644)
	}},
	{"rename and write", true, func(r *racer, p string, mine []byte) error {
		if err := os.Rename(p, p+" away"); err != nil {
			return err
		}
		return r.write(p+" away", 0, mine, false)
	}},
	{"chmod", false, func(r *racer, p string, _ []byte) error { return os.Chmod(p, 0o600) }},
	{"delete", false, func(r *racer, p string, _ []byte) error { return os.Remove(p) }},
	{"symlink to outside", false, func(r *racer, p string, _ []byte) error {
		return errors.Join(os.Remove(p), os.Symlink(filepath.Join(r.outside, "f"), p))
	}},
	{"directory for a symlink to outside", false, func(r *racer, p string, _ []byte) error {
		d := filepath.Dir(p)
		if err := os.Rename(d, d+" away"); err != nil {
			return err
		}
		return os.Symlink(r.outside, d)
	}},
}

// write writes into the file that is at p: the whole of it, whatever version it is.
func (r *racer) write(p string, flags int, mine []byte, hidden bool) error {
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
		time.Sleep(time.Duration(r.rnd.IntN(2000)) * time.Microsecond) // as a program that thinks
	}
	if _, err := f.WriteAt(mine, 0); err != nil || !hidden {
		return err
	}
	ns := unix.NsecToTimespec(st.ModTime().UnixNano())
	return unix.UtimesNanoAt(unix.AT_FDCWD, fmt.Sprintf("/proc/self/fd/%d", f.Fd()), []unix.Timespec{ns, ns}, 0)
}

func (r *racer) mapped(p string, mine []byte) error {
	f, err := os.OpenFile(p, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	m, err := unix.Mmap(int(f.Fd()), 0, raceBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	copy(m, mine)
	// No event tells of a mapping: without the last step the next timed scan would find it.
	return errors.Join(unix.Msync(m, unix.MS_SYNC), unix.Munmap(m), f.Chmod(0o640))
}

// check fails if what the user wrote is neither on the disk nor in history, or if anything
// outside was touched.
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
		for p, text := range r.wrote {
			if !have[hexSum(text)] {
				out = append(out, p)
			}
		}
		slices.Sort(out)
		return out
	}
	if err := harness.Until(ctx, "all that the user wrote", func() error {
		if m := missing(); len(m) > 0 {
			return fmt.Errorf("%d are lost: %q", len(m), m)
		}
		return nil
	}); err != nil {
		r.t.Errorf("round %d: %v", round, err)
	}
	outside, err := harness.Snapshot(r.outside)
	if must(r.t, err); len(outside) != 1 || outside["f"].Sum != harness.Sum([]byte("outside")) || outside["f"].Mode != 0o644 {
		r.t.Errorf("round %d: outside is %+v", round, outside)
	}
}

// TestB03RacesOnAReceiver: while one node's versions arrive, the user of another writes,
// replaces, removes and renames just those files. What he wrote is on the disks or in history
// at the end, nothing outside is touched, and the disks are equal.
func TestB03RacesOnAReceiver(t *testing.T) {
	long(t)
	seconds := envInt(t, "LOCKSTEP_SECONDS", 60)
	ctx := within(t, time.Duration(seconds)*time.Second+10*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	seed := uint64(envInt(t, "LOCKSTEP_SEED", int(time.Now().UnixNano()%1e9)+1))
	t.Logf("LOCKSTEP_SEED=%d", seed)
	r := &racer{t: t, n: b, rnd: rand.New(rand.NewPCG(seed, 3)), outside: t.TempDir(), deeds: map[string]int{}}
	must(t, os.WriteFile(filepath.Join(r.outside, "f"), []byte("outside"), 0o644))
	const dirs, files = 6, 60
	writes, met := 0, 0
	end := time.Now().Add(time.Duration(seconds) * time.Second)
	for round := 0; time.Now().Before(end) && !t.Failed(); round++ {
		var paths []string
		for d := range dirs {
			for f := range files {
				paths = append(paths, fmt.Sprintf("r%d/d%d/%03d", round, d, f))
			}
		}
		r.wrote = map[string][]byte{}
		for _, p := range paths {
			writeFile(t, a, p, full("first "+p))
		}
		everywhere(t, ctx, c, a)
		for _, p := range paths {
			writeFile(t, a, p, full("second "+p))
		}
		// Versions land in the order of their paths, some microseconds apart: who goes ahead
		// of one that has just landed meets the daemon.
		for i := 0; i < len(paths); i++ {
			if arrives(at(b, paths[i]), paths[i], 2*time.Second) {
				met++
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
		settled(t, ctx, c)
		writes += len(r.wrote)
		checking, cancel := context.WithTimeout(ctx, 100*time.Second) // what was displaced may be looked at after a minute
		r.check(checking, round)
		cancel()
	}
	t.Logf("%d contents of the user's in races, %d times right after a version had landed; deeds: %v", writes, met, r.deeds)
}

// arrives waits until the second version of p is there, or something else is.
func arrives(full, p string, most time.Duration) bool {
	for end := time.Now().Add(most); time.Now().Before(end); {
		b, err := os.ReadFile(full)
		if err != nil || !bytes.HasPrefix(b, []byte("first ")) {
			return err == nil && strings.HasPrefix(string(b), "second "+p)
		}
	}
	return false
}
