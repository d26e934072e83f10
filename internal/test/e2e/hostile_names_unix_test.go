//go:build unix

package e2e

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/lockstep-sync/lockstep/internal/test/shelltest"
)

// suggestion matches a command between backticks, or one that ends a line.
var suggestion = regexp.MustCompile("`(lockstep [^`]*)`|(?m:(?:: |^ +)(lockstep [^`\n]*)$)")

// Whatever a file is called, no command prints a control character or suggests something that runs part of the name.
func TestHostileNamesAreHarmless(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	n := startCluster(t, ctx, 1).Nodes[0]
	isControl := func(r rune) bool { return r != '\n' && unicode.IsControl(r) }
	var suggested []string
	try := func(args ...string) {
		t.Helper()
		r, err := n.Run(ctx, args...)
		must(t, err)
		output := r.Stdout + r.Stderr
		if slices.Contains(args, "diff") {
			output = strings.ReplaceAll(output, "\t", " ") // The format of a patch has tabs.
		}
		if strings.ContainsFunc(output, isControl) || strings.Contains(output, "\n>ran") {
			t.Errorf("%q prints a control character: %q", args, output)
		}
		for _, match := range suggestion.FindAllStringSubmatch(output, -1) {
			suggested = append(suggested, match[1]+match[2])
		}
	}
	saveAll := func(content string) {
		for _, name := range shelltest.HostileNames {
			writeFile(t, n, name+"/"+name, []byte(content))
		}
		try("wait")
	}
	tryAll := func(commands ...string) {
		t.Helper()
		for _, name := range shelltest.HostileNames {
			expand := strings.NewReplacer("FILE", folderName+":"+name+"/"+name, "DIR", folderName+":"+name, "NAME", name, "TMP", t.TempDir())
			for _, command := range commands {
				args := strings.Fields(command)
				for i := range args {
					args[i] = expand.Replace(args[i])
				}
				try(args...)
			}
		}
	}
	tryOnce := func() {
		t.Helper()
		for _, command := range []string{
			"status", "status --space", "status --json", "doctor", "history verify", "alerts", "conflicts", "find ran", "share ls", "history tags docs",
			"log docs", "log docs --json", "history show docs@head", "ls -R docs:", "ls --deleted -R docs:", "history diff docs@1 @head",
			"history diff --stat docs@1 @head", "folder ls", "status --ignored docs", "rollback docs@1 --dry-run", "wait --timeout 2s",
		} {
			try(strings.Fields(strings.ReplaceAll(command, "docs", folderName))...)
		}
	}

	writeFile(t, n, "plain", []byte("before"))
	lockstep(t, ctx, n, 0, "wait")
	saveAll("first")
	lockstep(t, ctx, n, 0, "history", "tag", "first", folderName+"@head")
	saveAll("second")
	tryAll("log FILE", "why FILE", "history cat FILE", "history cat DIR@head", "history cat FILE@1", "history cat FILEx@head", "ls DIR", "undo --deleted FILE",
		"undo FILE --dry-run", "rollback FILE@head --yes", "rollback FILE@first --yes", "undo DIR --yes",
		"restore DIR@first --to TMP", "restore DIR@head --to TMP", "history purge FILE --dry-run", "share link DIR",
		"folder free DIR --dry-run", "history tag NAME", "status NAME", "NAME", "log --NAME")
	tryOnce()
	for _, name := range shelltest.HostileNames {
		must(t, os.RemoveAll(treePath(n, name)))
	}
	lockstep(t, ctx, n, 0, "wait")
	tryOnce()
	tryAll("history cat FILE@head", "why FILE", "log DIR", "undo --deleted DIR --dry-run", "undo --deleted DIR")
	lockstep(t, ctx, n, 0, "folder", "set", folderName, "only=plain")
	saveAll("excluded")
	tryAll("why FILE", "folder keep DIR --dry-run")
	tryOnce()

	received := slices.Concat(shelltest.Run(t, suggested)...)
	for _, name := range shelltest.HostileNames {
		if !slices.Contains(received, folderName+":"+name+"/"+name) {
			t.Errorf("no suggested command names the file %q correctly", name)
		}
	}
}
