package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"

	"golang.org/x/term"
)

// recoveryKeyPattern finds the key in a file that also has other text, such as the output of `remote add`.
var recoveryKeyPattern = regexp.MustCompile(`(?i)AGE-SECRET-KEY-1\w*`)

// recoveryKey reads a bucket's key from a file, the environment or the terminal. It is never an
// argument, because other users can see those.
func (a *app) recoveryKey(ctx context.Context, file string) (key string, err error) {
	text := []byte(a.Getenv("LOCKSTEP_RECOVERY_KEY"))
	switch {
	case recoveryKeyPattern.MatchString(file):
		return "", badUsage("--key-file takes the name of a file, not the key itself")
	case file != "":
		text, err = os.ReadFile(file)
	case len(text) > 0:
	case a.shouldAsk():
		text, err = a.askSecret(ctx, "Recovery key: ")
	default:
		return "", badUsage("the recovery key is required; use --key-file or set LOCKSTEP_RECOVERY_KEY")
	}
	if err != nil {
		return "", fmt.Errorf("read the recovery key: %w", err)
	}
	if key = string(recoveryKeyPattern.Find(text)); key == "" {
		return "", errors.New("wrong recovery key: a key starts with AGE-SECRET-KEY-1")
	}
	return key, nil
}

// askSecret reads a line from the terminal without showing it.
func (a *app) askSecret(ctx context.Context, prompt string) ([]byte, error) {
	fd := int(a.In.Fd())
	state, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	fmt.Fprint(a.Err, prompt)
	defer fmt.Fprintln(a.Err)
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
