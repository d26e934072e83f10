package vfs

import (
	"io/fs"
	"regexp"
	"strings"
	"unicode/utf8"
)

// A nameError says why this system cannot store a name. It matches fs.ErrInvalid.
type nameError string

func (e nameError) Error() string      { return string(e) + "; rename it" }
func (nameError) Is(target error) bool { return target == fs.ErrInvalid }

var deviceName = regexp.MustCompile(`^(?i:CON|PRN|AUX|NUL|CONIN\$|CONOUT\$|(COM|LPT)[1-9¹²³]) *(\.|$)`)

// checkWindowsName returns a nameError if Windows programs would reject a path component, or take
// it for another file, a stream, a drive or a device. See "Naming Files, Paths, and Namespaces" in
// Microsoft's documentation.
func checkWindowsName(name string) error {
	switch {
	case !utf8.ValidString(name):
		return nameError("Windows does not allow names that are not valid Unicode")
	case strings.ContainsAny(name, `\:*?"<>|`), strings.ContainsFunc(name, func(r rune) bool { return r < ' ' }):
		return nameError(`Windows does not allow control characters or \ : * ? " < > | in a name`)
	case strings.HasSuffix(name, "."), strings.HasSuffix(name, " "):
		return nameError("Windows does not allow a name to end with a dot or a space")
	case deviceName.MatchString(name):
		return nameError("Windows reserves this name for a device")
	}
	return nil
}
