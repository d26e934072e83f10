package status

import (
	"net"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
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
		notice := reason.CopyRefusedRelayed(original.Name, seen.Time)
		if host, _, err := net.SplitHostPort(seen.Address); err == nil {
			notice.Code = reason.CopyRefused.Code()
			notice.Detail = host
		}
		out = append(out, notice)
	}
	return out
}
