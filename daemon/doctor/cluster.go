package doctor

import (
	"net"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/control/render"
)

func checkReachability(f Facts) []control.Finding {
	if f.Node.Removed {
		return []control.Finding{withFix(problem("this node was removed from the cluster, so other nodes refuse its connections"),
			"to bring it back, stop the daemon, move %s away, and join again with a new token", f.Home.Path)}
	}
	var out []control.Finding
	for _, m := range f.Members {
		out = append(out, about(m.Name, reachability(f, m)))
	}
	return orDefault(out, ok("this is the only node; run `lockstep invite` to add another"))
}

func reachability(f Facts, m Member) control.Finding {
	const openPort = "open its TCP port in the firewall and router, or set advertise in its config.toml to an address that this machine can reach; test with:"
	dial := func(x control.Finding) control.Finding { return withCommand(x, "nc -vz %s", hostPort(m.Address)) }
	switch {
	case m.OutboundErr != nil && !m.Online:
		seen := "not since this daemon started"
		if !m.LastSeen.IsZero() {
			seen = render.Duration(time.Since(m.LastSeen)) + " ago"
		}
		return dial(withFix(note("the node is offline (last seen: %s): %v", seen, m.OutboundErr), "start it; if it is already running, %s", openPort))
	case m.OutboundErr != nil && m.RecentHeartbeat:
		return dial(withFix(problem("this node cannot connect to it at %s: %v; connections in the other direction work", m.Address, m.OutboundErr), openPort))
	case m.OutboundErr != nil:
		return dial(withFix(problem("this node cannot connect to it at %s: %v", m.Address, m.OutboundErr), openPort))
	case m.InboundTested && m.InboundErr != nil:
		return withCommand(withFix(problem("it cannot connect to this node at %s: %v", f.Node.Advertise, m.InboundErr),
			"open this node's TCP port in the firewall and router, or set advertise to an address that %s can reach in %s; test on %s with:", m.Name, f.Home.settings(), m.Name),
			"nc -vz %s", hostPort(f.Node.Advertise))
	case !m.InboundTested && m.RecentHeartbeat:
		return ok("this node can connect to it at %s, and it connected to this node recently", m.Address)
	case !m.InboundTested:
		return note("this node can connect to it at %s, but the other direction could not be tested: %v", m.Address, m.InboundTestErr)
	}
	return ok("connections work in both directions (%s and %s)", m.Address, f.Node.Advertise)
}

// hostPort formats an address as arguments for nc.
func hostPort(a string) string {
	host, port, err := net.SplitHostPort(a)
	if err != nil {
		return a
	}
	return host + " " + port
}

// Thresholds for clock skew. Syncing does not depend on clocks, but history timestamps,
// relative times such as "2h ago" and invite expiry do.
const (
	clockNote    = 2 * time.Second
	clockProblem = 30 * time.Second
)

func checkClock(f Facts) []control.Finding {
	var out []control.Finding
	known := 0
	for _, m := range f.Members {
		if !m.ClockKnown {
			continue
		}
		known++
		off := m.Ahead.Abs() - m.Within // the minimum skew, given the measurement error
		if off < clockNote {
			continue
		}
		x := note("its clock is %s %s this machine's", formatSkew(m.Ahead.Abs()), direction(m.Ahead))
		if off >= clockProblem {
			x.Level = control.LevelProblem
		}
		out = append(out, about(m.Name, withCommand(withFix(x, "enable time synchronization on the machine whose clock is wrong"), "timedatectl set-ntp true")))
	}
	if known == 0 && len(f.Members) > 0 {
		return []control.Finding{skipped("no other node has reported its time; they are offline or run an older version")}
	}
	return orDefault(out, ok("this machine's clock agrees with %s to within %s", nodes(known), clockNote))
}

func direction(d time.Duration) string {
	if d < 0 {
		return "behind"
	}
	return "ahead of"
}

func nodes(n int) string {
	if n == 1 {
		return "1 other node"
	}
	return count(n) + " other nodes"
}

func checkVersion(f Facts) []control.Finding {
	var out []control.Finding
	for _, m := range f.Members {
		if m.Version != "" && m.Version != f.Node.Version {
			out = append(out, about(m.Name, withFix(note("it runs version %s, but this node runs version %s", m.Version, f.Node.Version), "upgrade the nodes to the same version, one at a time")))
		}
	}
	return orDefault(out, ok("all known nodes run version %s", f.Node.Version))
}

func checkQuorum(f Facts) []control.Finding {
	if f.Node.Removed {
		return []control.Finding{skipped("this node was removed from the cluster")}
	}
	n := f.Node
	need := n.Voters/2 + 1
	spare := n.VotersOnline - need
	switch {
	case n.Voters == 0:
		return []control.Finding{skipped("the voters are not known yet")}
	case !n.Quorum && spare >= 0:
		return []control.Finding{note("there is no leader; an election may be in progress, so try again in a few seconds")}
	case !n.Quorum:
		return []control.Finding{withFix(problem("changes cannot be committed: %d of %d voters are online, and a quorum needs %d", n.VotersOnline, n.Voters, need),
			"start %s; local changes are queued until then", join(n.Offline))}
	case n.Voters == 1 && len(f.Members) == 0:
		return []control.Finding{withCommand(withFix(note("this is the only node, so losing its disk would lose the history"), "add a second and a third machine"), "lockstep invite")}
	case n.Voters == 1:
		return []control.Finding{withFix(note("%s is the only voter, so changes cannot be committed while it is offline", n.Leader), "add a third node that is usually online, so that any one of the three can be offline")}
	case spare == 0:
		return []control.Finding{withFix(note("%d of %d voters are online; commits will stop if another goes offline", n.VotersOnline, n.Voters), "start %s", join(n.Offline))}
	}
	return []control.Finding{ok("%d of %d voters are online; %d can go offline without stopping commits", n.VotersOnline, n.Voters, spare)}
}
