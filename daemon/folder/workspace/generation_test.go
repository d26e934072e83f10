package workspace

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// A restore with cp empties the file before it writes the backup's generation.
func TestGenerationThatIsBeingRestored(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, string(generationPath))
	if err := errors.Join(os.Mkdir(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	root, err := vfs.OpenReal(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()

	synctest.Test(t, func(t *testing.T) {
		if _, err := readGeneration(root); !errors.Is(err, errTornGeneration) {
			t.Errorf("a file that stays empty: got %v", err)
		}

		backup := local.Generation{Time: 5, Revision: 1}
		done := make(chan struct{})
		go func() {
			defer close(done)
			if got, err := readGeneration(root); err != nil || got.Time != backup.Time {
				t.Errorf("got %v, %v; want the backup's generation", got, err)
			}
		}()
		synctest.Wait()
		if err := os.WriteFile(path, []byte(formatGeneration(backup)), 0o600); err != nil {
			t.Error(err)
		}
		<-done
	})
}
