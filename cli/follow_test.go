package cli

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

// After committing, rollback waits for the local files only while they make progress.
func TestRollbackWaitsForLocalFiles(t *testing.T) {
	t.Parallel()
	syncing := func(left int64) control.FolderStatus {
		return control.FolderStatus{Name: "docs", State: control.StateSyncing, AppliedRevision: 11, PendingFiles: 5, PendingBytes: left, Summary: "receiving 5 paths"}
	}
	for name, c := range map[string]struct {
		status   func(n int, cancel func()) control.FolderStatus
		out, err string
		most     time.Duration
	}{
		"progressing": {func(n int, _ func()) control.FolderStatus {
			if n > 120 {
				return control.FolderStatus{Name: "docs", State: control.StateIdle, AppliedRevision: 13}
			}
			return syncing(int64(1000 - n))
		}, "the local files are up to date\n", "rollback: 2% revision 12 is committed; receiving 5 paths\n", 3 * time.Minute},
		"stalled": {func(int, func()) control.FolderStatus { return syncing(1000) },
			"the update has made no progress for a minute; syncing continues in the background (see `lockstep wait docs`)\n",
			"rollback: 0% revision 12 is committed; receiving 5 paths\n", 62 * time.Second},
		"send-only": {func(int, func()) control.FolderStatus {
			return control.FolderStatus{Name: "docs", Mode: "send", AppliedRevision: 12, Skipped: 2}
		}, "the local files were not updated because this node is send-only (2 paths differ)\n", "", time.Second},
		"paused": {func(int, func()) control.FolderStatus {
			return control.FolderStatus{Name: "docs", State: control.StatePaused, AppliedRevision: 11}
		}, "the folder is paused; the local files will be updated after `lockstep folder resume docs`\n", "", time.Second},
		"halted": {func(int, func()) control.FolderStatus {
			return control.FolderStatus{Name: "docs", State: control.StateHalted, Error: "no disk"}
		}, "the local files cannot be updated while the folder is halted: no disk\n", "", time.Second},
		"receive-only": {func(int, func()) control.FolderStatus {
			return control.FolderStatus{Name: "docs", Mode: "receive", AppliedRevision: 12, LocalOnly: make([]control.BlockedPath, 1)}
		}, "the local files were updated, except those with local-only changes; see `lockstep status`\n", "", time.Second},
		"held": {func(int, func()) control.FolderStatus {
			return control.FolderStatus{Name: "docs", AppliedRevision: 12, Held: make([]control.Held, 1)}
		}, "the local files were updated, except for held deletions; see `lockstep status`\n", "", time.Second},
		"gone": {func(int, func()) control.FolderStatus { return control.FolderStatus{Name: "other"} },
			"the local files are not updated yet; syncing continues in the background (see `lockstep wait docs`)\n", "", time.Second},
		"interrupted": {func(n int, cancel func()) control.FolderStatus {
			if n == 3 {
				cancel()
			}
			return syncing(1000)
		}, "stopped waiting, but revision 12 is committed; syncing continues in the background (see `lockstep wait docs`)\n", "", time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newFixture(t)
				w.Deps.Now = time.Now
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				w.fake.OnRollback = func(control.RollbackRequest, func(control.RollbackChange) error) (control.RollbackResult, error) {
					return control.RollbackResult{Folder: "docs", Target: 3, Previous: 11, Revision: 12, Changes: 9}, nil
				}
				n := 0
				w.fake.OnStatus = func(control.StatusRequest) (control.Status, error) {
					if n++; n > 1 {
						time.Sleep(time.Second)
					}
					return control.Status{Folders: []control.FolderStatus{c.status(n, cancel)}}, nil
				}
				start := time.Now()
				if code := Main(ctx, w.Deps, []string{"rollback", "docs@3"}); code != 0 {
					t.Errorf("exit %d", code)
				}
				const done = "rolled back docs to revision 3: 9 paths changed in revision 12\nundo: lockstep rollback docs@11\n"
				if got := w.out.String(); got != done+c.out {
					t.Errorf("got %q", got)
				}
				if got := w.err.String(); c.err == "" && got != "" || c.err != "" && !strings.Contains(got, c.err) {
					t.Errorf("progress %q", got)
				}
				if took := time.Since(start); took > c.most {
					t.Errorf("waited %s", took)
				}
			})
		})
	}
}

// An interrupted rollback must warn that it may have been committed.
func TestRollbackInterrupted(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.fake.OnRollback = func(control.RollbackRequest, func(control.RollbackChange) error) (control.RollbackResult, error) {
		return control.RollbackResult{}, context.Canceled
	}
	w.run(t, 1, "rollback", "docs@3")
	if got := w.err.String(); got != "lockstep: roll back docs: interrupted, but the rollback may already be committed; check `lockstep log`\n" {
		t.Errorf("%q", got)
	}
}

// cat shows progress only when its output is redirected to a file.
func TestCatShowsProgress(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	at := w.Now()
	w.Deps.Now = func() time.Time { at = at.Add(3 * time.Second); return at }
	w.fake.OnCat = func(_ control.CatRequest, start func(control.CatInfo) io.Writer) error {
		out := start(control.CatInfo{Size: 4 << 20})
		for range 4 {
			if _, err := out.Write(make([]byte, 1<<20)); err != nil {
				return err
			}
		}
		return nil
	}
	file, err := os.Create(filepath.Join(t.TempDir(), "f"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	d := w.Deps
	d.Out = file
	if code := Main(t.Context(), d, []string{"cat", "docs:f@3"}); code != 0 {
		t.Fatalf("exit %d: %s", code, w.err.String())
	}
	if got := w.err.String(); !strings.HasPrefix(got, "cat: 50% 2.0 MiB of 4.0 MiB\n") {
		t.Errorf("progress %q", got)
	}
	w.err.Reset()
	var pipe bytes.Buffer
	d.Out = &pipe
	if code := Main(t.Context(), d, []string{"cat", "docs:f@3"}); code != 0 || w.err.Len() > 0 || pipe.Len() != 4<<20 {
		t.Errorf("exit %d, %d bytes, stderr %q", code, pipe.Len(), w.err.String())
	}
}
