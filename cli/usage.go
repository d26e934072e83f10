package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// improveArgErrors replaces cobra's argument errors, for all commands under root, with ones that
// show the expected syntax.
func improveArgErrors(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		improveArgErrors(cmd)
		if cmd.HasSubCommands() || cmd.Args == nil {
			continue
		}
		validate := cmd.Args
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := validate(cmd, args); err == nil || api.CodeOf(err) == api.CodeUsage {
				return err
			}
			if _, syntax, ok := strings.Cut(cmd.Use, " "); ok {
				return fmt.Errorf("wrong arguments; usage: `%s %s`", cmd.CommandPath(), syntax)
			}
			return fmt.Errorf("%s takes no arguments, but got %q", cmd.Name(), args[0])
		}
	}
}

// unknownCommand returns the error for an unknown command, with suggestions.
func unknownCommand(cmd *cobra.Command, word string) error {
	switch list := suggestCommands(cmd, word); len(list) {
	case 0:
		return fmt.Errorf("unknown command %q", word)
	case 1:
		return fmt.Errorf("unknown command %q (did you mean %s?)", word, list[0])
	default:
		last := len(list) - 1
		return fmt.Errorf("unknown command %q (did you mean %s or %s?)", word, strings.Join(list[:last], ", "), list[last])
	}
}

// suggestCommands suggests commands for word. It tries synonyms, then commands of that name under another
// parent, then similar spellings.
func suggestCommands(cmd *cobra.Command, word string) (out []string) {
	add := func(path string) { out = append(out, "`"+path+"`") }
	if path, ok := commandSynonyms[word]; ok {
		add(cmd.Root().Name() + " " + path)
		return out
	}
	for _, c := range visibleCommands(cmd.Root()) {
		if c.Name() == word && c != cmd.Root() {
			add(c.CommandPath())
		}
	}
	if len(out) > 0 {
		return out
	}
	cmd.SuggestionsMinimumDistance = min(2, len(word)/3) // short words would match almost anything
	for _, name := range cmd.SuggestionsFor(word) {
		add(cmd.CommandPath() + " " + name)
	}
	return out
}

// commandSynonyms maps command names from other tools to their Lockstep equivalents.
var commandSynonyms = map[string]string{
	"delete": "folder rm", "ignore": "status --ignored", "ignored": "status --ignored", "info": "status",
	"list": "folder ls", "members": "machine ls", "remove": "folder rm",
	"run": "up", "snapshot": "history tag", "start": "up", "stop": "pause", "sync": "wait",
	"unpause": "resume", "unshare": "share rm",
}
