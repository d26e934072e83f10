package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// A directory that the real client has synced is added. Lockstep must sync just what the client did.
func TestNextcloudClientLeavesDirectory(t *testing.T) {
	h := newAppHome(t, 1, 3*time.Minute)
	d := h.addDesktop("desktop")
	h.write(d.dir, "work/.sync-exclude.lst", "*.key\nbuild/\nwork/sub/*.o\nv[0-9a-f]\n]*.bak\n")
	for _, path := range []string{"a.key", "work/a", "work/a.key", "work/build/a", "work/sub/a.o", "work/sub/build", "work/d/sub/a.o", "work/vc"} {
		d.write(path, path)
	}

	// The client waits for its first upload while Lockstep looks at the directory.
	uploading, examined := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(examined) })
	defer release()
	pause := sync.OnceFunc(func() {
		close(uploading)
		<-examined
	})
	d.setIntercept(func(r *http.Request) bool {
		if r.Method == http.MethodPut || r.Method == "MKCOL" {
			pause()
		}
		return false
	})
	done := make(chan error, 1)
	go func() { done <- d.trySync(h.ctx) }()
	select {
	case <-uploading:
	case err := <-done:
		t.Fatalf("the client uploaded nothing: %v", err)
	}
	preview := decode[api.FolderAddResult](t, h.run(h.server, "folder add --name moved --dry-run --json "+d.dir))
	if len(preview.Warnings) != 1 || !strings.Contains(render.Message(preview.Warnings[0].Cause), "seems to be syncing") {
		t.Errorf("warnings while the client runs: %+v", preview.Warnings)
	}
	release()
	must(t, <-done)

	added, err := h.server.Run(h.ctx, "folder", "add", "--name", "moved", d.dir)
	must(t, err)
	if added.Stderr != "" || !strings.Contains(added.Stdout, "translated 5 ignore rules from Nextcloud") {
		t.Errorf("folder add printed %q and %q", added.Stdout, added.Stderr)
	}
	h.run(h.server, "wait --all")
	restored := filepath.Join(t.TempDir(), "moved")
	h.run(h.server, "restore moved@head --to "+restored)
	h.run(h.server, "folder rm moved --yes")
	uploaded := h.ownFiles()
	must(t, uploaded.compare("the folder", readTexts(t, restored)))
	if want := []string{"a.key", "work/a", "work/d/sub/a.o", "work/sub/a.o", "work/sub/build"}; !slices.Equal(uploaded.paths(), want) {
		t.Errorf("the client uploaded %q, want %q", uploaded.paths(), want)
	}
	entries, err := os.ReadDir(restored)
	must(t, err)
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".") && entry.Name() != ".lockstepignore" {
			t.Errorf("the client's %s was synced", entry.Name())
		}
	}
}
