package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// This file has the failures of requests that a program recognizes. Most of those without a Text get other words in
// package web/access, for people who may not know of machines and local paths.

// Failures to find something in history.
var (
	UnknownFolder = define("unknown_folder", Message{Actions: do(action.ShowFolders())})
	NotInHistory  = define("not_in_history", Message{})
	ContentPurged = define1("content_purged", folder, Message{Actions: do(action.ShowPurges("{folder}"))})
	UnknownSave   = define1("unknown_save", folder, Message{
		Advice:  "it may be queued on another machine, or another machine committed the same change first",
		Actions: do(action.ShowHistory("{folder}")),
	})
	AmbiguousTime    = define("ambiguous_time", Message{Advice: "choose one of these revisions by number"})
	PathNeverTracked = define1("path_never_tracked", folder, Message{
		Advice:  "check that path, which is shown relative to the folder's root",
		Actions: do(action.ShowFiles("{folder}")),
	})
	PathWasDeleted   = define1("path_was_deleted", text("target"), Message{Advice: "the previous version is {target:argument}"})
	PathIsGone       = define("path_is_gone", Message{})
	PathHadOtherName = define1("path_had_other_name", text("target"), Message{
		Advice: "use its earlier name, {target:argument}",
	})
)

// Failures to rewind history.
var (
	RollbackNotSent = define("rollback_not_sent", Message{
		Advice: "roll it back on a machine that sends changes to this folder",
	})
	PathObstructed     = define("path_obstructed", Message{})
	RollbackIncomplete = define("rollback_incomplete", Message{
		Advice:  "roll back the other paths individually",
		Actions: do(action.TerminalAdvice("or use `lockstep restore` to recover what is available")),
	})
	RollbackRenamed = define1("rollback_renamed", text("target"), Message{
		Advice: "roll back {target:argument} to restore it under that name",
	})
	RollbackPreviewStale = define("rollback_preview_stale", Message{
		Advice: "nothing was rolled back; preview the rollback again",
	})
	// AlreadyDone answers the repeat of a request whose first answer can no longer be found.
	AlreadyDone  = define("already_done", Message{Text: "this change has been made already"})
	NotDeleted   = define("not_deleted", Message{})
	UndoTooLarge = define("undo_too_large", Message{Advice: "undo one subdirectory at a time"})
)

// Failures of requests that change or wait for a folder.
var (
	FolderPaused = define1("folder_paused", folder, Message{Actions: do(action.ResumeFolder("{folder}"))})
	WaitTimedOut = define2("wait_timed_out", folder, cause, Message{
		Class: ClassTimeout,
		Text:  "timed out waiting for folder \"{folder}\": {cause:it}",
	})
)

// Refusals to remove a backup.
var (
	BackupHasOnlyCopy = define1("remote_has_only_copy", folder, Message{
		Advice: "add another backup first, and wait until it is up to date",
		Actions: do(
			action.SetHistory("{folder}", "full").If("to store them elsewhere").At("on a machine with enough space"),
			action.TerminalAdvice("then wait with `lockstep wait FOLDER --copies 2`; or use --force"),
		),
	})
	BackupIsOnlyCopy = define("remote_is_only_copy", Message{
		Advice: "if this server has room for the files, turn off Only copy, and try again when it has fetched them; " +
			"otherwise add another backup that is always reachable, and wait until it is up to date",
	})
)

// Failures for lack of a quorum. Their advice ends with the machines to switch on; see Error.WithVoters.
var (
	LeaveCutOff = define("leave_cut_off", Message{
		Advice:  "try again when it is in sync with them",
		Actions: do(action.TerminalAdvice("use --force to leave without telling them")),
	})
	CommitNotProposed = define("commit_not_proposed", Message{
		Class:  ClassNoQuorum,
		Advice: "nothing was changed",
		Retry:  true,
	})
	CommitUnconfirmed = define1("commit_unconfirmed", text("advice"), Message{Class: ClassNoQuorum, Advice: "{advice:plain}"})
)

// Failures that depend on this machine's place in a cluster.
var (
	AlreadyRecovered = define1("already_recovered", node, Message{
		Advice: "leave both machines on for a minute",
		Actions: do(
			action.RemoveMachine().If("if the lost machine was stolen").On("{nodes}"),
			action.LockOutOthers().If("only if {node} itself was stolen").At("here"),
		),
	})
	// NotSetUp is the answer of a daemon whose machine belongs to no cluster.
	NotSetUp = define("not_set_up", Message{
		Class:   ClassNotRunning,
		Text:    "this machine is not set up yet",
		Actions: do(action.TerminalAdvice("run `lockstep ui` or `lockstep up PATH`")),
	})
)

// Failures of requests that create, change or accept shares.
var (
	AcceptUndecided = define("accept_undecided", Message{Advice: "try again"})
	GuestNameTaken  = define("guest_name_taken", Message{Advice: "choose another name"})
	GatewayOff      = define("gateway_off", Message{
		Text:    "none of your machines serves links and WebDAV logins now",
		Actions: append(setUpSite(), action.ShowSite().If("if you have done so").At("there")),
	})
	NoTrustedSite     = define("no_trusted_site", Message{Actions: setUpSite()})
	NoUploadDirectory = define("no_upload_directory", Message{
		Advice:  "create that directory first",
		Actions: do(action.TerminalAdvice("if it exists, `lockstep why PATH` says why it does not sync")),
	})
	NoSuchDevice     = define("no_such_device", Message{Actions: do(action.ShowDevices())})
	WrongPairingCode = define("wrong_pairing_code", Message{})
	TooManyLinks     = define("too_many_links", Message{Advice: "revoke some first"})
)

func setUpSite() []action.Action {
	return do(action.ServeLinks().At("on a machine that stays on"), action.ServeAtHome().If("for your home network only"))
}
