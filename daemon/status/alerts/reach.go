package alerts

import (
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// relayDropped returns the cause of the alert for a relay that the cluster no longer uses. The alert is the only
// remaining record of the relay's address. The user needs the address, because a thief who removed the relay from the
// settings still has its secret.
func relayDropped(address string) *reason.Reason {
	return reason.RelayDropped(fmt.Sprintf("%.*s", meta.MaxAddress, address))
}

// DroppedRelays returns the addresses of the former relays that the saved alerts name, oldest first. The node need
// not be running.
func DroppedRelays(h home.Dir) (addresses []string) {
	var saved state
	_ = home.ReadJSON(h.Path(home.AlertsFile), &saved) // Open reports a damaged file.
	for _, a := range saved.Alerts {
		if a.Cause.Code == reason.RelayDropped.Code() && !slices.Contains(addresses, a.Cause.Detail) {
			addresses = append(addresses, a.Cause.Detail)
		}
	}
	return addresses
}

// siteAdded judges a change of member m's public URL, which was old. It returns the cause of an alert if another member
// serves links too, because new links may now point to m instead, and m may be a thief's. Otherwise it returns nil.
func siteAdded(m command.NodeRecord, old string, members []command.NodeRecord) *reason.Reason {
	if m.PublicURL == "" || m.PublicURL == old {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(members), func(other command.NodeRecord) bool {
		return other.ID == m.ID || other.PublicURL == ""
	})
	if len(others) == 0 {
		return nil
	}
	// A URL on the local network needs no alert in two cases. If m had such a URL before, its address has merely
	// changed, which is routine. If another member has a site on the internet, new links prefer that site anyway.
	if !servesInternet(m) {
		moved := old != "" && api.AudienceOf(old) == api.AudienceNetwork
		if moved || slices.ContainsFunc(others, servesInternet) {
			return nil
		}
	}
	return reason.SiteAdded(safeName(m.Name))
}

func servesInternet(m command.NodeRecord) bool {
	return api.AudienceOf(m.PublicURL) == api.AudienceInternet
}

// reachChanges returns the causes of alerts for changes to how the cluster is reached from outside: a relay that was
// dropped, or a public URL that was added. It compares the inventory with v.
func (before inventory) reachChanges(v *meta.View) ([]*reason.Reason, error) {
	if before.urls == nil {
		return nil, nil
	}
	relay, err := v.Relay()
	if err != nil {
		return nil, err
	}
	var causes []*reason.Reason
	if relay.Displaces(before.relay) {
		causes = append(causes, relayDropped(before.relay.Address))
	}
	members, err := v.Members().All()
	for _, member := range members {
		if cause := siteAdded(member, before.urls[member.ID], members); cause != nil {
			causes = append(causes, cause)
		}
	}
	return causes, err
}
