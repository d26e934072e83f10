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
	{"Sync:", []string{"up", "ui", "status", "folder", "invite", "share", "stop"}},
	{"See what changed:", []string{"log", "diff", "ls"}},
	{"Get something back:", []string{"undo", "rollback", "restore"}},
	{"Solve a problem:", []string{"conflicts", "why", "doctor"}},
}

// waysBack tells apart the commands that get something back, from the smallest accident to the largest.
var waysBack = []struct{ situation, command string }{
	{"One change was a mistake, and you want to keep the others", "undo"},
	{"Files were deleted, and you want to keep all other changes", "undelete"},
	{"Everything should be as it was at an earlier time", "rollback"},
	{"You want a copy of an old version, next to the current one", "restore"},
	{"This machine has changes that the others must not get", "folder revert"},
	{"A folder was removed from every machine", "folder restore"},
	{"History was erased in the last few days", "checkpoints"},
	{"This machine was split from the others, or is a clone", "rejoin"},
	{"The other machines are gone for good", "recover"},
	{"A machine is gone, and you have its backup file", "restore-backup"},
	{"Every machine is gone, and you have a remote", "remote recover"},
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
	topic, _, err := cmd.Root().Find(args)
	if err != nil {
		return err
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
	for _, group := range slices.Concat(root.Groups(), []*cobra.Group{{Title: "Other:"}}) {
		fmt.Fprintf(w, "\n%s\n", group.Title)
		for _, cmd := range root.Commands() {
			if cmd.GroupID == group.ID {
				printCommandTree(w, cmd, "")
			}
		}
	}
	fmt.Fprint(w, "\nWhich command gets it back?\n")
	for _, way := range waysBack {
		fmt.Fprintf(w, "  %-60s %s\n", way.situation, way.command)
	}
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
