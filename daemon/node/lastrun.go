package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	// runSize is the length of the record of a run, in bytes, filled up with spaces: it is written
	// over in place, which a full disk allows.
	runSize = 4096
	// toldFor is how long status says that the last daemon did not end in order.
	toldFor = 10 * time.Minute
	// noteTime bounds the last write of a daemon whose disk may hang.
	noteTime = time.Second
)

// begin records that a daemon runs, durably, and returns how the last one ended if that was not in
// order: "" otherwise. The home is locked.
func begin(h home.Dir, now time.Time) (last string, err error) {
	boot := vfs.Boot(string(h))
	if r, ok := control.ReadLastRun(string(h)); ok {
		last = r.Explain(boot)
	}
	r := control.LastRun{Started: now, Boot: boot}
	if err = note(h, r); err != nil { // written again, the disk may take it
		err = note(h, r)
	}
	return last, err
}

// daemonRun is one run of the daemon. Its node may begin several times, each time a part of the
// home was mended: how the daemon before ended is true of all of them, and how this one ends is
// known when no other follows.
type daemonRun struct {
	home  home.Dir
	began time.Time // zero before the node has begun
	last  string    // how the daemon before ended, if not in order
}

// begin is for each beginning of the node; it returns last.
func (r *daemonRun) begin(now time.Time, log *slog.Logger) string {
	if r.began.IsZero() {
		var err error
		if r.last, err = begin(r.home, now); err != nil {
			log.Warn("a later start will not know how this one ended", "error", err)
		}
		r.began = now
	}
	return r.last
}

// end is for the end of the process.
func (r *daemonRun) end(err error) {
	if !r.began.IsZero() {
		end(r.home, r.began, err)
	}
}

// end records how the daemon that began then ends: in order where err is nil.
func end(h home.Dir, began time.Time, err error) {
	var r control.LastRun
	if err != nil {
		r = control.LastRun{Started: began, Ended: err.Error()}
		r.Ended = r.Ended[:min(len(r.Ended), runSize/8)] // JSON may take six times that
	}
	done := make(chan struct{})
	go func() { // ends with the process at the latest
		defer close(done)
		_ = note(h, r) // then the next daemon says that this one was killed
	}()
	select {
	case <-done:
	case <-time.After(noteTime):
	}
}

func note(h home.Dir, r control.LastRun) error {
	b, err := json.Marshal(r)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(h.LockFile(), os.O_WRONLY, 0)
	if err != nil {
		return fmt.Errorf("record the daemon's start: %w", err)
	}
	_, err = f.WriteAt(append(b, bytes.Repeat([]byte(" "), runSize-len(b))...), 0)
	return errors.Join(err, f.Sync(), f.Close())
}

// notice says what the user should know of this node's daemon.
func (n *Node) notice() string {
	if n.lastEnd == "" || time.Since(n.started) > toldFor {
		return ""
	}
	return "the daemon before " + n.lastEnd + "; what it had begun is finished or undone, and all files are compared with its records"
}
