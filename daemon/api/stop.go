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
