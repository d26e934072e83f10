package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// Failures of commands that add or change people and their devices.
var (
	TooManyDevices = define("too_many_devices", Message{Advice: "remove one that is no longer used"})
)

const onServer = "on the machine that stays on"

var (
	serveAtHome  = action.ServeAtHome().If("for your home network only")
	chooseServer = action.MakeServer().If("for a machine that stays on")
)

// Notices about people.
var (
	OwnFolderNotBackedUp = define1("own_folder_not_backed_up", folder, Message{
		Text:    "the folder {folder} has no backup, so its files are lost if the server is",
		Actions: do(action.AddBackup()),
	})
	OwnFolderAwaitsBackup = define1("own_folder_awaits_backup", folder, Message{
		Text: "the newest files in the folder {folder} are not in a backup yet, so they are lost if the server is",
	})
	OwnFolderNeedsServer = define1("own_folder_needs_server", folder, Message{
		Text:    "the folder {folder} is a person's own, and needs a server to store it",
		Actions: do(chooseServer),
	})
	OwnFolderUnstored = define1("own_folder_unstored", folder, Message{
		Severity: SeverityError,
		Text:     "no machine stores the folder {folder}, so its files can come only from a backup or its former server",
		Advice:   "a new server fetches what can be reached",
		Actions:  do(chooseServer),
	})
	AppFilesLost = define2("app_files_lost", folder, count, Message{
		Severity: SeverityError,
		Text:     "the server has lost {count} files in the folder {folder}, and people's apps may have the only copies",
		Singular: "the server has lost 1 file in the folder {folder}, and a person's app may have the only copy",
		Advice:   "do not delete or restore files there",
		Actions:  do(action.DeclareRestored().If("to have the apps send what is lost").Called("Have the apps send it again")),
	})
	OwnFolderIsShared = define2("own_folder_is_shared", folder, list("names"), Message{
		Text:    "the folder {folder} is not private yet, because it is still shared with {names}",
		Advice:  "end each share that should not see it",
		Actions: do(action.ShowShares("{folder}"), action.TerminalAdvice("use `lockstep share rm` for that")),
	})
	MountNameTaken = define3("mount_name_taken", folder, text("person"), path, Message{
		Text: "the apps of {person:plain} show the folder {folder} as {path}, because they already have something else with its name",
		Advice: "nothing of theirs was shared or replaced; to use the usual name, they can rename or delete what has it, " +
			"wait until their app has synced, and then rename {path}",
	})
	PersonHasNoCode = define2("person_has_no_code", text("person"), device, Message{
		Text: "there is no code for their first device yet, because none of your machines serves your files to browsers",
		Actions: do(
			action.ServeLinks().At("on the server"),
			serveAtHome.At("on the server"),
			action.AddDeviceFor("{device}", "{person}").If("then"),
		),
	})
)
