package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// pathMessages describes the state of one path, and why it is blocked, held or ignored.
var pathMessages = table{
	reason.NeverSynced:  {text: "{detail}"},
	reason.ScanFailed:   {text: "{detail}"},
	reason.Inaccessible: {text: "it cannot be read"},
	reason.ReadFailed:   {text: "it cannot be read: {detail}"},
	reason.WriteFailed:  {text: "it cannot be written: {detail}"},
	reason.StageFailed:  {text: "it cannot be staged: {detail}"},
	reason.NotOwner: {
		text: "its permissions cannot be changed because it belongs to another user",
		hint: "have its owner run `chmod {detail}` on it, or chown it to the daemon's user",
	},
	reason.ParentMode: {
		text: "it cannot be read because the directory {path} has mode {detail}",
		hint: "run `chmod u+rwx` on that directory, on this machine or another",
	},
	reason.ParentBlocked:    {text: "the parent directory {path} is blocked: {cause}"},
	reason.ChildBlocked:     {text: "the directory cannot be removed because it contains {path}: {cause}"},
	reason.GitLocked:        {text: "the Git lock file {path} exists; finish the git command, or delete the lock file if none is running"},
	reason.SpecialFileInWay: {text: "a special file is in the way"},
	reason.IgnoredFilesInWay: {
		text: "a directory that contains ignored files is in the way",
		hint: "move or delete them",
	},
	reason.IgnoredPathInWay: {
		text: "the folder's version is waiting, because you have something ignored under that name; yours was neither sent nor changed",
		hint: "move yours away to receive it, or keep yours by running `lockstep folder forget --ignored` on a machine that has the other",
	},
	reason.RenameExposesIgnored: {
		text: "it has not been renamed here, because {path} would no longer be ignored and would be sent",
		hint: "add a rule for its new path to .lockstepignore or .lockstep/ignore, or move it away",
	},
	reason.RulesExposeIgnored: {
		text: "someone else's change to the ignore rules has not been applied here, because {path} would no longer be ignored and would be sent",
		hint: "to keep it private, add a rule to .lockstep/ignore, then pause and resume the folder; to send it, move it out of the folder and back once the rules have changed",
	},
	reason.PrivateEdit: {
		text: "your edit was not sent, because an ignore rule matches the file and someone else may have put it there",
		hint: "to keep it private, add a rule to .lockstep/ignore, then pause and resume the folder; to send it, the folder's owner must exempt it from the rule",
	},
	reason.GuestMayNotChange: {
		text: "it was not sent, because a guest cannot change symlinks, ignore files, Git directories or files " +
			"named HEAD, pair a file with a database's journal, or move a directory that has an ignore file, " +
			"a hook such as .vscode, or a database's journal",
		hint: "if you created it, move it out of the folder, or add a rule to .lockstep/ignore and then pause and resume the folder; otherwise put it back as it was (`lockstep history cat {folder}:PATH` prints the owner's version)",
	},
	reason.HookNotAllowed: {
		text: "it was not sent, because it is a hook or setting that could run programs on the owner's machines",
		hint: "to keep it here only, add it to .lockstep/ignore, then pause and resume the folder; " +
			"to sync it, ask the owner to end the share and invite you again with --allow-hooks, and accept that into the same directory with --trust",
	},
	reason.NamedLikeSidecar: {
		text: "it was not sent, because SQLite would take a file with this name for part of a database",
		hint: "rename it, for example by adding .txt",
	},
	reason.ExceedsQuota: {
		text: "the change was not sent, because it does not fit in what is left of your quota",
		hint: "ask the folder's owner to raise the quota",
	},
	reason.OwnerRefused: {
		text: "the owner's machine has refused the change, which stays here and will be tried again",
		hint: "ask the folder's owner whether your quota is large enough",
	},
	reason.InLocalRepository: {
		text: "the owner's change was not applied, because it is inside a Git directory on this machine",
		hint: "move that repository out of the folder",
	},
	reason.ExcludedFilesInWay: {
		text: "files that this machine's \"only\" setting or .lockstep/ignore leaves out are in the way",
		hint: "move or delete them",
	},
	reason.NameCollision:      {text: "this filesystem cannot distinguish its name from {path}"},
	reason.NameUnsupported:    {text: "this filesystem cannot store the name ({detail}); rename it on another machine"},
	reason.SymlinkUnsupported: {text: "this filesystem cannot store symlinks; exclude it here with the folder's `only` setting"},
	reason.Rejected:           {text: "the cluster rejected the change: {detail}"},
	reason.IgnoreFileBlocked:  {text: "it is no longer tracked, but the ignore file {path} that covers it is blocked: {cause}"},

	reason.MassDelete: {
		text: "{count} of {total} files were deleted at once, so the deletions are held for approval",
		hint: "commit them with `lockstep folder allow {folder}`, or restore the files with `lockstep folder revert {folder}`",
	},
	reason.DeletionHeld: {
		text: "its deletion is held for approval",
		hint: "commit it with `lockstep folder allow {folder}`, or restore it with `lockstep folder revert {folder}`",
	},
	reason.CreatedLocally: {
		text: "it was created on this receive-only machine",
		hint: "`lockstep folder revert {folder}` moves it to .lockstep/reverted",
	},
	reason.ChangedLocally: {
		text: "it was changed on this receive-only machine",
		hint: "`lockstep folder revert {folder}` restores the committed version",
	},
	reason.DeletedLocally: {
		text: "it was deleted on this receive-only machine",
		hint: "`lockstep folder revert {folder}` restores the committed version",
	},
	reason.ContainsLocalFiles: {
		text: "it was deleted on another machine but contains files created on this receive-only machine",
		hint: "`lockstep folder revert {folder}` restores the committed version",
	},
	reason.SendOnly: {text: "the incoming change is not applied because this machine is send-only"},
	reason.EmptyAfterPowerLoss: {
		text: "it has been empty since a power loss",
		hint: "save it again, commit it as it is with `lockstep folder allow {folder}`, or restore the committed version with `lockstep folder revert {folder}`",
	},
	reason.ZerosAfterPowerLoss: {
		text: "a power loss may have left it partly written",
		hint: "save it again, commit it as it is with `lockstep folder allow {folder}`, or restore the committed version with `lockstep folder revert {folder}`",
	},

	reason.TransactionFailed: {
		text: "a failed transaction keeps {path} from syncing, and edits there will move to .lockstep/reverted",
		hint: "stop the processes that have {detail} open",
	},

	reason.InTransaction:           {text: "it is part of an open transaction"},
	reason.AwaitingCommit:          {text: "a change to it is waiting to be committed"},
	reason.GitCheckFailed:          {text: "concurrent changes to the Git repository {path} cannot be merged yet: {cause}"},
	reason.EditedOnBothSides:       {text: "it was changed on more than one machine, so it stays as it is on each until enough machines are back"},
	reason.ByFormerMachine:         {text: "it was changed by a machine that has been removed or replaced, so it stays as it is until enough machines are back"},
	reason.InGitDirectory:          {text: "another machine has changed this Git directory, which is updated when enough machines are back"},
	reason.InGitWorkTree:           {text: gitWorkTreeWaits},
	reason.AwaitingPull:            {text: "it is about to be updated"},
	reason.ChangedDuringPull:       {text: "it was changed locally during the update"},
	reason.DirectoryNotEmpty:       {text: "the directory is not empty"},
	reason.FileBusy:                {text: "a program has it open for writing"},
	reason.ContentUnavailable:      {text: "no online machine has its content"},
	reason.IgnoreFileUnavailable:   {text: "no online machine has this ignore file, so new files in and below its directory are not committed yet"},
	reason.IgnoreUpdateUnavailable: {text: "no online machine has the new version of this ignore file, so the previous rules still apply"},

	reason.IgnoreRule:        {text: "it matches the rule {detail}"},
	reason.IgnoreFileInvalid: {text: "the ignore file {path} cannot be used: {detail}"},
	reason.IgnoredLocally:    {text: "a rule in .lockstep/ignore matches it, so this machine neither sends nor receives it"},
	reason.PathWithheld: {
		text: "it is not installed on this machine, because symlinks, Git directories, " +
			"hooks and database journals from the folder's owner could do harm here",
	},
	reason.OnlyIgnoredContents: {text: "it contains only ignored files"},
	reason.Excluded:            {text: "it is excluded on this machine by {detail}"},
	reason.PathStranded: {
		text: "it is excluded on this machine by {detail}, so what is saved there does not sync",
		hint: "to sync it, run `lockstep folder keep {folder}:{path}`",
	},

	reason.PathInSync:      {text: "in sync"},
	reason.PathCurrent:     {text: "in sync at revision {revision}, committed by {nodes}"},
	reason.PathDeleted:     {text: "deleted in revision {revision} by {nodes}"},
	reason.PathHere:        {text: "this machine has revision {revision}, committed by {nodes}"},
	reason.PathUnchanged:   {text: "it has no pending changes on this machine"},
	reason.PathOnPeer:      {text: "{path} is not synced on {nodes}: {detail:worded}"},
	reason.PathUnconfirmed: {text: "it may differ elsewhere because {cause}"},
	reason.PathUnknown:     {text: "it exists neither on this machine nor in the folder's history"},
	reason.PathOpen: {
		text: "a program has it open for writing",
		hint: "it is committed once it is closed, or has not changed for 2 s (a minute if the file is new)",
	},
	reason.PathSettling:  {text: "it was changed locally and will be committed once writes stop"},
	reason.PathHashing:   {text: "it was changed locally and is being read"},
	reason.PathHashed:    {text: "it was changed locally and is about to be committed"},
	reason.PathQueued:    {text: "the change is queued"},
	reason.PathMissing:   {text: "waiting for content stored on {nodes}"},
	reason.PathReceiving: {text: "receiving revision {revision}, committed by {nodes}"},
	reason.PathDeleting:  {text: "applying the deletion from revision {revision}, committed by {nodes}"},
	reason.PathStaging:   {text: "writing revision {revision}, committed by {nodes}"},
	reason.PathStaged:    {text: "revision {revision}, committed by {nodes}, is about to be moved into place"},
	reason.PathIgnored:   {text: "ignored: {cause}"},
	reason.PathBlocked:   {text: "blocked: {cause}"},
	reason.Elapsed:       {text: "this started {seconds} ago"},
}

// gitWorkTreeWaits is shown both on the machine that ran Git and on the others.
const gitWorkTreeWaits = "a Git commit or branch switch was made on one machine, so the repository and any " +
	"working files that have not synced yet wait until enough machines are back"
