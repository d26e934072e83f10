package api

import "slices"

// FolderSettingSpec declares one setting of a folder. Validation, the help of the command and the listing of
// the values all follow from it.
type FolderSettingSpec struct {
	Key string
	// Scope is ScopeCluster for an option of the replicated folder record, or ScopeNode for a field of
	// local.Settings.
	Scope string
	// Values lists the valid values, separated by "|". For a setting with a Placeholder, it describes them.
	Values string
	// Placeholder stands for free text in the help. Package manager needs a function that validates it.
	Placeholder string
	Default     string
	// Effect explains the setting in the help. It starts with a newline, and its lines have at most 74
	// characters.
	Effect string

	// ForGuests is true if a guest has the setting for a folder that someone else shares.
	ForGuests bool
	// MayBeEmpty is true if the command line accepts "KEY=".
	MayBeEmpty bool
	// Slow is true if a change may copy the whole folder.
	Slow bool
}

// The keys of a folder's settings, in display order.
var (
	SettingConflicts = folderSetting(FolderSettingSpec{
		Key: "conflicts", Scope: ScopeCluster,
		Values: "copy|history", Default: "copy",
		Effect: `
Save the losing side of a conflict as a conflict copy (the default), or
only in history.`,
	})
	SettingMerge = folderSetting(FolderSettingSpec{
		Key: "merge", Scope: ScopeCluster,
		Values: "none|text", Default: "none",
		Effect: `
With text, merge conflicting edits to a text file automatically, unless
they touch the same or adjacent lines. The default is none.`,
	})
	SettingRetention = folderSetting(FolderSettingSpec{
		Key: "retention", Scope: ScopeCluster,
		Values: "all|RULES, such as all=30d,daily=1y", Placeholder: "all|RULES", Default: "all",
		Effect: `
Keep every revision, or only those that RULES select. A new folder has
all=30d,daily=1y,monthly=all. See "lockstep folder retention --help".`,
	})
	SettingCopies = folderSetting(FolderSettingSpec{
		Key: "copies", Scope: ScopeCluster, MayBeEmpty: true,
		Values: "auto or a number from 1 to 256", Placeholder: "auto|N", // The default depends on the cluster.
		Effect: `
Store every retained version on at least N machines or backups. A new
folder has auto: two, or only the server if the folder is large for the
other machines' disks. An empty value means 2, or 1 on a single machine.`,
	})
	SettingXattrs = folderSetting(FolderSettingSpec{
		Key: "xattrs", Scope: ScopeCluster,
		Values: "false|true", Default: "false",
		Effect: `
Sync extended attributes, such as tags. ACLs stay on their machine.`,
	})
	SettingOwners = folderSetting(FolderSettingSpec{
		Key: "owners", Scope: ScopeCluster,
		Values: "false|true", Default: "false",
		Effect: `
Sync owners and groups by name. Only machines with privileged=true apply
them.`,
	})
	SettingMode = folderSetting(FolderSettingSpec{
		Key: "mode", Scope: ScopeNode, ForGuests: true,
		Values: "both|send|receive", Default: "both",
		Effect: `
With send, other machines' changes are not applied here, apart from those
to .lockstepignore files. With receive, local changes are neither sent nor
overwritten, but history keeps those that you revert. The default is both.`,
	})
	SettingOnly = folderSetting(FolderSettingSpec{
		Key: "only", Scope: ScopeNode, ForGuests: true, MayBeEmpty: true,
		Values: "PATTERNS, such as docs,/photos/2026 or *,!/big", Placeholder: "PATTERNS", Default: "*",
		Effect: `
Sync only the paths that match these comma-separated .gitignore-style
patterns. "!" excludes, and the last match wins. Excluded files stay on
disk; once the command returns, deleting them does not affect other
machines. An empty value syncs everything.`,
	})
	SettingHistory = folderSetting(FolderSettingSpec{
		Key: "history", Scope: ScopeNode, Slow: true,
		Values: "auto|full|thin", Default: "auto",
		Effect: `
With auto (the default), store the folder's whole history here if that is
needed for "copies". With full, always store it. With thin, leave it to
other machines and backups.`,
	})
	SettingPermissions = folderSetting(FolderSettingSpec{
		Key: "permissions", Scope: ScopeNode,
		Values: "sync|local", Default: "sync",
		Effect: `
With local, the umask and default ACLs decide the permissions of new files
here, as a Samba share needs. Changes to permissions are then neither sent
nor applied. The default is sync.`,
	})
	SettingPrivileged = folderSetting(FolderSettingSpec{
		Key: "privileged", Scope: ScopeNode,
		Values: "false|true", Default: "false",
		Effect: `
Apply the owners and privileged extended attributes that the folder
syncs, and send changes to them. The daemon must run as root. With
xattrs=true, any member can then install programs with capabilities here.`,
	})
)

// PermissionsLocal is the value of SettingPermissions that leaves permissions to the machine.
const PermissionsLocal = "local"

var folderSettings []FolderSettingSpec

func folderSetting(spec FolderSettingSpec) (key string) {
	folderSettings = append(folderSettings, spec)
	return spec.Key
}

// FolderSettingSpecs returns all settings of a folder, in display order.
func FolderSettingSpecs() []FolderSettingSpec { return slices.Clone(folderSettings) }

// FindFolderSetting returns the setting that has the given key, or the zero value and false.
func FindFolderSetting(key string) (FolderSettingSpec, bool) {
	i := slices.IndexFunc(folderSettings, func(s FolderSettingSpec) bool { return s.Key == key })
	if i < 0 {
		return FolderSettingSpec{}, false
	}
	return folderSettings[i], true
}
