package cluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
)

func TestJoinRefusalNamesNoCommand(t *testing.T) {
	err := joinRefusal("the cluster has reached its limit of 9 members; remove one with `lockstep node rm`")
	if !errors.Is(err, join.ErrBadRequest) || !strings.HasSuffix(err.Error(), "9 members; remove a machine first") {
		t.Errorf("the refusal is %q", err)
	}
}
