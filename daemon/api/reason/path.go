package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// gitWorkTreeWaits is shown both on the machine that ran Git and on the others.
const gitWorkTreeWaits = "a Git commit or branch switch was made on one machine, so the repository and any " +
	"working files that have not synced yet wait until enough machines are back"

// The state of a folder that syncs without a quorum.
var (
	SyncedWith      = define1("synced_with", nodes, Message{Text: "synced with {nodes}"})
	SomeFilesDiffer = define1("some_files_differ", nodes, Message{Text: "some files differ from those on {nodes}"})
	PathsWaitOnPeer = define2("paths_wait_on_peer", node, count, Message{
		Text:     "{count} paths are not updated on {node} until enough machines are back",
		Singular: "1 path is not updated on {node} until enough machines are back",
	})
	ExchangeFull = define("exchange_full", Message{
		Text:    "exchanging saves has stopped, because too many are waiting to be added to history",
		Advice:  "nothing is lost: each machine keeps its saves, and they sync when enough machines are back",
		Actions: do(action.ShowMachines().Called("Show machines")),
	})
	// node: the author.
	CarriedSaveWaits = define2("carried_save_waits", node, cause, Message{
		Text: "this machine has a save of it from {node}, but {cause}",
	})
	// The cause of these is a result of summary.QuorumReturn.
	SavesAwaitHistory = define2("saves_await_history", count, cause, Message{
		Text:     "{count} saves will be added to history when {cause}",
		Singular: "1 save will be added to history when {cause}",
	})
	NewSavesAwaitHistory = define1("new_saves_await_history", cause, Message{
		Text: "new saves will be added to history when {cause}",
	})
)

// Causes of a blocked path, which needs action from the user. DiskFull is also
// one.
var (
	NeverSynced = define("never_synced", Message{
		Text:     "{detail}",
		SetLater: []string{"detail"},
	})
	ScanFailed   = define1("scan_failed", text("error"), Message{Text: "{error}"})
	Inaccessible = define("inaccessible", Message{Text: "it cannot be read", OnWindows: windowsAccess, OnMacOS: macOSAccess})
	ReadFailed   = define1("read_failed", text("error"), Message{Text: "it cannot be read: {error}"})
	WriteFailed  = define1("write_failed", text("error"), Message{Text: "it cannot be written: {error}"})
	StageFailed  = define1("stage_failed", text("error"), Message{Text: "it cannot be staged: {error}"})
	NotOwner     = define1("not_owner", text("mode"), Message{
		Text:      "its permissions cannot be changed because it belongs to another user",
		Advice:    "have its owner run chmod {mode} on it, or chown it to the daemon's user",
		OnWindows: windowsAccess,
	})
	ParentMode = define2("parent_mode", path, text("mode"), Message{
		Text:      "it cannot be read because the directory {path} has mode {mode}",
		Advice:    "run `chmod u+rwx` on that directory, on this machine or another",
		OnWindows: windowsAccess,
	})
	ParentBlocked = define2("parent_blocked", path, cause, Message{Text: "the parent directory {path} is blocked: {cause}"})
	ChildBlocked  = define2("child_blocked", path, cause, Message{
		Text: "the directory cannot be removed because it contains {path}: {cause}",
	})
	GitLocked = define1("git_locked", path, Message{
		Text: "the Git lock file {path} exists; finish the git command, or delete the lock file if none is running",
	})
	SpecialFileInWay = define("special_file_in_way", Message{
		Text:   "a special file is in the way",
		Advice: "move or delete that pipe, socket or device",
	})
	IgnoredFilesInWay = define("ignored_files_in_way", Message{
		Text:   "a directory that contains ignored files is in the way",
		Advice: "move them out of the folder; history does not have them, so deleting them cannot be undone",
	})
	ExcludedFilesInWay = define("excluded_files_in_way", Message{
		Text:   "files that this machine's \"only\" setting or .lockstep/ignore leaves out are in the way",
		Advice: "move them out of the folder; history does not have them, so deleting them cannot be undone",
	})
	NameCollision     = define1("name_collision", path, Message{Text: "this filesystem cannot distinguish its name from {path}"})
	Rejected          = define1("rejected", text("why"), Message{Text: "the cluster rejected the change: {why}"})
	IgnoreFileBlocked = define2("ignore_file_blocked", path, cause, Message{
		Text: "it is no longer tracked, but the ignore file {path} that covers it is blocked: {cause}",
	})
	IgnoredPathInWay = define("ignored_path_in_way", Message{
		Text:    "the folder's version is waiting, because you have something ignored under that name; yours was neither sent nor changed",
		Advice:  "move yours away to receive it",
		Actions: do(action.ForgetIgnored("{folder}").If("to keep yours").At("on a machine that has the other")),
	})
	NoLongerIgnored = define("no_longer_ignored", Message{
		Text: "it has not been sent, because it was ignored until a change from elsewhere took its rule away",
		Actions: do(
			action.KeepPrivate("{folder}").If("to keep it on this machine"),
			action.SendUnignored("{folder}").If("to sync it"),
		),
	})
	PrivateEdit = define("private_edit", Message{
		Text:   "your edit was not sent, because an ignore rule matches the file and someone else may have put it there",
		Advice: "to keep it private, add a rule to .lockstep/ignore, then pause and resume the folder; to send it, the folder's owner must exempt it from the rule",
	})
	// These are causes on a guest.
	GuestMayNotChange = define("guest_may_not_change", Message{
		Text: "it was not sent, because a guest cannot change symlinks, ignore files, Git directories or files " +
			"named HEAD, pair a file with a database's journal, or move a directory that has an ignore file, " +
			"a hook such as .vscode, or a database's journal",
		Advice: "if you created it, move it out of the folder, or add a rule to .lockstep/ignore and then pause and resume the folder; " +
			"otherwise put it back as it was",
		Actions: do(action.Shell("lockstep history cat %s:PATH@head", "{folder}").If("to print the owner's version")),
	})
	HookNotAllowed = define("hook_not_allowed", Message{
		Text: "it was not sent, because it is a hook or setting that could run programs on the owner's machines",
		Advice: "to keep it here only, add it to .lockstep/ignore, then pause and resume the folder; to sync it, " +
			"ask the owner to end the share and invite you again with hooks allowed, " +
			"and accept that into the same directory as a trusted share",
		Actions: do(action.TerminalAdvice("the flags for that are --allow-hooks and --trust")),
	})
	NamedLikeSidecar = define("named_like_sidecar", Message{
		Text:   "it was not sent, because SQLite would take a file with this name for part of a database",
		Advice: "rename it, for example by adding .txt",
	})
	ExceedsQuota = define("exceeds_quota", Message{
		Text:   "the change was not sent, because it does not fit in what is left of your quota",
		Advice: "ask the folder's owner to raise the quota",
	})
	OwnerRefused = define("owner_refused", Message{
		Text: "the owner's machine has refused the change, which stays here and will be tried again",
		Advice: "ask the folder's owner whether your quota is large enough; if the file was taken back by undoing a move, " +
			"move your version out of the folder to keep it",
	})
	InLocalRepository = define("in_local_repository", Message{
		Text:   "the owner's change was not applied, because it is inside a Git directory on this machine",
		Advice: "move that repository out of the folder",
	})
)

// Causes of a deliberate difference between the disk and the head revision.
var (
	MassDelete = define3("mass_delete", folder, count, total, Message{
		Text:    "{count} of {total} files were deleted at once, so the deletions need approval",
		Actions: restoreOrDelete,
	})
	DeletionHeld = define("deletion_held", Message{
		Text:    "its deletion is held for approval",
		Actions: do(action.Revert("{folder}").If("to bring it back"), action.Approve("{folder}").If("to delete it everywhere")),
	})
	CreatedLocally = define("created_locally", Message{
		Text:    "it was created on this receive-only machine",
		Actions: do(action.Revert("{folder}").If("to move it to .lockstep/reverted, and in a folder of your own also into history")),
	})
	ChangedLocally = define("changed_locally", Message{
		Text:    "it was changed on this receive-only machine",
		Actions: undoLocally,
	})
	DeletedLocally = define("deleted_locally", Message{
		Text:    "it was deleted on this receive-only machine",
		Actions: undoLocally,
	})
	ContainsLocalFiles = define("contains_local_files", Message{
		Text:    "it was deleted on another machine but contains files created on this receive-only machine",
		Actions: undoLocally,
	})
	EmptyAfterPowerLoss = define("empty_after_power_loss", Message{
		Text:    "it has been empty since a power loss",
		Advice:  "save it again",
		Actions: sendOrRestore,
	})
	ZerosAfterPowerLoss = define("zeros_after_power_loss", Message{
		Text:    "a power loss may have left it partly written",
		Advice:  "save it again",
		Actions: sendOrRestore,
	})
)

// Causes of a delay that normally ends without action from the user.
var (
	TransactionFailed = define2("transaction_failed", path, text("file"), Message{
		Text:   "a failed transaction keeps {path} from syncing, and edits there will move to .lockstep/reverted",
		Advice: "stop the processes that have {file} open",
	})
	// path: the Git directory.
	GitCheckFailed = define2("git_check_failed", path, cause, Message{
		Text: "concurrent changes to the Git repository {path} cannot be merged yet: {cause}",
	})
	EditedOnBothSides = define("edited_on_both_sides", Message{
		Text: "it was changed on more than one machine, so it stays as it is on each until enough machines are back",
	})
	ByFormerMachine = define("by_former_machine", Message{
		Text: "it was changed by a machine that has been removed or replaced, so it stays as it is until enough machines are back",
	})
	InGitDirectory = define("in_git_directory", Message{
		Text: "another machine has changed this Git directory, which is updated when enough machines are back",
	})
	InGitWorkTree      = define("in_git_work_tree", Message{Text: gitWorkTreeWaits})
	AwaitingPull       = define("awaiting_pull", Message{Text: "it is about to be updated"})
	ChangedDuringPull  = define("changed_during_pull", Message{Text: "it was changed locally during the update"})
	DirectoryNotEmpty  = define("directory_not_empty", Message{Text: "the directory is not empty"})
	FileBusy           = define("file_busy", Message{Text: "a program has it open for writing"})
	ContentUnavailable = define("content_unavailable", Message{Text: "no online machine has its content"})
	// IgnoreFileUnavailable replaces ContentUnavailable for an ignore file.
	IgnoreFileUnavailable = worded("ignore_file_unavailable", SeverityNotice)
)

// Causes of an ignored path.
var (
	PathWithheld = define("path_withheld", Message{
		Text: "it is not installed on this machine, because " + CouldDoHarm,
	})
	NameWithheld = define("name_withheld", Message{
		Text:   "it was not sent, because a person has stored something under this name that machines do not install",
		Advice: "rename yours or theirs; to keep yours here only, add it to .lockstep/ignore, then pause and resume the folder",
	})
	IgnoredLocally = define("ignored_locally", Message{
		Text: "a rule in .lockstep/ignore matches it, so this machine neither sends nor receives it",
	})
	PathStranded = define2("path_stranded", path, text("setting"), Message{
		Text:    "it is excluded on this machine by {setting}, so what is saved there does not sync",
		Actions: do(action.KeepPath("{folder}", "{path}").If("to sync it")),
	})
)

// The state of one path, as reported by "why".
var (
	PathOnPeer = define3("path_on_peer", path, nodes, text("why"), Message{
		Text: "{path} is not synced on {nodes}: {why:worded}",
	})
	PathUnconfirmed = define1("path_unconfirmed", cause, Message{Text: "it may differ elsewhere because {cause}"})
	PathOpen        = define("path_open", Message{
		Text:   "a program has it open for writing",
		Advice: "it is committed once it is closed, or has not changed for 2 s (a minute if the file is new)",
	})
	PathSettling = define("path_settling", Message{Text: "it was changed locally and will be committed once writes stop"})
)
