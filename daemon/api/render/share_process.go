package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// acceptedMessages has the wording for accepting, running and giving up a share.
var acceptedMessages = table{
	reason.ShareProcessFailed: {
		text: "the process that syncs this shared folder has failed: {detail}",
		hint: "it is restarted automatically, and your files are not affected",
	},
	reason.ShareUnresponsive: {
		text: "the process that syncs this shared folder does not answer",
		hint: "it is restarted automatically if that continues",
	},
	reason.ShareHidesFolder: {
		text: "your cluster's folder {folder:quoted} cannot be used on this machine, because a shared folder has that name here",
		hint: "if you need it, run `lockstep folder rm {folder}`, and accept a new invitation with another --name",
	},

	reason.ShareHasFiles: {hint: "choose a new directory, or use --yes to allow that; the invitation is still valid"},
	reason.ShareInPlace: {
		text: "that directory is already the shared folder {folder}",
		hint: "choose another directory, or run `lockstep folder rm {folder}` and accept again; your files stay, and if the invitation is for the same folder, only your own changes are sent",
	},
	reason.ShareUnsent: {hint: "see `lockstep status`, or use --force to stop anyway; your files stay either way"},
}
