package action

import (
	"strings"
	"time"
)

// Views of this machine.
var (
	ShowStatus    = declareView("status", "Home", "status", nil)
	ShowSpace     = declareView("space", "Space", "status --space", nil)
	Diagnose      = declareView("doctor", "Diagnostics", "doctor", nil)
	ShowConflicts = declareView("conflicts", "Conflicts", "conflicts", nil)
	ShowConflict  = declareView("conflicts/show", "Conflicts", "conflicts show {folder}#{#number}", nil)
)

// ChangeSetting follows an error that names a setting of this machine.
var ChangeSetting = TerminalAdvice("change it with `lockstep config set KEY VALUE` or `lockstep config unset KEY`")

// ShowLog shows the history of a target that is written as FOLDER or FOLDER:PATH.
func ShowLog(target string) Action {
	folder, path, _ := strings.Cut(target, ":")
	if path == "" {
		return ShowHistory(folder)
	}
	return ShowPathHistory(folder, path)
}

// Actions on history.
var (
	ShowFiles       = declareView("list", "Files", "ls {target.folder}", nil)
	ShowSizes       = declareView("list", "Files by size", "ls {target.folder} -R", Args{"recursive": true})
	ShowDeleted     = declareView("list", "Deleted", "ls {target.folder} --deleted -R", Args{"deleted": true, "recursive": true})
	ShowHistory     = declareView("log", "History", "log {target.folder}", nil)
	ShowPathHistory = declareView("log", "History", "log {target.folder}:{target.rel=PATH}", nil)
	ShowTags        = declareView("tags", "History", "history tags {folder}", nil)
	ShowCheckpoints = declareView("checkpoints", "Checkpoints", "history checkpoints", nil)
	ShowPurges      = declareView("purges", "History", "history purge {folder} --list", nil)

	RollBack     = declare("rollback", "Review rollback", "rollback {target.folder}@{rev=REVISION}", nil)
	RollBackPath = declare("rollback", "Review rollback", "rollback {target.folder}:{target.rel=PATH}@{rev=REVISION}", nil)
	Undo         = declare("undo", "Undo…", "undo {target.folder}@{rev=REVISION}", nil)
	UndoPath     = declare("undo", "Undo…", "undo {target.folder}:{target.rel=PATH}@{rev=REVISION}", nil)
	Tag          = declare("tag", "Tag", "history tag {name} {target.folder}@{rev=REVISION}", nil)
	Verify       = declare("verify", "Check and repair…", "history verify", nil)
	Repair       = declare("verify", "Check and repair…", "history verify --repair", Args{"repair": true})
	AcceptLoss   = declare("gc", "Give them up…", "history gc --accept-loss", Args{"accept_loss": true})
	FreeSpaceNow = declare("gc", "Free the space now…", "history gc --now", Args{"now": true})

	DeleteTag       = declare("tag", "Delete the tag", "history tag {name} {target.folder} --delete", Args{"remove": true})
	PreviewRollback = declareView("rollback", "Review rollback", "rollback {target.folder}@{rev=REVISION} --dry-run", Args{"dry_run": true})
)

// Actions on folders.
var (
	ShowFolders        = declareView("folders", "Home", "folder ls", nil)
	ShowRemovedFolders = declareView("folders/removed", "Activity", "folder ls --removed", nil)
	ShowPath           = declareView("why", "Show in Files", "why {target.folder}:{target.rel=PATH}", nil)
	EditIgnoreRules    = declareView("ignored", "Edit ignore rules", "status {folder} --ignored", nil)

	AddFolder = declare("folder/add", "Add folder…", "folder add {path}", nil)
	// SyncHere takes the directory first, and then the folder's name.
	SyncHere         = declare("folder/add", "Sync here…", "folder add {path} --name {name=FOLDER}", nil)
	RemoveFolder     = declare("folder/rm", "Remove folder…", "folder rm {name=FOLDER}", nil)
	RemoveEverywhere = declare("folder/rm", "Remove everywhere…", "folder rm {name=FOLDER} --everywhere", Args{"everywhere": true})
	RestoreFolder    = declare("folder/restore", "Restore the folder…", "folder restore {name=FOLDER}", nil)
	MoveFolder       = declare("folder/move", "Locate folder", "folder move {name=FOLDER} {path=NEWPATH}", nil)
	Approve          = declare("folder/allow", "Review and approve", "folder allow {name=FOLDER}", nil)
	Revert           = declare("folder/revert", "Revert", "folder revert {name=FOLDER}", nil)
	ResumeAll        = declare("folder/pause", "Resume…", "resume", nil)
	ResumeFolder     = declare("folder/pause", "Resume", "folder resume {name=FOLDER}", nil)
	ForgetIgnored    = declare("folder/forget-ignored", "Stop syncing ignored files…", "folder forget {folder} --ignored", nil)
	KeepPrivate      = declare("folder/unignored", "Keep private…", "folder unignored {target.folder} --keep-private", Args{"decision": "keep_private"})
	SendUnignored    = declare("folder/unignored", "Send…", "folder unignored {target.folder} --send", Args{"decision": "send"})
	KeepPath         = declare("folder/keep", "Keep on this machine…", "folder keep {target.folder}:{target.rel=PATH}", nil)

	SetCopies  = declare("folder/set", "Change the copies…", "folder set {name=FOLDER} copies={set.copies=NUMBER}", nil)
	SetHistory = declare("folder/set", "Change what is stored here…", "folder set {name=FOLDER} history={set.history}", nil)
	// LeaveHistory has both settings, because each alone would be refused.
	LeaveHistory   = declare("folder/set", "Change what is stored here…", "folder set {name=FOLDER} history=thin copies={set.copies=NUMBER}", Args{"set.history": "thin"})
	SetMode        = declare("folder/set", "Change the direction…", "folder set {name=FOLDER} mode={set.mode}", nil)
	SetOnly        = declare("folder/set", "Choose what syncs here…", "folder set {name=FOLDER} only={set.only=PATTERNS}", nil)
	SetRetention   = declare("folder/set", "Change how long history is kept…", "folder set {name=FOLDER} retention={set.retention=POLICY}", nil)
	SetPermissions = declare("folder/set", "Change the permissions…", "folder set {name=FOLDER} permissions={set.permissions}", nil)
)

// Actions on machines.
var (
	ShowMachines = declareView("nodes", "Machines", "machine ls", nil)
	ShowInvites  = declareView("invite/ls", "Machines", "invite ls", nil)

	Invite          = declare("invite", "Invite a machine", "invite", Args{"role": "auto", "ttl_ns": time.Hour})
	JoinAgain       = declare("join", "Join again…", "machine join {token}", nil)
	Leave           = declare("leave", "Leave…", "machine leave", nil)
	LeaveAnyway     = declare("leave", "Leave…", "machine leave --force", Args{"force": true})
	RemoveMachine   = declare("node/rm", "Remove the machine…", "machine rm {name}", nil)
	RemoveAnyway    = declare("node/rm", "Remove the machine…", "machine rm {name} --force", Args{"force": true})
	MakeServer      = declare("node/set", "Make it a server…", "machine set {name} server=true", Args{"server": "true"})
	UnmakeServer    = declare("node/set", "Stop using it as a server…", "machine set {name} server=false", Args{"server": "false"})
	LetVote         = declare("node/set", "Settings of the machine…", "machine set {name} vote=auto", Args{"vote": "auto"})
	SetAddress      = declare("node/set", "Settings of the machine…", "machine set {name} address=HOST:PORT", nil)
	Rejoin          = declare("rejoin", "Rejoin…", "machine rejoin", nil)
	RejoinAsNew     = declare("rejoin", "Join as a new machine", "machine rejoin --name {name}", nil)
	TakeOver        = declare("rejoin", "Replace the original", "machine rejoin --take-over", Args{"take_over": true})
	ResumeUncopied  = declare("rejoin", "It was never copied", "machine rejoin --resume", Args{"resume": true})
	FollowOthers    = declare("rejoin", "Rejoin…", "recover --continue-with others", nil)
	FinishUpgrade   = declare("upgrade/finish", "Finish the upgrade…", "machine upgrade finish", nil)
	Recover         = declare("recover", "Carry on…", "recover", nil)
	LockOutOthers   = declare("recover", "Lock out the others…", "recover --i-know-the-others-are-gone --remove-others", Args{"remove_others": true})
	DeclareRestored = declare("recover/restored", "I have restored this server…", "recover --restored", nil)
)

// Actions on shares, people and their devices.
var (
	ShowShares  = declareView("shares", "Sharing", "share ls {folder}", nil)
	ShowDevices = declareView("devices", "Machines", "device ls", nil)
	ShowPeople  = declareView("people", "People", "person ls", nil)
	ShowSite    = declareView("public/status", "Machines", "public status", nil)

	AddShare             = declare("share/add", "Sharing", "share add {folder} {name}", nil)
	ResumeShare          = declare("share/set", "Resume…", "share set {folder} {name} --resume", Args{"resume": true})
	SetQuota             = declare("share/set", "Sharing", "share set {folder} {name} --quota {#quota=SIZE}", nil)
	RevokeShare          = declare("share/rm", "Revoke…", "share rm {folder} {name}", nil)
	AcceptShare          = declare("share/accept", "Accept a share…", "share accept {token} {path}", nil)
	AddDeviceFor         = declare("device/add", "New code…", "device add {name} --person {person}", nil)
	RevokeDevice         = declare("device/rm", "Revoke…", "device rm {name}", nil)
	ReportLost           = declare("device/rm", "Remove…", "device rm {name} --lost", Args{"lost": true})
	AddOwner             = declare("person/add", "Add the person…", "person add {name} --own {own=FOLDER}", nil)
	TakeFolder           = declare("person/set", "Go to People", "person set {name} --remove {remove=FOLDER}", nil)
	RemovePerson         = declare("person/rm", "Remove the person…", "person rm {name}", nil)
	ServeLinks           = declare("public/on", "Set up links…", "public on {host}", nil)
	ServeAtHome          = declare("public/on", "Only on my home network…", "public on --lan", Args{"lan": true})
	ServeWithCertificate = declare("public/on", "Set up links…", "public on {host} --cert FILE --key FILE", nil)
	StopServing          = declare("public/off", "Turn off links", "public off", nil)
)

// Actions on backups.
var (
	ShowBackups  = declareView("status", "Backup", "backup ls", nil).onPage("backup")
	AddBackup    = declare("remote/add", "Add a backup", "backup add {name} {url=LOCATION}", nil)
	RemoveBackup = declare("remote/rm", "Remove the backup…", "backup rm {name}", nil)
	// AddBackupAgain is for one that is listed already, and whose row on the page has its settings.
	AddBackupAgain = declare("remote/add", "Go to Backup", "backup add {name} {url=LOCATION}", nil).onPage("backup")
)
