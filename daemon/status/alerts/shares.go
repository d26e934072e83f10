package alerts

import (
	"encoding/hex"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// maxShares is how many of its newest shares an alert offers to revoke.
const maxShares = 5

// inheritShares makes a offer the shares of an alert that it replaces.
func (a *alert) inheritShares(earlier alert) {
	all := slices.Compact(slices.Concat(earlier.Shares, a.Shares))
	a.Shares = all[max(0, len(all)-maxShares):]
}

// revocable returns those of the alert's shares and devices that are not revoked.
func (a alert) revocable(v *meta.View, now time.Time) ([]api.AlertShare, error) {
	var out []api.AlertShare
	for _, i := range a.Shares {
		share, exists, err := v.Shares().Get(i)
		if err != nil {
			return nil, err
		}
		parts := []meta.Share{share}
		if share.Kind == command.ShareDevice {
			if parts, err = v.Shares().OfDevice(share.Device); err != nil {
				return nil, err
			}
		}
		remains := slices.ContainsFunc(parts, func(s meta.Share) bool { return s.State(now) != meta.ShareRevoked })
		if exists && remains {
			out = append(out, api.AlertShare{ID: hex.EncodeToString(i[:]), Name: safeName(share.Name)})
		}
	}
	return out, nil
}
