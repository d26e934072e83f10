package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// OpEvents runs until the caller cancels it.
var OpEvents = list[EventsRequest, Event](Operation{
	Name: "events", Live: true,
	Summary: "Follow the node's events",
	Guest:   GuestAdapted,
})

// EventsRequest asks for the node's events.
type EventsRequest struct {
	// Since and Epoch identify the last event that the client has seen. If Since is nil, only
	// new events are sent. An empty Epoch means the current one.
	Since *uint64 `json:"since,omitempty"`
	Epoch string  `json:"epoch,omitempty"`
	// NoFollow ends the stream after the stored events.
	NoFollow bool `json:"no_follow,omitempty"`
}

// Event is a change in the node's state. Fields that do not apply to Kind are omitted.
type Event struct {
	Seq   uint64    `json:"seq"`
	Epoch string    `json:"epoch"`
	Time  time.Time `json:"time"`
	// Kind is one of started, commit, applied, state, conflicts, held, blocked, unblocked,
	// folder_added, folder_removed, node_joined, node_removed, node_online, node_offline,
	// leader, quorum, gap.
	Kind     string `json:"kind"`
	Folder   string `json:"folder,omitempty"`
	Path     string `json:"path,omitempty"`
	PathB64  string `json:"path_b64,omitempty"`
	Node     string `json:"node,omitempty"`
	Revision uint64 `json:"revision,omitempty"`
	Count    int    `json:"count,omitempty"`
	Detail   string `json:"detail,omitempty"`
	// Cause is set for a blocked path and for a halted folder.
	Cause *reason.Reason `json:"cause,omitempty"`
}
