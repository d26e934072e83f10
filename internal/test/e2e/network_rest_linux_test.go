package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// awaitExchange returns just after h has received more than an address lookup, when its next ping or dial is far off.
func (w *testNetwork) awaitExchange(h netHost) {
	const arpSize = 42
	before := w.received(h, "eth0")
	eventually(w.t, w.ctx, "a packet for "+h.Name, func() bool { return (w.received(h, "eth0")-before)%arpSize != 0 })
}

// Neither a leader nor a follower may pass its history off as current because its connections were resting.
func TestNetworkCutOffWhileResting(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			w := newTestNetwork(t)
			hosts := []netHost{w.host("a"), w.host("b"), w.host("c")}
			w.start(hosts[0], hosts[1:]...)
			st, err := api.OpStatus.Call(w.ctx, hosts[0].Client(), api.StatusRequest{Linearizable: true})
			must(t, err)
			hasRole := func(h netHost) bool { return (h.Name == st.Cluster.Leader) == (role == "leader") }
			h := hosts[slices.IndexFunc(hosts, hasRole)]
			time.Sleep(time.Minute)
			w.awaitExchange(h)
			w.ip(w.bridge, "link set dev %s nomaster", h.Name) // The machine sees no change of network.
			time.Sleep(10 * time.Second)
			request := api.LogRequest{Target: api.Target{Folder: folderName}}
			fresh, err := api.OpLog.Call(w.ctx, h.Client(), request, func(api.LogEntry) error { return nil })
			must(t, err)
			if fresh.LeaderContactS >= 0 && fresh.LeaderContactS < 9 { // A negative age causes a warning too.
				t.Errorf("the log claims contact with the cluster %.1f s ago", fresh.LeaderContactS)
			}
		})
	}
}

// The server cannot dial the laptop, which by now dials rarely. Excluding the server would split the cluster.
func TestNetworkRecoverFindsReturnedServer(t *testing.T) {
	testutil.SkipUnlessLong(t)
	w := newTestNetwork(t)
	w.ctx = testContext(t, 8*time.Minute)
	server, laptop := w.host("server"), w.hostBehindNAT("laptop")
	w.start(server, laptop)
	must(t, server.Stop(w.ctx))
	time.Sleep(200 * time.Second)
	w.awaitExchange(laptop)
	must(t, server.Start(w.ctx))
	time.Sleep(7 * time.Second)
	res, err := api.OpRecover.Call(w.ctx, laptop.Client(), api.RecoverRequest{DryRun: true})
	if err != nil && strings.Contains(err.Error(), "does not need recovery") {
		return
	}
	must(t, err)
	if len(res.Unreachable) > 0 {
		t.Errorf("recover would exclude %v", res.Unreachable)
	}
}
