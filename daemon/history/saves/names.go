package saves

import (
	"regexp"
	"strings"

	"github.com/lockstep-sync/lockstep/meta/entry"
)

// scratchName matches the swap files of vim, nano and Kate, the locks and automatic saves of emacs, and the
// owner files of Microsoft Office and LibreOffice.
var scratchName = regexp.MustCompile(`^(\..+\.(sw[m-px]|swpx|kate-swp)|\.#.+|#.+#|~\$.+|\.~lock\..+#)$`)

// backupSuffix matches what editors append to the name of a backup that they keep.
var backupSuffix = regexp.MustCompile(`^(~|\.bak|\.~[0-9]+~)$`)

// vimProbe is the empty file with which vim tests whether it can write to a directory.
const vimProbe = "4913"

// IsScratch reports whether a program keeps e only while it has another file open. Such a file can last for
// hours, so only its name gives it away.
func IsScratch(e entry.Entry) bool {
	if e.Kind != entry.File && e.Kind != entry.Symlink {
		return false
	}
	isProbe := e.Name == vimProbe && e.Size == 0
	return isProbe || scratchName.MatchString(e.Name)
}

// isBackupOf reports whether name is that of a backup of the file called original.
func isBackupOf(name, original string) bool {
	suffix, ok := strings.CutPrefix(name, original)
	return ok && backupSuffix.MatchString(suffix)
}

// isDraftOf reports whether name is one under which programs write a file that they then call final.
func isDraftOf(name, final string) bool {
	return strings.HasSuffix(name, ".tmp") || name == final+".part" || strings.HasPrefix(name, "."+final+".")
}
