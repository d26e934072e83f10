//go:build unix

package node

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// Opening a FIFO for reading waits for a writer, which would hang the folder.
func TestFIFOInPlaceOfAStateFile(t *testing.T) {
	t.Parallel()
	m := newSyncingMachine(t)
	makeFIFO := func(name string) string {
		path := filepath.Join(m.root, ".lockstep", name)
		m.must(os.RemoveAll(path))
		m.must(syscall.Mkfifo(path, 0o600))
		return path
	}
	m.stop()
	makeFIFO("home")
	m.start()
	m.save("second")

	_, err := api.OpFolderRemove.Call(m.ctx, m.client, api.FolderRemoveRequest{Name: "docs"})
	m.must(err)
	marker := makeFIFO("folder")
	if m.addFolder(m.root) == nil {
		t.Fatal("a FIFO was taken for the marker")
	}
	m.must(os.Remove(marker))
	makeFIFO("bases")
	m.must(m.addFolder(m.root))
	m.save("third")
}
