package offer

import (
	"os"
	"path/filepath"
	"testing"
)

func TestIn(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	for _, dir := range []string{"Documents", "Meine Bücher", "音楽", ".ssh", "bin", "a b", "a+b"} {
		if err := os.Mkdir(filepath.Join(home, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ name, suggestion, want string }{
		{"photos", "Photos", "Photos"},
		{"docs", "DOCUMENTS", "Documents"},
		{"documents", "", "Documents"},
		{"meine-b--cher", "", "Meine Bücher"},
		{"folder", "", "folder"},
		{"a-b", "", "a-b"},
		{"ssh", ".ssh", "ssh"},
		{"photos", "../etc", "photos"},
		{"photos", "BIN", "photos"},
		{"bin", "", "synced-bin"},
	} {
		if got := In(home, c.name, c.suggestion); got != c.want {
			t.Errorf("In(%q, %q) = %q, want %q", c.name, c.suggestion, got, c.want)
		}
	}
}
