package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

var mountMessages = table{
	reason.MountStale: {
		text: "its process has ended, so {path:plain} cannot be used",
		hint: "mount the folder again, or clean up with `lockstep unmount {path:plain}`",
	},
	reason.MountUnsaved: {
		text: "{count} files that were written through a mount of {folder:quoted} may not have been saved, and are kept in {path:plain}",
		one:  "1 file that was written through a mount of {folder:quoted} may not have been saved, and is kept in {path:plain}",
		hint: "a program may not have finished writing, so compare before you copy anything back into the folder; then delete what was kept",
	},
	reason.MountIgnored: {
		text: "{count} files were not saved because {folder:quoted} ignores them, and are kept in {path:plain}",
		one:  "1 file was not saved because {folder:quoted} ignores it, and is kept in {path:plain}",
		hint: "move what you need out of that directory, and then delete it",
	},
	reason.MountDisconnected:  {text: "it could not reach the daemon"},
	reason.MountRequestFailed: {text: "a request has failed: {detail:worded}"},
	reason.MountNotSaved: {
		text: "{path} was not saved, and its data is kept in {detail}: {cause}",
		hint: "copy that file back into the folder, and then delete it",
	},
	reason.MountIncomplete: {
		text: "a change to {path} in a mount of {folder:quoted} is waiting for the rest of that file: {cause}",
		hint: "keep the folder mounted, and the file is saved once it can be downloaded; " +
			"to give up the change, delete {detail}, which has only the changed parts",
	},
	reason.MountWriteLost: {
		text: "a change that a program made to {path} in a mount of {folder:quoted} was lost: {cause}",
		hint: "check that file and make the change again; then mount the folder again to clear this message",
	},
}
