package sandbox

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// jailDir exists only in Lockstep's container image, where packaging/Dockerfile fills it with the decoders and their
// libraries. No volume is mounted below it, so a program whose root it is reaches no data, whatever its permissions are.
const jailDir = "/opt/lockstep/decoders"

// UsesJail reports whether Run would hide files by changing the program's root directory, because the kernel lacks
// Landlock. Such a program has no /proc and no /dev.
func UsesJail() bool { return !hasLandlock() && checkJail() == nil }

// checkJail returns an error that wraps ErrUnavailable unless this process can enter jailDir.
func checkJail() error {
	if _, err := os.Stat(jailDir); err != nil {
		return fmt.Errorf("%w: the kernel does not offer Landlock", ErrUnavailable)
	}
	var capabilities [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &capabilities[0]); err != nil {
		return fmt.Errorf("%w: read the capabilities: %w", ErrUnavailable, err)
	}
	if capabilities[0].Effective&(1<<unix.CAP_SYS_CHROOT) == 0 {
		return fmt.Errorf("%w: %w", ErrUnavailable, ErrNoChroot)
	}
	return nil
}

// A fence is what keeps a program from other files.
type fence struct {
	// file is the program's root directory if isJail is set, and otherwise a Landlock ruleset.
	file   *os.File
	isJail bool
}

// newFence prefers Landlock. The caller must close the file.
func newFence(program string) (fence, error) {
	if hasLandlock() {
		rules, err := newRuleset(program)
		return fence{file: rules}, err
	}
	if err := checkJail(); err != nil {
		return fence{}, err
	}
	root, err := os.Open(jailDir)
	return fence{file: root, isJail: true}, err
}
