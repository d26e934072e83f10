package node

import (
	"os"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/home"
)

// The daemon discards a partial recovery, so a directory that only looks like one must not become a home.
func TestCreateHomeAcceptsOnlyItsOwnPartialRecovery(t *testing.T) {
	t.Parallel()
	h := home.Dir(t.TempDir())
	if err := os.Mkdir(h.RestoreDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := CreateHome(string(h)); err == nil {
		t.Error("a directory that Lockstep has never used was accepted")
	}
	release, err := h.Lock()
	if err != nil {
		t.Fatal(err)
	}
	release()
	if err := CreateHome(string(h)); err != nil {
		t.Error(err)
	}
}
