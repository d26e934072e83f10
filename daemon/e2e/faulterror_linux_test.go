package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// What a system call is made to answer, by kinds: those that make things durable, those that put
// them in place, those that read the stores.
func errorKinds() []faultKind {
	var out []faultKind
	for _, k := range [][2]string{
		{"fsync", "fsync,fdatasync,sync_file_range,syncfs"}, {"rename", "rename,renameat,renameat2"}, {"read", "pread64"},
	} {
		out = append(out, faultKind{name: "EIO at a " + k[0], want: 50, begin: func(ctx context.Context, f *faults) func(context.Context) error {
			return beginErrors(ctx, f, k[1])
		}})
	}
	return out
}

// failing is a daemon some of whose system calls fail.
type failing struct {
	f     *faults
	n     *harness.Node
	calls string
	trace string // the file in which strace tells of them
	from  int    // where the daemon's log begins
}

// beginErrors: the n-th of some system calls of a daemon, the only voter, answers EIO and does
// nothing. The daemon ends, or says so where it may go on; and then the power is cut, so that what
// it took for durable in spite of it would be missing.
func beginErrors(ctx context.Context, f *faults, calls string) func(context.Context) error {
	needs(f.t, "strace")
	var d *machineDisk
	f.cluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			d = f.newMachineDisk(n, "disk", "ext4", "500M", 30_000, n.Home, n.Tree)
		}
	})
	f.share(ctx)
	a := f.c.Nodes[0]
	x := &failing{f: f, n: a, calls: calls, trace: filepath.Join(filepath.Dir(a.Home), "strace")}
	return func(ctx context.Context) error {
		f.journal.down(a.Name)
		if err := a.Stop(ctx); err != nil {
			return err
		}
		end, endOthers := f.work(false, a), f.work(true, f.c.Nodes[1:]...)
		defer end()
		defer endOthers()
		if err := x.start(ctx); err != nil {
			return err
		}
		failed := x.judge(ctx)
		said, err := x.told(ctx) // before the power cut, of which status tells too
		if err != nil {
			failed = errors.Join(failed, err)
		}
		say := "the daemon before "
		if len(x.hits()) > 0 && !a.Running() && !strings.HasPrefix(calls, "fsync") { // else the note of its end may be what was not synced
			say += "ended by itself"
		}
		if err := f.cutPower(ctx, a, d, false, end); err != nil {
			return errors.Join(err, failed)
		}
		if err := f.first(ctx, a, say); err != nil {
			return errors.Join(err, failed)
		}
		f.now.Status = said + f.now.Status
		endOthers()
		if err := f.rested(ctx); err != nil {
			return errors.Join(err, failed)
		}
		return failed
	}
}

// start starts the daemon, and waits until a call has failed, if one does.
func (x *failing) start(ctx context.Context) error {
	if err := os.Remove(x.trace); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	log, err := os.ReadFile(x.n.LogPath())
	if err != nil {
		return err
	}
	x.from = len(log)
	nth := 1 + x.f.rnd.IntN(12)
	only, what, err := x.only()
	if err != nil {
		return err
	}
	if strings.HasPrefix(x.calls, "fsync") && len(only) > 0 {
		nth = 1 + nth%2 // they are few
	}
	x.f.now.What = fmt.Sprintf("the %d. of a thread%s", nth, what)
	// -D: strace is beside the daemon, which stays our child. -y: with the files' names.
	x.n.Wrap = []string{"strace", "-D", "-f", "-q", "-y", "-s", "4096", "--seccomp-bpf", "-o", x.trace, "-e", "trace=" + x.calls,
		"-e", fmt.Sprintf("inject=%s:error=EIO:when=%d", x.calls, nth)}
	x.n.Wrap = append(x.n.Wrap, only...)
	err = x.n.Start(ctx)
	x.n.Wrap = nil
	if err != nil {
		if strings.Contains(err.Error(), "the daemon ended") {
			return nil
		}
		return err
	}
	x.f.up(x.n)
	for begin := x.f.journal.now(x.n.Name); x.n.Running() && x.f.patiently(x.n, begin, 3*time.Second) && len(x.hits()) == 0; {
		time.Sleep(20 * time.Millisecond)
	}
	for begin := x.f.journal.now(x.n.Name); len(x.hits()) > 0 && x.n.Running() && x.f.patiently(x.n, begin, 3*time.Second) && !x.said(syscall.EIO.Error()); {
		time.Sleep(20 * time.Millisecond)
	}
	return nil
}

// only has strace look at some files alone, now and then: those that are seldom hit by chance.
func (x *failing) only() (args []string, what string, err error) {
	switch n := x.f.rnd.IntN(4); {
	case n == 0 && !strings.HasPrefix(x.calls, "rename"):
		return []string{"-P", filepath.Join(x.n.Home, "raft", "log")}, ", of Raft's log alone", nil
	case n == 2 && strings.HasPrefix(x.calls, "fsync"):
		err := filepath.WalkDir(x.n.Tree, func(p string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				args = append(args, "-P", p)
			}
			return nil // its user is at work
		})
		return args, ", of the folder's directories alone", err
	case n == 1 && !strings.HasPrefix(x.calls, "rename"):
		packs, err := filepath.Glob(filepath.Join(x.n.Home, "packs", "*.pack"))
		for _, p := range packs {
			args = append(args, "-P", p)
		}
		return args, ", of packs alone", err
	}
	return nil, "", nil
}

// hits returns what strace tells of the calls that were made to fail.
func (x *failing) hits() []string {
	b, _ := os.ReadFile(x.trace) // it may not be there yet
	return injected(string(b))
}

// said reports whether the daemon has said something in its log since its start.
func (x *failing) said(words string) bool {
	log, err := os.ReadFile(x.n.LogPath())
	return err == nil && strings.Contains(string(log[x.from:]), words)
}

// judge says what was wrong with how the daemon took the error. It has to end where it cannot know any more what
// its home's disk holds.
func (x *failing) judge(ctx context.Context) (failed error) {
	hits := x.hits()
	if len(hits) == 0 {
		return errMissed
	}
	last := slices.IndexFunc(hits, x.last)
	if last >= 0 {
		one, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		failed = harness.Until(one, "the daemon to end", func() error {
			if x.n.Running() {
				return errors.New("it carries on after " + hits[last])
			}
			return nil
		})
	}
	did := "it ended"
	switch {
	case !x.n.Running():
	case x.said(syscall.EIO.Error()):
		did = "it said so"
	default:
		did = "it carried on"
		failed = errors.Join(failed, fmt.Errorf("it said nothing of an error of the disk:\n%s", strings.Join(hits, "")))
	}
	x.f.now.What += fmt.Sprintf(", of %s: %s", x.place(hits[max(last, 0)]), did)
	if log, err := os.ReadFile(x.n.LogPath()); err != nil {
		return err
	} else if _, trace, crashed := strings.Cut(string(log[x.from:]), "\npanic: "); crashed {
		failed = errors.Join(failed, fmt.Errorf("it crashed: %s", trace[:min(len(trace), 3000)]))
	}
	return failed
}

// told returns what status says of the error, where the daemon goes on after it.
func (x *failing) told(ctx context.Context) (string, error) {
	if len(x.hits()) == 0 || !x.n.Running() {
		return "", nil
	}
	err := x.f.first(ctx, x.n, syscall.EIO.Error())
	if !x.n.Running() { // it has ended meanwhile: the next one tells
		return "", nil
	}
	return x.f.now.Status + " // after the power cut: ", err
}

// last reports whether a daemon must not go on after a call has failed: one on its stores, its chunks or Raft's
// log. A read of chunks is no such call, for others have them; nor one that was made again, and then went well.
func (x *failing) last(call string) bool {
	switch place := x.place(call); place {
	case "meta", "local":
		return x.calls != "pread64" || !x.said("again")
	case "packs":
		return x.calls != "pread64"
	case "raft/log":
		return x.calls != "pread64" || !x.said("read the raft log again")
	}
	return false
}

// place is the part of the home that a call was about, or "the folder", or "elsewhere".
func (x *failing) place(call string) string {
	for _, p := range []string{"meta", "local", "packs", "raft/log", "raft"} {
		if strings.Contains(call, filepath.Join(x.n.Home, p)) {
			return p
		}
	}
	if strings.Contains(call, x.n.Tree) {
		return "the folder"
	}
	return "elsewhere"
}

// injected returns the lines of a trace that tell of what was made to fail. Where those of other threads came
// between a call and its answer, both are one.
func injected(trace string) (out []string) {
	begun := map[string]string{} // by threads
	for line := range strings.Lines(trace) {
		thread, _, _ := strings.Cut(line, " ")
		if call, _, cut := strings.Cut(line, "<unfinished ...>"); cut {
			begun[thread] = call
		} else if strings.Contains(line, "(INJECTED)") {
			if strings.Contains(line, " resumed>") {
				line = begun[thread] + line
			}
			out = append(out, line)
		}
	}
	return out
}
