package docs

import (
	"bytes"
	"errors"
	"io"
	"os/exec"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// terminalOutput runs cmd at a pseudo-terminal of 80 columns and returns what it shows.
func terminalOutput(cmd *exec.Cmd) ([]byte, error) {
	ptmx, tty, err := testutil.OpenTerminal(80)
	if err != nil {
		return nil, err
	}
	defer ptmx.Close()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	err = cmd.Start()
	tty.Close() // the child has its own descriptor
	if err != nil {
		return nil, err
	}
	out := screen{keyboard: ptmx}
	if _, err := io.Copy(&out, ptmx); err != nil && !errors.Is(err, syscall.EIO) { // EIO means that the child closed the terminal
		return out.shown, err
	}
	return out.shown, cmd.Wait()
}

// screen collects a terminal's output, and answers the question of set-up as the owner of a laptop does.
type screen struct {
	keyboard io.Writer
	shown    []byte
}

func (s *screen) Write(p []byte) (n int, err error) {
	s.shown = append(s.shown, p...)
	if bytes.HasSuffix(s.shown, []byte("Does this machine stay on? [y/N] ")) {
		_, err = io.WriteString(s.keyboard, "n\n")
	}
	return len(p), err
}
