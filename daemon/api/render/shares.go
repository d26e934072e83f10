package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// ownerMessages has the wording for the owner of a shared folder.
var ownerMessages = table{
	reason.SharesSuspended: {
		text: "{count} shares are suspended because of a recovery or a machine's removal",
		one:  "the share of {folder} with {detail:quoted} is suspended because of a recovery or a machine's removal",
		hint: "check `lockstep share ls`, and resume what you still want with `lockstep share set {folder} {detail:plain} --resume`",
	},
	reason.GuestNearQuota: {
		text: "the guest {detail:quoted} has used {bytes} of its quota of {total_bytes} in {folder}",
		hint: "to allow more, run `lockstep share set {folder} {detail:plain} --quota SIZE`",
	},
	reason.GuestNeedsAddress: {text: "the guest can connect only from this network or over a VPN, because none of your machines has a public address"},
	reason.GuestCannotReach:  {text: "the guest may be able to connect only from this network or over a VPN: {cause}"},
	reason.GuestOnlyLoopback: {
		text: "the guest cannot connect from another machine, because the invitation has only loopback addresses",
		hint: "change `listen` or `advertise` in the file that `lockstep config` names, restart the daemon, and invite the guest again",
	},
}
