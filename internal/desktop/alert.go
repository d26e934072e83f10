package desktop

// Answer is the result of AskRetry.
type Answer uint8

// Answers.
const (
	NotAsked Answer = iota // no message box could be shown
	Cancel
	Retry
)
