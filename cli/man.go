package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

func newManCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "man DIR",
		Short: "Generate man pages",
		Long: `Write a man page for each command to DIR, creating it if necessary. Packages
should install the pages in share/man/man1.`,
		Args:   cobra.ExactArgs(1),
		Hidden: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := a.env.absolute(args[0])
			if err != nil {
				return err
			}
			return writeManPages(a, cmd.Root(), dir)
		},
	}
}

// Extra man page sections, in Markdown.
const (
	manExitStatus = `

# EXIT STATUS
0 on success, 1 on failure, 2 on a usage error, 3 if the daemon is not running,
4 on a timeout or if too few machines are online, and 5 if a check found
problems.`

	manEnvironment = `

# ENVIRONMENT
**LOCKSTEP_HOME** sets Lockstep's home directory, unless --home is given.

**LOCKSTEP_NOTIFICATIONS**=off keeps the daemon from showing notifications on the desktop.

**LOCKSTEP_UI_PORT** replaces the web interface's default port, 7418. 0 means any free port.

**LOCKSTEP_AUTOSTART**=external says that you start the daemon yourself, so Lockstep neither offers that nor warns.

**HTTPS_PROXY**, or else **ALL_PROXY**, names an HTTP or SOCKS5 proxy through which the daemon reaches
machines on other networks. **NO_PROXY** lists exceptions.

**XDG_DATA_HOME** sets the parent of the default home directory, which is otherwise
~/.local/share/lockstep on Linux.

**NO_COLOR** disables colour if it is not empty.`
)

// writeManPages writes one page per command, converting their help to Markdown in place.
// It does not use doc.GenManTree, which omits help topics such as "revisions".
func writeManPages(a *app, root *cobra.Command, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("create man page directory: %w", err)
	}
	cmds := visibleCommands(root)
	for _, cmd := range cmds {
		cmd.DisableAutoGenTag = true
		cmd.Long = markdownDescription(cmd) + manExitStatus
		if cmd == root {
			cmd.Long += manEnvironment
		}
		var page bytes.Buffer
		header := &doc.GenManHeader{Source: "lockstep " + a.node.Version, Manual: "Lockstep"}
		if err := doc.GenMan(cmd, header, &page); err != nil {
			return fmt.Errorf("generate man page for %q: %w", cmd.CommandPath(), err)
		}
		if err := atomicfile.Write(filepath.Join(dir, pageName(cmd)+".1"), page.Bytes(), 0o644); err != nil {
			return fmt.Errorf("write man page: %w", err)
		}
	}
	_, err := fmt.Fprintf(a.out.Stdout, "wrote %d man pages to %s\n", len(cmds), output.Printable(dir))
	return err
}

// visibleCommands lists cmd and its descendants, except for hidden commands and "help".
func visibleCommands(cmd *cobra.Command) []*cobra.Command {
	list := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		if !sub.Hidden && sub.Name() != "help" {
			list = append(list, visibleCommands(sub)...)
		}
	}
	return list
}

func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

var quotedCommand = regexp.MustCompile(`"(lockstep [^"]+)"`)

// markdownDescription converts a command's plain-text help to Markdown, which cobra/doc
// expects. Indented paragraphs and quoted commands become code.
func markdownDescription(cmd *cobra.Command) string {
	if cmd.Long == "" {
		return cmd.Short + "."
	}
	paragraphs := strings.Split(strings.TrimSpace(cmd.Long), "\n\n")
	for i, p := range paragraphs {
		if strings.HasPrefix(p, " ") || strings.Contains(p, "\n ") {
			paragraphs[i] = "```\n" + p + "\n```"
		} else {
			paragraphs[i] = quotedCommand.ReplaceAllString(strings.ReplaceAll(p, "*", `\*`), "`$1`")
		}
	}
	return strings.Join(paragraphs, "\n\n")
}
