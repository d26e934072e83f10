package reason

// Notices in the results of commands.
var (
	CheckpointsExist = define("checkpoints_exist", Message{
		Text: "this machine may still have them: see `lockstep history checkpoints`",
	})
	IgnoreFileReverted = define1("ignore_file_reverted", path, Message{
		Text: "this changes or deletes the ignore file {path}, so files that are no longer ignored can be sent, including any secrets; other machines ask before they send theirs",
	})
	RollbackHeld = define1("rollback_held", folder, Message{
		Text: "deletions are held for approval; run `lockstep folder allow {folder}` to sync them",
	})
	// count: days. seconds: until the clock is trusted. at: the last trusted one.
	ClockAhead = define3("clock_ahead", count, seconds, at, Message{
		Text: "the system clock is {count:plain} days ahead of the last trusted time and no other member is online to confirm it; " +
			"for the next {seconds} of uptime, revision ages are computed as of {time:day}; correct the clock if it is wrong",
	})
	RecoverRequested = define("recover_requested", Message{Text: "you asked it to"})
)

// Causes of a refused command that concern the command line itself.
var (
	InvalidPreference = define1("invalid_preference", text("value"), Message{
		Text: "invalid --prefer {value:quoted}: use cluster, mine or both",
	})
	InvalidAdvertise = define1("invalid_advertise", failure, Message{Text: "--advertise: {error:plain}"})
	// path: the address.
	InvalidListen = define2("invalid_listen", path, failure, Message{
		Text: "--listen {path}: {error:plain}; use HOST:PORT, such as 0.0.0.0:7417",
	})
	VerifyRunning = define("verify_running", Message{
		Text: "another `lockstep history verify` is already running on this machine",
	})
)

// Other is a condition that has no code of its own.
var (
	Other = define1("other", text("text"), Message{Text: "{text:worded}"})
)
