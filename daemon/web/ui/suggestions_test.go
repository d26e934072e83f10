package ui

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// terminalOnly lists the suggested commands that have no button, and why. The web interface shows them as they are,
// unless withoutOptionalCommands in prose.js leaves them out.
var terminalOnly = map[string]string{
	"lockstep relay serve":  "it runs on the relay, which has no web interface",
	"lockstep relay token":  "it runs on the relay",
	"lockstep relay rotate": "it runs on the relay",
	"lockstep relay web":    "it runs on the relay",

	"lockstep up":             "the daemon is not running, or is not set up",
	"lockstep service":        "the daemon is not running, or the system has no service manager that Lockstep knows",
	"lockstep ui":             "the browser is not signed in",
	"lockstep backup recover": "it needs an empty home",
	"lockstep --home":         "it runs a second daemon",

	"lockstep config":  "a browser must not change where the daemon listens, or which files it reads",
	"lockstep restart": "it follows a change of the configuration or of the program",
	"lockstep unmount": "mounts are made in a terminal, and the browser leaves this advice out",

	"lockstep history tag": "tags are made in a terminal, and the browser leaves this advice out",
	"lockstep history gc":  "without --now it runs by itself, and --accept-loss is a last resort for an expert",

	"lockstep wait":           "it is for scripts",
	"lockstep why":            "only commands that take a path on disk suggest it",
	"lockstep folder destroy": "only `history purge` of a whole folder suggests it",
}

// TestEverySuggestedCommand checks that the web interface has a button for each command that the daemon suggests.
func TestEverySuggestedCommand(t *testing.T) {
	source, err := static.ReadFile("static/components/suggestions.js")
	if err != nil {
		t.Fatal(err)
	}
	keys := slices.Collect(maps.Keys(terminalOnly))
	for _, match := range regexp.MustCompile(`(?m)^  "(lockstep [^"]+)":`).FindAllStringSubmatch(string(source), -1) {
		keys = append(keys, match[1])
	}
	unused := maps.Clone(terminalOnly)
	for command, file := range suggestedCommands(t, "../..") {
		isKnown := false
		for _, key := range keys {
			if matchesKey(command, key) {
				isKnown = true
				delete(unused, key)
			}
		}
		if !isKnown {
			t.Errorf("%s suggests `%s`, which is neither in suggestions.js nor in terminalOnly", file, command)
		}
	}
	for key := range unused {
		t.Errorf("no message suggests `%s` any more; remove it from terminalOnly", key)
	}
}

// matchesKey reports whether command begins with the words of key, and has its flags.
func matchesKey(command, key string) bool {
	words := strings.Fields(command)
	for i, word := range strings.Fields(key) {
		hasFlag := strings.HasPrefix(word, "-") && slices.Contains(words, word)
		hasWord := i < len(words) && words[i] == word
		if !hasFlag && !hasWord {
			return false
		}
	}
	return true
}

var betweenBackticks = regexp.MustCompile("`(lockstep [^`]*)")

// suggestedCommands returns the commands in the strings of the Go files below root, each with a file that has it.
func suggestedCommands(t *testing.T, root string) map[string]string {
	t.Helper()
	commands := map[string]string{}
	err := filepath.WalkDir(root, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			return err
		}
		isWording := file.Name.Name == "render" // It also has commands without backticks.
		for node := range ast.Preorder(file) {
			literal, ok := node.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				continue
			}
			text, err := strconv.Unquote(literal.Value)
			if err != nil {
				return err
			}
			if isWording && strings.HasPrefix(text, "lockstep ") {
				commands[text] = name
			}
			for _, match := range betweenBackticks.FindAllStringSubmatch(text, -1) {
				commands[match[1]] = name
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return commands
}
