package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
)

// Operations that read, tag and restore revisions.
var (
	OpLog = stream[LogRequest, LogEntry, Freshness](Operation{
		Name:    "log",
		Summary: "List a folder's commits or a path's versions, newest first",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpCat = download[CatRequest](Operation{
		Name:    "cat",
		Summary: "Read the content of one version",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	// OpShow emits the commit, then its changes in path order.
	OpShow = list[ShowRequest, ShowItem](Operation{
		Name:    "show",
		Summary: "Get a commit and its changes",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	// OpDiff emits a DiffInfo and then each changed path. The paths are sorted if both sides have the
	// same root.
	OpDiff = list[DiffRequest, DiffItem](Operation{
		Name:    "diff",
		Summary: "List the paths that differ between two versions",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	// OpTree emits a TreeInfo and then the tree's entries.
	OpTree = list[TreeRequest, TreeItem](Operation{
		Name:    "tree",
		Summary: "List a path and its descendants at a revision",
		Route:   ByFolder, Guest: GuestAllowed,
		HoldAfter: func(item any) bool { return item.(*TreeItem).End },
	})
	// OpRollback emits the changes in path order, if it is a dry run.
	OpRollback = stream[RollbackRequest, RollbackChange, RollbackResult](Operation{
		Name: "rollback", Timeout: storeTimeout,
		Summary: "Restore an earlier state as a new revision, or preview that",
		Web:     true, Route: ByFolder, Guest: GuestEdits,
		IsPreview: func(request any) bool { return request.(*RollbackRequest).DryRun },
	})
	OpTag = unary[TagRequest, Tag](Operation{
		Name: "tag", Timeout: scanTimeout,
		Summary: "Create or remove a tag",
		Route:   ByFolder, OwnerOnly: "tag its revisions",
	})
	OpTags = unary[TagsRequest, []Tag](Operation{
		Name: "tags", Timeout: quickTimeout,
		Summary: "List tags",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
)

// ShowRequest asks for one commit and what it changed.
type ShowRequest struct {
	Target Target `json:"target"` // limits the changes to a folder or a path in it
	Rev    Rev    `json:"rev"`
	// Limit is the maximum number of changes. Zero means no limit.
	Limit int `json:"limit,omitempty"`
}

// DiffRequest compares two versions of a path, or of two paths.
type DiffRequest struct {
	Old    Target `json:"old"`
	OldRev Rev    `json:"old_rev"`
	New    Target `json:"new"`
	NewRev Rev    `json:"new_rev"`
}

// TreeRequest lists a path and its descendants at a revision.
type TreeRequest struct {
	Target Target `json:"target"`
	Rev    Rev    `json:"rev"`
	// Lease protects the listed versions from pruning and garbage collection until emit returns
	// from a final item with End set.
	Lease bool `json:"lease,omitempty"`
	// OnlyWithheld asks for nothing but a TreeInfo whose Notice says which paths are withheld. Its counts are zero.
	OnlyWithheld bool `json:"only_withheld,omitempty"`
}

// TagRequest creates or removes a tag.
type TagRequest struct {
	Name string `json:"name"`
	// Target is the folder.
	Target Target `json:"target"`
	Rev    Rev    `json:"rev"`
	Remove bool   `json:"remove,omitempty"`
}

// TagsRequest lists tags.
type TagsRequest struct {
	Folder string `json:"folder,omitempty"` // empty for all folders
	// Checkpoint, if set, names the checkpoint whose tags to list.
	Checkpoint string `json:"checkpoint,omitempty"`
}

// ShowItem is one item of `show`. Exactly one field is set: Commit in the first
// item, Change in each later one.
type ShowItem struct {
	Commit *ShowCommit `json:"commit,omitempty"`
	Change *PathChange `json:"change,omitempty"`
}

// ShowCommit is a commit with its folder and tags.
type ShowCommit struct {
	Folder string `json:"folder"`
	LogCommit
	Tags []string `json:"tags"`
	// Notice is set if a different revision was used than the one requested, for example
	// because that one was pruned.
	Notice string `json:"notice,omitempty"`
}

// PathState describes a path at a revision.
type PathState struct {
	// ID stays the same through renames and edits; see Target.Entry.
	ID   string `json:"id,omitempty"`
	Kind string `json:"kind"`
	Size int64  `json:"size"`
	Mode string `json:"mode"` // octal: "0644"
	// MTime is nil if it is unknown. Content (BLAKE3-256 in hex) is set for files, and Target for symlinks.
	MTime   *time.Time `json:"mtime"`
	Content string     `json:"content"`
	Target  string     `json:"target,omitempty"`
	// TargetB64 is set if Target is not valid UTF-8.
	TargetB64 string `json:"target_b64,omitempty"`
	// User, Group and Xattrs are set if the folder syncs them. Xattrs is encoded as in attrs.Values.
	User   string `json:"user,omitempty"`
	Group  string `json:"group,omitempty"`
	Xattrs []byte `json:"xattrs,omitempty"`
	// Purged is true if the content has been erased from history.
	Purged bool `json:"purged,omitempty"`
	// Provisional is true for a conflict copy that queued saves would create. It is on no disk yet, and
	// may get another name or never appear.
	Provisional bool `json:"provisional,omitempty"`
	// Revision is the revision that created this version.
	Revision uint64 `json:"revision"`
}

// PathChange describes how a path differs between two revisions.
type PathChange struct {
	// Action is "create", "modify", "attributes", "rename" or "delete".
	Action  string `json:"action"`
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// From is the source of a rename, or the original path of a conflict copy.
	From    string `json:"from,omitempty"`
	FromB64 string `json:"from_b64,omitempty"`
	// Edited marks a rename that also changed the content. MovedWithParent marks an unchanged path that
	// moved with a parent directory.
	Edited          bool `json:"edited,omitempty"`
	MovedWithParent bool `json:"moved_with_parent,omitempty"`
	// Old and New are nil if the path does not exist on that side.
	Old *PathState `json:"old"`
	New *PathState `json:"new"`
}

// DiffInfo identifies the two sides of a diff.
type DiffInfo struct {
	Folder      string `json:"folder"`
	OldPath     string `json:"old_path"` // "" for the whole folder
	OldPathB64  string `json:"old_path_b64,omitempty"`
	OldRevision uint64 `json:"old_revision"`
	NewFolder   string `json:"new_folder"`
	NewPath     string `json:"new_path"`
	NewPathB64  string `json:"new_path_b64,omitempty"`
	NewRevision uint64 `json:"new_revision"`
	// File is true if a single file or symlink was compared.
	File bool `json:"file"`
	// LocalChanges counts the folder's uncommitted paths, unless the diff can include queued saves.
	LocalChanges int `json:"local_changes"`
	// Notices explains any substitution of the requested revisions.
	Notices []string `json:"notices,omitempty"`
}

// DiffItem is one item of a diff: Info in the first, Change in each later one.
type DiffItem struct {
	Info   *DiffInfo   `json:"info,omitempty"`
	Change *PathChange `json:"change,omitempty"`
}

// TreeInfo summarizes a tree.
type TreeInfo struct {
	Folder   string `json:"folder"`
	Path     string `json:"path"`
	PathB64  string `json:"path_b64,omitempty"`
	Revision uint64 `json:"revision"`
	Kind     string `json:"kind"` // of Path itself
	Files    uint64 `json:"files"`
	Dirs     uint64 `json:"directories"`
	Symlinks uint64 `json:"symlinks"`
	Bytes    int64  `json:"bytes"`
	// Notice is set if a different revision was used than the one requested, for example
	// because that one was pruned.
	Notice string `json:"notice,omitempty"`
	// Actions go with Notice.
	Actions []action.Action `json:"actions,omitempty"`
	// Lease identifies the requested lease. Pass it in CatRequest.
	Lease string `json:"lease,omitempty"`
}

// TreeItem is one item of a tree listing. The first has only Info. The entries follow, with
// each directory before its contents. Path is relative to the folder.
type TreeItem struct {
	Info    *TreeInfo  `json:"info,omitempty"`
	Path    string     `json:"path,omitempty"`
	PathB64 string     `json:"path_b64,omitempty"`
	State   *PathState `json:"state,omitempty"`
	// End marks an extra, final item that is sent if a lease was requested.
	End bool `json:"end,omitempty"`
}

// Tag is a named revision.
type Tag struct {
	Name     string    `json:"name"`
	Folder   string    `json:"folder"`
	Revision uint64    `json:"revision"`
	Time     time.Time `json:"time"` // when the tag was set
	Node     string    `json:"node"`
	// RevisionTime is when the revision was committed.
	RevisionTime time.Time `json:"revision_time"`
	// Notice is set if a different revision was used than the one requested, for example
	// because that one was pruned.
	Notice string `json:"notice,omitempty"`
}

// LogRequest lists commits of a folder, or versions of a path, newest first.
type LogRequest struct {
	Target Target `json:"target"`
	// Limit is the maximum number of entries. Zero means no limit.
	Limit        int       `json:"limit,omitempty"`
	Since        time.Time `json:"since,omitzero"`
	Linearizable bool      `json:"linearizable,omitempty"`
	// Until excludes entries that were saved later.
	Until time.Time `json:"until,omitzero"`
	// Match restricts the log to paths that match one of the patterns. If it is set, or Target
	// is a directory, the log lists versions of the paths within Target.
	Match []RawPath `json:"match,omitempty"`
	// Before, if not zero, excludes that revision and later ones. To get the next page, repeat the
	// request with the last revision received. A directory can have many entries per revision, so
	// Limit may cut its last revision short; Show lists all of that revision's changes.
	Before uint64 `json:"before,omitempty"`
	// Through is like Before, but includes that revision.
	Through uint64 `json:"through,omitempty"`
	// Sample is the maximum length of LogCommit.Sample, up to MaxLogSample.
	Sample int `json:"sample,omitempty"`
	// Steps lists every revision. Otherwise the steps by which a program has saved a file are one entry, and
	// a folder or directory omits the changes to scratch files, such as an editor's swap file. Match implies it.
	Steps bool `json:"steps,omitempty"`
}

// MaxLogSample is the largest valid LogRequest.Sample.
const MaxLogSample = 100

// LogEntry is one line of `log`: a commit of a folder, or a version of a path.
// Exactly one field is set.
type LogEntry struct {
	Commit  *LogCommit  `json:"commit,omitempty"`
	Version *LogVersion `json:"version,omitempty"`
}

// LogCommit is one commit.
type LogCommit struct {
	Revision uint64    `json:"revision"`
	Time     time.Time `json:"time"`
	Node     string    `json:"node"`
	Origin   string    `json:"origin"`
	Message  string    `json:"message"`
	Changes  uint64    `json:"changes"`
	Hash     string    `json:"hash"`
	Save
	// Previous is the number of the preceding revision. It is set, and Hash is empty, for a queued save.
	Previous uint64 `json:"previous,omitempty"`
	// Target is the revision that a rollback restored, or that an undo took back.
	Target uint64 `json:"target,omitempty"`
	// Move is set if the commit is part of a move between folders, and the client may read both.
	Move *FolderMove `json:"move,omitempty"`
	// PrunedBefore counts the pruned revisions that immediately precede this one.
	PrunedBefore uint64 `json:"pruned_before,omitempty"`
	// Tally is the size of the commit, whose Changes counts a moved directory as one and includes other directories.
	// A log has it only if LogRequest.Sample leaves changes out, and omits it once it has counted 40,000 paths.
	Tally *Tally `json:"tally,omitempty"`
	// Sample has the commit's first changes if LogRequest.Sample is set. It omits paths that only
	// moved with their directory, and may end early after the rename of a large directory.
	Sample []PathChange `json:"sample,omitempty"`
}

// FolderMove describes a move between two folders, or its undo. Undoing any of its revisions takes back all of it.
type FolderMove struct {
	// ID is the same for all revisions of a move and of its undo, in both folders.
	ID string `json:"id"`
	// The files leave the folder From for the folder To.
	From string `json:"from"`
	To   string `json:"to"`
	// Back is true for the undo of a move.
	Back bool `json:"back,omitempty"`
}

// LogVersion is one version of a path.
type LogVersion struct {
	Revision uint64    `json:"revision"`
	Time     time.Time `json:"time"`
	Node     string    `json:"node"`
	Save
	// Action is "create", "modify", "attributes", "rename" or "delete".
	Action string `json:"action"`
	// ID is as in PathState.
	ID string `json:"id,omitempty"`
	// Path is the path at that revision. The log follows renames.
	Path    string     `json:"path"`
	PathB64 string     `json:"path_b64,omitempty"`
	Kind    string     `json:"kind"`
	Size    int64      `json:"size"`
	Mode    string     `json:"mode"` // octal: "0644"
	MTime   *time.Time `json:"mtime"`
	Content string     `json:"content"` // BLAKE3-256 in hex; empty unless Kind is "file"
	From    string     `json:"from,omitempty"`
	FromB64 string     `json:"from_b64,omitempty"`
	// Move is as in LogCommit.
	Move *FolderMove `json:"move,omitempty"`
	// Edited marks a rename that also changed the content.
	Edited bool `json:"edited,omitempty"`
	// Purged is true if the content has been erased from history.
	Purged bool `json:"purged,omitempty"`
	// Provisional is true for a conflict copy that queued saves would create, as in PathState.
	Provisional bool `json:"provisional,omitempty"`
	// Conflict is the ID of the open conflict that has set this version aside, if any.
	Conflict string `json:"conflict,omitempty"`
	// To is the destination of a rename. It is set on the last version of the old path.
	To    string `json:"to,omitempty"`
	ToB64 string `json:"to_b64,omitempty"`
}

// CatRequest asks for the content of one version.
type CatRequest struct {
	Target       Target `json:"target"`
	Rev          Rev    `json:"rev"`
	Linearizable bool   `json:"linearizable,omitempty"`
	// Lease is a value from TreeInfo. It allows reading a version of that tree even if it has
	// since been pruned.
	Lease string `json:"lease,omitempty"`
}

// CatInfo precedes a version's content.
type CatInfo struct {
	Folder   string    `json:"folder"`
	Path     string    `json:"path"`
	PathB64  string    `json:"path_b64,omitempty"`
	Revision uint64    `json:"revision"` // the revision that made this version
	Size     int64     `json:"size"`
	Content  string    `json:"content"`
	Fresh    Freshness `json:"freshness"`
	// Notice is set if a different revision was used than the one requested, for example
	// because that one was pruned.
	Notice string `json:"notice,omitempty"`
}

// RollbackRequest commits, as one new revision, the state of Target at Rev.
type RollbackRequest struct {
	// Key is as in DriveChange.
	Key     string `json:"key,omitempty"`
	Target  Target `json:"target"`
	Rev     Rev    `json:"rev"`
	Message string `json:"message,omitempty"`
	DryRun  bool   `json:"dry_run,omitempty"`
	// IfUnchangedSince, if not zero, is the head that the user previewed: the Previous of a dry run. The
	// rollback fails if a path within Target has changed since. A change that is committed between
	// that check and the rollback is reported in RollbackResult.Notice.
	IfUnchangedSince uint64 `json:"if_unchanged_since,omitempty"`
}

// RollbackChange is one path that a rollback changes.
type RollbackChange struct {
	// Folder is set only by the undo of a move between folders.
	Folder  string `json:"folder,omitempty"`
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Action is "create", "modify", "attributes", "rename" or "delete". An undo also has "skip".
	Action string `json:"action"`
	Kind   string `json:"kind"`
	Size   int64  `json:"size"`
	// From is the present path of what is renamed to Path.
	From    string `json:"from,omitempty"`
	FromB64 string `json:"from_b64,omitempty"`
	// Edited marks a rename that also changes the content.
	Edited bool `json:"edited,omitempty"`
	// Why is set if Action is "skip".
	Why SkipReason `json:"why,omitempty"`
}

// RollbackResult describes a rollback or its dry run.
type RollbackResult struct {
	Folder  string `json:"folder"`
	Path    string `json:"path"` // "" for the whole folder
	PathB64 string `json:"path_b64,omitempty"`
	// Target is the restored revision. Previous is the former head, so rolling back to it
	// undoes the rollback. Revision is the new revision, or 0 if nothing was committed.
	Target   uint64 `json:"target"`
	Previous uint64 `json:"previous"`
	Revision uint64 `json:"revision"`
	// Changes counts the items that a dry run lists, which include directories. A move is one. Tally is for users.
	Changes uint64 `json:"changes"`
	Tally   Tally  `json:"tally"`
	DryRun  bool   `json:"dry_run"`
	// OnDisk is true if this node has applied Revision. A large rollback continues after the
	// response.
	OnDisk bool `json:"on_disk"`
	// Local is true if the files were edited on this node, as happens without a quorum. Revision is
	// then the newest revision afterwards, which may be queued.
	Local bool `json:"local,omitempty"`
	// Actions go with Notice.
	Actions []action.Action `json:"actions,omitempty"`
	// Purged counts the files that differ, but are skipped because their content was purged.
	Purged int `json:"purged,omitempty"`
	// Skipped counts the topmost paths that a guest leaves alone, because only the owner can change them.
	// Notice names them.
	Skipped uint64 `json:"skipped,omitempty"`
	// Counts is the number of changes by action. It is set only in a dry run.
	Counts map[string]uint64 `json:"counts,omitempty"`
	// Notice is set if a different revision was used than the one requested, for example
	// because that one was pruned, or if a concurrent change was also rolled back.
	Notice string `json:"notice,omitempty"`
	// Warning is set if an ignore file is changed or deleted, so that ignored files may be sent.
	// Clients should ask before they repeat such a dry run for real.
	Warning string `json:"warning,omitempty"`
	// Suspended lists the logins and links that stop working, because the restored files may come from an earlier
	// directory of the same name. It is empty in a dry run, and for a device, which knows of no other shares.
	Suspended []ShareName `json:"suspended_shares,omitempty"`
}
