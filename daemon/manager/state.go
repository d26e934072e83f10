package manager

import (
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// State summarizes an engine's state for the control API.
func State(in folder.Info, quorum bool) api.FolderState {
	left := len(in.Kept) // local changes that wait for the user
	if in.Held != nil {
		left += in.Held.Deletes
	}
	switch {
	case in.Phase == folder.StatePaused:
		return api.StatePaused
	case in.Phase == folder.StateHalted:
		return api.StateHalted
	case !quorum:
		return api.StateOffline
	case in.Phase != folder.StateRunning:
		return api.StateScanning
	case in.LocalChanges > left || in.PendingFiles > len(in.Blocked) || in.OnDisk < in.Head.Revision:
		return api.StateSyncing
	case in.Incomplete:
		return api.StateScanning
	case in.Tentative.CarriedSaves > 0:
		return api.StateSyncing
	}
	return api.StateIdle
}

// reportProblems converts an engine's problems for a heartbeat. It omits hints, whose commands
// apply only to this node.
func reportProblems(p folder.Problems) peers.Problems {
	out := peers.Problems{Blocked: p.Blocked, NeverSynced: p.NeverSynced, LocalOnly: p.LocalOnly, Held: p.Held, Skipped: p.Skipped}
	if halt, ok := errors.AsType[*folder.HaltError](p.Err); ok {
		out.Error = api.Message(halt.Reason)
	} else if p.Err != nil {
		out.Error = api.ErrorText(p.Err)
	}
	for i, b := range p.Sample {
		out.Sample[i] = peers.PathProblem{Path: string(b.Path), Reason: api.Message(b.Reason)}
	}
	return out
}

// applyTimeout limits how long a command waits for its commit to appear on disk. Larger changes
// finish in the background.
const applyTimeout = 5 * time.Second

// WaitApplied waits a few seconds for revision r to be on this node's disk and reports whether
// it is. It returns at once if the engine is not running.
func WaitApplied(ctx context.Context, e *folder.Engine, r id.Revision) bool {
	if r == 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	for {
		changed := e.Inspect().Changed()
		_, onDisk, err := e.Inspect().Progress()
		switch {
		case err != nil:
			return false
		case onDisk >= r:
			in, err := e.Inspect().Info()
			return err == nil && in.Skipped == 0 && in.Left == 0 // onDisk also covers changes that the folder's mode skips
		}
		in, err := e.Inspect().Info()
		if err != nil || in.Phase != folder.StateRunning {
			return false
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
