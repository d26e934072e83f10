package offer

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
)

func TestPathFollowsMovedDocuments(t *testing.T) {
	if windows.NewLazySystemDLL("ntdll.dll").NewProc("wine_get_version").Find() != nil {
		t.Skip("this test moves the user's Documents, so it runs only under Wine")
	}
	const shellFolders = `Software\Microsoft\Windows\CurrentVersion\Explorer\User Shell Folders`
	key, err := registry.OpenKey(registry.CURRENT_USER, shellFolders, registry.QUERY_VALUE|registry.SET_VALUE)
	if err != nil {
		t.Fatal(err)
	}
	defer key.Close()
	before, _, err := key.GetStringValue("Personal")
	if err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	moved := filepath.Join(home, "OneDrive", "Dokumente")
	if err := key.SetExpandStringValue("Personal", moved); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{
		"Documents": moved, "documents": moved, "Dokumente": moved, "Letters": filepath.Join(home, "Letters"),
	} {
		if got := Path(home, dir); got != want {
			t.Errorf("Path(%q) = %q, want %q", dir, got, want)
		}
	}
	if err := key.SetExpandStringValue("Personal", before); err != nil {
		t.Fatal(err)
	}
}
