package api

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// Replication describes who stores a folder's history. It counts only the copies that keepers have
// reported to the cluster, so it lags a change by some seconds.
type Replication struct {
	// Copies is the minimum number of keepers. CompleteCopies counts those that hold every retained version.
	Copies         int `json:"copies"`
	CompleteCopies int `json:"complete_copies"`
	// Auto is true for copies=auto. SoleServer names the server if that makes it the only keeper.
	Auto       bool   `json:"auto,omitempty"`
	SoleServer string `json:"sole_server,omitempty"`
	// UnderReplicated is true if CompleteCopies is less than Copies.
	UnderReplicated bool `json:"under_replicated"`
	// DurableRevision is the revision up to which Copies keepers hold everything.
	DurableRevision uint64   `json:"durable_revision"`
	Keepers         []Keeper `json:"keepers"`
	// Reasons gives the state and then the causes of under-replication. Summary is its text.
	Reasons []*reason.Reason `json:"reasons"`
	Summary string           `json:"summary"`
}

// Keeper is a node or backup that stores a folder's history.
type Keeper struct {
	Name   string `json:"name"`
	Backup bool   `json:"bucket"`
	// Revision is the revision up to which the keeper holds every retained version.
	Revision uint64 `json:"revision"`
}

// UnderReplicated describes the versions in a folder that fewer than Copies keepers hold.
type UnderReplicated struct {
	Folder   string `json:"folder"`
	Copies   int    `json:"copies"`
	Versions int    `json:"versions"`
	// Bytes is their total size before deduplication.
	Bytes int64 `json:"bytes"`
	// Oldest lists the first few as PATH@REVISION, for display.
	Oldest []string `json:"oldest"`
}
