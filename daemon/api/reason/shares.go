package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// Machines that may not know of a revocation.
var (
	SiteUnaware = define1("site_unaware", node, Message{
		Severity: SeverityError,
		Text:     "{node} has not heard yet that access was taken away, and can still allow the old access whenever it runs",
		Advice:   "leave your other machines on, and connect {node} to them; if you cannot, keep it switched off",
	})
)

// What may keep a link or a login from working. Nodes is the machine that serves it.
var (
	SiteOnlyMachine = define1("site_only_machine", unworded(text("url")), Message{
		Text:    "only this machine can open that address",
		Actions: do(action.ServeLinks().If("for other devices"), serveAtHome),
	})
	SiteOnlyNetwork = define1("site_only_network", unworded(text("url")), Message{
		Text:    "only devices on your home network or VPN can open that address",
		Actions: do(action.ServeLinks().If("for links that open anywhere").At("on a machine that stays on")),
	})
	SiteOffline = define1("site_offline", node, Message{
		Text: "{node} is offline, so its links and logins may not work until it is back, and it hears of no revocation until then",
		Actions: do(
			action.RemoveMachine("{node}").If("if it is gone for good"),
			action.ServeLinks().If("then").At("on another machine"),
		),
	})
	SiteLostRelay = define1("site_lost_relay", node, Message{
		Text:    "{node} gets no visitors from the relay",
		Actions: do(action.ShowSite().On("{node}").If("for the remedy")),
	})
	SiteBehind = define1("site_behind", node, Message{
		Text: "{node} has not heard of it yet, so it works only once that machine has caught up",
	})
	SiteStillCopying = define2("site_still_copying", unworded(folder), nodes, Message{
		Text:    "{nodes} does not have all of these files yet, and gets them from your other machines",
		Advice:  "leave this machine on until they are copied",
		Actions: do(action.ShowStatus()),
	})
	SiteLacksFolder = define2("site_lacks_folder", folder, nodes, Message{
		Text:   "{nodes} does not store all of {folder}, so files open only while a machine that has them is on",
		Advice: "leave this machine on, or sync the whole folder and keep its history on {nodes} too",
	})
)

const whyPeopleArePaused = "after a recovery, a machine's removal or a lost device, access is paused in case a thief has added it"

// resumePeople leads to the lists that say who added each folder and device. Nothing should be resumed without that.
var resumePeople = do(
	action.ShowPeople().Called("Go to People"),
	action.ShowDevices().If("for their devices").OnlyInTerminal(),
	action.TerminalAdvice("for their links, see `lockstep share ls`"),
)

// Notices for the owner of a shared folder.
var (
	PeopleLockedOut = define1("people_locked_out", text("people"), Message{
		Text:    "{people:plain} cannot reach their files",
		Advice:  whyPeopleArePaused,
		Actions: resumePeople,
	})
	PeopleSuspended = define1("people_suspended", text("people"), Message{
		Text:    "some folders, devices or links of {people:plain} are paused",
		Advice:  whyPeopleArePaused,
		Actions: resumePeople,
	})
	// folder: one of the device's. count: always 1.
	DeviceSuspended = define3("device_suspended", folder, text("share"), unworded(count), Message{
		Text:    "the device {share:quoted} is suspended because of a recovery, or the removal of a machine or device",
		Actions: do(action.ResumeShare("{folder}", "{share}").If("if it should still have access")),
	})
	// folder, share: those of the first one.
	SharesSuspended = define2("shares_suspended", folder, text("share"), Message{
		Text:     "{count} shares are suspended because of a recovery, or the removal of a machine or device",
		Singular: "the share of {folder} with {share:quoted} is suspended because of a recovery, or the removal of a machine or device",
		Actions:  do(action.ShowShares("{folder}").Called("Review shares"), action.ResumeShare("{folder}", "{share}").If("if you still want it")),
		SetLater: []string{"count"},
	})
	ShareReplaced = define3("share_replaced", folder, path, text("share"), Message{
		Text:    "{path} in {folder} may have been replaced, so its share {share:quoted} is suspended",
		Actions: do(action.ResumeShare("{folder}", "{share}").If("if all that is there now may be shared")),
	})
	ShareDirectoryGone = define3("share_directory_gone", folder, path, text("share"), Message{
		Text:    "{path} in {folder} was deleted and made again, so its share {share:quoted} shows nothing",
		Advice:  "you can end the share, and share the new directory",
		Actions: do(action.RevokeShare("{folder}", "{share}")),
	})
	GuestNearQuota = define4("guest_near_quota", folder, text("share"), bytes, totalBytes, Message{
		Text:    "{share:quoted} has used {bytes} of its quota of {total_bytes} in {folder}",
		Actions: do(action.SetQuota("{folder}", "{share}").If("to allow more")),
	})
)
