package manager

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
)

// FuzzRemovedNote checks that a malformed note does not cause a panic.
func FuzzRemovedNote(f *testing.F) {
	f.Add([]byte(`null`))
	f.Add([]byte(`[{"name":"docs","root":"/a","at":"2026-11-25T13:00:00Z"}]`))
	db, err := local.Open("local", local.Options{InMemory: true})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = db.Close() })
	folders := NewRegistry(RegistryOptions{Local: db})
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := db.SetNote(removedNote, data, false); err != nil {
			t.Fatal(err)
		}
		folders.Removed()
	})
}
