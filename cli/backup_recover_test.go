package cli

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/node"
)

func TestRecoverySaysWhatCorruptionHasCost(t *testing.T) {
	t.Parallel()
	for _, res := range []node.RestoreResult{{}, {Incomplete: 1}, {Outdated: true}, {Incomplete: 1, Outdated: true}} {
		res.Corruption = []string{"packs/00"}
		var out strings.Builder
		if err := printRecovered(&output.Printer{Stdout: &out}, res, true); err != nil {
			t.Fatal(err)
		}
		got := out.String()
		if strings.Contains(got, "lost: any later changes") != res.Outdated {
			t.Errorf("%+v is described as %q", res, got)
		}
		if strings.Contains(got, "from intact copies") == strings.Contains(got, "lost:") {
			t.Errorf("%q must either report a loss or say that there is none", got)
		}
	}
}
