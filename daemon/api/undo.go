package api

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// OpUndo emits the paths that it leaves alone, and then those that it changes.
var OpUndo = stream[UndoRequest, RollbackChange, UndoResult](Operation{
	Name: "undo", Timeout: storeTimeout,
	Summary: "Take back one change and keep the later ones, or preview that",
	Web:     true, Route: ByFolder, Guest: GuestEdits,
	IsPreview: func(request any) bool { return request.(*UndoRequest).DryRun },
})

// UndoRequest takes back one change as a new revision, and keeps all later changes.
type UndoRequest struct {
	// Key is as in DriveChange.
	Key    string `json:"key,omitempty"`
	Target Target `json:"target"`
	// Rev is the revision whose changes within Target are taken back. Nil means Target's last change.
	Rev    *Rev `json:"rev,omitempty"`
	DryRun bool `json:"dry_run,omitempty"`
	// SaveFirst makes a dry run save local edits first, as the undo itself does.
	SaveFirst bool `json:"save_first,omitempty"`
	// IfUnchangedSince, if not zero, is the Previous of a dry run. The undo fails if a path within
	// Target has changed since.
	IfUnchangedSince uint64 `json:"if_unchanged_since,omitempty"`
}

// UndoResult describes an undo or its dry run.
type UndoResult struct {
	Folder  string `json:"folder"`
	Path    string `json:"path"` // "" for the whole folder
	PathB64 string `json:"path_b64,omitempty"`
	// Undone is the revision that is taken back, and Node is the machine that made it.
	Undone uint64 `json:"undone"`
	Node   string `json:"node"`
	// FirstUndone, if not zero, is the oldest of several revisions that are taken back together.
	// Undone is then the newest.
	FirstUndone uint64 `json:"first_undone,omitempty"`
	// Arrival is set if Path is a new directory of which Undone added only the last part.
	Arrival *DirectoryArrival `json:"arrival,omitempty"`
	// Move is set if Undone is part of a move between folders, or of its undo. All of that is then taken back, whatever
	// Path is, and Move says where the files go. Folder is that of Revision, and Tally counts each file once.
	Move *FolderMove `json:"move,omitempty"`
	// Withdraws is true if Undone is part of a copy from another folder. Shares cannot recover the copies that are deleted.
	Withdraws bool `json:"withdraws,omitempty"`
	// Previous is the former head. Revision is the new revision, or 0 if nothing was changed.
	Previous uint64 `json:"previous"`
	Revision uint64 `json:"revision"`
	// Changes counts the paths that change, and Counts has them by action. Skipped counts the paths
	// that are left alone.
	Changes uint64            `json:"changes"`
	Counts  map[string]uint64 `json:"counts"`
	Skipped uint64            `json:"skipped"`
	// Tally is the size of the undo, for users.
	Tally  Tally `json:"tally"`
	DryRun bool  `json:"dry_run"`
	// OnDisk, Local, Actions, Notice, Warning and Suspended are as in RollbackResult.
	OnDisk    bool            `json:"on_disk"`
	Local     bool            `json:"local,omitempty"`
	Actions   []action.Action `json:"actions,omitempty"`
	Notice    string          `json:"notice,omitempty"`
	Warning   string          `json:"warning,omitempty"`
	Suspended []ShareName     `json:"suspended_shares,omitempty"`
}

// DirectoryArrival describes a directory that one machine created and filled in a run of revisions,
// as a large copy does.
type DirectoryArrival struct {
	// First is the revision that created the directory.
	First uint64 `json:"first"`
	// Before is the revision to which a rollback of the directory removes all of it, or 0 if
	// history has no revision before First.
	Before uint64 `json:"before"`
}

// ActionSkip is the RollbackChange.Action of a path that an undo leaves alone.
const ActionSkip = "skip"

// SkipReason says why an undo leaves a path alone.
type SkipReason string

// The reasons for leaving a path alone.
const (
	SkipChanged   SkipReason = "changed"    // it has changed since
	SkipOccupied  SkipReason = "occupied"   // something else is in its old place
	SkipNotEmpty  SkipReason = "not_empty"  // the directory has contents that stay
	SkipPurged    SkipReason = "purged"     // its earlier content was purged
	SkipPruned    SkipReason = "pruned"     // its earlier version was pruned
	SkipUntracked SkipReason = "untracked"  // the revision only started or stopped syncing it
	SkipOnlyCopy  SkipReason = "only_copy"  // it was moved here, and its original cannot come back
	SkipOwnerOnly SkipReason = "owner_only" // a guest or device cannot change it, or something in it
)
