package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// ownerMessages has the wording for the owner of a shared folder.
var ownerMessages = table{
	reason.DeviceSuspended: {
		text: "the device {detail:quoted} is suspended because of a recovery or a machine's removal",
		hint: "if it should still have access, run `lockstep share set {folder} {detail:plain} --resume`",
	},
	reason.SharesSuspended: {
		text: "{count} shares are suspended because of a recovery or a machine's removal",
		one:  "the share of {folder} with {detail:quoted} is suspended because of a recovery or a machine's removal",
		hint: "check `lockstep share ls`, and resume what you still want with `lockstep share set {folder} {detail:plain} --resume`",
	},
	reason.ShareReplaced: {
		text: "{path} in {folder} may have been replaced, so its share {detail:quoted} is suspended",
		hint: "if all that is there now may be shared, run `lockstep share set {folder} {detail:plain} --resume`",
	},
	reason.ShareDirectoryGone: {
		text: "{path} in {folder} was deleted and made again, so its share {detail:quoted} shows nothing",
		hint: "end it with `lockstep share rm {folder} {detail:plain}`, and share the new directory if you want to",
	},
	reason.GuestNearQuota: {
		text: "{detail:quoted} has used {bytes} of its quota of {total_bytes} in {folder}",
		hint: "to allow more, run `lockstep share set {folder} {detail:plain} --quota SIZE`",
	},
	reason.SiteOnlyMachine: {
		text: "only this machine can open that address",
		hint: "for other devices, run `lockstep public on HOST`, or `lockstep public on --lan` for your home network",
	},
	reason.SiteOnlyNetwork: {
		text: "only devices on your home network or VPN can open that address",
		hint: "for links that open anywhere, run `lockstep public on HOST` on a machine that stays on",
	},
	reason.SiteOffline: {
		text: "{nodes} is offline, so its links and logins may not work until it is back, and it hears of no revocation until then",
		hint: "if it is gone for good, remove it, and run `lockstep public on` on another machine",
	},
	reason.SiteLostRelay: {
		text: "{nodes} gets no visitors from the relay",
		hint: "for the remedy, run `lockstep public status` on that machine",
	},
	reason.SiteBehind: {text: "{nodes} has not heard of it yet, so it works only once that machine has caught up"},
	reason.SiteUnaware: {
		text: "{nodes} has not heard yet that access was taken away, and can still allow the old access whenever it runs",
		hint: "leave your other machines on, and connect {nodes} to them; if you cannot, keep it switched off",
	},
	reason.SiteLapsed: {
		text: "this machine turns away phones, links, logins and guests, because it has been without your other " +
			"machines for about a day and may have missed a revocation",
		hint: "switch on or reconnect your other machines; " +
			"once they are back, you can let this one work alone with `lockstep machine set NAME server=true`",
	},
	reason.SiteStillCopying: {
		text: "{nodes} does not have all of these files yet, and gets them from your other machines",
		hint: "leave this machine on until `lockstep status` shows that they are copied",
	},
	reason.SiteLacksFolder: {
		text: "{nodes} does not store all of {folder}, so files open only while a machine that has them is on",
		hint: "leave this machine on, or sync the whole folder and keep its history on {nodes} too",
	},
	reason.LinkLacksChanges: {
		text: "the link may not show this machine's latest changes to {folder}, because they have not synced yet",
		hint: "see `lockstep status`",
	},
	reason.GuestNeedsAddress: {text: "the guest can connect only from this network or over a VPN, because none of your machines has a public address"},
	reason.GuestCannotReach:  {text: "the guest may be able to connect only from this network or over a VPN: {cause}"},
	reason.GuestOnlyLoopback: {
		text: "the guest cannot connect from another machine, because the invitation has only loopback addresses",
		hint: "change `listen` or `advertise` with `lockstep config set`, run `lockstep restart`, " +
			"and invite the guest again",
	},
}
