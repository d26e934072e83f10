package api

// RejoinRequest brings back a machine that has stopped syncing with its cluster and waits for the
// user's decision. The machine keeps its files and edits, and gets a new key.
type RejoinRequest struct{}

// RejoinResult is the result of a RejoinRequest.
type RejoinResult struct {
	// ID is the node's ID once it has restarted.
	ID string `json:"id"`
}
