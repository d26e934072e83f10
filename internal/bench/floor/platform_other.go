//go:build !linux

package floor

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
)

func syncFS(string) error                   { return exec.Command("sync").Run() }
func exchange(_, _ string) error            { return errors.ErrUnsupported }
func startWriteback(*os.File, int64, int64) {}
func open(path string, flags int, mode fs.FileMode) (*os.File, error) {
	return os.OpenFile(path, flags, mode)
}
func clearUmask() {}
