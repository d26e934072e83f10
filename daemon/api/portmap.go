package api

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// Values of PortMapping.State.
const (
	MappingPending  = "pending" // the first attempt has not finished
	MappingActive   = "mapped"
	MappingUnneeded = "unneeded" // the machine has a public address of its own
	MappingFailed   = "failed"   // the last attempt failed, and there will be another
)

// Values of PortMapping.Protocol.
const (
	ProtocolUPnP   = "upnp"
	ProtocolNATPMP = "nat-pmp"
)

// PortMapping is the state of the port that a node asks its router to forward.
type PortMapping struct {
	State string `json:"state"` // "pending", "mapped", "unneeded" or "failed"
	// Address is the external host:port that the node announces. After a failure, it remains until
	// the router's lease expires.
	Address  string `json:"address,omitempty"`
	Protocol string `json:"protocol,omitempty"` // "upnp" or "nat-pmp", if there is an address
	// Cause describes the state, and Message is its text without advice.
	Cause   *reason.Reason `json:"cause"`
	Message string         `json:"message"`
}
