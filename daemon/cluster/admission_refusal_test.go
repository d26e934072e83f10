package cluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
)

func TestJoinRefusalNamesThePresentCommand(t *testing.T) {
	err := joinRefusal("the cluster has reached its limit of 9 members; remove one with `lockstep node rm`")
	if !errors.Is(err, join.ErrBadRequest) || !strings.HasSuffix(err.Error(), "`lockstep machine rm`") {
		t.Errorf("the refusal is %q", err)
	}
}
