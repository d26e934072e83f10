package summary

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// bySeverity orders the states of files from best to worst.
var bySeverity = []api.FileState{api.FileSynced, api.FileSyncing, api.FileWaiting, api.FileAttention}

// WorseState returns the state of something that has parts in both states. Either may be empty.
func WorseState(a, b api.FileState) api.FileState {
	if slices.Index(bySeverity, b) > slices.Index(bySeverity, a) {
		return b
	}
	return a
}

// StepState returns the state for the Step and Cause of an api.WhyPath, or "" if the path is not meant to sync.
func StepState(step string, cause *reason.Reason) api.FileState {
	switch {
	case step == "in_sync":
		return api.FileSynced
	case cause.Is(reason.PathStranded):
		return api.FileAttention
	case step == "ignored", step == "unknown":
		return ""
	case step == "missing", onlyWaits(cause):
		return api.FileWaiting
	case step == "blocked":
		return api.FileAttention
	}
	return api.FileSyncing
}

// BestState returns the best state that any file in the folder can have.
func BestState(f api.FolderStatus, c api.ClusterStatus) api.FileState {
	switch {
	case f.State == api.StateHalted, c.Halted, c.Removed:
		return api.FileAttention
	case f.State == api.StatePaused, f.State == api.StateOffline:
		return api.FileWaiting
	case f.Share != nil && f.Share.IsOutOfTouch():
		return api.FileWaiting
	case f.Share == nil && HeadUnknown(c) != nil:
		return api.FileWaiting
	}
	return api.FileSynced
}

// RootState returns the state of the folder's own directory.
func RootState(f api.FolderStatus, c api.ClusterStatus) api.FileState {
	hasObstacles := func(n api.FolderNode) bool { return n.Active() && len(Obstacles(n)) > 0 }
	switch {
	case f.ConflictsOpen > 0, len(f.Blocked) > 0, len(f.Lost) > 0, slices.ContainsFunc(f.Nodes, hasObstacles):
		return api.FileAttention
	case f.InSync:
		return BestState(f, c)
	}
	return WorseState(api.FileSyncing, BestState(f, c))
}
