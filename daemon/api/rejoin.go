package api

// OpRejoin returns before the node restarts to rejoin.
var OpRejoin = unary[RejoinRequest, RejoinResult](Operation{
	Name: "rejoin", Timeout: joinTimeout,
	Summary: "Bring this machine back into its cluster",
	Web:     true,
})

// RejoinRequest brings back a machine that has stopped syncing with its cluster and waits for the
// user's decision. The machine keeps its files and edits, and gets a new key.
type RejoinRequest struct {
	// Name and TakeOver apply only to a halted copy of a machine, and exclude each other. The copy joins
	// as a new machine called Name, or by default under its original's name with a number. With
	// TakeOver, it replaces its original instead, which must not be running.
	Name     string `json:"name,omitempty"`
	TakeOver bool   `json:"take_over,omitempty"`
	// Resume starts a machine that has halted as a copy but is none, under the same key. It excludes the
	// other fields. The machine halts again if the cause remains.
	Resume bool `json:"resume,omitempty"`
}

// RejoinResult is the result of a RejoinRequest.
type RejoinResult struct {
	// ID is the node's ID once it has restarted.
	ID string `json:"id"`
	// Name is the name of a machine that was a halted copy.
	Name string `json:"name,omitempty"`
}
