package status

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	// recordSize is the padded size of the record, in bytes. A fixed size allows it
	// to be overwritten in place, even on a full disk.
	recordSize = 4096
	// finalWriteTimeout keeps a hung disk from blocking shutdown.
	finalWriteTimeout = time.Second
)

// RunRecord maintains the api.LastRun record in a home directory's lock
// file, so that the next daemon can report an unclean shutdown. The caller must
// hold the lock. A RunRecord is not safe for concurrent use.
type RunRecord struct {
	dir      string
	started  time.Time // zero until Start
	previous *reason.Reason
}

// NewRunRecord returns the record for this process in the home directory dir.
func NewRunRecord(dir string) *RunRecord { return &RunRecord{dir: dir} }

// Start durably records that a daemon is running. It returns why the previous
// daemon stopped, or nil after a clean shutdown. A node that restarts within the
// same process may call Start again and gets the same result.
func (r *RunRecord) Start(now time.Time, log *slog.Logger) *reason.Reason {
	if !r.started.IsZero() {
		return r.previous
	}
	r.started = now
	run := api.LastRun{Started: now, Boot: vfs.BootID(r.dir)}
	if last, ok := api.ReadLastRun(r.dir); ok {
		r.previous = last.Reason(run.Boot)
	}
	err := r.write(run)
	if err != nil {
		err = r.write(run) // the disk error may be transient
	}
	if err != nil {
		log.Warn("failed to record the daemon's start; an unclean shutdown will not be reported", "error", err)
	}
	return r.previous
}

// Stop records the error with which the process exits, or a clean shutdown if
// err is nil. It does nothing if Start was not called.
func (r *RunRecord) Stop(err error) {
	if r.started.IsZero() {
		return
	}
	var run api.LastRun
	if err != nil {
		run = api.LastRun{Started: r.started, Ended: api.ErrorText(err)}
		run.Ended = run.Ended[:min(len(run.Ended), recordSize/8)] // JSON escaping can expand it sixfold
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = r.write(run) // on failure, the next daemon reports that this one was killed
	}()
	select {
	case <-done:
	case <-time.After(finalWriteTimeout):
	}
}

func (r *RunRecord) write(run api.LastRun) error {
	b, err := json.Marshal(run)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(api.LockPath(r.dir), os.O_WRONLY, 0)
	if err != nil {
		return fmt.Errorf("write run record: %w", err)
	}
	_, err = f.WriteAt(append(b, bytes.Repeat([]byte(" "), recordSize-len(b))...), api.LastRunOffset)
	return errors.Join(err, f.Sync(), f.Close())
}
