package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// tentativeMessages describes a folder that syncs without a quorum.
var tentativeMessages = table{
	reason.SyncedWith:      {text: "synced with {nodes}"},
	reason.Exchanging:      {text: "exchanging saves with {nodes}"},
	reason.SomeFilesDiffer: {text: "some files differ from those on {nodes}"},
	reason.SavesAwaitHistory: {
		text: "{count} saves will be added to history when {cause}",
		one:  "1 save will be added to history when {cause}",
	},
	reason.NewSavesAwaitHistory: {text: "new saves will be added to history when {cause}"},
	reason.PathAwaitsHistory:    {text: "it will be added to history when {cause}"},
	reason.PathWaiting:          {text: "waiting: {cause}"},
	reason.CarriedSaveWaits:     {text: "this machine has a save of it from {nodes}, but {cause}"},
	reason.VotersBack: {
		text: "{nodes:all} are back",
		one:  "{nodes} is back",
	},
	reason.SomeVotersBack: {
		text: "{count} of {nodes:all} are back",
		one:  "{nodes:any} is back",
	},
	reason.MachinesAgree: {text: "the machines that are online have agreed to carry on"},
	reason.BothSidesWait: {
		text: "{count} paths were changed on more than one machine, and each machine keeps its own versions until then",
		one:  "1 path was changed on more than one machine, and each machine keeps its own version until then",
	},
	reason.GitDirectoriesWait: {
		text: "{count} Git directories are not updated until then",
		one:  "1 Git directory is not updated until then",
	},
	reason.FormerMachinesWait: {
		text: "{count} paths were changed by a machine that has been removed or replaced, and are not updated until then",
		one:  "1 path was changed by a machine that has been removed or replaced, and is not updated until then",
	},
	reason.PathsWaitOnPeer: {
		text: "{count} paths are not updated on {nodes} until enough machines are back",
		one:  "1 path is not updated on {nodes} until enough machines are back",
	},
	reason.RestFollows: {text: "nothing is lost: the other saves have arrived there, and these follow when {cause}"},
	reason.ExchangeFull: {
		text: "exchanging saves has stopped, because too many are waiting to be added to history",
		hint: "nothing is lost: each machine keeps its saves, and they sync when enough machines are back",
	},
	reason.NotInHistoryYet: {
		text: "some saves are not in history yet",
		hint: "to wait only until the reachable machines have this machine's saves, run `lockstep wait --peers`",
	},
}
