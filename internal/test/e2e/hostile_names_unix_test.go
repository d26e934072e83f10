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
		if args[0] == "diff" {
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
			"status", "status --space", "status --json", "doctor", "verify", "alerts", "conflicts", "find ran", "share ls", "tags docs",
			"log docs", "log docs --json", "show docs@head", "ls -R docs:", "ls --deleted -R docs:", "diff docs@1 @head",
			"diff --stat docs@1 @head", "folder ls", "ignored docs", "rollback docs@1 --dry-run", "wait --timeout 2s",
		} {
			try(strings.Fields(strings.ReplaceAll(command, "docs", folderName))...)
		}
	}

	writeFile(t, n, "plain", []byte("before"))
	lockstep(t, ctx, n, 0, "wait")
	saveAll("first")
	lockstep(t, ctx, n, 0, "tag", "first", folderName+"@head")
	saveAll("second")
	tryAll("log FILE", "why FILE", "cat FILE", "cat DIR@head", "cat FILE@1", "cat FILEx@head", "ls DIR", "undelete FILE",
		"undo FILE --dry-run", "rollback FILE@head --yes", "rollback FILE@first --yes", "undo DIR --yes",
		"restore DIR@first --to TMP", "restore DIR@head --to TMP", "purge FILE --dry-run", "share link DIR",
		"folder free DIR --dry-run", "tag NAME", "status NAME", "NAME", "log --NAME")
	tryOnce()
	for _, name := range shelltest.HostileNames {
		must(t, os.RemoveAll(treePath(n, name)))
	}
	lockstep(t, ctx, n, 0, "wait")
	tryOnce()
	tryAll("cat FILE@head", "why FILE", "log DIR", "undelete DIR --dry-run", "undelete DIR")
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
