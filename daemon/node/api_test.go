package node

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestEveryOperationHasAHandler(t *testing.T) {
	t.Parallel()
	_, h := newHome(t)
	var n *node
	defer startNode(t, testContext(t), h, func(created *node) { n = created })()
	handlers := n.api()
	new(daemon).handleProcess(handlers)
	for _, op := range api.Operations() {
		isRouted := op == api.OpShareAccept.Operation // Package accepted performs it.
		if handlers[op] == nil && !isRouted {
			t.Errorf("the operation %q has no handler", op.Name)
		}
	}
}
