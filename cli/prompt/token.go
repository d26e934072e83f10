package prompt

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"

	"golang.org/x/term"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/usertext"
)

// maxTokenInput is the number of bytes of standard input in which a token must end.
const maxTokenInput = 64 << 10

// Token returns arg, unless that is "-". It then reads the token from standard input.
func (p *Asker) Token(ctx context.Context, arg string) (string, error) {
	if arg != "-" {
		return arg, nil
	}
	var line []byte
	var err error
	switch {
	case p.Stdin == nil:
	case !term.IsTerminal(int(p.Stdin.Fd())):
		line, err = readFirstLine(ctx, p.Stdin)
		p.returnToTerminal()
	case output.InBackground(p.Stdin):
		return "", api.Errorf(api.CodeUsage, "a background job cannot ask for the token; run the command in the foreground")
	default:
		line, err = p.AskSecret(ctx, "Paste the token (it is not shown): ")
	}
	if err != nil && err != io.EOF {
		return "", fmt.Errorf("read the token: %w", err)
	}
	token := strings.TrimSpace(string(line))
	if token == "" {
		return "", api.Errorf(api.CodeUsage, `no token was given on standard input; paste it, or pipe it into the command`)
	}
	return token, nil
}

// readFirstLine returns the first line of r that is not blank. It does not wait for the end of r.
func readFirstLine(ctx context.Context, r io.Reader) ([]byte, error) {
	lines := bufio.NewScanner(usertext.NewReader(io.LimitReader(r, maxTokenInput)))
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
func (p *Asker) returnToTerminal() {
	name := "/dev/tty"
	if runtime.GOOS == "windows" {
		name = "CONIN$"
	}
	if terminal, err := os.OpenFile(name, os.O_RDWR, 0); err == nil {
		p.Stdin = terminal
	}
}
