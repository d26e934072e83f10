package api

import (
	"context"
	"net/http"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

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

// Events implements Service. It returns nil when ctx is done.
func (c *Client) Events(ctx context.Context, r EventsRequest, emit func([]Event) error) error {
	err := list(ctx, c, "/v1/events", r, func(e Event) error { return emit([]Event{e}) }, &struct{}{}, 0)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// events streams events and flushes after each batch.
func (s *Server) events(w http.ResponseWriter, r *http.Request) {
	req, ok := decode[EventsRequest](s, w, r)
	if !ok {
		return
	}
	out := newStreamWriter(w)
	err := out.flush() // send the headers without waiting for an event
	if err == nil {
		err = s.svc.Events(r.Context(), req, func(list []Event) error {
			for _, e := range list {
				if err := out.item(e); err != nil {
					return err
				}
			}
			return out.flush()
		})
	}
	out.finish(struct{}{}, err)
}
