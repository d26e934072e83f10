package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// everydayCommands is what "lockstep --help" lists. The other commands are in "lockstep help all".
var everydayCommands = []struct {
	title string
	names []string
}{
	{"Sync:", []string{"up", "ui", "status", "folder", "invite", "stop"}},
	{"Get something back:", []string{"log", "undo", "rollback"}},
	{"Reach your files from anywhere:", []string{"public", "person", "share"}},
	{"Be ready for accidents, and solve problems:", []string{"backup", "recover", "conflicts", "doctor"}},
}

// addHelp makes root's help list only the everyday commands, and adds "help all".
func addHelp(root *cobra.Command) {
	standardHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd == root {
			printEverydayHelp(cmd.OutOrStdout(), root)
			return
		}
		standardHelp(cmd, args)
	})
	root.SetHelpCommand(&cobra.Command{
		Use:               "help [all | COMMAND]",
		Short:             "Explain a command, or list all commands",
		ValidArgsFunction: completeHelp,
		RunE:              runHelp,
	})
}

func runHelp(cmd *cobra.Command, args []string) error {
	if slices.Equal(args, []string{"all"}) {
		printAllCommands(cmd.OutOrStdout(), cmd.Root())
		return nil
	}
	topic, rest, err := cmd.Root().Find(args)
	if err != nil {
		return err
	}
	if topic == cmd.Root() && len(rest) > 0 {
		return usageError(topic, unknownCommand(topic, rest[0]))
	}
	topic.InitDefaultHelpFlag()
	return topic.Help()
}

func completeHelp(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	parent, rest, err := cmd.Root().Find(args)
	if err != nil || len(rest) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var words []string
	if len(args) == 0 && strings.HasPrefix("all", prefix) {
		words = append(words, "all\tList all commands")
	}
	for _, sub := range parent.Commands() {
		if !sub.Hidden && strings.HasPrefix(sub.Name(), prefix) {
			words = append(words, sub.Name()+"\t"+sub.Short)
		}
	}
	return words, cobra.ShellCompDirectiveNoFileComp
}

func printEverydayHelp(w io.Writer, root *cobra.Command) {
	fmt.Fprintf(w, "%s\n\nUsage:\n  lockstep COMMAND [flags]\n", root.Long)
	for _, group := range everydayCommands {
		fmt.Fprintf(w, "\n%s\n", group.title)
		for _, name := range group.names {
			if cmd, _, err := root.Find([]string{name}); err == nil {
				fmt.Fprintf(w, "  %-10s %s\n", name, cmd.Short)
			}
		}
	}
	fmt.Fprint(w, `
More help:
  lockstep COMMAND --help   Explain one command
  lockstep help all         List all commands and the flags that they share
  lockstep help revisions   Explain how to name an old version
`)
}

// printAllCommands lists every command and subcommand by group.
func printAllCommands(w io.Writer, root *cobra.Command) {
	fmt.Fprint(w, "Usage:\n  lockstep COMMAND [flags]\n")
	for _, group := range root.Groups() {
		fmt.Fprintf(w, "\n%s\n", group.Title)
		for _, cmd := range root.Commands() {
			if cmd.GroupID == group.ID {
				printCommandTree(w, cmd, "")
			}
		}
	}
	fmt.Fprint(w, `
Other:
  lockstep help COMMAND      Explain one command
  lockstep help revisions    How to specify paths and revisions
  lockstep completion SHELL  Print a completion script, such as for bash
  lockstep version           Print the version
`)
	root.InitDefaultHelpFlag()
	root.InitDefaultVersionFlag()
	fmt.Fprintf(w, "\nFlags:\n%s", root.LocalFlags().FlagUsages())
}

func printCommandTree(w io.Writer, cmd *cobra.Command, indent string) {
	if cmd.Hidden {
		return
	}
	fmt.Fprintf(w, "  %-14s %s\n", indent+cmd.Name(), cmd.Short)
	for _, sub := range cmd.Commands() {
		printCommandTree(w, sub, indent+"  ")
	}
}

// tokenHelp is part of the help of each command that takes a token.
const tokenHelp = `Other users of this machine can see a command's arguments. If TOKEN is "-", it is
read from standard input instead, or asked for on a terminal.`
