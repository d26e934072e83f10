package api

// Operations that choose the part of a folder that this machine syncs.
var (
	OpFolderFree = unary[FolderFreeRequest, FolderFreeResult](Operation{
		Name: "folder/free", Timeout: storeTimeout,
		Summary: "Take a path and its history off this machine, once another machine holds them",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpFolderKeep = unary[FolderKeepRequest, FolderKeepResult](Operation{
		Name: "folder/keep", Timeout: scanTimeout,
		Summary: "Sync a path on this machine again",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpSelection = unary[SelectionRequest, Selection](Operation{
		Name: "folder/selection", Timeout: scanTimeout,
		Summary: "Measure a directory's subdirectories, and how much of each this machine syncs",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpExcluded = unary[ExcludedRequest, ExcludedResult](Operation{
		Name: "folder/excluded", Timeout: quickTimeout,
		Summary: "Say which of some paths this machine does not sync",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
)

// FolderFreeRequest takes a path off this machine.
type FolderFreeRequest struct {
	Target Target `json:"target"`
	// AcceptFewerCopies goes ahead even if the folder's history is left with too few copies.
	AcceptFewerCopies bool `json:"accept_fewer_copies,omitempty"`
	// DryRun sends pending changes and makes all checks, but removes nothing.
	DryRun bool `json:"dry_run,omitempty"`
}

// FolderFreeResult describes what was removed from this machine, or would be in a dry run.
type FolderFreeResult struct {
	Folder  string `json:"folder"`
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Only is the resulting "only" setting.
	Only string `json:"only"`
	// Files and Bytes measure the removed files. HistoryBytes is the space that was freed in
	// addition. It is 0 in a dry run.
	Files        int   `json:"files"`
	Bytes        int64 `json:"bytes"`
	HistoryBytes int64 `json:"history_bytes"`
	// Holders names the other machines and the backups that hold the folder's history. Copies is how
	// many there should be.
	Holders []string `json:"holders"`
	Copies  int      `json:"copies"`
	// WasKeeper is true if this machine stored the folder's whole history until now.
	WasKeeper bool `json:"was_keeper"`
	// Stayed lists the first MaxStayed of the StayedCount paths that remain on disk and no longer sync.
	Stayed      []StayedPath `json:"stayed"`
	StayedCount int          `json:"stayed_count"`
	DryRun      bool         `json:"dry_run"`
}

// TooFewCopies reports whether the folder's history has fewer copies than it should.
func (r FolderFreeResult) TooFewCopies() bool { return len(r.Holders) < r.Copies }

// MaxStayed limits FolderFreeResult.Stayed.
const MaxStayed = 100

// StayedPath is a path that is not safe to remove. A directory stands for all that is in it.
type StayedPath struct {
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Code names the cause, and Reason describes it.
	Code   string `json:"code" enum:"not_synced,changed,conflict,in_use,ignore_rules,failed"`
	Reason string `json:"reason"`
}

// FolderKeepRequest makes this machine sync a path and all below it.
type FolderKeepRequest struct {
	Target Target `json:"target"`
}

// FolderKeepResult describes a path that syncs here again. Its files arrive in the background.
type FolderKeepResult struct {
	Folder  string `json:"folder"`
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Only is the resulting "only" setting, which is "*" for everything.
	Only string `json:"only"`
	// Files and Bytes measure what was excluded until now.
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`
	// Ignored counts the files that do not come back, because this machine's own ignore rules match them.
	Ignored int `json:"ignored,omitempty"`
}

// SelectionRequest asks how much of a directory this machine syncs.
type SelectionRequest struct {
	Target Target `json:"target"`
}

// Selection describes a directory at the head, and its largest subdirectories.
type Selection struct {
	SelectedPath
	// Directories has at most MaxSelected subdirectories, largest first. More counts the others.
	Directories []SelectedPath `json:"directories"`
	More        int            `json:"more"`
}

// MaxSelected limits Selection.Directories.
const MaxSelected = 200

// SelectedPath measures the files and symlinks at or below a path, and the part that this machine syncs.
type SelectedPath struct {
	Path      string `json:"path"`
	PathB64   string `json:"path_b64,omitempty"`
	Files     int    `json:"files"`
	Bytes     int64  `json:"bytes"`
	FilesHere int    `json:"files_here"`
	BytesHere int64  `json:"bytes_here"`
	// Here says how much of it syncs on this machine.
	Here           string `json:"here" enum:"all,some,none"`
	HasDirectories bool   `json:"has_directories"`
}

// ExcludedRequest asks which of some paths this machine does not sync.
type ExcludedRequest struct {
	Folder string    `json:"folder"`
	Paths  []RawPath `json:"paths"`
}

// ExcludedResult says for each path of the request whether the "only" setting or a local ignore rule excludes it.
type ExcludedResult struct {
	Excluded []bool `json:"excluded"`
}

// Stranded describes the files that are not ignored, but are in places that this machine does not sync.
type Stranded struct {
	// Files is a lower bound, because the search is limited.
	Files int `json:"files"`
	// Path is the freed or excluded path that has the first of them.
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Unsent is true if the files are new or changed, in a place that the folder has or had. They then
	// count as blocked, and leftover copies and files in other places are not described.
	Unsent bool `json:"unsent,omitempty"`
}
