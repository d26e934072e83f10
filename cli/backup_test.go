package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

// A backup appears only when it is complete. A failed backup leaves the previous file intact
// and no temporary files.
func TestBackupFile(t *testing.T) {
	w := newFixture(t)
	text, fail := "one", error(nil)
	api.OpBackup.Handle(w.fake, func(_ context.Context, _ api.BackupRequest, start func(api.BackupInfo) io.Writer) (api.BackupResult, error) {
		_, err := io.WriteString(start(api.BackupInfo{}), text)
		return api.BackupResult{Folders: []api.BackupFolder{{Name: "docs", Revision: 7}}}, errors.Join(err, fail)
	})
	dir := t.TempDir()
	file := filepath.Join(dir, "it")
	wantFile := func(want string) {
		t.Helper()
		got, err := os.ReadFile(file)
		left, _ := os.ReadDir(dir)
		if err != nil || string(got) != want || len(left) != 1 {
			t.Errorf("%q, want %q: %v; %v", got, want, err, left)
		}
	}
	if out := w.run(t, 0, "backup", file); !strings.Contains(out, "docs: all versions up to revision 7") {
		t.Errorf("unexpected output: %s", out)
	}
	wantFile("one")
	text = "two"
	if w.run(t, 1, "backup", file); !strings.Contains(w.err.String(), "--force") {
		t.Errorf("unexpected output: %s", w.err.String())
	}
	wantFile("one")
	fail = errors.New("disk failure")
	if w.run(t, 1, "backup", file, "--force"); !strings.Contains(w.err.String(), "disk failure") {
		t.Errorf("unexpected output: %s", w.err.String())
	}
	wantFile("one")
	fail = nil
	w.run(t, 0, "backup", file, "--force")
	wantFile("two")
	// A file created at the same path just before the final rename is not overwritten.
	file = filepath.Join(t.TempDir(), "other")
	dir = filepath.Dir(file)
	t.Cleanup(failpoint.Reset)
	failpoint.Set("cli/before-backup", func() error { return os.WriteFile(file, []byte("existing"), 0o600) })
	if w.run(t, 1, "backup", file); !strings.Contains(w.err.String(), "was created during the backup") {
		t.Errorf("unexpected output: %s", w.err.String())
	}
	wantFile("existing")
	failpoint.Reset()
	if out := w.run(t, 0, "backup", "-"); out != "two" {
		t.Errorf("stdout has %q", out)
	}
}

func TestBackupWarnsInsideSyncedFolder(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	synced := t.TempDir()
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{{Name: "elsewhere"}, {Name: "docs", Path: synced}}, nil
	})
	api.OpBackup.Handle(w.fake, func(_ context.Context, _ api.BackupRequest, start func(api.BackupInfo) io.Writer) (api.BackupResult, error) {
		_, err := io.WriteString(start(api.BackupInfo{}), "secret")
		return api.BackupResult{}, err
	})
	if w.run(t, 0, "backup", filepath.Join(synced, "it")); !strings.Contains(w.err.String(), `inside the synced folder "docs"`) {
		t.Errorf("no warning: %q", w.err.String())
	}
	if w.run(t, 0, "backup", filepath.Join(t.TempDir(), "it")); w.err.Len() > 0 {
		t.Errorf("needless warning: %q", w.err.String())
	}
}
