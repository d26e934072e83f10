package cli

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// A second report would suspend the device that made the first, and so lock its person out.
func TestDeviceListAdvisesReportingALossOnlyOnce(t *testing.T) {
	t.Parallel()
	for _, wasReported := range []bool{false, true} {
		list := api.Devices{Removed: []api.Device{{Name: "sam.phone", Person: "sam", Lost: wasReported}}}
		text := explainEarlierDevices(list)
		advisesReport := strings.Contains(text, "--lost")
		if advisesReport == wasReported || !strings.Contains(text, "sam.phone") {
			t.Errorf("reported %v: %q", wasReported, text)
		}
	}
}
