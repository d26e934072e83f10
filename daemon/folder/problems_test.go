package folder

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Heartbeats carry the problems, so retries that fail again must not change them.
func TestProblemsAreStableAcrossRetries(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1).nodes[0]
	n.pause()
	fail := func(detail string) Problems {
		for i := range 10 {
			n.engine.st.block(id.Path(fmt.Sprint(i)), &reason.Reason{Code: reason.ReadFailed, Detail: detail})
		}
		return n.engine.Problems(2)
	}
	first := fail("attempt 1")
	if first.Blocked != 10 || len(first.Sample) != 2 || first.Sample[0].Path != "0" || first.Sample[1].Path != "1" {
		t.Fatalf("got %+v, want the first 2 of 10 blocked paths", first)
	}
	if second := fail("attempt 2"); !reflect.DeepEqual(first, second) {
		t.Errorf("problems changed from %+v to %+v", first, second)
	}
}
