package api

// StopRequest asks the daemon to exit.
type StopRequest struct{}

// StopResult identifies a daemon that has begun to shut down.
type StopResult struct {
	PID int `json:"pid"`
}
