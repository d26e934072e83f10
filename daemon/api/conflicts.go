package api

import (
	"fmt"
	"strconv"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// Operations on conflicts.
var (
	// OpConflicts emits the newest records of each folder first.
	OpConflicts = list[ConflictsRequest, Conflict](Operation{
		Name:    "conflicts",
		Summary: "List conflicts",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpConflictShow = unary[ConflictRequest, ConflictDetail](Operation{
		Name: "conflicts/show", Timeout: quickTimeout,
		Summary: "Get a conflict and its versions",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	// OpConflictResolve validates the request and then, if With is set, reads exactly With.Size bytes.
	// The web API does not accept such uploads.
	OpConflictResolve = upload[ResolveRequest, ResolveResult](Operation{
		Name:    "conflicts/resolve",
		Summary: "Resolve a conflict; keep is current, other or both",
		Web:     true, Route: ByFolder, Guest: GuestEdits,
	})
)

// ConflictRequest identifies a conflict.
type ConflictRequest struct {
	Folder string `json:"folder"`
	Number uint64 `json:"number"`
}

// ID returns the conflict's identifier in the form FOLDER#n.
func (r ConflictRequest) ID() string { return fmt.Sprintf("%s#%d", r.Folder, r.Number) }

// ShowAction returns the action that shows the conflict.
func (r ConflictRequest) ShowAction() action.Action {
	return action.ShowConflict(r.Folder, strconv.FormatUint(r.Number, 10))
}

// ConflictDetail is a conflict together with the versions involved.
type ConflictDetail struct {
	Conflict
	// Revision is the head at the time of the request.
	Revision uint64 `json:"revision"`
	// Resolved is the revision at which it was resolved, 0 while it is open.
	Resolved uint64 `json:"resolved_revision"`
	// ThisMachine is the name of the node that answered.
	ThisMachine string `json:"this_machine"`
	// Titles is ClusterStatus.Titles.
	Titles spelling.Titles `json:"titles,omitempty"`
	// A side is nil if it was deleted or never existed.
	Base    *ConflictSide `json:"base"`
	Current *ConflictSide `json:"current"`
	Other   *ConflictSide `json:"other"`
}

// ConflictSide is one version in a conflict. Pass its Path and Revision to Cat to read it.
// Time is when it was saved, and Node is where.
type ConflictSide struct {
	Path     string     `json:"path"`
	PathB64  string     `json:"path_b64,omitempty"`
	Revision uint64     `json:"revision"`
	Time     time.Time  `json:"time"`
	Node     string     `json:"node"`
	Kind     string     `json:"kind"`
	Size     int64      `json:"size"`
	Mode     string     `json:"mode"`
	MTime    *time.Time `json:"mtime"`
	Content  string     `json:"content"`
}

// Values of ResolveRequest.Keep. KeepCurrent keeps the version at the original path, KeepOther
// replaces it with the conflict copy, KeepBoth keeps both, and KeepWith uses an uploaded file.
const (
	KeepCurrent = "current"
	KeepOther   = "other"
	KeepBoth    = "both"
	KeepWith    = "with"
)

// ResolveRequest resolves a conflict.
type ResolveRequest struct {
	ConflictRequest
	Keep string `json:"keep"`
	// IfUnchangedSince is the revision that the user reviewed. The request fails if another node has
	// changed the files since. Zero means the revision of the last OpConflictShow on this node,
	// or else the head.
	IfUnchangedSince uint64 `json:"if_unchanged_since,omitempty"`
	// Strict makes the request fail after a change by this node too. A merge needs that, because
	// it would drop the change.
	Strict  bool   `json:"strict,omitempty"`
	Message string `json:"message,omitempty"`
	// With describes the uploaded file. It is set only for KeepWith.
	With *WithFile `json:"with,omitempty"`
}

func (r ResolveRequest) uploadSize() int64 {
	if r.With == nil {
		return 0
	}
	return r.With.Size
}

// WithFile describes a file uploaded to resolve a conflict.
type WithFile struct {
	Size  int64  `json:"size"`
	Mode  uint32 `json:"mode"`  // used if neither side has a mode
	MTime int64  `json:"mtime"` // Unix time in nanoseconds
}

// ResolveResult is the conflict after its resolution.
type ResolveResult struct {
	Conflict
	// Revision is the resulting revision, or 0 if no file changed.
	Revision uint64 `json:"revision"`
	// OnDisk is true if this node has applied Revision.
	OnDisk bool `json:"on_disk"`
	// Local is true if the files were edited on this node, as happens without a quorum. Revision is then a
	// queued save.
	Local bool `json:"local,omitempty"`
	// KeptAs is the new path of the copy, if keeping both took a rename.
	KeptAs string `json:"kept_as,omitempty"`
}

// ConflictsRequest lists conflicts.
type ConflictsRequest struct {
	Folder string `json:"folder,omitempty"` // empty for all folders
	All    bool   `json:"all,omitempty"`    // include resolved and automatically merged conflicts
}

// Conflict records concurrent changes to one path.
type Conflict struct {
	ID             string    `json:"id"` // FOLDER#n
	Folder         string    `json:"folder"`
	Path           string    `json:"path"`
	PathB64        string    `json:"path_b64,omitempty"`
	BaseRevision   uint64    `json:"base_revision"` // 0 if there is no common ancestor
	WinnerRevision uint64    `json:"winner_revision"`
	LoserRevision  uint64    `json:"loser_revision"`
	WinnerNode     string    `json:"winner_node"`
	LoserNode      string    `json:"loser_node"`
	CopyPath       string    `json:"copy_path"` // empty if there is no conflict copy
	CopyPathB64    string    `json:"copy_path_b64,omitempty"`
	Kind           string    `json:"kind"`
	State          string    `json:"state"`
	Time           time.Time `json:"time"`
	ResolvedBy     string    `json:"resolved_by"`
	Resolution     string    `json:"resolution"`
}
