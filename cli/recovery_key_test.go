package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/test/textforms"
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
		"Schl\xfcssel: " + key,
		"Your key is\n  " + key + "\nStore it safely.\n",
		strings.ToLower(key[:15] + " " + key[15:20] + " " + key[20:40] + "\r\n" + key[40:]),
	} {
		for form, data := range textforms.Readable(text) {
			if err := os.WriteFile(file, data, 0o600); err != nil {
				t.Fatal(err)
			}
			if got, err := recoveryKey(t.Context(), &a, file); got != key {
				t.Errorf("%q as %s gives %q, %v", text, form, got, err)
			}
		}
	}
}
