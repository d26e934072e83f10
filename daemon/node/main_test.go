package node

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestMain(m *testing.M) {
	testutil.DefaultToSmokeTests(
		"^(TestNodeRuns|TestEveryOperationHasAHandler|TestFolderOperations|TestGuestSyncsAndStopsWhenRevoked)$")
	testutil.ShareMemory()
	m.Run()
}
