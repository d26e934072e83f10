package summary

import (
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// addCluster adds what keeps this machine from the others, and then the cluster's notices. It must come first.
func (c *collector) addCluster() {
	cluster := c.st.Cluster
	if cluster.Superseded != "" {
		c.add(c.failure(reason.ClusterSuperseded(cluster.Superseded)))
	}
	if cluster.Split != nil {
		c.add(c.failure(cluster.Split))
	}
	if upgrade := UpgradeNeeded(cluster); upgrade != nil {
		c.add(c.failure(upgrade))
	}
	switch {
	case cluster.Removed:
		c.add(c.removal())
	case cluster.HasQuorum:
	case cluster.Halted && len(cluster.Reasons) > 0:
		p := c.failure(cluster.Reasons[0])
		p.Reason = reason.Halted(cluster.Reasons[0])
		c.add(p)
	case cluster.Following != nil:
		c.add(c.failure(cluster.Following))
	case len(c.all) == 0: // Otherwise it would not help to switch a machine on.
		c.add(c.noQuorum())
	}

	explained := slices.Clone(c.all)
	for _, r := range cluster.Reasons {
		isExplained := slices.ContainsFunc(explained, func(p api.Problem) bool { return p.Code == r.Code })
		if !isExplained && !r.Is(reason.VotersUnreachable, reason.VotersAwaited, reason.ServerAbsent) {
			c.add(c.clusterNotice(r))
		}
	}
	if cluster.Upgrade != nil {
		c.add(api.NewProblem(cluster.Upgrade, reason.SeverityInfo, api.Subject{}))
	}
}

func (c *collector) clusterNotice(r *reason.Reason) api.Problem {
	p := c.problem(r)
	if r.Is(reason.FolderAwaitsQuorum) { // The missing quorum has the advice.
		p.Hint = ""
	}
	return p
}

func (c *collector) removal() api.Problem {
	p := c.failure(Removal(c.st.Cluster))
	lead := "if a stolen machine removed it"
	if by := c.st.Cluster.RemovedBy; by != "" {
		lead = fmt.Sprintf("if %q was stolen", c.st.Cluster.Titles.Of(by))
	}
	p.Actions = append(p.Actions, action.LockOutOthers().If(lead+", and you want to invite the others again from here"))
	return p
}

// noQuorum says which machines are out of reach, and what waits for them. Nothing else suggests a recovery: most machines
// that lack a quorum are merely away from home.
func (c *collector) noQuorum() api.Problem {
	cluster := c.st.Cluster
	p := c.failure(reason.NoQuorum())
	refuser := slices.IndexFunc(cluster.Nodes, turnsUsAway)
	if refuser >= 0 { // Waiting may never help, so the user has to decide.
		p.Severity = reason.SeverityError
		p.Reason = p.Reason.DueTo(cluster.Nodes[refuser].Connection.Cause)
	}
	awaited := titled(c.st, QuorumAdvice(cluster))
	if awaited == nil { // Enough machines are on, and still they cannot agree.
		p.Severity = reason.SeverityError
		return p
	}
	p.Message = outOfReach(cluster, awaited.Nodes)
	p.Hint = savesKept(c.st.Folders) + "; " + render.Message(awaited)

	// A machine that was recovered from a backup has a new identity, so the others cannot tell that it is back.
	joinAgain := action.JoinAgain().If("if you have recovered a new server from a backup")
	if i := slices.IndexFunc(cluster.Reasons, func(r *reason.Reason) bool { return r.Is(reason.ServerAbsent) }); i >= 0 {
		absent := cluster.Reasons[i]
		p.Message = render.Message(absent)
		p.Hint += "; " + render.Hint(absent)
		p.Actions = append(render.Actions(absent), joinAgain)
	} else if refuser >= 0 {
		p.Actions = []action.Action{joinAgain}
	}
	if refuser >= 0 {
		name := api.MachineTitles(cluster.Nodes).Of(cluster.Nodes[refuser].Name)
		p.Hint = fmt.Sprintf("%s: %s; %s", render.Nodes([]string{name}), render.Message(p.Reason.Cause), p.Hint)
	}
	// In a browser, that page has the ways out for someone who knows that the machine is lost.
	p.Actions = append(p.Actions, action.ShowMachines().Called("Show machines").If("for details"))
	return p
}

func turnsUsAway(m api.ClusterMember) bool {
	return m.Connection != nil && m.Connection.Cause.Is(reason.NotRecognized, reason.WrongNode)
}

func outOfReach(c api.ClusterStatus, names []string) string {
	machines := render.Nodes(api.MachineTitles(c.Nodes).OfAll(names))
	if len(names) > 1 {
		return machines + " are out of reach"
	}
	if slices.ContainsFunc(c.Nodes, func(m api.ClusterMember) bool { return m.Server && m.Name == names[0] }) {
		return "the server " + machines + " is out of reach"
	}
	return machines + " is out of reach"
}

// savesKept says what happens to saves while there is no quorum.
func savesKept(folders []api.FolderStatus) string {
	exchanges := func(f api.FolderStatus) bool { return f.Tentative != nil && len(f.Tentative.Peers) > 0 }
	if slices.ContainsFunc(folders, exchanges) {
		return "machines that reach each other keep syncing"
	}
	return "your changes are kept on this machine"
}
