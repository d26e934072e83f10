package folder

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/materialize"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// What is being put in place is left alone until it is recorded, but not for longer than the
// user may leave a version of his own alone there.
func TestPlacing(t *testing.T) {
	t.Parallel()
	var p placing
	has := func(at id.Path, placing, leave bool) {
		t.Helper()
		if is, l := p.has(at); is != placing || l != leave {
			t.Errorf("%s is being placed: %v, left alone: %v; want %v, %v", at, is, l, placing, leave)
		}
	}
	has("a", false, false)
	p.begin([]materialize.Item{{Path: "a"}, {Path: "b"}})
	p.since = p.since.Add(time.Hour) // however slow the machine is
	p.end([]materialize.Result{{Item: &materialize.Item{Path: "a"}}})
	has("a", false, false) // it is recorded
	has("b", true, true)
	p.since = p.since.Add(-time.Hour - placingFor)
	has("b", true, false)
	p.begin([]materialize.Item{{Path: "b"}})
	p.endAll()
	has("b", false, false)
}
