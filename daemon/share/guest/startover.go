package guest

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
)

// startOverInterval is the minimum time between two replacements of the mirror that the owner can cause. Each replaced
// mirror is kept as a checkpoint, so a hostile owner could otherwise fill this machine's disk by repeatedly claiming
// that its history has diverged.
const startOverInterval = time.Hour

func (s *ShareState) mayStartOver() bool {
	return time.Since(s.get().StartedOver).Abs() > startOverInterval
}

// StartOver records that the mirror must be replaced with an empty one. It always returns an error, with which the
// caller must stop the node. The node then restarts and calls FinishStartOver. why becomes the error's explanation,
// and must be a complete lower-case clause.
func (s *ShareState) StartOver(why string) error {
	if err := s.abandonMirror(); err != nil {
		return err
	}
	return &cluster.FatalError{Remedy: cluster.Restart, Reason: why}
}

func (s *ShareState) abandonMirror() error {
	now := time.Now()
	return s.record(func(s *state) {
		s.StartingOver = true
		s.StartedOver = now
		s.Mirrored = false
	})
}

// FinishStartOver replaces the mirror with an empty one, if StartOver has asked for that or if the node's Raft log is
// missing. The old mirror is kept as a checkpoint. The guest's key, the files and the queued saves are not touched.
// The node's stores must be closed during the call.
func (s *ShareState) FinishStartOver(log *slog.Logger, fatal func(error)) error {
	if _, err := os.Lstat(s.home.RaftDir()); errors.Is(err, os.ErrNotExist) && s.Settings().Mirrored {
		if err := s.abandonMirror(); err != nil {
			return err
		}
	}
	settings := s.Settings()
	if !settings.StartingOver {
		return nil
	}
	branch := strconv.FormatInt(settings.StartedOver.UnixNano(), 36)
	if err := rejoin.RestartLog(s.home, branch, log, fatal); err != nil {
		return fmt.Errorf("replace the copy of the owner's history: %w", err)
	}
	return s.record(func(s *state) { s.StartingOver = false })
}
