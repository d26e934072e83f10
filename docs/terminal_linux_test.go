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
	var out bytes.Buffer
	if _, err := io.Copy(&out, ptmx); err != nil && !errors.Is(err, syscall.EIO) { // EIO means that the child closed the terminal
		return out.Bytes(), err
	}
	return out.Bytes(), cmd.Wait()
}
