package vfs

import "github.com/lockstep-sync/lockstep/internal/filetime"

// These extended attributes hold an entry's ACL, and what a directory passes on to new entries.
// Their values depend on the system.
const (
	AccessACL  = "system.posix_acl_access"
	DefaultACL = "system.posix_acl_default"
)

// Inode gives access to the metadata of one file, directory or symlink, even if that is renamed. It
// never follows a symlink. It is not safe for concurrent use, and must be closed once.
type Inode interface {
	Stat() (Stat, error)
	// Chown sets the owner and the group. An ID of -1 is left as it is.
	Chown(uid, gid int) error
	Chmod(mode uint32) error
	SetMTime(filetime.Time) error
	// Xattrs returns the extended attributes that the process can see, or none if the filesystem has
	// none. Names have a namespace as on Linux. On macOS, it is always "user.".
	Xattrs() (map[string]string, error)
	SetXattr(name, value string) error
	RemoveXattr(name string) error
	Close() error
}
