package api

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// The operations on the relay that is not a member. They need no quorum; see RelayResult.Queued.
var (
	// OpRelayUse changes nothing unless the relay accepts the token.
	OpRelayUse = unary[RelayUseRequest, RelayResult](Operation{
		Name: "relay/use", Timeout: 2 * quickTimeout,
		Summary: "Make all machines reachable through a relay",
		Web:     true,
	})
	OpRelayOff = unary[RelayOffRequest, RelayResult](Operation{
		Name: "relay/off", Timeout: quickTimeout,
		Summary: "Stop using the relay on all machines",
		Web:     true,
	})
)

// RelayUseRequest sets the cluster's relay.
type RelayUseRequest struct {
	// Token is what the relay has printed. It contains the secret.
	Token string `json:"token"`
}

// RelayOffRequest removes the cluster's relay.
type RelayOffRequest struct{}

// RelayResult describes a change of the relay.
type RelayResult struct {
	// Address is the host:port of the relay that is now in use, if any.
	Address string `json:"address,omitempty"`
	// Queued means that the change has taken effect only here so far. The others follow once there is a quorum.
	Queued bool `json:"queued"`
}

// RelayStatus is the state of a node's connection to the relay.
type RelayStatus struct {
	Address string `json:"address"` // host:port
	// Registered means that callers can reach this node through the relay.
	Registered bool `json:"registered"`
	// WebKey is the ID of the node that gets the web traffic, and Web is true if that is this one.
	// They are the relay's word, and are known only while the node is registered.
	Web    bool   `json:"web"`
	WebKey string `json:"web_key,omitempty"`
	// Cause describes the state, and Message is its text without advice.
	Cause   *reason.Reason `json:"cause"`
	Message string         `json:"message"`
}

// Problem returns why the node is not registered. It returns nil during the first attempt, and if s is nil.
func (s *RelayStatus) Problem() *reason.Reason {
	if s == nil || s.Registered || s.Cause.Is(reason.RelayConnecting) {
		return nil
	}
	return s.Cause
}
