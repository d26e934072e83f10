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

// relayDropped returns the cause of the alert for a relay that is no longer set. Nothing else remembers it, and a
// thief who dropped it still has its secret.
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

// siteAdded returns the cause of an alert if m, whose public URL was old, may now draw new links away from another
// of the members. Otherwise it returns nil.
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
	// Local addresses change, and come and go with the network. They never win against a site on the internet.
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

// reachChanges compares the relay and the sites in the inventory with those in v.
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
