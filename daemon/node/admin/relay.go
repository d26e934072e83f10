package admin

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/status/alerts"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// relayAdvice returns what the removal of machines leaves to do on relays, which know nothing of members. current
// may be nil, and losesWeb says that it sends browsers to one of those machines.
func relayAdvice(h home.Dir, current *api.RelayStatus, losesWeb bool, names ...string) (advice []*reason.Reason) {
	add := func(code reason.Code, address string) {
		advice = append(advice, &reason.Reason{Code: code, Nodes: names, Detail: address})
	}
	// A thief may have switched the owner's relay off, or replaced it.
	for _, address := range alerts.DroppedRelays(h) {
		if current == nil || address != current.Address {
			add(reason.RelaySecretKnown.Code(), address)
			add(reason.RelayWebKept.Code(), address)
		}
	}
	if current == nil {
		return advice
	}
	add(reason.RelaySecretKnown.Code(), current.Address)
	if losesWeb || !current.Registered {
		add(reason.RelayWebKept.Code(), current.Address)
	}
	return advice
}

// StoppedRelayAdvice returns what is left to do on relays once the stopped node self has removed all others.
// It needs no store, because those may be damaged.
func StoppedRelayAdvice(h home.Dir, self id.Node) []*reason.Reason {
	var current *api.RelayStatus
	if routes := h.Addresses().Get(self, addrbook.Relayed); len(routes) > 0 {
		current = &api.RelayStatus{Address: addrbook.Endpoint(routes[0])}
	}
	return relayAdvice(h, current, false)
}
