package doctor

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

func checkReachability(f Facts) []api.Finding {
	if f.Node.Removed {
		return []api.Finding{withFix(problem("this machine was removed from the cluster, so other machines refuse its connections"),
			render.FixRemoved)}
	}
	if f.Node.Following != nil {
		return []api.Finding{skipped("the other machines accept this one again once it has rejoined")}
	}
	var out []api.Finding
	for _, m := range f.Members {
		x := reachability(f.OS, m)
		x.Connection = &m.Connection
		out = append(out, about(m.Name, x))
	}
	return orDefault(out, ok(render.OnlyNode))
}

// reachability describes the connection to m. A direct and a relayed connection are both fine, whichever node dialed.
// An unreachable node is only a note, because machines are often switched off.
func reachability(system string, m Member) api.Finding {
	c := m.Connection
	rtt := "not measured yet"
	if c.RTTS > 0 {
		rtt = render.RoundTrip(c.RTTS)
	}
	switch {
	case c.Route == api.RouteUnreachable:
		return unreachable(system, m)
	case !m.Answered:
		return withFix(note("it has a %s connection but did not answer a request", c.Route), "try again in a few seconds; if this persists, check its load and its log")
	case c.Route == api.RouteRelayed:
		return ok("the connection is relayed via %s (round trip: %s)", c.Via, rtt)
	}
	return ok("the connection is direct (round trip: %s)", rtt)
}

func unreachable(system string, m Member) api.Finding {
	seen := "not since this daemon started"
	if !m.LastSeen.IsZero() {
		seen = render.Duration(time.Since(m.LastSeen)) + " ago"
	}
	x := note("it is unreachable: %s (last seen: %s; addresses: %s)", render.Message(m.Connection.Cause), seen, cmp.Or(join(m.Addresses), "none"))
	if upgrade := summary.MemberUpgradeNeeded(m.Name, m.Connection); upgrade != nil {
		return withFix(x, "%s", render.Hint(upgrade))
	}
	if m.Connection.Cause.Is(reason.NotRecognized) {
		return withFix(x, "it may have been offline when this machine joined; if this lasts, switch on a member that it knows")
	}
	if m.Connection.Cause.Is(reason.NotAtRelay) {
		return withFix(x, render.FixNotAtRelay)
	}
	fix := "switch it on and start Lockstep; "
	switch system {
	case "windows":
		fix += "on this machine, " + reason.AdviceWindowsFirewall + "; "
	case "darwin":
		fix += reason.AdviceLocalNetwork + "; "
	}
	x = withFix(x, "%sif it is running, open Lockstep's TCP port in the firewall and "+
		"router of either machine, or use a relay on both; if its address has changed, run:", fix)
	return withCommand(x, render.CommandSetAddress(m.Name))
}

// Thresholds for clock skew. Syncing does not depend on clocks, but history timestamps,
// relative times such as "2h ago" and invite expiry do.
const (
	clockNote    = 2 * time.Second
	clockProblem = 30 * time.Second
)

func checkClock(f Facts) []api.Finding {
	var out []api.Finding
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
			x.Level = api.LevelProblem
		}
		out = append(out, about(m.Name, withCommand(withFix(x, "enable time synchronization on the machine whose clock is wrong"), "timedatectl set-ntp true")))
	}
	if known == 0 && len(f.Members) > 0 {
		return []api.Finding{skipped("no other machine has reported its time; they are offline or run an older version")}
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
		return "1 other machine"
	}
	return count(n) + " other machines"
}

func checkVersion(f Facts) []api.Finding {
	var out []api.Finding
	for _, m := range f.Members {
		if upgrade := summary.MemberUpgradeNeeded(m.Name, m.Connection); upgrade != nil {
			out = append(out, about(m.Name, withFix(problem("%s", render.Message(m.Connection.Cause)), "%s", render.Hint(upgrade))))
		} else if m.Version != "" && m.Version != f.Node.Version {
			x := note("it runs version %s, but this machine runs version %s", m.Version, f.Node.Version)
			out = append(out, about(m.Name, withFix(x, "upgrade the older one when it suits you")))
		}
	}
	return orDefault(out, ok("all known machines run version %s", f.Node.Version))
}

// awaitingQuorum returns findings for the changes that machines cannot exchange directly, and that therefore do not
// sync until there is a quorum again.
func awaitingQuorum(folders []Folder) (out []api.Finding) {
	for _, x := range folders {
		if x.QueueFull {
			full := reason.ExchangeFull()
			out = append(out, about(x.Name, withFix(problem("%s", render.Message(full)), "%s", render.Hint(full))))
		}
		if x.Waiting > 0 {
			waiting := note("paths that wait for a quorum, because they are Git directories or were changed on more than one machine: %s", count(x.Waiting))
			out = append(out, about(x.Name, waiting))
		}
	}
	return out
}

func checkQuorum(f Facts) []api.Finding {
	if f.Node.Removed {
		return []api.Finding{skipped("this machine was removed from the cluster")}
	}
	findings := describeVoters(f)
	if f.Node.OftenAlone && len(f.Node.Servers) == 0 {
		x := note("this machine is nearly always on, but often without a quorum, and then refuses uploads")
		x = withFix(x, "as a server it works alone, but history waits while it is off; while the others are on, run:")
		findings = append(findings, withCommand(x, render.CommandSetServer(f.Node.Name)))
	}
	return findings
}

func describeVoters(f Facts) []api.Finding {
	n := f.Node
	need := n.Voters/2 + 1
	spare := n.VotersOnline - need
	switch {
	case n.Voters == 0:
		return []api.Finding{skipped("the voters are not known yet")}
	case n.Following != nil:
		return []api.Finding{note("%s", render.Text(n.Following))}
	case !n.Quorum && spare >= 0:
		return []api.Finding{note("there is no leader; an election may be in progress, so try again in a few seconds")}
	case !n.Quorum:
		x := problem("saves reach the machines that are online, but not history: %d of %d voters are online, and a quorum needs %d", n.VotersOnline, n.Voters, need)
		var members api.ClusterStatus
		for _, m := range f.Members {
			members.Nodes = append(members.Nodes, api.ClusterMember{Name: m.Name, Connection: &m.Connection})
		}
		advice := summary.VotersAdvice(members, n.VotersOnline, n.Offline)
		return append([]api.Finding{withFix(x, "%s", render.Text(advice))}, awaitingQuorum(f.Folders)...)
	case n.Voters == 1 && len(f.Members) == 0:
		return []api.Finding{withCommand(withFix(note("this is the only machine, so losing its disk would lose the history"), "add a second and a third machine"), render.CommandInvite)}
	case n.Voters == 1 && slices.Equal(n.Servers, []string{n.Leader}):
		return []api.Finding{ok("the server %s is the only voter: it works alone, and history waits while it is off",
			n.Leader)}
	case n.Voters == 1 && len(f.Members) > 1:
		return []api.Finding{withFix(note("%s is the only voter, so changes cannot be committed while it is offline", n.Leader), "leave another machine online with it for a minute; three machines must have been started and must not have vote=never")}
	case n.Voters == 1:
		return []api.Finding{withFix(note("%s is the only voter, so changes cannot be committed while it is offline", n.Leader), "add a third machine that is usually online, so that any one of the three can be offline")}
	case spare == 0:
		return []api.Finding{withFix(note("%d of %d voters are online; commits will stop if another goes offline", n.VotersOnline, n.Voters), "start %s", join(n.Offline))}
	}
	return []api.Finding{ok("%d of %d voters are online; %d can go offline without stopping commits", n.VotersOnline, n.Voters, spare)}
}
