package relay

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"net/netip"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// registration is a node's control connection.
type registration struct {
	node    id.Node
	control *socket
	calls   chan message  // to be sent
	report  chan struct{} // has an element while a kindAccepted is due
	turns   map[kind]*turns
}

func newRegistration(node id.Node, control *socket) *registration {
	return &registration{
		node: node, control: control, calls: make(chan message), report: make(chan struct{}, 1),
		turns: map[kind]*turns{kindSyncCall: newTurns(), kindWebCall: newTurns()},
	}
}

func (r *registration) network() netip.Prefix { return r.control.network() }

// signal puts an element into a channel of capacity 1, unless it has one.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// call is a caller on its way to a node, or joined to it. It outlasts the node's registration.
type call struct {
	kind     kind
	ticket   ticket
	caller   *socket
	to       *registration
	answer   chan *socket // has room for the call-back
	answered bool         // guarded by registry.mu
}

// registry decides who is registered and who gets which caller. One lock covers that and the settings, so that
// nothing that old settings allowed survives a change. It does no I/O.
type registry struct {
	limit int

	mu       sync.Mutex
	settings settings
	nodes    []*registration          // oldest first
	byName   map[string]*registration // by transport.RelayName
	calls    map[ticket]*call
}

func newRegistry(limit int, s settings) *registry {
	return &registry{limit: limit, settings: s, byName: make(map[string]*registration), calls: make(map[ticket]*call)}
}

// apply switches to next, and reports whether that is a change.
func (r *registry) apply(next settings) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if next == r.settings {
		return false
	}
	rotated := next.secret != r.settings.secret
	r.settings = next
	for _, c := range r.calls {
		if rotated || c.kind == kindWebCall {
			c.caller.end()
		}
	}
	for _, node := range slices.Clone(r.nodes) {
		if rotated {
			r.drop(node)
		} else {
			signal(node.report)
		}
	}
	return true
}

func (r *registry) webKey() id.Node {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.settings.web
}

// admit answers a kindRegister or kindCheck, and registers added if it accepts the former.
func (r *registry) admit(added *registration, request message) message {
	r.mu.Lock()
	defer r.mu.Unlock()
	if subtle.ConstantTimeCompare(request.body[:], r.settings.secret[:]) != 1 {
		return message{kind: kindWrongSecret}
	}
	displaced, fits := r.placeFor(added)
	if !fits {
		return message{kind: kindFull}
	}
	if request.kind == kindRegister {
		if displaced != nil {
			r.drop(displaced)
		}
		r.nodes = append(r.nodes, added)
		r.byName[transport.RelayName(added.node)] = added
	}
	return message{kind: kindAccepted, body: r.settings.web}
}

// placeFor reports whether added can be registered, and who must make way, if anyone.
func (r *registry) placeFor(added *registration) (displaced *registration, fits bool) {
	// A node that has changed networks cannot close its old connection.
	if previous := r.byName[transport.RelayName(added.node)]; previous != nil {
		return previous, true
	}
	if len(r.nodes) < r.limit || added.node == r.settings.web {
		return nil, true
	}
	// Keys cost nothing, so whoever has the secret can fill the table. Only a network that hoards loses a place,
	// and only to one that does not.
	counts := make(map[netip.Prefix]int)
	for _, node := range r.nodes {
		counts[node.network()]++
	}
	if counts[added.network()] >= ordinaryNetwork {
		return nil, false
	}
	busiest := connlimit.LargestGroups(slices.Clone(r.nodes), (*registration).network, 1)
	for _, node := range slices.Backward(busiest) {
		if counts[node.network()] > ordinaryNetwork && node.node != r.settings.web {
			return node, true
		}
	}
	return nil, false
}

func (r *registry) unregister(node *registration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.drop(node)
}

func (r *registry) drop(node *registration) {
	node.control.end()
	if name := transport.RelayName(node.node); r.byName[name] == node {
		delete(r.byName, name)
		r.nodes = without(r.nodes, node)
	}
}

// startCall returns nil if no registered node may get the caller. Otherwise endCall must follow.
func (r *registry) startCall(caller *socket, hello clienthello.Hello) *call {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := &call{caller: caller, answer: make(chan *socket, 1)}
	if hello.IsLockstep() {
		c.kind = kindSyncCall
		c.to = r.byName[hello.ServerName]
	} else {
		c.kind = kindWebCall
		c.to = r.byName[transport.RelayName(r.settings.web)] // no handshake accepts the zero key
	}
	if c.to == nil {
		return nil
	}
	rand.Read(c.ticket[:]) // never fails: crypto/rand aborts the process instead
	r.calls[c.ticket] = c
	return c
}

func (r *registry) endCall(c *call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.calls, c.ticket)
}

// answer reports whether node may use the ticket. If so, the call gets callBack, which ends with the caller.
func (r *registry) answer(t ticket, node id.Node, callBack *socket) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.calls[t]
	if c == nil || c.answered || c.to.node != node {
		return false
	}
	c.answered = true
	context.AfterFunc(c.caller.ctx, callBack.end)
	c.answer <- callBack
	return true
}
