//go:build !unix

package procgroup

import "os/exec"

// Set does nothing on this platform.
func Set(*exec.Cmd) {}

// Kill does nothing on this platform.
func Kill(*exec.Cmd) {}
