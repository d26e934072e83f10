package status

import (
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// copyNoticePeriod is how long the status mentions a refused copy of a machine. See copyNotices.
const copyNoticePeriod = 7 * 24 * time.Hour

// copyNotices returns a notice for each member of which this node has recently refused a copy. A copy is a second
// machine that uses the member's key, for example after a disk was cloned. The notice ends early if the member has
// since admitted a new machine, which is taken to be the copy joining under a key of its own.
func (c *ClusterReporter) copyNotices() (out []*reason.Reason) {
	copies := c.Transport.Copies()
	members := c.Members.Records()
	for _, original := range members {
		seen, ok := copies[original.ID]
		if !ok || time.Since(seen.Time) > copyNoticePeriod {
			continue
		}
		joined := func(r command.NodeRecord) bool { return r.AdmittedBy == original.ID && r.Added.After(seen.Time) }
		if slices.ContainsFunc(members, joined) {
			continue
		}
		text := fmt.Sprintf("a copy of %q", original.Name)
		if host, _, err := net.SplitHostPort(seen.Address); err == nil {
			text += " at " + host
		}
		text += " was refused at " + render.Date(seen.Time) + ", and does not sync"
		out = append(out, reason.Saying(text, action.RejoinAsNew().At("on the copy").If("to sync it as a new machine")))
	}
	return out
}
