package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// prompter asks the user questions on the terminal.
type prompter struct {
	stdin  *os.File // may be nil
	stderr io.Writer
	yes    bool // --yes
}

// yesFlag adds --yes to a command that may ask for confirmation.
func (p *prompter) yesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&p.yes, "yes", "y", false, "do not ask before merging or sharing existing files")
}

// shouldAsk reports whether the user can see and answer a question, and has not passed --yes.
func (p *prompter) shouldAsk() bool {
	stderr, isFile := p.stderr.(*os.File)
	if p.yes || !isFile || p.stdin == nil {
		return false
	}
	return term.IsTerminal(int(stderr.Fd())) && term.IsTerminal(int(p.stdin.Fd())) && !backgroundJob(p.stdin)
}

// ask returns the answer to a question, in lower case. It is empty at the end of the input.
func (p *prompter) ask(ctx context.Context, question string) (string, error) {
	answer, err := p.askText(ctx, question)
	return strings.ToLower(answer), err
}

// askText is like ask, but keeps the answer's case.
func (p *prompter) askText(ctx context.Context, question string) (string, error) {
	line, err := p.askLine(ctx, question)
	return strings.TrimSpace(line), err
}

// askLine returns the answer as it was typed, including its line break.
func (p *prompter) askLine(ctx context.Context, question string) (string, error) {
	fmt.Fprintf(p.stderr, "%s ", question)
	answer := make(chan string, 1)
	go func() { // the read cannot be canceled, but cancellation ends the process
		line, _ := bufio.NewReader(p.stdin).ReadString('\n')
		answer <- line
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(p.stderr)
		return "", ctx.Err()
	case line := <-answer:
		if !strings.HasSuffix(line, "\n") { // Ctrl-D leaves the cursor behind the question.
			fmt.Fprintln(p.stderr)
		}
		return line, nil
	}
}

// askYesNo reports whether the answer to a question is yes. The default is no.
func (p *prompter) askYesNo(ctx context.Context, question string) (bool, error) {
	answer, err := p.ask(ctx, question+" [y/N]")
	return answer == "y" || answer == "yes", err
}

// askDefaultYes is like askYesNo, but Enter means yes. The end of the input still means no.
func (p *prompter) askDefaultYes(ctx context.Context, question string) (bool, error) {
	line, err := p.askLine(ctx, question+" [Y/n]")
	if err != nil || line == "" {
		return false, err
	}
	answer := strings.ToLower(strings.TrimSpace(line))
	return answer == "" || answer == "y" || answer == "yes", nil
}

// confirm asks a question. It returns declined unless the answer is yes.
func (p *prompter) confirm(ctx context.Context, question string, declined error) error {
	yes, err := p.askYesNo(ctx, question)
	if err != nil || yes {
		return err
	}
	return declined
}

// confirmDestruction asks before an action that cannot be undone. It refuses if nobody can answer.
func (p *prompter) confirmDestruction(ctx context.Context, action, question string) error {
	if !p.shouldAsk() {
		return badUsage("%s: there is no terminal to ask for confirmation; use --yes to proceed", action)
	}
	return p.confirm(ctx, question+" This cannot be undone.", errors.New(action+": nothing was changed"))
}

// askSecret reads a line from the terminal without showing it.
func (p *prompter) askSecret(ctx context.Context, prompt string) ([]byte, error) {
	fd := int(p.stdin.Fd())
	state, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	fmt.Fprint(p.stderr, prompt)
	defer fmt.Fprintln(p.stderr)
	var line []byte
	done := make(chan struct{})
	go func() { // the read cannot be canceled, but cancellation ends the process
		defer close(done)
		line, err = term.ReadPassword(fd)
	}()
	select {
	case <-ctx.Done():
		return nil, errors.Join(ctx.Err(), term.Restore(fd, state))
	case <-done:
		return line, err
	}
}
