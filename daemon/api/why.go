package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// OpWhy explains one path.
var OpWhy = unary[WhyRequest, WhyResult](Operation{
	Name: "why", Timeout: quickTimeout,
	Summary: "Explain the sync state of a path",
	Route:   ByFolder, Guest: GuestAllowed,
})

// WhyRequest asks why a path is or is not in sync.
type WhyRequest struct {
	Target Target `json:"target"`
}

// WhyPath is the sync state of one path.
type WhyPath struct {
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Step is one of in_sync, unknown, open, ignored, settling, hashing, queued, missing, receiving,
	// staging, blocked.
	Step string `json:"step"`
	// Cause is set if Step alone does not explain the state. Reason is its text.
	Cause  *reason.Reason `json:"cause,omitempty"`
	Reason string         `json:"reason,omitempty"`
	Since  *time.Time     `json:"since,omitempty"`
	// Kind, Revision and Node describe the newest committed version, and are zero if there is
	// none. Kind is "absent" for a deletion.
	Kind     string `json:"kind,omitempty"`
	Revision uint64 `json:"revision"`
	Node     string `json:"node,omitempty"`
	// Holders lists the members that may have the content, if Step is "missing".
	Holders []WhyHolder `json:"holders,omitempty"`
	// DoneBytes, SizeBytes and Rate (bytes per second) give the progress of hashing, receiving
	// or staging. SizeBytes and Rate are 0 if unknown.
	DoneBytes int64 `json:"done_bytes,omitempty"`
	SizeBytes int64 `json:"size_bytes,omitempty"`
	Rate      int64 `json:"rate,omitempty"`
	// Sources names the members that recently supplied data for the folder, if Step is
	// "receiving".
	Sources []string `json:"sources,omitempty"`
	// PeerReasons lists the reasons why a path that needs no work on this node may still not be in
	// sync. Step describes only this node.
	PeerReasons []*reason.Reason `json:"peer_reasons,omitempty"`
	// Titles is ClusterStatus.Titles.
	Titles spelling.Titles `json:"titles,omitempty"`
	// Explanation describes the state in full. See summary.Path.
	Explanation []*reason.Reason `json:"explanation"`
}

// WhyHolder is a member that may have content that this node is missing.
type WhyHolder struct {
	Name     string     `json:"name"`
	Online   bool       `json:"online"`
	LastSeen *time.Time `json:"last_seen,omitempty"`
	// Paused is true if the machine has paused the folder, and so sends nothing.
	Paused bool `json:"paused,omitempty"`
}

// WhyResult explains the sync state of a path and its descendants.
type WhyResult struct {
	Folder string `json:"folder"`
	// State, Reasons and Summary describe the folder, as in FolderStatus.
	State   FolderState      `json:"state"`
	Summary string           `json:"summary"`
	Reasons []*reason.Reason `json:"reasons"`
	WhyPath
	// Waiting counts the descendants that are not in sync. WaitingPaths lists the first few.
	Waiting      int       `json:"waiting"`
	WaitingPaths []WhyPath `json:"waiting_paths"`
	// Steps is the trace of the path's most recent sync, oldest first.
	Steps []Step `json:"steps"`
}

// OpStates sums up what OpWhy would say about each entry of a directory on disk.
var OpStates = unary[WhyRequest, FileStates](Operation{
	Name: "states", Timeout: quickTimeout,
	Summary: "Get the sync state of each file in a directory",
	Route:   ByFolder, Guest: GuestAllowed,
})

// FileState is the state of a file, or of a directory and all that is in it.
type FileState string

// File states.
const (
	FileSynced    FileState = "synced" // by the rule of FolderStatus.InSync
	FileSyncing   FileState = "syncing"
	FileWaiting   FileState = "waiting"   // paused, or too few machines are online
	FileAttention FileState = "attention" // blocked, held or in conflict
)

// FileStates groups the names in a directory by their state. It leaves out ignored files.
type FileStates struct {
	Names map[FileState][]RawPath `json:"names"`
}
