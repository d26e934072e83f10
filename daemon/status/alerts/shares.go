package alerts

import (
	"encoding/hex"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// maxShares is how many of its newest shares an alert offers to revoke.
const maxShares = 5

// nameMaker appends the name of maker, the device that has made a link or added another device, to cause.Nodes. It
// does nothing if maker is zero. The machine that committed the action stays in the list, because a stolen machine
// could falsely claim to act for a device.
func nameMaker(cause *reason.Reason, v *meta.View, maker command.ShareID) error {
	if maker == (command.ShareID{}) {
		return nil
	}
	device, _, err := v.Shares().Get(maker)
	cause.Nodes = append(cause.Nodes, safeName(device.Name))
	return err
}

// inheritShares adds the shares of an earlier alert, which a replaces, to those of a. The user can then still revoke
// them from the alert. Only the newest maxShares are kept.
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
			out = append(out, api.AlertShare{ID: hexID(i), Name: safeName(share.Name)})
		}
	}
	return out, nil
}

func hexID(i command.ShareID) string { return hex.EncodeToString(i[:]) }
