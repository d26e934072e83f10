package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	conf "github.com/lockstep-sync/lockstep/daemon/config"
)

// TestSettingsBeforeInit: a config.toml that was there first is followed and kept;
// what contradicts it, or is misspelt in it, makes no node.
func TestSettingsBeforeInit(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(conf.Path(home), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("nme = \"desk\"\n")
	if err := Init(InitOptions{Home: home, Listen: "127.0.0.1:0"}); err == nil || !strings.Contains(err.Error(), `line 1: unknown key "nme"; did you mean "name"?`) {
		t.Errorf("a misspelt key: %v", err)
	}
	write("name = \"desk\"\nadvertise = \"desk.example:7000\"\n")
	if err := Init(InitOptions{Home: home, Name: "table"}); !errors.Is(err, ErrUsage) {
		t.Errorf("a flag against the file: %v", err)
	}
	if err := Init(InitOptions{Home: home, Listen: "127.0.0.1:0"}); err != nil {
		t.Fatal(err)
	}
	if name, listen, adv, err := Addresses(home); err != nil || name != "desk" || adv != "desk.example:7000" || !strings.HasPrefix(listen, "127.0.0.1:") {
		t.Errorf("made as %q, listening on %q, at %q; %v", name, listen, adv, err)
	}
	if text, err := os.ReadFile(conf.Path(home)); err != nil || !strings.HasPrefix(string(text), "name =") {
		t.Errorf("the user's file is now %q, %v", text, err)
	}
	write("scan_interval = \"1s\"\n")
	if err := Run(t.Context(), RunOptions{Home: home}); err == nil || !strings.Contains(err.Error(), "line 1: scan_interval") {
		t.Errorf("a start with a setting that makes no sense: %v", err)
	}
}

func TestSampleInAHome(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := Init(InitOptions{Home: dir, Listen: "127.0.0.1:0"}); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(dir, "config.toml"))
	if err != nil || string(text) != SampleSettings() {
		t.Errorf("a new home has the settings %q, %v", text, err)
	}
	p := Paths(dir)
	for _, there := range []string{p.Home, p.Config, p.Node, p.Identity} {
		if _, err := os.Stat(there); err != nil {
			t.Errorf("paths: %v", err)
		}
	}
}
