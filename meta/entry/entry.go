// Package entry defines files, directories and symlinks with stable IDs, and changes to them.
//
// An entry has three parts that change and merge independently: its [Location], its [Content] and
// its [Attributes]. Its ID and its kind never change. All types are values and are comparable
// with ==. The numeric constants are part of the stored format.
package entry

import (
	"encoding/hex"
	"time"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// ID identifies an entry within a folder. The node that first sees an entry assigns it.
type ID [16]byte

// Root is the ID of a folder's root directory, which has no Entry.
var Root ID

// String returns the ID in hexadecimal.
func (i ID) String() string { return hex.EncodeToString(i[:]) }

// VersionID is the unique name that a version gets when its change is queued.
type VersionID [16]byte

// String returns the name in hexadecimal.
func (v VersionID) String() string { return hex.EncodeToString(v[:]) }

// Kind is a file type.
type Kind uint8

// Kinds of entry. Absent means that there is no entry.
const (
	Absent  Kind = 0
	File    Kind = 1
	Dir     Kind = 2
	Symlink Kind = 3
)

// String returns "absent", "file", "directory" or "symlink".
func (k Kind) String() string {
	if k > Symlink {
		return "unknown kind"
	}
	return [...]string{"absent", "file", "directory", "symlink"}[k]
}

// Location is a name in a directory. The name may contain any bytes except slash and NUL.
type Location struct {
	Parent ID
	Name   string
}

// Content is the data of a file or symlink. It is zero for a directory.
type Content struct {
	// Size is a file's length in bytes, and Hash is its BLAKE3-256.
	Size int64
	Hash id.Digest
	// Manifest is the root of a file's chunk tree. It is zero if there is at most one chunk.
	Manifest id.Digest
	// Target is the target of a symlink.
	Target string
}

// Time is an instant with the range of a POSIX timespec. The zero Time is the start of 1970.
type Time = filetime.Time

// TimeOf converts t.
func TimeOf(t time.Time) Time { return filetime.Of(t) }

// Attributes is the metadata of any kind of entry. An attribute that is not synced is zero.
type Attributes struct {
	// Mode holds the permission bits, 0o7777.
	Mode    uint32
	ModTime Time
	// User and Group are names, or decimal IDs if there is no name.
	User, Group string
	// Xattrs holds all extended attributes in a canonical encoding. They merge as one value.
	Xattrs string
}

// Fields is a set of attributes.
type Fields uint8

// The attributes that merge independently.
const (
	Mode Fields = 1 << iota
	ModTime
	Owner
	Xattrs
)

// With returns a with the given fields copied from b.
func (a Attributes) With(fields Fields, b Attributes) Attributes {
	if fields&Mode != 0 {
		a.Mode = b.Mode
	}
	if fields&ModTime != 0 {
		a.ModTime = b.ModTime
	}
	if fields&Owner != 0 {
		a.User = b.User
		a.Group = b.Group
	}
	if fields&Xattrs != 0 {
		a.Xattrs = b.Xattrs
	}
	return a
}

// Diff returns the fields in which a and b differ.
func (a Attributes) Diff(b Attributes) (fields Fields) {
	for f := Mode; f <= Xattrs; f <<= 1 {
		if a.With(f, b) != a {
			fields |= f
		}
	}
	return fields
}

// Entry is the value of a file, directory or symlink. The zero Entry means that there is none.
type Entry struct {
	Kind Kind
	Location
	Content
	Attributes
}

// Exists reports whether e is not the zero Entry.
func (e Entry) Exists() bool { return e.Kind != Absent }

// At returns e with the location l, or the zero Entry if e does not exist.
func (e Entry) At(l Location) Entry {
	if !e.Exists() {
		return Entry{}
	}
	e.Location = l
	return e
}

// WithoutLocation returns e with the zero Location.
func (e Entry) WithoutLocation() Entry {
	e.Location = Location{}
	return e
}

// SameContent reports whether e and f have the same kind and data. It ignores the manifest, which
// only says how the data is stored.
func (e Entry) SameContent(f Entry) bool {
	return e.Kind == f.Kind && e.Hash == f.Hash && e.Target == f.Target && e.Size == f.Size
}

// Equivalent reports whether e and f differ at most in their locations and the time of a directory.
func (e Entry) Equivalent(f Entry) bool {
	e.Location = f.Location
	if e.Kind == Dir {
		e.ModTime = f.ModTime
	}
	return e == f
}

// State says whether a version is in the tree. The zero State means that the entry is unknown.
type State uint8

// States of a version.
const (
	Live    State = 1
	Deleted State = 2
	// Forgotten is like Deleted, but nodes keep their files.
	Forgotten State = 3
	// Hidden is kept only in history. It is the losing side of a conflict, or content that was set aside.
	Hidden State = 4
	// Redirected means that the entry was merged into another when it was created. It is final.
	Redirected State = 5
)

// Version is one committed value of an entry. A version that is not live keeps the entry's last
// value, so that a deleted directory can be restored when something is added to it.
type Version struct {
	ID      ID
	Version VersionID
	State   State
	Entry
	// Redirect is the surviving entry if State is Redirected. That entry is never redirected.
	Redirect ID
	// Saved is when the author saw the change, by its own clock. No decision depends on it.
	Saved Time
}

// IsLive reports whether the entry is in the tree.
func (v Version) IsLive() bool { return v.State == Live }

// Change replaces the value Old, which the author had synced, with New. It creates the entry if Old
// is zero, and deletes it if New is zero. Otherwise it updates it, moves it or does both. Moving a
// directory moves its descendants, but deleting one does not delete them.
type Change struct {
	ID ID
	// Version names New. Base names the version that the content of Old came from.
	Version, Base VersionID
	Old, New      Entry
	Saved         Time
	// HideCopy keeps New only in history if it loses a conflict, which then needs no resolution. It
	// has no effect on a directory or on a move to a name that is taken.
	HideCopy bool
	// Doubtful means that the author cannot tell whether New is the directory or file that others know under this
	// ID or, if it is new, under this name. That suspends the logins and links for it. Old and New may be equal.
	Doubtful bool
}

// Moves reports whether c gives an existing entry a new location.
func (c Change) Moves() bool {
	return c.Old.Exists() && c.New.Exists() && c.Old.Location != c.New.Location
}

// OnlyDirTime reports whether a and b are directories that differ in their times and in nothing else.
// Such a change usually accompanies a change to the directory's entries. It never conflicts, and the
// directory keeps the name of its version.
func OnlyDirTime(a, b Entry) bool {
	differs := a.ModTime != b.ModTime
	a.ModTime = b.ModTime
	return a.Kind == Dir && differs && a == b
}
