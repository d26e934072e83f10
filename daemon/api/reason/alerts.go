package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

const ifUnintended = "if that was not intended"

// Actions that several alerts have.
var (
	// FindInCheckpoints is for history that another machine has erased.
	FindInCheckpoints = action.ShowCheckpoints().If(ifUnintended + ", and before the checkpoints expire").At("on the machines that store history")
	rollBackRewrite   = action.RollBack("{folder}", "{revision}").If("to bring the files back")
	// findOutsideRollback covers a mass rewrite during which files arrived, so that no one revision has them all.
	findOutsideRollback = action.ShowHistory("{folder}").If("if a file is still missing")
	storeOnTwoMachines  = action.SetCopies("{folder}", "2").If("to always store it on two machines that both sync it")
	revokeAddedShare    = action.RevokeShare("{folder}", "{share}").If("to revoke it")
)

// Alerts. Time is when the action happened. Nodes names the machine that took it, if that is known.
// One with SeverityDanger is urgent, unless this machine asked for the action or it has been undone.
var (
	// revision: the last one before.
	FilesRewritten = define4("files_rewritten", folder, count, total, revision, Message{
		Topic:   TopicRewrite,
		Text:    "{author} rewrote or renamed {count} of the {total} files that were in {folder} at revision {revision}, starting {when}",
		Advice:  ifUnintended + ", stop that machine",
		Actions: do(rollBackRewrite),
	})
	// as FilesRewritten
	GuestDeletedFiles = define4("guest_deleted_files", folder, count, total, revision, Message{
		Topic:   TopicRewrite,
		Text:    "{author} deleted or changed {count} of the {total} files that were in {folder} at revision {revision}, starting {when}",
		Advice:  ifUnintended + ", revoke its access",
		Actions: do(rollBackRewrite, findOutsideRollback),
	})
	// as FilesRewritten
	MountDeletedFiles = define4("mount_deleted_files", folder, count, total, revision, Message{
		Topic:   TopicRewrite,
		Text:    "{author} deleted or changed {count} of the {total} files that were in {folder} at revision {revision}, through a mount, starting {when}",
		Advice:  ifUnintended + ", stop the program that does it",
		Actions: do(rollBackRewrite, findOutsideRollback),
	})
	// path: the first. count: above 1 if there are others.
	HistoryPurged = define2("history_purged", path, unworded(count), Message{
		Text:     "{author} purged {path} and other paths from the history of {folder} {when}",
		Singular: "{author} purged {path} from the history of {folder} {when}",
		Actions:  do(FindInCheckpoints),
	})
	// OwnFolderPurged replaces HistoryPurged on a machine that must not show the folder's paths.
	OwnFolderPurged = define("own_folder_purged", Message{
		Text:    "{author} purged files from the history of the private folder {folder} {when}",
		Actions: do(FindInCheckpoints),
	})
	HistoryPruned = define("history_pruned", Message{
		Severity: SeverityDanger,
		Text:     "{author} pruned revisions of {folder} that its retention policy keeps, {when}",
		Actions:  do(FindInCheckpoints),
	})
	HistoryReplaced = define("history_replaced", Message{
		Severity: SeverityDanger,
		Text:     "{author} dropped or replaced the history of {folder} {when}",
		Actions:  do(FindInCheckpoints),
	})
	HistoryDestroyed = define("history_destroyed", Message{
		Severity: SeverityDanger,
		Text:     "{author} destroyed the folder {folder} and its history {when}",
		Actions:  do(FindInCheckpoints),
	})
	TagDeleted = define2("tag_deleted", text("tag"), revision, Message{
		Text:    "{author} deleted the tag {tag:quoted} of {folder} {when}",
		Actions: do(action.Tag("{tag}", "{folder}", "{revision}").If("to put it back")),
	})
	// policy: the former policy.
	RetentionShortened = define1("retention_shortened", text("policy"), Message{
		Severity: SeverityDanger,
		Text:     "{author} shortened the retention of {folder} {when}",
		Actions: do(
			action.SetRetention("{folder}", "{policy}").If("to restore the policy"),
			action.ShowCheckpoints().If("for what was pruned"),
		),
	})
	// total: the former number.
	CopiesLowered = define2("copies_lowered", count, total, Message{
		Text:    "{author} lowered the copies of {folder} from {total} to {count} {when}",
		Actions: do(action.SetCopies("{folder}", "{total}").If("to undo that")),
	})
	LeftToServer = define1("left_to_server", text("server"), Message{
		Severity: SeverityInfo,
		Text: "the history of {folder} was left to the server {server:quoted} alone {when}, " +
			"to save space or because no other machine synced the folder",
		Actions: do(storeOnTwoMachines),
	})
	RemovedEverywhere = define2("removed_everywhere", nodes, at, Message{
		Text:    "{author} removed the folder {folder} from all machines {when}",
		Actions: do(action.RestoreFolder("{folder}").If("to bring it back")),
	})
	MachineRemoved = define1("machine_removed", text("machine"), Message{
		Severity: SeverityInfo,
		Text:     "{author} removed the machine {machine:quoted} {when}",
		Actions:  do(action.Invite().If("to add it again")),
	})
	MachineLeft = define1("machine_left", text("machine"), Message{
		Severity: SeverityInfo,
		Text:     "the machine {machine:quoted} left the cluster {when}",
	})
	RelayDropped = define1("relay_dropped", text("address"), Message{
		Text:   "{author} removed or replaced the relay at {address:quoted} {when}",
		Advice: ifUnintended + ", remove the machine that did it",
		Actions: do(
			action.Shell("lockstep relay rotate").If("then").At("on that relay, and the line that it prints on this machine"),
			action.Shell("lockstep relay web off").If("if the removed machine served links").At("on that relay"),
		),
	})
	SiteAdded = define1("site_added", text("machine"), Message{
		Text:    "the machine {machine:quoted} began to serve links {when}, although another one does",
		Advice:  "new links and logins may lead to it; if you remove it, replace those made since",
		Actions: do(action.RemoveAnyway("{machine}").If(ifUnintended)),
	})
	ServerMarked = define1("server_marked", text("machine"), Message{
		Text:    "{machine:quoted} became a server (set by {author} {when})",
		Advice:  "history may now depend on that machine alone",
		Actions: do(action.UnmakeServer("{machine}").If(ifUnintended)),
	})
	ServerUnmarked = define1("server_unmarked", text("machine"), Message{
		Text:    "{author} stopped the machine {machine:quoted} from being a server {when}",
		Actions: do(action.MakeServer("{machine}").If(ifUnintended)),
	})
	// node: the inviter. machine: the new machine's name.
	MachineJoined = define3("machine_joined", node, text("machine"), at, Message{
		Text:    "the machine {machine:quoted} joined {when}, with an invite from {author}",
		Advice:  "it can read and change every folder",
		Actions: do(action.RemoveAnyway("{machine}").If("if you do not know it")),
	})
	// node: the original.
	CopyJoined = define3("copy_joined", node, text("machine"), at, Message{
		Text:    "the machine {machine:quoted} joined without an invite, as a copy of {author}, {when}",
		Advice:  "if you did not clone {author}, someone else has its key, and you must remove both machines",
		Actions: do(action.RemoveAnyway("{machine}").If("to start with the copy")),
	})
	KeyReplaced = define2("key_replaced", text("machine"), at, Message{
		Severity: SeverityInfo,
		Text:     "the machine {machine:quoted} rejoined with a new key {when}",
		Advice:   "there is nothing to do if you have restored a machine or recovered the cluster",
		Actions:  do(action.RemoveAnyway("{machine}").If("only if that machine or a backup of it was stolen")),
	})
	// count: of revisions. revision: the newest.
	RemovedAuthor = define3("removed_author", folder, count, revision, Message{
		Text:     "{count} saves by {author} were added to {folder} after that machine had been removed, the last as revision {revision} {when}",
		Singular: "a save by {author} was added to {folder} after that machine had been removed, as revision {revision} {when}",
		Advice:   "if you do not trust that machine, take each of its saves back",
		Actions:  do(action.ShowHistory("{folder}").If("to find them"), action.Undo("{folder}", "{revision}").If("to start with the last")),
	})
	// as RemovedAuthor
	FormerIdentity = define3("former_identity", folder, count, revision, Message{
		Severity: SeverityInfo,
		Text:     "{count} saves were added to {folder} under an earlier identity of {author}, the last as revision {revision} {when}",
		Singular: "a save was added to {folder} under an earlier identity of {author}, as revision {revision} {when}",
		Advice:   "there is nothing to do if you have just restored or rejoined a machine, or recovered the cluster",
		Actions:  do(action.ShowHistory("{folder}").If("otherwise, or if that machine or a backup of it was stolen")),
	})
	FolderShared = define2("folder_shared", folder, text("share"), Message{
		Severity: SeverityInfo,
		Text:     "{author} shared the folder {folder} with {share:quoted} {when}",
		Actions:  do(revokeAddedShare),
	})
	LoginAdded = define2("login_added", folder, text("share"), Message{
		Severity: SeverityInfo,
		Text:     "{author} added the WebDAV login {share:quoted} to the folder {folder} {when}",
		Actions:  do(revokeAddedShare),
	})
	LinkAdded = define2("link_added", folder, text("share"), Message{
		Severity: SeverityInfo,
		Text:     "{maker} shared {share:quoted} from {folder} with a link {when}",
		Actions:  do(revokeAddedShare),
	})
	DeviceAdded = define1("device_added", text("device"), Message{
		Severity: SeverityInfo,
		Text:     "{maker} added the device {device:quoted} {when}",
		Actions:  do(action.RevokeDevice("{device}").If("to revoke it")),
	})
	PersonAdded = define2("person_added", folder, text("person"), Message{
		Severity: SeverityInfo,
		Text:     "{author} added the person {person:quoted} {when}, with {folder} as their own folder",
		Actions:  do(action.RemovePerson("{person}").If("to end their access")),
	})
	FolderGiven = define2("folder_given", folder, text("person"), Message{
		Severity: SeverityInfo,
		Text:     "{author} gave {person:quoted} access to the folder {folder} {when}",
		Actions:  do(action.TakeFolder("{person}", "{folder}").If("to take it away")),
	})
	// count: logins and links. share: the name of the last.
	AccessAdded = define3("access_added", folder, text("share"), count, Message{
		Severity: SeverityInfo,
		Text:     "{maker} added {count} logins or links to the folder {folder}, the last of them {share:quoted} {when}",
		Advice:   "any of them may have been used",
		Actions:  do(action.ShowShares("{folder}").If("for those that are not revoked")),
	})
	KeeperEnded = define("keeper_ended", Message{
		Text:    "{author} stopped this machine from keeping the history of {folder} {when}, although it is set to history=full",
		Actions: do(FindInCheckpoints),
	})
	// cause: the newest alert of a kind. count: those left out.
	AlertsFolded = define3("alerts_folded", unworded(folder), count, cause, Message{
		Text:     "{cause}, after {count} similar actions that are not listed",
		Singular: "{cause}, after a similar action that is not listed",
	})
	UrgentAlert = define2("urgent_alert", unworded(folder), cause, Message{Text: "urgent alert: {cause}"})
)

// Alerts about what happened when this machine gave up its history for another.
var (
	// witness: the machine or backup that had the forgotten history.
	WentBackInTime = define2("went_back_in_time", text("witness"), at, Message{
		Severity: SeverityInfo,
		Text:     "this machine was restored from an older copy, and got the newer changes back from {witness:quoted} at {time:date}",
		Advice:   "what was saved on it after the restore is kept too; if a folder no longer syncs on this machine, add it again",
	})
	RestoreSeenByApp = define2("restore_seen_by_app", text("app"), at, Message{
		Text: "this machine was restored from an older copy: at {time:date} the app {app:quoted} had seen newer files than it has",
		Advice: "desktop apps send their newer files again, and most of those become the current versions; a file that was also " +
			"changed here becomes a conflict; switch on your other machines and plug in your backups, " +
			"and end again any access that you had ended since that copy was made",
	})
	LogLost = define1("log_lost", at, Message{
		Severity: SeverityInfo,
		Text:     "at {time:date} this machine found that the end of its history was missing or damaged, and carried on without it",
		Advice:   "it takes the rest from your other machines or a backup as soon as it reaches one that has it",
	})
	// nodes: the names of their authors.
	SavesLeftOut = define1("saves_left_out", nodes, Message{
		Severity: SeverityInfo,
		Text:     "after this machine was restored, {nodes} changed files although that access had ended or the folder had been removed",
		Advice:   "nothing was deleted or overwritten; what was written remains as new files or conflict copies, which you can delete",
	})
	SavesNotBrought = define1("saves_not_brought", folder, Message{
		Text:    "this machine has changes to {folder} that it could not bring along when it joined again",
		Advice:  "they are safe in its checkpoint whose name begins with \"branch\"",
		Actions: do(action.ShowCheckpoints().If("to restore the files that you want")),
	})
	// nodes: the names of machines and shares.
	AccessNarrowed = define1("access_narrowed", nodes, Message{
		Severity: SeverityInfo,
		Text:     "when two histories met, the access of {nodes} was ended or lowered as you had chosen in one of them",
		Advice:   "there is nothing to do unless you want to give that access again",
	})
	// as AccessNarrowed
	AccessNotKept = define1("access_not_kept", nodes, Message{
		Text:   "the access that {nodes} got after this machine was restored could not be kept",
		Advice: "add or share again what you still want",
	})
	AccessInDoubt = define1("access_in_doubt", nodes, Message{
		Text:    "since two histories met, {nodes} can sync, although in one of them you had removed that machine or the one that invited it",
		Actions: do(action.RemoveAnyway().If("if someone else may have it")),
	})
	PurgeNotRepeated = define3("purge_not_repeated", folder, path, at, Message{
		Text:   "you had purged {path} from {folder} at {time:date}, but the history that this machine has taken may still have it",
		Advice: "to erase it, purge it again",
	})
)

// Values of Reason.Since. Their data is that of the alert.
var (
	SinceUndone          = define("since_undone", Message{Text: "that has since been undone"})
	SinceMachineRemoved  = define("since_machine_removed", Message{Text: "that machine has since been removed"})
	SinceOthersCommitted = define2("since_others_committed", folder, revision, Message{
		Text:   "other machines have also made changes since revision {revision}",
		Advice: ifUnintended + ", stop that machine; a rollback undoes the other machines' changes too",
		Actions: do(
			action.PreviewRollback("{folder}", "{revision}").If("to check that first"),
			rollBackRewrite, findOutsideRollback,
		),
	})
	// at: when it expires.
	SinceCheckpoint = define2("since_checkpoint", folder, at, Message{
		Text:    "this machine keeps its copy in a checkpoint until {time:date}, and then frees the space",
		Actions: do(storeOnTwoMachines),
	})
	SinceNameGone = define("since_name_gone", Message{
		Text:    "no machine has that name any more",
		Actions: do(action.ShowMachines().If("for those that are servers now")),
	})
)
