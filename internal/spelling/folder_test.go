package spelling

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestFolderName(t *testing.T) {
	t.Parallel()
	for written, want := range map[string]string{
		"Documents": "documents", "Tax (old)": "tax--old-",
		"Meine Bücher": "meine-bucher", "Meine Bu\u0308cher": "meine-bucher",
	} {
		if got := FolderName(written); got != want {
			t.Errorf("FolderName(%q) = %q, want %q", written, got, want)
		}
	}
	if photos := FolderName("写真"); photos == FolderName("音楽") || id.CheckName(photos) != nil {
		t.Errorf("%q is invalid, or also stands for another directory", photos)
	}
}

func TestTitle(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, written, want string }{
		{"documents", "Documents", "Documents"},
		{"meine-b--cher", "Meine Bücher", "Meine Bücher"},
		{FolderName("写真"), "写真", "写真"},
		{"photos", "Documents", ""},
		{"ssh", ".ssh", ""},
		{FolderName("run `this`"), "run `this`", ""},
		{"folder", "", ""},
	} {
		if got := Title(c.name, c.written); got != c.want {
			t.Errorf("Title(%q, %q) = %q, want %q", c.name, c.written, got, c.want)
		}
	}
}

func TestHostileDirectories(t *testing.T) {
	t.Parallel()
	for _, s := range []string{
		"", ".", "..", ".ssh", " .ssh", "\u200c.ssh", "SSH~1", "a/b", `a\b`, "C:", "bin.", "bin ", "-rf", "a\nb",
		"a\x00", "\x1b[2J", "a\u202eb", "\u3164", "\xff", strings.Repeat("a", 256),
	} {
		if IsDirectory(s) {
			t.Errorf("%q is accepted", s)
		}
	}
}

func TestMachineNameNeedsALetterOrADigit(t *testing.T) {
	for written, want := range map[string]string{"Home NAS": "home-nas", "..": "..", "---": "---"} {
		if got := MachineName(written); got != want {
			t.Errorf("%q becomes %q, want %q", written, got, want)
		}
	}
}

func TestMachineTitleSpellsOnlyItsOwnName(t *testing.T) {
	for _, c := range []struct{ name, written, want string }{
		{"home-nas", " Home NAS ", "Home NAS"},
		{MachineName("家里的服务器"), "家里的服务器", "家里的服务器"},
		{"home-nas", "home-nas", ""},
		{"home-nas-2", "Home NAS", ""},
		{"home-nas", "`Home NAS`", ""},
		{"home-nas", "Home\x1bNAS", ""},
	} {
		if got := MachineTitle(c.name, c.written); got != c.want {
			t.Errorf("MachineTitle(%q, %q) = %q, want %q", c.name, c.written, got, c.want)
		}
	}
}
