package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

const (
	textStoredCopy  = "{bytes} is a stored copy of the current files of {folder}"
	afterCheckpoint = "the space is freed when this machine's checkpoint expires, by default after a week"
	textInTheWay    = "the history of {folder} takes {bytes} of the full disk"
	afterHandover   = "when `lockstep status` says that it is stored there and no longer here, run `lockstep history gc --now`, " +
		"which also gives up this machine's copy of erased history"
	hintSecondCopy = "for a second copy, add a backup disk or a bucket with `lockstep backup add`"
)

// spaceMessages describes what takes space, what a folder will need, and what would be lost with a machine.
var spaceMessages = table{
	reason.SpaceReflinked: {
		text: "{bytes} of {folder} is stored as reflinks, which take no extra space until the files change; " +
			"they protect against overwriting, but not against a damaged disk",
	},
	reason.SpaceOlder: {
		text: "older versions of {folder} take {bytes}",
		hint: "to keep them for a shorter time, see `lockstep folder retention --help`, " +
			"and to erase one file's, `lockstep history purge --help`; " + afterCheckpoint,
	},
	reason.SpaceCached: {
		text: "this machine leaves the history of {folder} to others, but still has {bytes} of it",
		hint: "once they have it, `lockstep history gc` frees what this machine does not need for undo, " +
			"and `lockstep history gc --now` also what checkpoints hold; " +
			"to keep less, lower cache_size with `lockstep config set`",
	},
	reason.SpaceCopy: {text: textStoredCopy + ", from which they can be restored if they are overwritten"},
	reason.SpaceCopyAuto: {
		text: textStoredCopy,
		hint: "to leave it and the older versions to {nodes}, run `lockstep folder set {folder} copies=auto`; " +
			afterCheckpoint,
	},
	reason.SpaceCopyPinned: {
		text: textStoredCopy,
		hint: "to leave it and the older versions to {nodes}, run `lockstep folder set {folder} history=auto`; " +
			afterCheckpoint,
	},
	reason.SpaceCopyServer: {
		text: textStoredCopy,
		hint: "if {nodes} stays on, it can store that instead: run `lockstep machine set {nodes:plain} server=true`, " +
			"then look at `lockstep status --space` again",
	},
	reason.SpaceCopyUpgrade: {
		text: textStoredCopy,
		hint: "a machine that stays on can store that instead: upgrade all machines, run `lockstep machine upgrade finish`, " +
			"then look at `lockstep status --space` again",
	},
	reason.SpaceCopyReflink: {
		text: textStoredCopy,
		hint: "to let it share its space with the large files, upgrade all machines and run `lockstep machine upgrade finish`",
	},
	reason.SpaceCopyHandover: {text: textStoredCopy + ", which is being handed over to {nodes}", hint: afterCheckpoint},
	reason.SpaceAwaited:      {text: "{bytes} of {folder} has yet to arrive, and is not counted"},
	reason.SpaceAwaitsRoom: {
		text: "{bytes} of {folder} has not arrived, because the disk has no room for it",
		hint: "free that much, or sync only some paths with `lockstep folder set {folder} only=PATTERNS`",
	},
	reason.SpaceLeave: {
		text: textInTheWay,
		hint: "to leave it to {nodes}, run `lockstep folder set {folder} history=thin`; " + afterHandover,
	},
	reason.SpaceLeaveFewer: {
		text: textInTheWay,
		hint: "to leave it to {nodes} and accept fewer copies, " +
			"run `lockstep folder set {folder} history=thin copies={count:plain}`; " + afterHandover,
	},
	reason.SpaceNowhereElse: {
		text: textInTheWay + ", and no other machine can store it",
		hint: "sync the whole folder on a machine with more room, then look at `lockstep status --space` again",
	},
	reason.SpaceLow: {
		text: "this machine has no room for more history of {folder} from other machines, nor for uploads, " +
			"because less than twice free_space_reserve is free",
		hint: "free at least {bytes} plus the size of what is to be stored, " +
			"or lower that setting with `lockstep config set`",
	},
	reason.SpaceTooSmall: {
		text: "this machine has no room for the whole history of {folder}",
		hint: "free some space; a copy of the current files takes up to {bytes}",
	},

	reason.LosesNothing:    {text: "nothing that has synced"},
	reason.LosesEverything: {text: "all files and their history"},
	reason.LosesFiles:      {text: "at most {count} current files ({bytes})", one: "at most 1 current file ({bytes})"},
	reason.LosesVersions: {
		text: "at most {count} older versions ({bytes})",
		one:  "at most 1 older version ({bytes})",
	},
	reason.LosesUnsent: {text: "any changes that it has not sent yet"},
	reason.LossNeedsRemote: {
		text: "as long as you have the backups {nodes} and their recovery keys",
		one:  "as long as you have the backup {nodes} and its recovery key",
	},
	reason.LossIsBound: {
		text: "less may be lost, because only confirmed copies count here, " +
			"and other machines may have more in their caches",
	},
	reason.SoleKeeper: {
		text: "losing that machine could lose older versions, and files that no other machine has",
		hint: hintSecondCopy,
	},

	reason.NeedsNothing: {text: "this machine needs almost no more space for the folder's current files"},
	reason.NeedsFiles:   {text: "this machine needs about {bytes} for the files, and has room for {total_bytes}"},
	reason.NeedsCopy: {
		text: "this machine needs up to {bytes} more to store the files' history, and has room for {total_bytes}",
	},
	reason.NeedsBoth: {
		text: "this machine needs up to {bytes} for the files and their history, and has room for {total_bytes}",
	},
	reason.NeedsMeanwhile: {
		text: "their history is expected to be stored on {nodes}; " +
			"this machine may also use up to {bytes} for it, if it can spare that, usually for no more than a week",
	},
	reason.FilesDoNotFit: {
		text: "the files do not fit: they need about {bytes}, and this disk has room for {total_bytes}",
		hint: "free some space, choose another disk, or sync only some paths (`--only`)",
	},
	reason.CopyFillsDisk: {
		text: "the files' history needs up to {bytes} more, but beyond {total_bytes} this machine stops storing " +
			"the history of other machines' changes, and refuses uploads",
		hint: "free some space, or lower free_space_reserve with `lockstep config set`",
	},
	reason.CopyDoesNotFit: {
		text: "the files will sync, but their history needs up to {bytes} more, which this machine cannot spare; " +
			"a file that you overwrite can then be restored only if another machine or a backup has stored it",
		hint: "`lockstep status` will say whether one has",
	},
}
