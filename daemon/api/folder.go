package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// Operations that manage folders.
var (
	OpFolders = unary[FoldersRequest, []Folder](Operation{
		Name: "folders", Timeout: quickTimeout,
		Summary: "List the cluster's folders",
		Web:     true, Guest: GuestAdapted,
	})
	// OpFolderAdd needs an existing directory. Only the web API creates it.
	OpFolderAdd = unary[FolderAddRequest, FolderAddResult](Operation{
		Name: "folder/add", Timeout: storeTimeout,
		Summary: "Start syncing a directory, creating it if its parent exists",
		Web:     true,
	})
	OpFolderRemove = unary[FolderRemoveRequest, FolderRemoveResult](Operation{
		Name: "folder/rm", Timeout: scanTimeout,
		Summary: "Stop syncing a folder",
		Web:     true, Route: ByName, Guest: GuestAdapted,
	})
	OpFolderForget = unary[FolderForgetRequest, FolderForgetResult](Operation{
		Name: "folder/forget", Timeout: scanTimeout,
		Summary: "Stop tracking a path without deleting it on any node",
		Route:   ByFolder, OwnerOnly: "forget its paths",
	})
	// OpFolderSet returns all settings. The changes within each scope are atomic.
	OpFolderSet = unary[FolderSetRequest, FolderSettings](Operation{
		Name: "folder/set", Timeout: scanTimeout,
		Summary: "Read or change a folder's settings",
		Web:     true, Route: ByName, Guest: GuestAdapted,
	})
	OpFolderPause = unary[FolderPauseRequest, FolderPauseResult](Operation{
		Name: "folder/pause", Timeout: quickTimeout,
		Summary: "Pause or resume a folder, or all folders, on this node",
		Web:     true, Route: ByName, Guest: GuestAllowed,
	})
	OpFolderMove = unary[FolderMoveRequest, FolderMoveResult](Operation{
		Name: "folder/move", Timeout: scanTimeout,
		Summary: "Record that a folder's directory has moved",
		Web:     true, Route: ByName, Guest: GuestAdapted,
	})
	OpFolderAllow = unary[FolderAllowRequest, FolderAllowResult](Operation{
		Name: "folder/allow", Timeout: scanTimeout,
		Summary: "Approve a held mass deletion, or send the state of a folder that was restored from a backup",
		Web:     true, Route: ByName, Guest: GuestAllowed,
	})
	OpFolderRevert = unary[FolderRevertRequest, FolderRevertResult](Operation{
		Name: "folder/revert", Timeout: scanTimeout,
		Summary: "Undo held deletions and local-only changes, or let a folder that was restored from a backup catch up",
		Web:     true, Route: ByName, Guest: GuestAllowed,
	})
	OpIgnored = list[IgnoredRequest, Ignored](Operation{
		Name:    "ignored",
		Summary: "List the ignored paths on this node, folder by folder",
		Route:   ByFolder, Guest: GuestAllowed,
	})
)

// FolderAddRequest starts syncing a directory.
type FolderAddRequest struct {
	Path RawPath `json:"path"` // absolute
	Name string  `json:"name,omitempty"`
	// Prefer is "", "cluster", "mine" or "both".
	Prefer string `json:"prefer,omitempty"`
	// Only holds the patterns of the paths to sync on this node. Empty means all paths.
	Only string `json:"only,omitempty"`
	// Mode is "both", "send" or "receive". Empty means "both". A read-only directory needs "send".
	Mode string `json:"mode,omitempty"`
	// Permissions is "sync" or "local"; see SettingPermissions. Empty means "sync".
	Permissions string `json:"permissions,omitempty"`
	// DryRun returns the plan without adding the folder.
	DryRun bool `json:"dry_run,omitempty"`
}

// FolderAddResult describes an added folder.
type FolderAddResult struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	Path string `json:"path"`
	// Joined is true if the folder already existed in the cluster.
	Joined bool `json:"joined"`
	DryRun bool `json:"dry_run"`
	// Pending is true if a new folder starts only when there is a quorum again. ID is then empty, and Notice
	// puts Cause into words.
	Pending bool           `json:"pending,omitempty"`
	Cause   *reason.Reason `json:"cause,omitempty"`
	Notice  string         `json:"notice,omitempty"`
	// Mode is "send" or "receive" if the folder syncs in one direction only.
	Mode string `json:"mode,omitempty"`
	// ReadOnly is true if the directory cannot be written, so that its marker is kept in the home.
	ReadOnly bool `json:"read_only,omitempty"`
	// SuggestLocalPermissions is true if the directory is set up for several users, and the request has left
	// permissions synced without choosing that.
	SuggestLocalPermissions bool `json:"suggest_local_permissions,omitempty"`
	// Plan compares the directory with the existing folder. It is nil for a new folder.
	Plan *FolderPlan `json:"plan,omitempty"`
	// Space is the result of OpFolderEstimate. Only the CLI sets it.
	Space *FolderEstimate `json:"space,omitempty"`
	// Saved locates the local files replaced because of --prefer cluster.
	Saved *SavedFiles `json:"saved,omitempty"`
	// Warnings concern what other sync programs have left in the directory, or still do there.
	Warnings []Warning `json:"warnings,omitempty"`
	// Translated is set if the directory has ignore rules of other sync programs.
	Translated *TranslatedRules `json:"translated,omitempty"`
	// Stignore repeats Translated if some of the rules are Syncthing's, for scripts that know only this key.
	Stignore *TranslatedRules `json:"stignore,omitempty"`
	// Unmatched lists the patterns of Only that match nothing.
	Unmatched []string `json:"unmatched,omitempty"`
}

// Warning is something that a user should know before adding a directory. Notice puts Cause into words, with advice.
type Warning struct {
	Cause  *reason.Reason `json:"cause"`
	Notice string         `json:"notice"`
}

// NewWarning returns the warning for a cause.
func NewWarning(cause *reason.Reason) Warning {
	return Warning{Cause: cause, Notice: render.Text(cause)}
}

// FoldersRequest asks for a list of folders.
type FoldersRequest struct {
	// Pending includes the folders that were added on this node but have not started yet.
	Pending bool `json:"pending,omitempty"`
	// Suggest asks for the SuggestedDirectory of each folder.
	Suggest bool `json:"suggest,omitempty"`
}

// Folder summarizes a folder of the cluster.
type Folder struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// Title is Name as people write it, such as "Meine Bücher", if that differs.
	Title string `json:"title,omitempty"`
	// PrivateTo names the person whose own folder this is, unless this node syncs it. Clients must neither offer to
	// sync such a folder, nor include it in what they show of all folders.
	PrivateTo string `json:"private_to,omitempty"`
	// PersonTitle is the name in PrivateTo as it was written, if that differs.
	PersonTitle string `json:"person_title,omitempty"`
	// SuggestedDirectory is a name in the user's home directory, which may exist and have files. If this node
	// syncs the folder already, it is meant for the next machine.
	SuggestedDirectory string `json:"suggested_directory,omitempty"`
	// Path is the local root, or empty if this node does not sync the folder.
	Path         string      `json:"path"`
	Subscribed   bool        `json:"subscribed"`
	State        FolderState `json:"state,omitempty"`
	HeadRevision uint64      `json:"head_revision"`
	Files        uint64      `json:"files"`
	Bytes        uint64      `json:"bytes"`
	// Settings holds the effective settings on this node.
	Settings map[string]string `json:"settings"`
	// Share is as in FolderStatus.
	Share *AcceptedShare `json:"share,omitempty"`
	// Cause says why a folder in StatePending waits, and Notice puts that into words. Such a folder has a Path,
	// but is not Subscribed yet. It has no ID unless the cluster has a folder of that name.
	Cause  *reason.Reason `json:"cause,omitempty"`
	Notice string         `json:"notice,omitempty"`
}

// FolderRemoveRequest removes a folder from this node, or from the whole cluster.
type FolderRemoveRequest struct {
	Name       string `json:"name"`
	Everywhere bool   `json:"everywhere,omitempty"`
	// Force gives up a folder that someone else shares even if its owner lacks some of this machine's changes.
	Force  bool `json:"force,omitempty"`
	DryRun bool `json:"dry_run,omitempty"`
}

// FolderRemoveResult describes the folder that was removed, or would be in a dry run.
type FolderRemoveResult struct {
	Name       string `json:"name"`
	ID         string `json:"id"`
	Path       string `json:"path"`
	Everywhere bool   `json:"everywhere"`
	DryRun     bool   `json:"dry_run"`
	// PrivateTo is as in Folder, but is set only if Everywhere is true. Such a folder has no directory here, so its
	// files are erased with its history.
	PrivateTo string `json:"private_to,omitempty"`
	// PersonTitle is the name in PrivateTo as it was written, if that differs.
	PersonTitle string `json:"person_title,omitempty"`
	// NotPacked counts files whose committed content could not be copied into history
	// because they had changed or were unreadable.
	NotPacked int `json:"not_packed,omitempty"`
	// HistoryDir is the directory inside Path that still holds history, if there is one.
	HistoryDir string `json:"history_dir,omitempty"`
	// Archive is where this machine's history of a folder that someone else shared is kept.
	Archive string `json:"archive,omitempty"`
	// Unsent counts the local changes that the owner of such a folder does not have, as far as is known.
	Unsent int `json:"unsent,omitempty"`
	// Guests names those with whom the folder is shared. Their shares end only if Everywhere is true.
	Guests []string `json:"guests,omitempty"`
	// Warnings is as in ChangedShare.
	Warnings []SiteWarning `json:"warnings,omitempty"`
}

// FolderPlan compares a local directory with the existing folder that it is about to join. It
// counts files and symlinks. A directory counts only if the folder has another kind of entry at
// its path.
type FolderPlan struct {
	// Equal paths match the folder's head.
	Equal PlanPaths `json:"equal"`
	// Outdated paths match an earlier version and will be updated.
	Outdated PlanPaths `json:"outdated"`
	// DeletedRemotely paths match a version that was later deleted or moved, and will be removed.
	DeletedRemotely PlanPaths `json:"deleted_remotely"`
	// RemoteOnly paths will be downloaded, and LocalOnly paths committed.
	RemoteOnly PlanPaths `json:"remote_only"`
	LocalOnly  PlanPaths `json:"local_only"`
	// Edited paths have changed only here since this machine left the cluster, and will be committed.
	Edited PlanPaths `json:"edited"`
	// Different paths match no version in history. Prefer decides which side wins.
	Different PlanPaths `json:"different"`
	// Unreadable paths were unreadable or changing, and will be compared later.
	Unreadable PlanPaths `json:"unreadable"`
	// Withheld paths are in the folder, but could do harm on this machine, and will not be downloaded. A directory
	// counts as one path.
	Withheld PlanPaths `json:"withheld"`
	// NoLongerPrivate and OtherPermissions have the files and directories that will get the folder's
	// permissions instead of their own. The former are closed to other users so far, and will not be. The files
	// are counted above too.
	NoLongerPrivate  PlanPaths `json:"no_longer_private"`
	OtherPermissions PlanPaths `json:"other_permissions"`
	// MayBeOutdated is true if LocalOnly or Different paths might match pruned revisions.
	MayBeOutdated bool `json:"may_be_outdated,omitempty"`
	// Limit is the number of paths that may differ without a preference. NeedsPreference is true if a
	// preference is required but missing, because of Limit or MayBeOutdated.
	Limit           int    `json:"limit"`
	NeedsPreference bool   `json:"needs_preference"`
	Prefer          string `json:"prefer,omitempty"`
}

// PlanPaths counts the paths in one category of a plan and lists the first few.
type PlanPaths struct {
	Count  int        `json:"count"`
	Sample []PlanPath `json:"sample"`
}

// PlanPath is a path encoded with EncodePath.
type PlanPath struct {
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Mode and NewMode are octal, and set only in the categories for permissions.
	Mode    string `json:"mode,omitempty"`
	NewMode string `json:"new_mode,omitempty"`
}

// SavedFiles locates the local files that were replaced by the cluster's versions. The revisions from FirstRevision
// to Revision have set them aside. Those of Revision can be read below the directory Path.
type SavedFiles struct {
	Path          string `json:"path"`
	FirstRevision uint64 `json:"first_revision"`
	Revision      uint64 `json:"revision"`
	Files         int    `json:"files"`
}

// FolderMoveRequest records that a folder's root has moved on this machine.
type FolderMoveRequest struct {
	Name string  `json:"name"`
	Path RawPath `json:"path"` // absolute
}

// FolderMoveResult reports the folder's old and new roots.
type FolderMoveResult struct {
	Name     string `json:"name"`
	ID       string `json:"id"`
	Path     string `json:"path"`
	Previous string `json:"previous"`
	// PreviousExists is true if the previous root still exists and has this folder's marker.
	PreviousExists bool `json:"previous_exists"`
}

// FolderAllowRequest approves held changes.
type FolderAllowRequest struct {
	Name string `json:"name"`
	// User names the approving user in the commit message.
	User   string `json:"user"`
	DryRun bool   `json:"dry_run,omitempty"`
}

// FolderAllowResult counts the changes that were approved, or would be in a dry run.
type FolderAllowResult struct {
	Name    string `json:"name"`
	ID      string `json:"id"`
	Deletes int    `json:"deletes"`
	// Restored counts files that are restored instead of deleted because another node has changed
	// them.
	Restored int `json:"restored"`
	// SuspectFiles counts files that are committed even though a power loss may have damaged them.
	SuspectFiles int  `json:"suspect_files,omitempty"`
	DryRun       bool `json:"dry_run"`
	// Missing describes the deleted paths. A directory counts as one path.
	Missing PlanPaths `json:"missing,omitzero"`
	// FromBackup is true if the folder was restored from a backup. Outdated then counts the old
	// versions and deleted files that return on all nodes.
	FromBackup bool `json:"from_backup,omitempty"`
	Outdated   int  `json:"outdated,omitempty"`
}

// FolderRevertRequest undoes held deletions and local-only changes.
type FolderRevertRequest struct {
	Name   string `json:"name"`
	DryRun bool   `json:"dry_run,omitempty"`
}

// FolderRevertResult counts the changes that were undone, or would be in a dry run.
type FolderRevertResult struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// Restored counts the files that come back from history, including those whose deletion got through before
	// the rest was held. Pending counts those of them that were not on this machine's disk when the wait ended.
	Restored int `json:"restored"`
	Pending  int `json:"pending,omitempty"`
	// Skipped counts the deleted files that cannot come back: another machine has deleted them too, newer files
	// have their paths, or history has lost their content.
	Skipped int `json:"skipped,omitempty"`
	// Displaced counts paths that are moved into the directory DisplacedDir. An edited file counts as both.
	Displaced    int    `json:"displaced"`
	DisplacedDir string `json:"displaced_dir,omitempty"`
	DryRun       bool   `json:"dry_run"`
	// FromBackup is true if the folder was restored from a backup. Edited then counts the files
	// that were changed or created since, which are kept. Undone counts those that the restore had
	// changed on all nodes before it was noticed, which are changed back.
	FromBackup bool `json:"from_backup,omitempty"`
	Edited     int  `json:"edited,omitempty"`
	Undone     int  `json:"undone,omitempty"`
}

// FolderForgetRequest stops tracking a path.
type FolderForgetRequest struct {
	Target Target `json:"target"`
	DryRun bool   `json:"dry_run,omitempty"`
}

// FolderForgetResult describes the paths that were untracked, or would be in a dry run.
type FolderForgetResult struct {
	Folder  string `json:"folder"`
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Revision is the resulting revision, or 0 in a dry run.
	Revision uint64 `json:"revision"`
	Paths    int    `json:"paths"`
	DryRun   bool   `json:"dry_run"`
	// People is as in ForgetIgnoredResult.
	People []string `json:"people,omitempty"`
}

// FolderSetRequest changes a folder's settings. If Set is empty, it only reads them.
type FolderSetRequest struct {
	Name string            `json:"name"`
	Set  map[string]string `json:"set,omitempty"`
}

// timeout allows a change of a slow setting to copy the whole folder.
func (r FolderSetRequest) timeout(declared time.Duration) time.Duration {
	for key := range r.Set {
		if spec, _ := FindFolderSetting(key); spec.Slow {
			return storeTimeout
		}
	}
	return declared
}

// Scopes of a FolderSetting.
const (
	ScopeCluster = "cluster" // replicated: the same on every node
	ScopeNode    = "node"    // local to this node
)

// FolderSetting is one setting and its effective value.
type FolderSetting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
	Scope string `json:"scope"`
	// Values describes the accepted values.
	Values string `json:"values"`
}

// FolderSettings lists a folder's settings. Node-scoped settings are omitted if this node does
// not sync the folder.
type FolderSettings struct {
	Name     string          `json:"name"`
	ID       string          `json:"id"`
	Settings []FolderSetting `json:"settings"`
	// Unmatched lists the patterns that match nothing, if the request has set "only".
	Unmatched []string `json:"unmatched,omitempty"`
}

// IgnoredRequest lists the ignored paths on this node.
type IgnoredRequest struct {
	// Folder is a folder name, or empty for all folders on this node.
	Folder string `json:"folder,omitempty"`
}

// Ignored is a local path that a rule excludes from syncing. The contents of an ignored
// directory are not listed.
type Ignored struct {
	Folder  string `json:"folder"`
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	Kind    string `json:"kind"` // file, directory, symlink, special file
	// RuleFile and RuleLine locate the rule within the folder. If RuleFile is empty,
	// RulePattern is this node's "only=" setting, or "built-in:" and a pattern. Otherwise a RuleLine
	// of 0 means that the file is unusable, and RulePattern says why.
	RuleFile       string `json:"rule_file"`
	RuleFileB64    string `json:"rule_file_b64,omitempty"`
	RuleLine       int    `json:"rule_line"`
	RulePattern    string `json:"rule_pattern"`
	RulePatternB64 string `json:"rule_pattern_b64,omitempty"`
}
