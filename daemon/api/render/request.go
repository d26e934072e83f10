package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// requestMessages describes refused requests and the notices in results.
var requestMessages = table{
	reason.CheckpointsExist:   {text: "this machine may still have them: see `lockstep history checkpoints`"},
	reason.IgnoreFileReverted: {text: "this changes or deletes the ignore file {path}, so every machine will send the files that are no longer ignored, including any secrets"},
	reason.RollbackHeld:       {text: "deletions are held for approval; run `lockstep folder allow {folder}` to sync them"},
	reason.ClockAhead: {
		text: "the system clock is {count:plain} days ahead of the last trusted time and no other member is online to confirm it; " +
			"for the next {seconds} of uptime, revision ages are computed as of {time:day}; correct the clock if it is wrong",
	},
	reason.SavedBeforeJoining: {text: "local files saved before joining with --prefer cluster"},
	reason.RecoverRequested:   {text: "you asked it to"},

	reason.InvalidPreference: {text: "invalid --prefer {detail:quoted}: use cluster, mine or both"},
	reason.InvalidAdvertise:  {text: "--advertise: {detail:plain}"},
	reason.InvalidListen:     {text: "--listen {path}: {detail:plain}; use HOST:PORT, such as 0.0.0.0:7417"},
	reason.VerifyRunning:     {text: "another `lockstep history verify` is already running on this machine"},

	reason.Other: {text: "{detail:worded}"},
}
