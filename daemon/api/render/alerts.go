package render

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

const hintCheckpoints = "if that was not intended, run `lockstep history checkpoints` soon on the machines that store history"

// hintOutsideRollback covers a mass rewrite during which files arrived, so that no one revision has them all.
const hintOutsideRollback = "; if a file is still missing, find it with `lockstep log {folder}`"

const hintTwoMachines = "to always store it on two machines, sync the folder on both, " +
	"and run `lockstep folder set {folder} copies=2`"

const hintEraseNow = "if it was intended, `lockstep history gc --now` on {nodes:all} erases it without the delay"

// alertMessages describes destructive actions and mass rewrites, and the way back from each.
var alertMessages = table{
	reason.UrgentAlert:  {text: "urgent alert: {cause}"},
	reason.AlertsFolded: {text: "{cause}, after {count} similar actions that are not listed", one: "{cause}, after a similar action that is not listed"},

	reason.FilesRewritten: {
		text: "{author} rewrote or renamed {count} of the {total} files that were in {folder} at revision {revision}, starting {when}",
		hint: "if that was not intended, stop that machine and run `lockstep rollback {folder}@{revision}`",
	},
	reason.GuestDeletedFiles: {
		text: "{author} deleted or changed {count} of the {total} files that were in {folder} at revision {revision}, starting {when}",
		hint: "if that was not intended, revoke its access and run `lockstep rollback {folder}@{revision}`" + hintOutsideRollback,
	},
	reason.MountDeletedFiles: {
		text: "{author} deleted or changed {count} of the {total} files that were in {folder} at revision {revision}, through a mount, starting {when}",
		hint: "if that was not intended, stop the program that does it and run `lockstep rollback {folder}@{revision}`" + hintOutsideRollback,
	},
	reason.HistoryPurged: {
		text: "{author} purged {path} and other paths from the history of {folder} {when}",
		one:  "{author} purged {path} from the history of {folder} {when}",
		hint: hintCheckpoints,
	},
	reason.HistoryPruned: {
		text: "{author} pruned revisions of {folder} that its retention policy keeps, {when}",
		hint: hintCheckpoints,
	},
	reason.HistoryReplaced: {
		text: "{author} dropped or replaced the history of {folder} {when}",
		hint: hintCheckpoints,
	},
	reason.TagDeleted: {
		text: "{author} deleted the tag {detail:quoted} of {folder} {when}",
		hint: "to put it back, run `lockstep history tag {detail:plain} {folder}@{revision}`",
	},
	reason.RetentionShortened: {
		text: "{author} shortened the retention of {folder} {when}",
		hint: "see `lockstep history checkpoints` for what was pruned, and restore the policy with `lockstep folder set {folder} retention={detail:plain}`",
	},
	reason.KeeperEnded: {
		text: "{author} stopped this machine from keeping the history of {folder} {when}, although it is set to history=full",
		hint: hintCheckpoints,
	},
	reason.LeftToServer: {
		text: "the history of {folder} was left to the server {detail:quoted} alone {when}, " +
			"to save space or because no other machine synced the folder",
		hint: hintTwoMachines,
	},
	reason.CopiesLowered: {
		text: "{author} lowered the copies of {folder} from {total} to {count} {when}",
		hint: "to undo that, run `lockstep folder set {folder} copies={total}`",
	},
	reason.RemovedEverywhere: {
		text: "{author} removed the folder {folder} from all machines {when}",
		hint: "to bring it back, run `lockstep folder restore {folder}`",
	},
	reason.HistoryDestroyed: {
		text: "{author} destroyed the folder {folder} and its history {when}",
		hint: hintCheckpoints,
	},
	reason.MachineLeft: {text: "the machine {detail:quoted} left the cluster {when}"},
	reason.MachineRemoved: {
		text: "{author} removed the machine {detail:quoted} {when}",
		hint: "to add it again, run `lockstep invite`",
	},
	reason.ServerMarked: {
		text: "{detail:quoted} became a server (set by {author} {when})",
		hint: "history may now depend on that machine alone; " +
			"if that was not intended, run `lockstep machine set {detail:plain} server=false`",
	},
	reason.ServerUnmarked: {
		text: "{author} stopped the machine {detail:quoted} from being a server {when}",
		hint: "if that was not intended, run `lockstep machine set {detail:plain} server=true`",
	},
	reason.RelayDropped: {
		text: "{author} removed or replaced the relay at {detail:quoted} {when}",
		hint: "if that was not intended, remove the machine that did it; then run `lockstep relay rotate` on " +
			"that relay, and the line that it prints on this machine; if the removed machine served links, " +
			"also run `lockstep relay web off` there",
	},
	reason.SiteAdded: {
		text: "the machine {detail:quoted} began to serve links {when}, although another one does",
		hint: "new links and logins may lead to it; if that was not intended, " +
			"run `lockstep machine rm {detail:plain} --force`, and replace those made since",
	},
	reason.MachineJoined: {
		text: "the machine {detail:quoted} joined {when}, with an invite from {author}",
		hint: "it can read and change every folder; if you do not know it, run `lockstep machine rm {detail:plain} --force`",
	},
	reason.CopyJoined: {
		text: "the machine {detail:quoted} joined without an invite, as a copy of {author}, {when}",
		hint: "if you did not clone {author}, someone else has its key: remove both machines, starting with `lockstep machine rm {detail:plain} --force`",
	},
	reason.KeyReplaced: {
		text: "the machine {detail:quoted} rejoined with a new key {when}",
		hint: "there is nothing to do if you have restored a machine or recovered the cluster; " +
			"only if that machine or a backup of it was stolen, run `lockstep machine rm {detail:plain} --force`",
	},
	reason.WentBackInTime: {
		text: "this machine was restored from an older copy, and got the newer changes back from {detail:quoted} at {time:date}",
		hint: "what was saved on it after the restore is kept too; if a folder no longer syncs on this machine, add it again",
	},
	reason.LogLost: {
		text: "at {time:date} this machine found that the end of its history was missing or damaged, and carried on without it",
		hint: "it takes the rest from your other machines or a backup as soon as it reaches one that has it",
	},
	reason.SavesLeftOut: {
		text: "after this machine was restored, {nodes} changed files although that access had ended or the folder had been removed",
		hint: "nothing was deleted or overwritten; what was written remains as new files or conflict copies, which you can delete",
	},
	reason.AccessNarrowed: {
		text: "when two histories met, the access of {nodes} was ended or lowered as you had chosen in one of them",
		hint: "there is nothing to do unless you want to give that access again",
	},
	reason.AccessNotKept: {
		text: "the access that {nodes} got after this machine was restored could not be kept",
		hint: "add or share again what you still want",
	},
	reason.AccessInDoubt: {
		text: "since two histories met, {nodes} can sync, although in one of them you had removed that machine or the one that invited it",
		hint: "if someone else may have it, run `lockstep machine rm NAME --force`",
	},
	reason.PurgeNotRepeated: {
		text: "you had purged {path} from {folder} at {time:date}, but the history that this machine has taken may still have it",
		hint: "to erase it, purge it again",
	},
	reason.FolderShared: {
		text: "{author} shared the folder {folder} with {detail:quoted} {when}",
		hint: "to revoke it, run `lockstep share rm {folder} {detail:plain}`",
	},
	reason.LoginAdded: {
		text: "{author} added the WebDAV login {detail:quoted} to the folder {folder} {when}",
		hint: "to revoke it, run `lockstep share rm {folder} {detail:plain}`",
	},
	reason.LinkAdded: {
		text: "{maker} shared {detail:quoted} from {folder} with a link {when}",
		hint: "to revoke it, run `lockstep share rm {folder} {detail:plain}`",
	},
	reason.DeviceAdded: {
		text: "{author} added the device {detail:quoted} {when}",
		hint: "to revoke it, run `lockstep device rm {detail:plain}`",
	},
	reason.AccessAdded: {
		text: "{maker} added {count} logins or links to the folder {folder}, the last of them {detail:quoted} {when}",
		hint: "`lockstep share ls {folder}` lists those that are not revoked; any of them may have been used",
	},
	reason.FormerIdentity: {
		text: "{count} saves were added to {folder} under an earlier identity of {author}, the last as revision {revision} {when}",
		one:  "a save was added to {folder} under an earlier identity of {author}, as revision {revision} {when}",
		hint: "there is nothing to do if you have just restored or rejoined a machine, or recovered the cluster; " +
			"otherwise, or if that machine or a backup of it was stolen, check its saves in `lockstep log {folder}`",
	},
	reason.RemovedAuthor: {
		text: "{count} saves by {author} were added to {folder} after that machine had been removed, the last as revision {revision} {when}",
		one:  "a save by {author} was added to {folder} after that machine had been removed, as revision {revision} {when}",
		hint: "if you do not trust that machine, find its saves in `lockstep log {folder}` and take each back, starting with `lockstep undo {folder}@{revision}`",
	},

	reason.SinceUndone:         {text: "that has since been undone"},
	reason.SinceMachineRemoved: {text: "that machine has since been removed"},
	reason.SinceAccessEnded:    {text: "that access ended when the folder was removed, but may have been used"},
	reason.SinceRevoked:        {text: "it has since been revoked, but may have been used"},
	reason.SincePolicyRestored: {
		text: "the policy has since been put back",
		hint: "see `lockstep history checkpoints` for anything that was pruned meanwhile",
	},
	reason.SinceTagMoved: {
		text: "it exists again, so it was moved from revision {revision}",
		hint: "to move it back, run `lockstep history tag --delete {detail:plain} {folder}` and then `lockstep history tag {detail:plain} {folder}@{revision}`",
	},
	reason.SinceOthersCommitted: {
		text: "other machines have also made changes since revision {revision}",
		hint: "if that was not intended, stop that machine and run `lockstep rollback {folder}@{revision}`; " +
			"that undoes the other machines' changes too, so first check `lockstep rollback {folder}@{revision} --dry-run`" + hintOutsideRollback,
	},
	reason.SinceCheckpoint: {
		text: "this machine keeps its copy in a checkpoint until {time:date}, and then frees the space",
		hint: hintTwoMachines,
	},
	reason.SinceTakenOver: {
		text: "that has since been undone; this machine keeps its former copy in a checkpoint until {time:date}",
	},
	reason.SinceNameGone: {
		text: "no machine has that name any more",
		hint: "to see which are servers now, run `lockstep machine ls`",
	},
	reason.SincePruned: {text: "revision {revision} has since been pruned", hint: hintCheckpoints},
	reason.SinceRemoved: {
		text: "the folder has since been removed",
		hint: "if that was not intended, first run `lockstep folder restore {folder}`",
	},
	reason.SinceDestroyed: {text: "the folder has since been destroyed", hint: hintCheckpoints},
}

// author names the machine that caused r.
func author(r *reason.Reason) string {
	if len(r.Nodes) == 0 {
		return "another machine"
	}
	return Nodes(r.Nodes)
}

// maker is like author for a link. A second name is that of the device for which the machine has made it.
func maker(r *reason.Reason) string {
	if len(r.Nodes) < 2 {
		return author(r)
	}
	return fmt.Sprintf("the device %q (through %q)", r.Nodes[1], r.Nodes[0])
}

// when says when r happened. If its author is not known, its time is only when it was noticed.
func when(r *reason.Reason) string {
	if len(r.Nodes) == 0 {
		return expand("some time before {time:date}", r)
	}
	return expand("on {time:date}", r)
}
