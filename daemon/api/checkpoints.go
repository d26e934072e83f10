package api

import "time"

// OpCheckpoints returns the oldest checkpoint first.
var OpCheckpoints = unary[CheckpointsRequest, []Checkpoint](Operation{
	Name: "checkpoints", Timeout: scanTimeout,
	Summary: "List the checkpoints in which this node holds back erased history",
	Web:     true, Guest: GuestAllowed,
})

// CheckpointsRequest lists this node's checkpoints.
type CheckpointsRequest struct {
	// Name, if set, selects one checkpoint. The request then fails if that does not exist.
	Name string `json:"name,omitempty"`
	// Sizes asks for each Checkpoint.Size. That is slow if the history is long.
	Sizes bool `json:"sizes,omitempty"`
}

// Checkpoint is a copy of the history that this node keeps from before some of it was erased.
type Checkpoint struct {
	// Name is the value for Target.Checkpoint.
	Name  string    `json:"name"`
	Taken time.Time `json:"taken"`
	// Expires is nil if the checkpoint stays until the user drops it.
	Expires *time.Time `json:"expires"`
	// Size estimates the bytes of content that the checkpoint holds, and that neither the current history nor a
	// newer checkpoint needs. It is nil if it was not requested or cannot be measured.
	Size *int64 `json:"size"`
	// Causes lists what the checkpoint holds back, oldest first.
	Causes  []CheckpointCause  `json:"causes"`
	Folders []CheckpointFolder `json:"folders"`
	// Share is the name of the accepted share that the checkpoint belongs to, if it does.
	Share string `json:"share,omitempty"`
	// Error says why the checkpoint cannot be read. Folders is then empty.
	Error string `json:"error,omitempty"`
}

// CheckpointCause is an action that would have erased history.
type CheckpointCause struct {
	Kind string `json:"kind"`
	// Why describes the action in words.
	Why string `json:"why"`
	// Node is the name of the machine that caused it, if that is known.
	Node   string `json:"node"`
	Folder string `json:"folder,omitempty"`
	// Count is the number of times that Node took such an action.
	Count int `json:"count"`
}

// CheckpointFolder is a folder whose history a checkpoint has.
type CheckpointFolder struct {
	// Name is the value for Target.Folder. It is the ID if another folder in the checkpoint has the same name.
	Name string `json:"name"`
	ID   string `json:"id"`
	// HeadRevision is the newest revision in the checkpoint, and HeadTime is when it was committed.
	HeadRevision uint64    `json:"head_revision"`
	HeadTime     time.Time `json:"head_time,omitzero"`
	// Path is the directory in which this node syncs the folder or, unless Synced is true, last did. It may be empty.
	Path   string `json:"path"`
	Synced bool   `json:"synced"`
	// PrivateTo is as in Folder.
	PrivateTo string `json:"private_to,omitempty"`
}
