package relay

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func preparedDir(t *testing.T) Dir {
	d := Dir(filepath.Join(t.TempDir(), "relay"))
	must(t, d.Prepare("relay.example:443"))
	return d
}

func TestServiceCannotLeadRootElsewhere(t *testing.T) {
	t.Parallel()
	d, outside := preparedDir(t), t.TempDir()
	target := filepath.Join(outside, secretFile)
	must(t, os.WriteFile(target, []byte("password"), 0o600))
	plant := func(link, target string) {
		must(t, os.RemoveAll(link))
		if err := os.Symlink(target, link); err != nil {
			t.Skip(err)
		}
	}
	plant(filepath.Join(string(d), addressFile), target)
	if _, err := d.Relay(); err == nil || strings.Contains(err.Error(), "password") {
		t.Errorf("reading through a link: %v", err)
	}
	plant(string(d), outside)
	err := d.Rotate()
	if got, _ := os.ReadFile(target); err == nil || string(got) != "password" {
		t.Errorf("writing through a link: %v, and the target has %q", err, got)
	}
}

// The server would keep the old secret, so a rotation must not seem to have worked.
func TestNoTokenWhileTheSettingsAreDamaged(t *testing.T) {
	t.Parallel()
	d := preparedDir(t)
	must(t, d.write(webFile, "off"))
	if _, err := d.Relay(); err == nil {
		t.Error("there is a token")
	}
}
