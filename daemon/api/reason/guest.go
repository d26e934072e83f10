package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// States of a folder that someone else shares. Nodes has the owner's machine.
var (
	InSyncWithOwner = define2("in_sync_with_owner", nodes, revision, Message{
		Text: "in sync with {nodes} at revision {revision}",
	})
	AwaitingOwner    = define1("awaiting_owner", node, Message{Text: "checking {node} for changes"})
	OwnerUnreachable = define2("owner_unreachable", nodes, at, Message{
		Text: "{nodes} cannot be reached (last contact {time:date})",
	})
	OwnerUnavailable = define1("owner_unavailable", nodes, Message{
		Text: "{nodes} cannot take changes until more of the owner's machines are online, " +
			"or the owner resumes the folder",
	})
	OwnerOutOfSpace = define2("owner_out_of_space", unworded(folder), unworded(node), Message{
		Text:   "the owner's machine is out of disk space",
		Advice: "ask the owner to free some space; your changes stay on this machine and are then sent automatically",
	})
	NoRoomForShare = define("no_room_for_share", Message{
		Text:    "the owner's changes are not received because the disk with Lockstep's home directory is nearly full",
		Advice:  "free some space and syncing will resume",
		Actions: do(LowerReserve),
	})
	ReadOnlyShareChanges = define2("read_only_share_changes", folder, count, Message{
		Text:     "{count} local changes are not sent because the share is read-only",
		Singular: "1 local change is not sent because the share is read-only",
		Advice:   "ask the owner for write access",
		Actions:  undoLocally,
	})
	NotRestorable = define1("not_restorable", path, Message{
		Text:    "{path} is withheld, because " + CouldDoHarm,
		Actions: do(action.TerminalAdvice("`lockstep history cat` shows a file's content or a symlink's target")),
	})
	SharesLeftOut = define1("shares_left_out", list("failures"), Message{
		Text:    "some shared folders are left out: {failures:worded}",
		Actions: do(action.TerminalAdvice("name one in the command to ask it without a time limit")),
	})
	OwnerIncompatible = define1("owner_incompatible", nodes, Message{
		Text:   "{nodes} and this machine have versions of Lockstep that cannot share folders",
		Advice: "upgrade both; the files stay on this machine",
	})
	OwnerRevoked = define2("owner_revoked", folder, nodes, Message{
		Text:    "{nodes} no longer shares this folder",
		Advice:  "the files stay on this machine",
		Actions: do(action.RemoveFolder("{folder}").If("to remove the folder from the list")),
	})
	OwnerShareExpired = define1("owner_share_expired", nodes, Message{
		Text:   "the share from {nodes} has expired",
		Advice: "the files stay on this machine, and syncing resumes if the owner extends the share",
	})
	OwnerSuspended = define("owner_suspended", Message{
		Text:     "{nodes} has suspended this share",
		Advice:   "the files stay on this machine, and syncing resumes when the owner resumes the share",
		SetLater: []string{"nodes"},
	})
	OwnerRefuses = define2("owner_refuses", folder, nodes, Message{
		Text:    "{nodes} no longer accepts this machine",
		Advice:  "the files stay on this machine; to go on, ask the owner for a new invitation",
		Actions: do(action.RemoveFolder("{folder}").If("before you accept it")),
	})
	OwnerKeepsDiverging = define1("owner_keeps_diverging", nodes, Message{
		Text:   "the history on {nodes} has been replaced more than once",
		Advice: "the files stay on this machine, and are compared with it again within about an hour",
	})
	OwnerSentInvalid = define2("owner_sent_invalid", folder, nodes, Message{
		Text:    "{nodes} sent changes that are not valid, so they were not applied",
		Advice:  "the files stay on this machine; tell the owner",
		Actions: do(action.RemoveFolder("{folder}").If("to give up the share")),
	})
)

// Conditions of the process that syncs a folder that someone else shares.
var (
	ShareProcessFailed = define1("share_process_failed", text("error"), Message{
		Text:   "the process that syncs this shared folder has failed: {error:worded}",
		Advice: "it is restarted automatically, and your files are not affected",
	})
	ShareUnresponsive = define("share_unresponsive", Message{
		Text:   "the process that syncs this shared folder does not answer",
		Advice: "it is restarted automatically if that continues",
	})
	ShareHidesFolder = define1("share_hides_folder", folder, Message{
		Text:    "your cluster's folder {folder:quoted} cannot be used on this machine, because a shared folder has that name here",
		Advice:  "if you need it, remove the shared folder, and accept a new invitation under another name",
		Actions: do(action.RemoveFolder("{folder}")),
	})
)

// CouldDoHarm says why a guest withholds some of the owner's files, and a member some of a person's.
const CouldDoHarm = "other people's symlinks, Git directories, hooks, settings and database journals could do harm here"
