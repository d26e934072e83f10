package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
)

func TestRecoveryKeyAsTyped(t *testing.T) {
	key, err := repository.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "key")
	a := app{env: &environment{getenv: func(string) string { return "" }}}
	for _, text := range []string{
		key,
		"Your key is\n  " + key + "\nStore it safely.\n",
		strings.ToLower(key[:15] + " " + key[15:20] + " " + key[20:40] + "\r\n" + key[40:]),
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := recoveryKey(t.Context(), &a, file); got != key {
			t.Errorf("%q gives %q, %v", text, got, err)
		}
	}
}
