package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"

	"github.com/lockstep-sync/lockstep/daemon/storage/bucket"
)

// recoveryKeyPattern finds the key in a file that also has other text, such as the output of `backup add`.
// It expects bucket.PlainKey's form, in which only its length tells the key from the words after it.
var recoveryKeyPattern = regexp.MustCompile(`AGE-SECRET-KEY-1\w{0,58}`)

// recoveryKey reads a bucket's key from a file, the environment or the terminal. It is never an
// argument, because other users can see those.
func recoveryKey(ctx context.Context, a *app, file string) (key string, err error) {
	text := []byte(a.env.getenv("LOCKSTEP_RECOVERY_KEY"))
	switch {
	case recoveryKeyPattern.MatchString(bucket.PlainKey(file)):
		return "", badUsage("--key-file takes the name of a file, not the key itself")
	case file != "":
		text, err = os.ReadFile(file)
	case len(text) > 0:
	case a.prompt.shouldAsk():
		text, err = a.prompt.askSecret(ctx, "Recovery key: ")
	default:
		return "", badUsage("the recovery key is required; use --key-file or set LOCKSTEP_RECOVERY_KEY")
	}
	if err != nil {
		return "", fmt.Errorf("read the recovery key: %w", err)
	}
	if key = recoveryKeyPattern.FindString(bucket.PlainKey(string(text))); key == "" {
		return "", errors.New("wrong recovery key: a key starts with AGE-SECRET-KEY-1")
	}
	return key, nil
}
