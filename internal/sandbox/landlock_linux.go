package sandbox

import (
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// libraries lists what a program may read besides its own file. It is not all of /usr, because people keep data in places
// such as /usr/local/data and /usr/share/nginx.
var libraries = []string{"/lib", "/lib64", "/usr/lib", "/usr/lib64", "/usr/local/lib", "/usr/local/lib64", "/etc/ld.so.cache"}

func hasLandlock() bool {
	_, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	return errno == 0
}

// newRuleset returns Landlock rules that allow only reading and executing the program and the libraries.
func newRuleset(program string) (*os.File, error) {
	// These are all the rights of Landlock's first version. The seccomp filter denies what later versions have added.
	attributes := unix.LandlockRulesetAttr{Handled_access_fs: unix.LANDLOCK_ACCESS_FS_MAKE_SYM<<1 - 1}
	fd, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&attributes)), unsafe.Sizeof(attributes), 0)
	if errno != 0 {
		return nil, fmt.Errorf("create Landlock rules: %w", errno)
	}
	rules := os.NewFile(fd, "rules")
	for _, path := range append([]string{program}, libraries...) {
		if err := allowReading(rules, path); err != nil {
			return nil, errors.Join(fmt.Errorf("allow reading %s: %w", path, err), rules.Close())
		}
	}
	return rules, nil
}

// allowReading adds a rule for a file, or for all that is in a directory. It skips a path that does not exist.
func allowReading(rules *os.File, path string) error {
	file, err := os.OpenFile(path, unix.O_PATH, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	rule := unix.LandlockPathBeneathAttr{
		Allowed_access: unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_EXECUTE, Parent_fd: int32(file.Fd()),
	}
	if info.IsDir() {
		rule.Allowed_access |= unix.LANDLOCK_ACCESS_FS_READ_DIR // Programs list their plugins.
	}
	_, _, errno := unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE,
		rules.Fd(), unix.LANDLOCK_RULE_PATH_BENEATH, uintptr(unsafe.Pointer(&rule)), 0, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}
