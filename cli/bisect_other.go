//go:build !unix

package cli

import (
	"os/exec"
)

// Process groups are specific to Unix. Elsewhere only the command itself is killed.

func setProcessGroup(*exec.Cmd) {}

func killProcessGroup(*exec.Cmd) {}
