package config

import (
	"os"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/textforms"
)

func homeWith(t *testing.T, text []byte) string {
	t.Helper()
	home := t.TempDir()
	if err := os.WriteFile(Path(home), text, 0o600); err != nil {
		t.Fatal(err)
	}
	return home
}

func TestConfigAsEditorsSaveIt(t *testing.T) {
	t.Parallel()
	const word = "café \ufffd"
	for form, text := range textforms.Readable("mdns = false\n# für später\nname = 'desk'\n") {
		home := homeWith(t, text)
		if c, err := Load(home); err != nil || c.MDNS || c.Name != "desk" {
			t.Errorf("%s: got %+v, %v", form, c, err)
		}
		if err := Edit(home, mustSet(t, "notify_command", word)); err != nil {
			t.Errorf("%s: %v", form, err)
		}
		if c, err := Load(home); err != nil || c.MDNS || strings.Join(c.NotifyCommand, "") != word {
			t.Errorf("%s, after a change: got %+v, %v", form, c, err)
		}
	}
}

func TestConfigThatIsNotTextNamesTheCause(t *testing.T) {
	t.Parallel()
	home := homeWith(t, textforms.Mixed("name = 'desk'\n", "mdns = false"))
	_, loadErr := Load(home)
	for _, err := range []error{loadErr, Edit(home, mustSet(t, "name", "nas"))} {
		if err == nil || !strings.Contains(err.Error(), "line 2") || !strings.Contains(err.Error(), "UTF-16") {
			t.Errorf("got %v", err)
		}
	}
}
