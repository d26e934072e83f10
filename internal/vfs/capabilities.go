package vfs

import (
	"cmp"
	"errors"
	"io/fs"
	"strings"
	"time"
)

// Capabilities says how a filesystem differs from a local POSIX one, which the zero value
// describes. [Probe] measures it, and [Adapt] hides the differences that can be hidden. The field
// names are stored in the local index.
type Capabilities struct {
	// These properties cannot be stored.
	NoPermissions, NoOwners, NoXattrs, NoSymlinks, NoModTimes bool
	// LocalPermissions is true if modes can be stored, but the user has chosen not to sync them. Probe never sets it.
	LocalPermissions bool

	// Precision is the resolution of timestamps, or 0 for a nanosecond.
	Precision time.Duration
	// NoCTime is true if a change that keeps a file's size and mtime leaves no lasting trace.
	NoCTime bool
	// NoInodes is true if inode numbers can change, as they do when a FAT disk is mounted again.
	NoInodes bool

	// IgnoresCase and IgnoresNormalization say which spellings of a name find the same entry.
	// RewritesNames is true if a name can be listed in another spelling than it was created with.
	IgnoresCase, IgnoresNormalization, RewritesNames bool
	// RestrictsCharacters and RestrictsEndings limit names. See CheckName.
	RestrictsCharacters, RestrictsEndings bool

	// NoExchange and NoLeases are true if Exchange and Handle.Lease are not supported.
	NoExchange, NoLeases bool
	// NoSyncAll is true if only Handle.Sync and FS.SyncDir are sure to reach the disk.
	NoSyncAll bool
	// NoEvents is true if files can change without an event, as on a network mount.
	NoEvents bool
	// NoWatches is true if events would cost a descriptor for every file, as they do with kqueue.
	NoWatches bool

	// Reflinks is true if Clone works.
	Reflinks bool
	// FineClock is true if successive writes get different ctimes, as they do since Linux 6.13.
	FineClock bool
}

// FoldsNames reports whether the filesystem preserves names but does not compare them exactly.
func (c Capabilities) FoldsNames() bool {
	if c.RewritesNames {
		return false
	}
	return c.IgnoresCase || c.IgnoresNormalization
}

// cachesBySpelling reports whether the kernel may cache a file once for each spelling of its path, as
// it does with FUSE. A write through one spelling then leaves the others stale.
func (c Capabilities) cachesBySpelling() bool { return c.NoEvents && c.FoldsNames() }

// CoarseTimes reports whether timestamps are rounded so much that separate saves can share one.
func (c Capabilities) CoarseTimes() bool { return c.Precision >= 10*time.Millisecond }

// Normalize replaces what the filesystem made up in st with values that do not depend on the mount.
// Files get the mode 0644 and directories 0755, the inode number is 0, and the ctime is the mtime.
func (c Capabilities) Normalize(st Stat) Stat {
	switch {
	case st.Kind == Absent:
		return st
	case c.NoPermissions && st.Kind == File:
		st.Mode = 0o644
	case c.NoPermissions:
		st.Mode = 0o755
	}
	if c.NoInodes {
		st.Ino = 0
	}
	if c.NoCTime {
		st.CTime = cmp.Or(st.MTime.UnixNano(), 1) // Stat.Invalidate uses 0.
	}
	return st
}

// CheckName returns an error for the user if the filesystem would refuse or alter a new name.
func (c Capabilities) CheckName(name string) error {
	switch {
	case c.RestrictsCharacters && strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || strings.ContainsRune(`"*:<>?\|`, r) }):
		return errors.New(`names cannot contain " * : < > ? \ | or control characters`)
	case c.RestrictsEndings && strings.TrimRight(name, ". ") != name:
		return errors.New("names cannot end in a dot or a space")
	}
	return nil
}

// CapabilitiesOf returns the value that f was adapted to. For any other FS, it returns only what is
// known without writing to it, such as NoSyncAll, NoEvents and NoWatches.
func CapabilitiesOf(f FS) Capabilities {
	if d, ok := f.(interface{ capabilities() Capabilities }); ok {
		return d.capabilities()
	}
	return Capabilities{}
}

// UnlessUnstorable returns err, the result of setting an attribute of an entry that the caller has
// created, unless it means that the filesystem has no such attribute.
func UnlessUnstorable(err error) error {
	if errors.Is(err, ErrNotSupported) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}
