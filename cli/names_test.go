package cli

import (
	"runtime"
	"strings"
	"testing"
)

// What release 0.5.0 has installed, or left running, outlives an upgrade and then calls this program. Never remove a line.
func TestInstalledCommandLines(t *testing.T) {
	t.Parallel()
	lines := map[string][]string{
		"systemd units":     {"--home H daemon", "--home H relay serve"},
		"launchd job":       {"--home H daemon --log-to-file --await-setup"},
		"container":         {"daemon", "status"},
		"shortcuts":         {"launch", "--home H launch"},
		"login entries":     {"launch --no-browser", "--home H launch --no-browser"},
		"Windows installer": {"service uninstall"},
		"Nautilus":          {"file-manager emblems", "--home H file-manager undo URI"},
		"Dolphin": {
			"file-manager --kdialog versions F", "file-manager --kdialog undo F",
			"file-manager --kdialog link F", "file-manager --kdialog free F",
		},
		"running daemon": {
			"--home H config", "share-process --home H --log-level info",
			"--home H daemon --log-to-file --await-setup --log-level info --log-format json --supervised",
		},
	}
	if runtime.GOOS == "windows" {
		lines["Windows installer"] = append(lines["Windows installer"], "service close-all")
	}
	w := newFixture(t)
	for caller, calls := range lines {
		for _, line := range calls {
			if err := parseCommandLine(w.Deps, line); err != nil {
				t.Errorf("%s: lockstep %s: %v", caller, line, err)
			}
		}
	}
	if out := w.run(t, exitOK, "__complete", "stat"); !strings.HasPrefix(out, "status\t") {
		t.Errorf("a completion script gets %q", out)
	}
}

// parseCommandLine checks the command, flags and arguments of line without running it.
func parseCommandLine(d Deps, line string) error {
	cmd, args, err := newRootCommand(newApp(d)).Find(strings.Fields(line))
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(args); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

// An unknown command is a usage error, whatever follows it. The error names the group that has a command of that name.
func TestUnknownCommands(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for line, want := range map[string]string{
		"cat docs:a@1":              "`lockstep history cat`",
		"gc --now --yes":            "`lockstep history gc`",
		"help verify":               "`lockstep history verify`",
		"--home H init --name nas":  "`lockstep machine init`",
		"events --no-follow":        "`lockstep service events`",
		"node ls":                   `unknown command "node"`,
		"remote ls":                 `unknown command "remote"`,
		"undelete a --all":          `unknown command "undelete"`,
		"restore-backup old.backup": `unknown command "restore-backup"`,
		"backup old.backup":         `unknown command "old.backup"`,
		"backup --force old.backup": "unknown flag: --force",
		"history gc --ended":        "unknown flag: --ended",
		"rollback docs@1 --seen=3":  "unknown flag: --seen",
	} {
		w.run(t, exitUsage, strings.Fields(line)...)
		if got := w.err.String(); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
