package node

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestPurgeNeedsAttentionOnOtherMachines(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	a, b, _ := sharedByTwo(t, ctx)
	folder, err := a.registry.ByName("docs")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.proposer.Do(ctx, command.PurgeCmd{Folder: folder.ID, Path: "secret"}); err != nil {
		t.Fatal(err)
	}
	check := func(n *node, alerts int, problem bool) {
		t.Helper()
		st, err := api.OpStatus.Call(ctx, n.api(), api.StatusRequest{Linearizable: true})
		if err != nil {
			t.Fatal(err)
		}
		failsCheck := slices.ContainsFunc(st.Problems, func(r *reason.Reason) bool { return r.Is(reason.HistoryPurged) })
		// The third machine's admission is an alert too.
		st.Alerts = slices.DeleteFunc(st.Alerts, func(a api.Alert) bool { return a.Cause.Is(reason.MachineJoined) })
		if len(st.Alerts) != alerts || failsCheck != problem {
			t.Errorf("%s has alerts %+v and problems %v", st.Node.Name, st.Alerts, st.Problems)
		}
	}
	check(a, 1, false)
	check(b, 1, true)
	if _, err := api.OpDismiss.Call(ctx, b.api(), api.DismissRequest{}); err != nil {
		t.Fatal(err)
	}
	check(a, 1, false)
	check(b, 0, false)
}
