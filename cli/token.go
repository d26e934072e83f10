package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"

	"golang.org/x/term"
)

// tokenHelp is part of the help of each command that takes a token.
const tokenHelp = `Other users of this machine can see a command's arguments. If TOKEN is "-", it is
read from standard input instead, or asked for on a terminal.`

// maxTokenInput is the number of bytes of standard input in which a token must end.
const maxTokenInput = 64 << 10

// token returns arg, unless that is "-". It then reads the token from standard input.
func (p *prompter) token(ctx context.Context, arg string) (string, error) {
	if arg != "-" {
		return arg, nil
	}
	var line []byte
	var err error
	switch {
	case p.stdin == nil:
	case !term.IsTerminal(int(p.stdin.Fd())):
		line, err = readFirstLine(ctx, p.stdin)
		p.returnToTerminal()
	case backgroundJob(p.stdin):
		return "", badUsage("a background job cannot ask for the token; run the command in the foreground")
	default:
		line, err = p.askSecret(ctx, "Paste the token (it is not shown): ")
	}
	if err != nil && err != io.EOF {
		return "", fmt.Errorf("read the token: %w", err)
	}
	token := strings.TrimSpace(string(line))
	if token == "" {
		return "", badUsage(`no token was given on standard input; paste it, or pipe it into the command`)
	}
	return token, nil
}

// readFirstLine returns the first line of r that is not blank. It does not wait for the end of r.
func readFirstLine(ctx context.Context, r io.Reader) ([]byte, error) {
	lines := bufio.NewScanner(io.LimitReader(r, maxTokenInput))
	done := make(chan struct{})
	go func() { // the read cannot be canceled, but cancellation ends the process
		defer close(done)
		for lines.Scan() {
			if strings.TrimSpace(lines.Text()) != "" {
				return
			}
		}
	}()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-done:
		return lines.Bytes(), lines.Err()
	}
}

// returnToTerminal takes later answers from the terminal, if there is one. Someone who pipes in a token
// must still be asked before files are shared.
func (p *prompter) returnToTerminal() {
	name := "/dev/tty"
	if runtime.GOOS == "windows" {
		name = "CONIN$"
	}
	if terminal, err := os.OpenFile(name, os.O_RDWR, 0); err == nil {
		p.stdin = terminal
	}
}
