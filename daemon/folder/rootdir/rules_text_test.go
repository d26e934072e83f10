package rootdir

import (
	"os"
	"path/filepath"
	"testing"
)

func TestMergeRulesInUTF16(t *testing.T) {
	from, to := filepath.Join(t.TempDir(), "from"), filepath.Join(t.TempDir(), "to")
	for path, data := range map[string]string{from: "\xff\xfea\x00\r\x00\n\x00", to: "\ufeffb\r\na\r\n"} {
		if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := mergeRules(from, to); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(to); err != nil || string(got) != "a\nb\n" {
		t.Errorf("merged %q, %v", got, err)
	}
}
