package cli

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/lockstep-sync/lockstep/cli/output"
)

var update = flag.Bool("update", false, "regenerate docs/reference/commands.md")

func TestCommandReference(t *testing.T) {
	t.Parallel()
	const path = "../docs/reference/commands.md"
	want := commandReference(t)
	if *update {
		writeFile(t, path, want)
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Error("docs/reference/commands.md is out of date; regenerate it with: go generate ./cli")
	}
}

// commandReference renders the help of all commands as one Markdown page.
func commandReference(t *testing.T) string {
	root := newRootCommand(newApp(newFixture(t).Deps))
	var index, body strings.Builder
	for _, group := range append(root.Groups(), &cobra.Group{Title: "Other:"}) {
		var links []string
		for _, top := range root.Commands() {
			if top.GroupID != group.ID || top.Hidden {
				continue
			}
			links = append(links, fmt.Sprintf("[%s](#%s)", top.Name(), pageName(top)))
			cmds := visibleCommands(top)
			if top.Name() == "completion" {
				cmds = cmds[:1] // the per-shell pages are cobra's boilerplate
			}
			for _, cmd := range cmds {
				body.WriteString(referenceSection(t, cmd))
			}
		}
		fmt.Fprintf(&index, "- **%s** %s\n", group.Title, strings.Join(links, ", "))
	}
	return "# Command reference\n\n" +
		"<!-- Generated from the help text by `go generate ./cli`. Do not edit. -->\n\n" +
		"See [the command line](cli.md) for JSON output and exit codes.\n\n" +
		index.String() +
		"\nAll commands accept `--help` and these flags:\n\n" +
		"```\n" + root.PersistentFlags().FlagUsages() + "```\n\n" +
		strings.TrimSpace(body.String()) + "\n"
}

// referenceSection returns cobra's Markdown for cmd, without the parts that would repeat
// for every command.
func referenceSection(t *testing.T, cmd *cobra.Command) string {
	cmd.Short, cmd.Long = markdownDescription(cmd), ""
	cmd.InitDefaultHelpFlag()
	cmd.Flags().Lookup("help").Hidden = true
	var page strings.Builder
	if err := doc.GenMarkdown(cmd, &page); err != nil {
		t.Fatal(err)
	}
	text, _, _ := strings.Cut(page.String(), "### Options inherited")
	if cmd.HasSubCommands() {
		text = strings.Replace(text, "\n"+cmd.UseLine()+"\n", "\n"+cmd.CommandPath()+" COMMAND\n", 1)
	}
	// Join the usage line, examples and flags into one code block.
	return strings.NewReplacer(
		"```\n\n### Examples\n\n```\n", "\nExamples:\n",
		"```\n\n### Options\n\n```\n", "\nFlags:\n",
	).Replace(text)
}

// Every command, hidden or not, prints its help and rejects unknown flags.
func TestEveryCommandHasHelp(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var check func(*cobra.Command)
	check = func(cmd *cobra.Command) {
		path := cmd.CommandPath()
		args := strings.Fields(path)[1:]
		want := path
		if cmd.IsAdditionalHelpTopicCommand() {
			want = cmd.Long
		}
		if out := w.run(t, 0, append(args, "--help")...); !strings.Contains(out, want) || w.err.Len() > 0 {
			t.Errorf("%s --help: stdout %q, stderr %q", path, out, w.err.String())
		}
		if out := w.run(t, 2, append(args, "--no-such-flag")...); out != "" || !strings.Contains(w.err.String(), path+" --help") {
			t.Errorf("%s --no-such-flag: stdout %q, stderr %q", path, out, w.err.String())
		}
		for _, sub := range cmd.Commands() {
			check(sub)
		}
	}
	check(newRootCommand(newApp(w.Deps)))
}

func TestMarkdownDescription(t *testing.T) {
	t.Parallel()
	cmd := &cobra.Command{Long: "Match *.go with \"lockstep log\".\n\n  a  *\n  b  c"}
	want := "Match \\*.go with `lockstep log`.\n\n```\n  a  *\n  b  c\n```"
	if got := markdownDescription(cmd); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Every command has a man page, with no empty sections.
func TestManPages(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	dir := t.TempDir()
	w.run(t, 0, "man", dir)
	a := newApp(w.Deps)
	root := newRootCommand(a)
	root.InitDefaultCompletionCmd()
	want := visibleCommands(root)
	files, err := filepath.Glob(filepath.Join(dir, "*.1"))
	if err != nil || len(files) != len(want) || len(want) < 20 {
		t.Errorf("%d pages for %d commands, %v", len(files), len(want), err)
	}
	for _, cmd := range want {
		path := filepath.Join(dir, pageName(cmd)+".1")
		text, err := os.ReadFile(path)
		if err != nil {
			t.Error(err)
			continue
		}
		if err := emptySection(string(text)); err != nil {
			t.Errorf("%s: %v", path, err)
		}
		if cmd.Short == "" {
			t.Errorf("%s has no short description", cmd.CommandPath())
		}
	}
	groff, err := exec.LookPath("groff")
	if err != nil {
		t.Logf("groff is not installed; skipping the rendering check")
		return
	}
	out, err := exec.Command(groff, append([]string{"-man", "-Tutf8", "-ww", "-z"}, files...)...).CombinedOutput()
	if err != nil || len(out) > 0 {
		t.Errorf("groff: %v\n%s", err, out)
	}
}

func emptySection(text string) error {
	var section string
	full := true
	for line := range strings.Lines(text) {
		if name, ok := strings.CutPrefix(line, ".SH "); ok {
			if !full {
				return fmt.Errorf("section %s is empty", strings.TrimSpace(section))
			}
			section, full = name, false
			continue
		}
		full = full || strings.TrimSpace(line) != ""
	}
	if !full {
		return fmt.Errorf("section %s is empty", strings.TrimSpace(section))
	}
	return nil
}

// The short help stays short, "help all" omits nothing, and both name only commands that exist.
func TestCommandLists(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	root := newRootCommand(newApp(w.Deps))
	short := w.run(t, 0, "--help")
	all := w.run(t, 0, "help", "all")
	var named []string
	for _, group := range everydayCommands {
		named = append(named, group.names...)
	}
	if len(named) > 16 {
		t.Errorf("--help lists %d commands", len(named))
	}
	listed := slices.DeleteFunc(slices.Clone(root.Commands()), func(cmd *cobra.Command) bool { return cmd.GroupID == "" })
	if len(listed) > 34 {
		t.Errorf("help all lists %d top-level commands", len(listed))
	}
	for _, name := range named {
		if cmd, _, err := root.Find(strings.Fields(name)); err != nil || cmd.CommandPath() != "lockstep "+name {
			t.Errorf("the help names %q, which is not a command", name)
		}
	}
	for _, cmd := range visibleCommands(root)[1:] {
		if !strings.Contains(all, cmd.Short) {
			t.Errorf("help all omits %s", cmd.CommandPath())
		}
	}
	for line := range strings.SplitSeq(short+all, "\n") {
		if output.DisplayWidth(line) > 80 {
			t.Errorf("wider than 80 columns: %q", line)
		}
	}
}
