package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// PausedBy says why syncing is paused.
type PausedBy string

// The kinds of pauses.
const (
	PausedByFolder  PausedBy = "folder"  // the user has paused this folder
	PausedByMachine PausedBy = "machine" // the user has paused all folders
	PausedByMetered PausedBy = "metered" // the machine's connection is metered
)

// Pause says why syncing is paused, and until when. It is zero if syncing is not paused.
type Pause struct {
	PausedBy PausedBy `json:"paused_by,omitempty"`
	// PausedUntil is when the pause ends by itself. It is omitted if there is no such time.
	PausedUntil time.Time `json:"paused_until,omitzero"`
}

// Reason returns the reason.Paused for a folder that has this pause.
func (p Pause) Reason(folder string) *reason.Reason {
	r := reason.Paused(folder, p.PausedUntil)
	switch p.PausedBy {
	case PausedByMachine:
		r.Cause = reason.AllPaused()
	case PausedByMetered:
		r.Cause = reason.Metered()
	}
	return r
}

// FolderPauseRequest pauses or resumes syncing on this node.
type FolderPauseRequest struct {
	// Name is empty for all folders, including accepted shares and those that are only stored here.
	Name   string `json:"name"`
	Paused bool   `json:"paused"`
	// ForSeconds, if positive, makes the pause end by itself.
	ForSeconds int64 `json:"for_seconds,omitempty"`
}

// FolderPauseResult reports whether syncing is now paused. Name and ID are empty for all folders.
type FolderPauseResult struct {
	Name   string `json:"name"`
	ID     string `json:"id"`
	Paused bool   `json:"paused"`
	Pause
}
