package status

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// A disk error must be reported even if the log level suppresses its warning.
func TestDiskErrors(t *testing.T) {
	t.Parallel()
	var d DiskErrors
	log := slog.New(d.Handler(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{Level: slog.LevelError}))).With("component", "raft")
	log.Warn("try again", "error", errors.New("unrelated"))
	log.Info("scan", "error", syscall.EIO)
	if s := render.Text(d.notice(time.Now())); s != "" {
		t.Errorf("notice without a disk error: %q", s)
	}
	log.Warn("read the log again", "try", 1, "error", fmt.Errorf("read log: %w", syscall.EIO))
	log.Warn("try again", "error", errors.New("unrelated"))
	if s := render.Text(d.notice(time.Now())); !strings.Contains(s, "read the log again: read log: input/output error") {
		t.Errorf("notice after a disk error: %q", s)
	}
	if s := render.Text(d.notice(time.Now().Add(noticePeriod))); s != "" {
		t.Errorf("notice did not expire: %q", s)
	}
}
