package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/usertext"
)

// recoveryKeyPattern matches a key in text without spaces, where only its length tells it from the words after it.
var recoveryKeyPattern = regexp.MustCompile(`AGE-SECRET-KEY-1\w{0,58}`)

// findRecoveryKey returns the key in a text such as the output of `backup add`, or "" if there is none.
// A key that was typed from paper may be in lower case, and have spaces or line breaks.
func findRecoveryKey(text string) string {
	withoutSpaces := strings.Join(strings.Fields(text), "")
	return recoveryKeyPattern.FindString(strings.ToUpper(withoutSpaces))
}

// recoveryKey reads a backup's key from a file, the environment or the terminal. It is never an
// argument, because other users can see those.
func recoveryKey(ctx context.Context, a *app, file string) (key string, err error) {
	text := []byte(a.env.getenv("LOCKSTEP_RECOVERY_KEY"))
	switch {
	case findRecoveryKey(file) != "":
		return "", badUsage("--key-file takes the name of a file, not the key itself")
	case file != "":
		text, err = os.ReadFile(file)
	case len(text) > 0:
	case a.prompt.ShouldAsk():
		text, err = a.prompt.AskSecret(ctx, "Recovery key: ")
	default:
		return "", badUsage("the recovery key is required; use --key-file or set LOCKSTEP_RECOVERY_KEY")
	}
	if err != nil {
		return "", fmt.Errorf("read the recovery key: %w", err)
	}
	if key = findRecoveryKey(string(usertext.ToUTF8(text))); key == "" {
		return "", errors.New("wrong recovery key: a key starts with AGE-SECRET-KEY-1")
	}
	return key, nil
}
