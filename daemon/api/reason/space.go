package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// LowerReserve follows the advice to free some space.
var LowerReserve = action.TerminalAdvice("or lower free_space_reserve with `lockstep config set`")

// What takes space on this machine, and what it has no room for.
var (
	SpaceOlder = define("space_older", Message{
		Text:   "older versions of {folder} take {bytes}",
		Advice: "if you give some up, the space is freed when this machine's checkpoint expires, by default after a week",
		Actions: do(
			action.SetRetention("{folder}").If("to keep them for a shorter time"),
			action.TerminalAdvice("to erase one file's, see `lockstep history purge --help`"),
		),
		SetLater: []string{"bytes"},
	})
	SpaceAwaitsRoom = define2("space_awaits_room", folder, bytes, Message{
		Text:    "{bytes} of {folder} has not arrived, because the disk has no room for it",
		Advice:  "free that much",
		Actions: do(action.SetOnly("{folder}").If("to sync only some paths")),
	})
	// Bytes is what must be freed.
	SpaceLow = define2("space_low", folder, bytes, Message{
		Text: "this machine has no room for more history of {folder} from other machines, nor for uploads, " +
			"because less than twice free_space_reserve is free",
		Advice:  "free at least {bytes} plus the size of what is to be stored",
		Actions: do(LowerReserve),
	})
	// Bytes is the size of the current files.
	SpaceTooSmall = define2("space_too_small", folder, bytes, Message{
		Text:   "this machine has no room for the whole history of {folder}",
		Advice: "free some space; a copy of the current files takes up to {bytes}",
	})
)

// What could be lost with a machine.
var (
	// SoleKeeper follows Replicated if one machine stores a folder's history.
	SoleKeeper = define("sole_keeper", Message{
		Text:    "losing that machine could lose older versions, and files that no other machine has",
		Actions: do(action.AddBackup().If("for a second copy on a disk or in a bucket")),
	})
)
