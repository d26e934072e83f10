// Package shelltest pastes suggested commands into a real bash, to see what they would run.
package shelltest

import (
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// HostileNames has file names that create the file "ran" if a shell interprets them, or that disturb a terminal.
var HostileNames = []string{
	"scan$(>ran).pdf",
	"a`>ran`b",
	"it's; >ran; '",
	`\'; >ran #`,
	`" & >ran & "`,
	"two  spaces * {a,b} !! %s",
	"line\n>ran\r\x1b]0;title\a\x1b[2J\u009b2J\u202e\t.",
}

var between = regexp.MustCompile("`[^`]*`")

// Commands returns what text has between backticks.
func Commands(text string) (lines []string) {
	for _, match := range between.FindAllString(text, -1) {
		lines = append(lines, strings.Trim(match, "`"))
	}
	return lines
}

// Run passes each line to bash as the arguments of a stand-in for its program, and returns what the stand-in
// got, with the program's name first. It fails the test if a line has a syntax error or creates a file, and skips
// it if there is no bash. No real program can run.
func Run(t *testing.T, lines []string) (got [][]string) {
	t.Helper()
	bash, err := exec.LookPath("bash")
	if err != nil || runtime.GOOS == "windows" {
		t.Skip("this test needs a system that uses bash")
	}
	const endOfLine = "\x01"
	script := "set -e; PATH=/nonexistent; standin() { printf '%s\\0' \"$@\"; printf '\\1'; }\n"
	for _, line := range lines {
		script += "standin " + line + "\n"
	}
	cmd := exec.CommandContext(t.Context(), bash, "--norc")
	cmd.Dir = t.TempDir()
	cmd.Stdin = strings.NewReader(script)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("bash: %v: %s", err, &stderr)
	}
	if created, _ := os.ReadDir(cmd.Dir); len(created) > 0 {
		t.Fatalf("one of these commands ran part of a name: %q", lines)
	}
	for line := range strings.SplitSeq(string(out), endOfLine) {
		if line != "" {
			got = append(got, strings.Split(strings.TrimSuffix(line, "\x00"), "\x00"))
		}
	}
	if len(got) != len(lines) {
		t.Fatalf("bash ran %d commands for these %d lines: %q", len(got), len(lines), lines)
	}
	return got
}
