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

// startOverInterval keeps the owner from filling this machine's disk with abandoned mirrors.
const startOverInterval = time.Hour

func (s *ShareState) mayStartOver() bool {
	return time.Since(s.get().StartedOver).Abs() > startOverInterval
}

// StartOver records that the mirror must be replaced. It returns the error with which to stop the node,
// so that it restarts and calls FinishStartOver. why is a complete lower-case clause.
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

// FinishStartOver replaces the mirror with an empty one, if StartOver has asked for that or the log is
// gone. The old one becomes a checkpoint. The key, the files and the queued saves stay. The stores must be closed.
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
