package sim

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// These seeds of TestSimulation have found faults. A change to the random choices of a scenario gives them
// another meaning, so reduce a new one to a test of its own where you can.
func TestSeedsThatFoundFaults(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for fault, seeds := range map[string][]uint64{
		"a deletion followed a move and took a copy":                      {52338},
		"a directory had two names after its user followed a move":        {6809},
		"a file in a recreated directory replaced one that had moved out": {78273},
		"a file that replaced a directory during a scan conflicted":       {99941},
		"a file that was saved with a backup missed its batch":            {35258, 46536},
		"a start flushed nothing after a failed write":                    {39725},
		"a power loss undid a rename back":                                {31747, 60574},
		"what a power loss left of a rename counted as an edit":           {62965, 96962},
		"a power loss undid an exchange of directories":                   {64627},
		"a power loss changed a mode":                                     {64781, 65633, 86775, 92698, 94111},
	} {
		for _, seed := range seeds {
			t.Run(fault, func(t *testing.T) { runSeeds(t, seed, seed+1) })
		}
	}
}

// These seeds of TestWithoutQuorum have found faults.
func TestOutagesThatFoundFaults(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for _, seed := range []uint64{10114, 10141, 10186, 10303, 20819023, 20819170} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, seed, 5, func(w *world) { newOutage(w).run() })
		})
	}
}

// A power loss keeps a file's rename but loses its last write. The node cannot tell that from a user's edit, and
// commits the old content again. Nothing is lost: see "After a power loss" in docs/reference/machines.md.
// This is a known failure. Any other failure of the scenario, such as data loss, still fails the test.
func TestPowerLossKeepsRenameButLosesWrite(t *testing.T) {
	t.Parallel()
	simulate(t, 20312, 5, func(w *world) {
		w.knownFailure = `"2 by n2" was committed twice`
		newOutage(w).run()
	})
}
