package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

// stallTimeout is how long followRevision waits without seeing progress. It allows a slow disk
// to compare and flush tens of thousands of files.
const stallTimeout = time.Minute

// followRevision shows progress until a committed revision is applied on this node, and then
// returns "". If it stops waiting earlier, it returns a message that explains why.
func (a *app) followRevision(ctx context.Context, svc control.Service, label, folder string, rev uint64) (message string) {
	hint := fmt.Sprintf("syncing continues in the background (see `lockstep wait %s`)", folder)
	p := a.progress(label)
	defer p.clear()
	var last [3]int64
	var total int64
	lastProgress := a.Now()
	for r := (control.StatusRequest{}); ; {
		st, err := svc.Status(ctx, r)
		if ctx.Err() != nil {
			return fmt.Sprintf("stopped waiting, but revision %d is committed; %s", rev, hint)
		}
		f, ok := findFolder(st, folder)
		if err != nil || !ok {
			return "the local files are not updated yet; " + hint
		}
		if applied, obstacle := revisionApplied(f, rev); applied || obstacle != "" {
			return obstacle
		}
		position := [3]int64{int64(f.AppliedRevision), int64(f.PendingFiles), f.PendingBytes}
		if position != last {
			last, lastProgress = position, a.Now()
		} else if a.Now().Sub(lastProgress) >= stallTimeout {
			return fmt.Sprintf("the update has made no progress for a minute; %s", hint)
		}
		if total = max(total, f.PendingBytes); f.PendingBytes == 0 {
			total = 0
		}
		p.show(total-f.PendingBytes, total, fmt.Sprintf("revision %d is committed; %s", rev, printable(f.Summary)))
		r.After = st.Change
		select {
		case <-ctx.Done():
		case <-time.After(minPollInterval):
		}
	}
}

func findFolder(st control.Status, name string) (control.FolderStatus, bool) {
	for _, f := range st.Folders {
		if f.Name == name {
			return f, true
		}
	}
	return control.FolderStatus{}, false
}

// revisionApplied reports whether rev is fully applied on this node. If it is not and waiting
// will not help, obstacle explains why.
func revisionApplied(f control.FolderStatus, rev uint64) (applied bool, obstacle string) {
	switch {
	case f.Mode == "send" && f.Skipped > 0:
		return false, fmt.Sprintf("the local files were not updated because this node is send-only (%s)", plural(uint64(f.Skipped), "path differs", "paths differ"))
	case f.State == control.StatePaused:
		return false, fmt.Sprintf("the folder is paused; the local files will be updated after `lockstep folder resume %s`", f.Name)
	case f.State == control.StateHalted:
		return false, "the local files cannot be updated while the folder is halted: " + oneLine(printable(f.Error))
	case f.AppliedRevision < rev:
		return false, ""
	case len(f.LocalOnly) > 0 && f.Mode != "receive":
		return false, "the local files were updated, except those that a power loss may have damaged; see `lockstep status`"
	case len(f.LocalOnly) > 0:
		return false, "the local files were updated, except those with local-only changes; see `lockstep status`"
	case len(f.Held) > 0:
		return false, "the local files were updated, except for held deletions; see `lockstep status`"
	}
	return true, ""
}

// isRegularFile reports whether w is a regular file rather than a terminal or pipe.
func isRegularFile(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	st, err := f.Stat()
	return err == nil && st.Mode().IsRegular()
}

// progressWriter updates a progress bar as data is written.
type progressWriter struct {
	io.Writer
	bar         *progress
	done, total int64
}

// Write implements io.Writer.
func (b *progressWriter) Write(p []byte) (int, error) {
	n, err := b.Writer.Write(p)
	b.done += int64(n)
	b.bar.show(b.done, b.total, size(b.done)+" of "+size(b.total))
	return n, err
}

// progressDelay is how long a command runs before it starts polling for progress.
const progressDelay = 500 * time.Millisecond

// withSyncProgress calls do and displays the activity of the named folder, or of all folders if
// the name is empty, until do returns.
func (a *app) withSyncProgress(ctx context.Context, svc control.Service, label, folder string, do func(context.Context) error) error {
	pollCtx, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		a.showSyncProgress(pollCtx, svc, a.progress(label), folder)
	}()
	err := do(ctx)
	stop()
	<-done
	return err
}

// showSyncProgress displays folder activity until ctx is done or a request fails.
func (a *app) showSyncProgress(ctx context.Context, svc control.Service, p *progress, folder string) {
	defer p.clear()
	start, total := a.Now(), int64(0)
	pause := progressDelay
	for r := (control.StatusRequest{}); ; pause = minPollInterval {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		st, err := svc.Status(ctx, r)
		if err != nil {
			return
		}
		r.After = st.Change
		summary, left := syncActivity(st, folder)
		if summary == "" {
			summary = "waiting for " + seconds(a.Now().Sub(start).Truncate(time.Second).Seconds())
		}
		if total = max(total, left); left == 0 {
			total = 0
		}
		p.show(total-left, total, summary)
	}
}

// syncActivity summarizes the selected folders that are not idle, and totals their pending
// bytes.
func syncActivity(st control.Status, folder string) (summary string, left int64) {
	var all []string
	for _, f := range st.Folders {
		if folder != "" && f.Name != folder || f.State == control.StateIdle {
			continue
		}
		left += f.PendingBytes
		all = append(all, f.Name+": "+printable(f.Summary))
		if folder != "" {
			all[len(all)-1] = printable(f.Summary)
		}
	}
	return strings.Join(all, "; "), left
}
