package alerts

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// The file outlives upgrades, so it can have an alert that only another release has words for.
func TestAlertOfAnotherReleaseIsNotListed(t *testing.T) {
	w := newWorld(t)
	w.open()
	w.service.Raise(&reason.Reason{Code: "archives_ended"})
	w.purge("d/0")
	w.open()
	w.expect("purged")
}
