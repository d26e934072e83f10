package sandbox

import (
	"context"
	"os"
)

// RunInJail is Run as on a kernel without Landlock, with root in place of jailDir.
func RunInJail(ctx context.Context, c Command, root *os.File) (Result, error) {
	return runBehind(ctx, c, fence{file: root, isJail: true})
}
