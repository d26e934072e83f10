package public

import (
	"crypto/ecdsa"
	"os"
	"path/filepath"
	"testing"
)

func TestAnAccountIsFoundUnderAnyContact(t *testing.T) {
	dir := t.TempDir()
	a := authority{Directory: "https://ca.example/directory"}
	first, err := a.accountKey(t.Context(), dir)
	must(t, err)
	users := filepath.Join(dir, "acme", "ca.example-directory", "users")
	must(t, os.Rename(filepath.Join(users, "default"), filepath.Join(users, "anna@example.org")))
	second, err := a.accountKey(t.Context(), dir)
	must(t, err)
	if !first.(*ecdsa.PrivateKey).Equal(second) {
		t.Error("the machine has got another account")
	}
}
