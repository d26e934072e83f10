package meta

import (
	"flag"
	"log"
	"os"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// TestMain lowers the number of rapid checks in the default suite. RAPID_CHECKS and the
// -rapid.checks flag still override it. It also saves the recording of a new level.
func TestMain(m *testing.M) {
	if !testutil.Extended() && os.Getenv("RAPID_CHECKS") == "" {
		if err := flag.Set("rapid.checks", "30"); err != nil {
			panic(err)
		}
	}
	code := m.Run()
	if code == 0 && recorder.level != 0 {
		if err := recorder.save(); err != nil {
			log.Fatal(err)
		}
	}
	os.Exit(code)
}
