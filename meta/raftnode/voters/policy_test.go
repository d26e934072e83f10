package voters

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

var policy = Policy{Stable: 3 * time.Second, Replace: time.Minute}

// parse builds a cluster from a description such as "A B:absent c:always:90". Capital letters are
// voters, the first node leads, and a number is an uptime. By default, a node has long been online.
func parse(t *testing.T, description string) (nodes []Node) {
	t.Helper()
	for i, word := range strings.Fields(description) {
		n := Node{ID: id.Node{strings.ToLower(word)[0]}, Member: true, Suffrage: Learner, Leader: i == 0, Online: true, For: time.Hour, CaughtUp: true}
		if word[0] != n.ID[0] {
			n.Suffrage = Voter
		}
		for _, attr := range strings.Split(word, ":")[1:] {
			switch attr {
			case "always":
				n.Role = command.RoleVoter
			case "never":
				n.Role = command.RoleLearner
			case "server":
				n.Server = true
			case "unlisted":
				n.Suffrage = Unlisted
			case "removed":
				n.Member = false
			case "lagging":
				n.CaughtUp = false
			case "connecting":
				n.For = policy.Stable - 1
			case "recent":
				n.For = policy.Replace - 1
			case "offline":
				n.Online, n.For = false, policy.Replace-1
			case "absent":
				n.Online, n.For = false, policy.Replace
			default:
				var err error
				if n.Uptime, err = strconv.Atoi(attr); err != nil {
					t.Fatal(err)
				}
			}
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func countVoters(nodes []Node) (all, online int) {
	for _, n := range nodes {
		if n.Suffrage == Voter {
			all++
			if n.Online {
				online++
			}
		}
	}
	return all, online
}

// converge applies steps to nodes until there are none, checks that each is safe, and lists them.
func converge(t rapid.TB, nodes []Node) string {
	t.Helper()
	var steps []string
	for range 5 * len(nodes) {
		step := policy.Next(nodes)
		if step.Action == None {
			return strings.Join(steps, ", ")
		}
		steps = append(steps, strings.Fields(string(step.Action))[0]+" "+string(step.Node[:1]))
		n := &nodes[slices.IndexFunc(nodes, func(n Node) bool { return n.ID == step.Node })]
		valid := false
		switch step.Action {
		case Add:
			valid, n.Suffrage = n.Suffrage == Unlisted && n.Member, Learner
		case Remove:
			valid, n.Suffrage = n.Suffrage == Learner && !n.Member, Unlisted
		case Promote:
			valid, n.Suffrage = n.Suffrage == Learner && n.mayVote() && (n.CaughtUp || !n.Online), Voter
		case Demote:
			valid, n.Suffrage = n.Suffrage == Voter && !n.Leader, Learner
		case Transfer:
			valid = n.Suffrage == Voter && n.Online && !n.Leader
			for i := range nodes {
				nodes[i].Leader = nodes[i].ID == step.Node
			}
		case None:
		}
		if all, online := countVoters(nodes); !valid || 2*online <= all && step.Action != Add && step.Action != Remove {
			t.Fatalf("the last step of %q is invalid or unsafe; %d of %d voters are online", steps, online, all)
		}
	}
	t.Fatalf("the steps do not end: %q", steps)
	return ""
}

func TestNext(t *testing.T) {
	for _, tc := range []struct{ name, cluster, want string }{
		{"no member records yet", "A:removed b:removed", ""},
		{"one node", "A", ""},
		{"second node", "A b:unlisted", "add b"},
		{"third node", "A b c", "promote b, promote c"},
		{"third node has just connected", "A b c:connecting", ""},
		{"third node is lagging", "A b c:lagging", ""},
		{"third node is briefly offline", "A b c:offline", ""},
		{"third node stays offline", "A b:absent c", "promote c, promote b"},
		{"two of three stay offline", "A b:absent c:absent", ""},
		{"fourth node", "A B C d", ""},
		{"interrupted growth is finished", "A B c", "promote c"},
		{"interrupted growth is undone", "A B c:offline", "demote b"},

		{"five reliable nodes", "A:80 B:80 C:80 d:80 e:80", "promote d, promote e"},
		{"four reliable nodes and a laptop", "A:99 B:99 C:99 d:99 e:79", ""},
		{"five by preference", "A:always B:always C:always d:always e:always", "promote d, promote e"},
		{"never seven", "A:99 B:99 C:99 D:99 E:99 f:99 g:99", ""},
		{"five with a small drop in uptime", "A:99 B:99 C:99 D:99 E:70", ""},
		{"five with a large drop in uptime", "A:99 B:99 C:99 D:99 E:69", "demote d, demote e"},
		{"one of five restarts", "A:99 B:offline C:99 D:99 E:99", ""},
		{"one of five stays offline", "A:99 B:99:absent C:99 D:99 E:99", "demote b, demote e"},
		{"one of five is replaced", "A:99 B:absent C:99 D:99 E:99 f:99", "promote f, demote b"},

		{"voter restarts", "A B:offline C d:99", ""},
		{"voter stays offline", "A B:absent C d:10 e:20", "promote e, demote b"},
		{"preferred voter stays offline", "A B:always:absent C d", "promote d, demote b"},
		{"quorum is lost", "A B:offline C:absent d", ""},
		{"no replacement", "A B:absent C", ""},
		{"no suitable replacement", "A B:absent C d:lagging e:never f:absent", ""},

		{"slightly better uptime", "A:40 b:54", ""},
		{"clearly better uptime", "A:40 b:55", "promote b, transfer b, demote a"},
		{"better uptime but only just back", "A:40 b:99:recent", ""},
		{"the worst voter is replaced", "A:50 B:30 C:40 d:99", "promote d, demote b"},

		{"always moves the only vote", "A:99 b:always:recent", "promote b, transfer b, demote a"},
		{"always outranks uptime", "A:always b:99", ""},
		{"always on both nodes", "A:always b:always", ""},
		{"always on an offline node", "A b:always:absent", ""},
		{"never moves the only vote", "A:never b", "promote b, transfer b, demote a"},
		{"never without a successor", "A:never b:absent", ""},
		{"never on every node", "A:never b:never", ""},
		{"never on one of three", "A B:never C", "demote b, demote c"},
		{"never on one of four", "A B:never C d", "promote d, demote b"},
		{"never while a voter is offline", "A B:never C:offline", "demote c, demote b"},

		{"the leader becomes the server", "A:server B C", "demote b, demote c"},
		{"a voter becomes the server", "A B:server C", "demote c, transfer b, demote a"},
		{"a learner becomes the server", "A B C d:server", "promote d, demote b, demote c, transfer d, demote a"},
		{"server while a voter is off", "A B:server C:offline", "demote c, transfer b, demote a"},
		{"server outranks always and uptime", "A:server b:always:99 c:always:99", ""},
		{"server is lagging", "A B:server:lagging C", ""},
		{"server has just connected", "A B C d:server:connecting", ""},
		{"server is off", "A B:server:absent C", ""},
		{"server stops during the handover", "A B:server:offline c", "promote c"},
		{"server of a pair stops during the handover", "A B:server:offline", "demote b"},
		{"laptop stops during the handover", "A:server B:offline c", "demote b"},
		{"never outranks server", "A:server:never b c", "promote b, transfer b, demote a"},
		{"never on the other server", "A:server b:server:never c d", ""},
		{"removed server", "A:server:removed b", "promote b, transfer b, demote a, remove a"},
		{"second server", "A:server b:server c:99 d:always", "promote b, promote d"},
		{"two servers outrank the others", "A:server B:always:99 C:always:90 d:server", "promote d, demote c"},
		{"five servers", "A:server B:server C:server d:server e:server", "promote d, promote e"},

		{"removed learner", "A b:removed", "remove b"},
		{"removed leader", "A:removed B C d", "promote d, transfer b, demote a, remove a"},
		{"the best of the last two votes", "A:30 B:99 C:removed", "demote c, remove c, transfer b, demote a"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := converge(t, parse(t, tc.cluster)); got != tc.want {
				t.Errorf("%s: got steps %q, want %q", tc.cluster, got, tc.want)
			}
		})
	}
}

// drawCluster returns any cluster that has a leader, and a quorum if requested.
func drawCluster(t *rapid.T, quorum bool) []Node {
	nodes := make([]Node, rapid.IntRange(1, 9).Draw(t, "nodes"))
	withServers := rapid.Bool().Draw(t, "with servers")
	for i := range nodes {
		n := &nodes[i]
		*n = Node{
			ID:       id.Node{byte('a' + i)},
			Member:   rapid.IntRange(0, 9).Draw(t, "member") < 9,
			Role:     command.Role(rapid.IntRange(0, 2).Draw(t, "role")),
			Server:   withServers && rapid.Bool().Draw(t, "server"),
			Suffrage: Suffrage(rapid.IntRange(0, 2).Draw(t, "suffrage")),
			Online:   rapid.IntRange(0, 2).Draw(t, "online") < 2,
			For:      rapid.SampledFrom([]time.Duration{policy.Replace, policy.Stable, 0}).Draw(t, "for"),
			CaughtUp: rapid.IntRange(0, 4).Draw(t, "caught up") < 4,
			Uptime:   100 - 5*rapid.IntRange(0, 20).Draw(t, "downtime"),
		}
		if i == 0 {
			n.Leader, n.Suffrage, n.CaughtUp = true, Voter, true
		}
		if all, online := countVoters(nodes); (quorum || n.Leader) && 2*online <= all {
			n.Online = true
		}
	}
	return nodes
}

// A leader can outlast its quorum by a moment. It must not start a change that cannot commit.
func TestNextIsSafeWithoutQuorum(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) { converge(t, drawCluster(t, false)) })
}

func TestNextProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := drawCluster(t, true)
		if shuffled := rapid.Permutation(nodes).Draw(t, "order"); policy.Next(nodes) != policy.Next(shuffled) {
			t.Fatal("the step depends on the order of the nodes")
		}
		converge(t, nodes)

		// Once enough time has passed, the outcome must be as documented.
		for i := range nodes {
			nodes[i].For, nodes[i].CaughtUp = time.Hour, true
		}
		converge(t, nodes)
		eligible := filter(nodes, Node.mayVote)
		online := filter(eligible, func(n Node) bool { return n.Online })
		if len(online) == 0 {
			return
		}
		voters := filter(nodes, func(n Node) bool { return n.Suffrage == Voter })
		if servers := filter(eligible, func(n Node) bool { return n.Server }); len(servers) == 1 && servers[0].Online {
			if !slices.Equal(voters, servers) {
				t.Fatalf("%+v vote instead of only the server", voters)
			}
			return
		}
		if n := len(voters); n%2 == 0 || n > 5 || n == 5 && len(online) < 5 || n == 1 && len(eligible) >= 3 && len(online) >= 2 {
			t.Fatalf("%d voters for %d eligible nodes, of which %d are online", n, len(eligible), len(online))
		}
		for _, v := range voters {
			if !v.mayVote() {
				t.Fatalf("%+v still votes", v)
			}
			for _, n := range online {
				better := !v.Online || n.preferred() && !v.preferred() || n.Role == v.Role && n.Uptime >= v.Uptime+uptimeMargin
				if v.Online && n.Server != v.Server {
					better = n.Server
				}
				if better && n.Suffrage != Voter {
					t.Fatalf("%+v votes instead of %+v", v, n)
				}
			}
			for i := range nodes {
				nodes[i].Leader = nodes[i].ID == v.ID
			}
			if step := policy.Next(nodes); v.Online && step.Action != None {
				t.Fatalf("another leader would take the step %v", step)
			}
		}
	})
}

// Once the server has the only vote, nothing but a change of the settings moves it.
func TestServerKeepsTheOnlyVote(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := drawCluster(t, true)
		for i := range nodes {
			nodes[i].Member, nodes[i].Server, nodes[i].Suffrage = true, false, Learner
		}
		server := &nodes[0] // It may just have restarted.
		server.Server, server.Role, server.Suffrage = true, command.RoleAuto, Voter
		server.CaughtUp = rapid.Bool().Draw(t, "server caught up")
		if step := policy.Next(nodes); step.Action != None {
			t.Fatalf("got the step %v", step)
		}
	})
}
