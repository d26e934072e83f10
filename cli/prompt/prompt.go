// Package prompt asks the user questions on the terminal, and reads secrets without showing them.
//
// Questions go to standard error, so that they do not mix with a command's results. A command calls
// [Asker.ShouldAsk] first, because a script or a background job cannot answer.
package prompt

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

// Asker asks the user questions on the terminal.
type Asker struct {
	Stdin  *os.File // may be nil
	Stderr io.Writer
	Yes    bool // --yes
}

// ShouldAsk reports whether the user can see and answer a question, and has not passed --yes.
func (p *Asker) ShouldAsk() bool {
	stderr, isFile := p.Stderr.(*os.File)
	if p.Yes || !isFile || p.Stdin == nil {
		return false
	}
	return term.IsTerminal(int(stderr.Fd())) && term.IsTerminal(int(p.Stdin.Fd())) && !output.InBackground(p.Stdin)
}

// Ask returns the answer to a question, in lower case. It is empty at the end of the input.
func (p *Asker) Ask(ctx context.Context, question string) (string, error) {
	answer, err := p.AskText(ctx, question)
	return strings.ToLower(answer), err
}

// AskText is like Ask, but keeps the answer's case.
func (p *Asker) AskText(ctx context.Context, question string) (string, error) {
	line, err := p.askLine(ctx, question)
	return strings.TrimSpace(line), err
}

// askLine returns the answer as it was typed, including its line break.
func (p *Asker) askLine(ctx context.Context, question string) (string, error) {
	fmt.Fprintf(p.Stderr, "%s ", question)
	answer := make(chan string, 1)
	go func() { // the read cannot be canceled, but cancellation ends the process
		line, _ := bufio.NewReader(p.Stdin).ReadString('\n')
		answer <- line
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(p.Stderr)
		return "", ctx.Err()
	case line := <-answer:
		if !strings.HasSuffix(line, "\n") { // Ctrl-D leaves the cursor behind the question.
			fmt.Fprintln(p.Stderr)
		}
		return line, nil
	}
}

// AskYesNo reports whether the answer to a question is yes. The default is no.
func (p *Asker) AskYesNo(ctx context.Context, question string) (bool, error) {
	answer, err := p.Ask(ctx, question+" [y/N]")
	return answer == "y" || answer == "yes", err
}

// AskDefaultYes is like AskYesNo, but Enter means yes. The end of the input still means no.
func (p *Asker) AskDefaultYes(ctx context.Context, question string) (bool, error) {
	line, err := p.askLine(ctx, question+" [Y/n]")
	if err != nil || line == "" {
		return false, err
	}
	answer := strings.ToLower(strings.TrimSpace(line))
	return answer == "" || answer == "y" || answer == "yes", nil
}

// Confirm asks a question. It returns declined unless the answer is yes.
func (p *Asker) Confirm(ctx context.Context, question string, declined error) error {
	yes, err := p.AskYesNo(ctx, question)
	if err != nil || yes {
		return err
	}
	return declined
}

// ConfirmDestruction asks before an action that cannot be undone. It refuses if nobody can answer.
func (p *Asker) ConfirmDestruction(ctx context.Context, action, question string) error {
	if !p.ShouldAsk() {
		return api.Errorf(api.CodeUsage, "%s: there is no terminal to ask for confirmation; use --yes to proceed", action)
	}
	return p.Confirm(ctx, question+" This cannot be undone.", errors.New(action+": nothing was changed"))
}

// AskSecret reads a line from the terminal without showing it.
func (p *Asker) AskSecret(ctx context.Context, question string) ([]byte, error) {
	fd := int(p.Stdin.Fd())
	state, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	fmt.Fprint(p.Stderr, question)
	defer fmt.Fprintln(p.Stderr)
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
