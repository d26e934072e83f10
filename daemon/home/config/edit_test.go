package config

import (
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"testing"
)

func mustSet(t *testing.T, key string, words ...string) Change {
	t.Helper()
	change, err := Set(key, words...)
	if err != nil {
		t.Fatal(err)
	}
	return change
}

func TestChangeKeepsTheRest(t *testing.T) {
	t.Parallel()
	off := mustSet(t, "mdns", "false")
	for name, c := range map[string]struct {
		change        Change
		before, after string
	}{
		"comments":         {off, "# a\n  'mdns'=true  # b\n\n# c\n", "# a\n  mdns = false  # b\n\n# c\n"},
		"sample":           {off, "# a\n#mdns = true\n# b\n", "# a\nmdns = false\n# b\n"},
		"a note":           {off, "#mdns = true is noisy", "#mdns = true is noisy\nmdns = false\n"},
		"CRLF":             {off, "# a\r\n", "# a\r\nmdns = false\r\n"},
		"in a string":      {off, "a = '''\n#mdns = true\n'''\n", "a = '''\n#mdns = true\n'''\nmdns = false\n"},
		"repeated":         {off, "mdns = 1\nMDNS = 2\n", "mdns = false\n#MDNS = 2\n"},
		"not TOML":         {off, "mdns = no way # a\r\n", "mdns = false # a\r\n"},
		"another is wrong": {off, "listen = 1\n", "listen = 1\nmdns = false\n"},
		"default":          {mustSet(t, "mdns", "true"), "mdns = false # a\n", "#mdns = true # a\n"},
		"long list":        {Unset("advertise"), "advertise = [\n'a:1',\n]\n# b\n", "#advertise = \"\"\n# b\n"},
		"misspelled":       {Unset("mnds"), "mnds = [\n1]\n", "#mnds = [\n#1]\n"},
		"unknown":          {Unset("mnds"), "mdns = true\n", ""},
		"table":            {off, "[section]\n", ""},
		"other syntax":     {off, "listen = [\n", ""},
	} {
		got, err := c.change.apply([]byte(c.before))
		if string(got) != c.after || (err != nil) != (c.after == "") {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.after)
		}
	}
}

// A change to a valid file sets its own key, and no other.
func FuzzChange(f *testing.F) {
	f.Add(Sample(), "a\"\nmdns = false\n#\\\x00\x7f")
	f.Add("notify_command = [\n'a', # b\n]\r\nmdns = false", "ü")
	f.Fuzz(func(t *testing.T, text, word string) {
		want, err := Parse([]byte(text))
		if err != nil {
			return
		}
		want.NotifyCommand = []string{"run", word}
		change, err := Set("notify_command", want.NotifyCommand...)
		if err != nil {
			return
		}
		edited, err := change.apply([]byte(text))
		if err != nil {
			return
		}
		if got, err := Parse(edited); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q gives %+v, %v", edited, got, err)
		}
	})
}

func TestEditKeepsLinkAndMode(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("symlinks need a privilege")
	}
	t.Parallel()
	home, target := t.TempDir(), filepath.Join(t.TempDir(), "dotfile")
	for _, err := range []error{
		os.WriteFile(target, nil, 0o600), os.Chmod(target, 0o640), os.Symlink(target, Path(home)),
		Edit(home, mustSet(t, "mdns", "false")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if text, err := os.ReadFile(target); string(text) != "mdns = false\n" {
		t.Errorf("the target has %q, %v", text, err)
	}
	if info, err := os.Stat(target); err != nil || info.Mode() != 0o640 {
		t.Errorf("the target is %v, %v", info, err)
	}
}
