// Package placeholder recognizes the stubs that other sync programs leave in place of files whose content is only on
// their servers. Syncing a stub would replace the real file on other machines.
//
// Its functions never read a file, which could start a download. They are safe for concurrent use, and report
// false for what they cannot examine.
package placeholder

import (
	"errors"
	"runtime"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Err is the error for a file that cannot be read because there is only a placeholder.
var Err = errors.New("another sync program has left only a placeholder for this file")

// suffixes are what Nextcloud and ownCloud append to the name of a virtual file, which has one byte.
var suffixes = []string{".nextcloud", ".owncloud"}

// attributes mark a placeholder that has its file's name. They are spelled as in vfs.Inode.
var attributes = []string{"user.nextcloud.hydrate_exec", "user.com.dropbox.placeholder"}

// Is reports whether p, which has the stat st, is a placeholder. Each way of marking one has a function below.
func Is(f vfs.FS, p id.Path, st vfs.Stat) bool {
	if st.Kind != vfs.File {
		return false
	}
	return hasSuffix(p, st) || hasAttribute(f, p, st)
}

func hasSuffix(p id.Path, st vfs.Stat) bool {
	for _, suffix := range suffixes {
		if st.Size == 1 && strings.HasSuffix(string(p), suffix) {
			return true
		}
	}
	return false
}

func hasAttribute(f vfs.FS, p id.Path, st vfs.Stat) bool {
	hasContent := st.Size > 1 && st.Allocated > 0 // This spares nearly all files the system calls.
	if hasContent || runtime.GOOS == "windows" {
		return false
	}
	inode, err := f.OpenInode(p)
	if err != nil {
		return false
	}
	defer inode.Close()
	values, err := inode.Xattrs()
	if err != nil {
		return false
	}
	for _, name := range attributes {
		if _, isSet := values[name]; isSet {
			return true
		}
	}
	return false
}

// Replaces reports whether a placeholder with another name stands for the missing file p, so that nobody has
// deleted the file.
func Replaces(dirs vfs.DirCache, p id.Path) bool {
	for _, suffix := range suffixes {
		stub := p + id.Path(suffix)
		st, err := dirs.Lstat(stub)
		if err == nil && st.Kind == vfs.File && hasSuffix(stub, st) {
			return true
		}
	}
	return false
}
