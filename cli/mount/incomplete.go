//go:build linux || darwin

package mount

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// No program hears of it if a write to mapped memory fails. So if the rest of the file cannot be downloaded,
// such a write goes to an incomplete draft, which is held until its gaps have been filled.

const (
	// incompleteSuffix warns the user that a spool file has zeros in place of what was not downloaded.
	incompleteSuffix = ".incomplete"
	// completePause is the pause between attempts to complete a draft.
	completePause = 2 * time.Second
)

// span is the bytes of a file from start up to, but not including, end.
type span struct{ start, end int64 }

// without returns the parts of spans that lie outside cut. It does not modify spans.
func without(spans []span, cut span) (rest []span) {
	for _, s := range spans {
		if s.start < cut.start {
			rest = append(rest, span{s.start, min(s.end, cut.start)})
		}
		if s.end > cut.end {
			rest = append(rest, span{max(s.start, cut.end), s.end})
		}
	}
	return rest
}

func (d *draft) isIncomplete() bool { return len(d.gaps) > 0 }

// fill downloads what d lacks of the wanted bytes. filePath is that in the folder.
func (d *draft) fill(request context.Context, c *client, filePath string, wanted span) error {
	for _, gap := range d.gaps {
		start := max(gap.start, wanted.start)
		end := min(gap.end, wanted.end)
		for offset := start; offset < end; offset += blockSize {
			data := make([]byte, min(blockSize, end-offset))
			if err := c.read(request, d.origin, filePath, data, offset); err != nil {
				return err
			}
			if _, err := d.write(data, offset); err != nil {
				return err
			}
		}
	}
	return nil
}

// complete downloads all that d lacks.
func (d *draft) complete(c *client, filePath string) error {
	return d.fill(context.Background(), c, filePath, span{0, wholeFile})
}

// startIncomplete gives the locked file n a draft without downloading anything, since that has failed with cause.
func (n *node) startIncomplete(cause error) error {
	s := n.snapshot()
	d, err := n.ensureDraft(0)
	if err != nil {
		return err
	}
	d.gaps = []span{{0, s.entry.Size}}
	d.size = s.entry.Size // The spool grows as it is written and filled.
	go n.completeLater(d, failureReason(s.path, cause))
	return n.markUnsaved()
}

// completeLater keeps d reported until it is complete or no longer needed, and then lets n be saved.
func (n *node) completeLater(d *draft, cause *reason.Reason) {
	v := n.volume
	problem := *reason.MountIncomplete(v.folder, cause)
	defer v.unpin(d)
	for {
		n.lock.acquirePatiently()
		if s := n.snapshot(); s.draft == d {
			problem.Path = s.path
			problem.Detail = d.spool
			v.pin(d, problem)
		}
		n.lock.release()
		time.Sleep(completePause)
		if n.tryToComplete(d) {
			return
		}
	}
}

// tryToComplete reports whether there is nothing more to do for d.
func (n *node) tryToComplete(d *draft) bool {
	n.lock.acquirePatiently()
	defer n.lock.release()
	s := n.snapshot()
	if s.draft != d || !d.isIncomplete() {
		return true
	}
	if _, err := os.Lstat(d.spool); errors.Is(err, fs.ErrNotExist) && s.writers == 0 {
		n.abandonDraft() // The user has given up the write.
		go s.parent.invalidate(s.name)
		return true
	}
	if err := d.complete(n.volume.client, s.path); err != nil {
		return false
	}
	if err := n.markUnsaved(); err != nil {
		n.volume.log.Warn("cannot move a spool file", "error", err)
	}
	n.tidy()
	return true
}

// pin shows the problem of an incomplete draft in place of those that may pass, unless another draft does so.
func (c *client) pin(d *draft, problem reason.Reason) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pinned != nil && c.pinnedBy != d {
		return
	}
	c.pinned = &problem
	c.pinnedBy = d
	c.announce(c.pinned)
}

func (c *client) unpin(d *draft) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pinnedBy != d {
		return
	}
	c.pinned = nil
	c.pinnedBy = nil
	c.announce(cmp.Or(c.problem, c.unsaved))
}

// reportLost announces, for as long as the mount lasts, that a write to mapped memory could not even be kept.
func (c *client) reportLost(filePath string, cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	lost := reason.MountWriteLost(c.folder, filePath)
	lost.Cause = failureReason(filePath, cause)
	if lost.String() == c.pinned.String() {
		return
	}
	c.pinned = lost
	c.pinnedBy = nil
	c.log.Warn("data was lost", "reason", api.Message(lost))
	c.announce(lost)
}
