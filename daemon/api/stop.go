package api

// OpStop returns without waiting for the exit.
var OpStop = unary[StopRequest, StopResult](Operation{
	Name: "stop", Timeout: quickTimeout,
	Summary: "Ask the daemon to exit",
})

// StopRequest asks the daemon to exit.
type StopRequest struct{}

// StopResult identifies a daemon that has begun to shut down.
type StopResult struct {
	PID int `json:"pid"`
}

// OpRestart fails, and leaves the daemon running, if that could not start with the present settings. Otherwise,
// the next connection that succeeds is to the new daemon.
var OpRestart = unary[StopRequest, StopResult](Operation{
	Name: "restart", Timeout: quickTimeout,
	Summary: "Ask the daemon to start afresh",
})
