package api

import "time"

// Operations that list directories and recover their deleted entries.
var (
	OpList = unary[ListRequest, ListPage](Operation{
		Name: "list", Timeout: quickTimeout,
		Summary: "List a directory's existing or deleted entries at a revision",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	// OpUndelete changes no existing paths. In a dry run it emits the paths that it would create.
	OpUndelete = stream[UndeleteRequest, RollbackChange, UndeleteResult](Operation{
		Name:    "undelete",
		Summary: "Recover deleted paths, or preview that",
		Web:     true, Route: ByFolder, Guest: GuestEdits,
		IsPreview: func(request any) bool { return request.(*UndeleteRequest).DryRun },
	})
)

// MaxListLimit is the default and maximum number of entries in a ListPage.
const MaxListLimit = 1000

// ListRequest asks for one page of a directory. If Target is a file or symlink, the page has only
// that entry.
type ListRequest struct {
	Target Target `json:"target"`
	// Rev defaults to the head.
	Rev Rev `json:"rev,omitzero"`
	// Deleted lists the paths that had been deleted by Rev instead of those that existed. It omits
	// paths that were renamed or forgotten, and those whose last version is no longer retained. It also
	// omits temporary files, unless Target or Search selects them.
	Deleted bool `json:"deleted,omitempty"`
	// Recursive includes the contents of subdirectories.
	Recursive bool `json:"recursive,omitempty"`
	// Prefix selects the paths in a directory that start with it, relative to Target.
	Prefix RawPath `json:"prefix,omitempty"`
	// Search selects the entries whose name matches all its words, as in FindRequest.Query.
	Search string `json:"search,omitempty"`
	// After selects the paths that sort after it. It is relative to the folder. Unlike Cursor, it
	// leaves the choice of the revision to Rev.
	After RawPath `json:"after,omitempty"`
	// Cursor is the Next value of the previous page. It takes precedence over Rev, so that all
	// pages show the same revision.
	Cursor string `json:"cursor,omitempty"`
	// Limit is the maximum number of entries. Zero means MaxListLimit.
	Limit int `json:"limit,omitempty"`
}

// ListPage is one page of a listing, in byte order of paths.
type ListPage struct {
	Folder  string `json:"folder"`
	Path    string `json:"path"` // "" for the folder's root
	PathB64 string `json:"path_b64,omitempty"`
	// Directory is the ID of the listed directory. It is empty for the root, and if a file lists itself.
	Directory string      `json:"directory,omitempty"`
	Revision  uint64      `json:"revision"`
	List      []ListEntry `json:"list"`
	// Next is the cursor of the next page, or empty on the last one. The work per page is limited,
	// so a page can be short or empty without being the last.
	Next string `json:"next,omitempty"`
	// Notice is set if a different revision was used than the one requested.
	Notice string `json:"notice,omitempty"`
	// LastHidden is meta.FolderView.LastHidden. A remembered listing, even of the same revision, is wrong once that changes.
	LastHidden uint64 `json:"-"`
}

// ListEntry describes a path, or the last retained version of a deleted one.
type ListEntry struct {
	Path    string `json:"path"` // relative to the folder
	PathB64 string `json:"path_b64,omitempty"`
	PathState
	// Time and Node describe the commit that created this version.
	Time    time.Time `json:"time"`
	Node    string    `json:"node"`
	Deleted *Deletion `json:"deleted,omitempty"`
	Save
}

// Deletion describes the commit that deleted a path.
type Deletion struct {
	Revision uint64    `json:"revision"`
	Time     time.Time `json:"time"`
	Node     string    `json:"node"`
	Save
	// LastRevision is the newest retained revision at which the path can be read.
	LastRevision uint64 `json:"last_revision"`
}

// UndeleteRequest recovers the deleted paths at or below Target. By default it omits those that
// were deleted more than a minute before their directory was.
type UndeleteRequest struct {
	// Key is as in DriveChange.
	Key    string `json:"key,omitempty"`
	Target Target `json:"target"`
	// All recovers paths whenever they were deleted, temporary files, and versions that a conflict resolution
	// discarded.
	All bool `json:"all,omitempty"`
	// Since, if set, recovers the paths deleted at or after it, and no earlier ones even with All.
	Since  time.Time `json:"since,omitzero"`
	DryRun bool      `json:"dry_run,omitempty"`
}

// UndeleteResult describes an undelete or its dry run.
type UndeleteResult struct {
	Folder  string `json:"folder"`
	Path    string `json:"path"` // "" for the whole folder
	PathB64 string `json:"path_b64,omitempty"`
	// Previous is the former head. Revision is the last new revision, or 0 if there is none.
	Previous uint64 `json:"previous"`
	Revision uint64 `json:"revision"`
	// Changes counts the recovered paths, including recreated parent directories. Tally is for users.
	Changes uint64 `json:"changes"`
	Tally   Tally  `json:"tally"`
	// Older counts the paths omitted because of when they were deleted, and Occupied those omitted
	// because another file is in their place or in that of a parent.
	Older    uint64 `json:"older"`
	Occupied uint64 `json:"occupied"`
	// Purged counts the files that were skipped because their content was purged.
	Purged uint64 `json:"purged,omitempty"`
	// Skipped, Notice and Suspended are as in RollbackResult.
	Skipped   uint64      `json:"skipped,omitempty"`
	Notice    string      `json:"notice,omitempty"`
	Suspended []ShareName `json:"suspended_shares,omitempty"`
	// Held counts the folder's deletions that await approval on this node. FolderRevert undoes those.
	Held   uint64 `json:"held"`
	DryRun bool   `json:"dry_run"`
	// OnDisk is true if this node has applied Revision.
	OnDisk bool `json:"on_disk"`
	// Local is true if the files were edited on this node, as happens without a quorum. Revision is
	// then the newest revision afterwards, which may be queued.
	Local bool `json:"local,omitempty"`
}
