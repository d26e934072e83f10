package meta

import (
	"flag"
	"os"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// TestMain lowers the number of rapid checks in the default suite. RAPID_CHECKS and the
// -rapid.checks flag still override it.
func TestMain(m *testing.M) {
	if !testutil.Extended() && os.Getenv("RAPID_CHECKS") == "" {
		if err := flag.Set("rapid.checks", "30"); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}
