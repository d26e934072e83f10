package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// acceptedMessages has the wording for accepting, running and giving up a share.
var acceptedMessages = table{
	reason.ShareProcessFailed: {
		text: "the process that syncs this shared folder has failed: {detail:worded}",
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
}
