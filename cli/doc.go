// Package cli implements the lockstep command line.
//
// Most commands parse their arguments, call the daemon through daemon/api and print
// the result. Those that create or run a node call daemon/node instead. Main takes both as
// Deps, so that tests can substitute fakes.
//
// Commands are built from the parts in app: an environment locates the home directory and
// interprets paths, a connector reaches the daemon, an output.Printer writes results and progress,
// a prompt.Asker asks questions, and a completer suggests arguments to the shell.
//
// Each command has a newXCommand constructor, which defines its help and flags, and
// usually a runX function. Shell completions are derived from the placeholders in its Use
// line. The man pages and docs/reference/commands.md are generated from the help; after changing it,
// run "go generate ./cli".
//
// Commands follow these rules, which docs/reference/cli.md describes for users:
//
//   - Results go to stdout. Progress, warnings and errors go to stderr.
//   - A command that printed an incomplete result never exits with 0.
//   - Long lists are streamed, not buffered.
//   - File names are escaped with output.Printable before they reach a terminal.
package cli

//go:generate go test -run=^TestCommandReference$ -update
