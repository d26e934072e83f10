package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
)

// OpVerify emits progress and problems.
var OpVerify = stream[VerifyRequest, VerifyItem, VerifyResult](Operation{
	Name:    "verify",
	Summary: "Check the integrity of this node's data",
	Web:     true, Route: ByFolder, Guest: GuestAllowed,
})

// VerifyRequest checks the integrity of this node's data.
type VerifyRequest struct {
	// Folder limits the check to one folder's files, history and content. If it is empty, all
	// folders and packs are checked.
	Folder string `json:"folder,omitempty"`
	// Repair restores corrupt data from intact copies.
	Repair bool `json:"repair,omitempty"`
}

// VerifyItem is a streamed update. Exactly one field is set.
type VerifyItem struct {
	Progress *VerifyProgress `json:"progress,omitempty"`
	Problem  *VerifyProblem  `json:"problem,omitempty"`
}

// VerifyProgress reports progress in bytes.
type VerifyProgress struct {
	Phase string `json:"phase"`
	Done  int64  `json:"done"`
	Total int64  `json:"total"` // estimated
}

// Values of VerifyProblem.Part.
const (
	PartFile    = "file"    // a working file
	PartPack    = "pack"    // a pack file in the chunk store
	PartIndex   = "index"   // the chunk index or another local table
	PartHistory = "history" // the hash chain
	PartContent = "content" // the content that a version refers to
	PartBackup  = "remote"  // a backup; Pack is the backup's name
)

// VerifyProblem describes corrupt or missing data.
type VerifyProblem struct {
	Part string `json:"part"`
	// Folder, Path, Revision and Pack locate the problem, as far as they are known.
	Folder   string `json:"folder,omitempty"`
	Path     string `json:"path,omitempty"`
	PathB64  string `json:"path_b64,omitempty"`
	Revision uint64 `json:"revision,omitempty"`
	Pack     string `json:"pack,omitempty"`
	Message  string `json:"message"`
	// Repaired is true if the problem was fixed. Note says how, or why it was not.
	Repaired bool   `json:"repaired"`
	Note     string `json:"note,omitempty"`
	// Actions follow Note.
	Actions []action.Action `json:"actions,omitempty"`
}

// VerifyResult counts what was checked.
type VerifyResult struct {
	Folder string `json:"folder"` // "" for all
	Files  int    `json:"files"`
	Bytes  int64  `json:"bytes"`
	// Changed counts files that were skipped because they were being modified.
	Changed   int `json:"changed"`
	Packs     int `json:"packs"`
	Backups   int `json:"remotes,omitempty"`
	Objects   int `json:"objects"`
	Revisions int `json:"revisions"`
	// HeadersOnly counts revisions for which only the header was verified, because some of
	// their versions are not on this node.
	HeadersOnly int `json:"headers_only"`
	Versions    int `json:"versions"`
	// OnPeers counts, by member, the versions whose content is stored there but is incomplete
	// on this node.
	OnPeers []VerifyPeer `json:"on_peers"`
	// Unplugged names the backups that were skipped because their disks are not plugged in.
	Unplugged []string `json:"unplugged_remotes,omitempty"`
	// OtherBackups lists the backups that were skipped because this node is not set up to write them.
	OtherBackups []VerifyBackup `json:"other_remotes,omitempty"`
	// Restarting means that the node is stopping to replace corrupt metadata. That cancels the request,
	// so backups and accepted shares are not checked.
	Restarting bool `json:"restarting,omitempty"`
	// InBackups counts the other incomplete versions, which a backup holds.
	InBackups int `json:"in_remotes,omitempty"`
	// Abandoned counts content whose loss was accepted with --accept-loss. It is not a problem.
	Abandoned int `json:"abandoned,omitempty"`
	// UnderReplicated lists the folders in which some versions have too few copies. That is not
	// counted as a problem.
	UnderReplicated []UnderReplicated `json:"under_replicated"`
	// Behind lists the folders that are not up to date on this node. That is not a problem,
	// because files are compared with the local index.
	Behind     []VerifyBehind `json:"behind"`
	Problems   int            `json:"problems"`
	Unrepaired int            `json:"unrepaired"` // problems that were not repaired
}

// VerifyBackup names a backup and the member that can check it.
type VerifyBackup struct {
	Name   string `json:"name"`
	Writer string `json:"writer"`
	Online bool   `json:"online"` // false if the writer is offline or no longer has the backup
}

// VerifyBehind describes a folder that is not up to date on this node.
type VerifyBehind struct {
	Folder string `json:"folder"`
	// Paths counts pending, blocked and skipped paths. It is 0 if they were not counted, as in
	// a paused folder.
	Paths int `json:"paths"`
	// OnDisk is the applied revision, or 0 if it is not yet known.
	OnDisk uint64 `json:"on_disk"`
	Head   uint64 `json:"head"`
}

// VerifyPeer names a member that stores content that this node is missing.
type VerifyPeer struct {
	Node     string `json:"node"`
	Online   bool   `json:"online"` // if false, it is assumed to have the versions that it committed
	Versions int    `json:"versions"`
}

// ScrubStatus describes the periodic background verification.
type ScrubStatus struct {
	// Last is when the last full verification finished, whether scheduled or manual.
	Last *time.Time `json:"last,omitempty"`
	// Next is when the next scrub starts. It is nil while one is running or if scrubbing is
	// disabled.
	Next    *time.Time `json:"next,omitempty"`
	Running bool       `json:"running"`
	Started *time.Time `json:"started,omitempty"`
	// Progress is the completed fraction of a running scrub, from 0 to 1.
	Progress float64 `json:"progress,omitempty"`
	// Problems counts unrepaired problems. Found lists the first few.
	Problems int             `json:"problems"`
	Found    []VerifyProblem `json:"found"`
}
