// Package reconcile is the sync planner. It compares three trees and decides what to do:
//
//	Local   the disk
//	Synced  the version that each entry on disk derives from
//	Remote  the committed head
//
// [PlanLocal] turns differences between Local and Synced into changes to propose. [PlanRemote] turns
// differences between Synced and Remote into operations on the disk. Neither merges anything. If both
// sides changed an entry, the operation finds an unexpected file and fails, the local change is
// proposed, and package rules decides.
//
// Planning is deterministic and has no side effects. It reads only the entries that it is asked
// about and those that they depend on. Every plan leaves Synced a valid tree. The three trees follow
// Dropbox's design ("Rewriting the heart of our sync engine", 2020).
package reconcile

import (
	"iter"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/attrs"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// Record is an entry of the synced tree. The zero Record means that there is none.
type Record struct {
	ID entry.ID
	// Version names the version that the content came from.
	Version entry.VersionID
	entry.Entry
	// Stat is the file's stat when it matched Entry. Without a ctime, the file is read again. A zero
	// Stat means that the entry is off disk; see OffDisk.
	Stat vfs.Stat
	// RealName is set while the entry has a temporary name; see TemporaryPrefix.
	RealName string
	// Unapplied has the attributes of Entry that the disk lacks, so they must not be compared with it.
	Unapplied attrs.Scope
	// Unchecked means that Stat may be that of another directory than the one which others know under this ID.
	// Whatever records such a stat must set it. PlanLocal clears it once it can propose a Doubtful change.
	Unchecked bool
	Storage
}

// Storage describes how a file's content is stored.
type Storage struct {
	// File is the number by which the chunk index refers to this file, or 0 if it does not.
	File uint64
	// Unpacked is true until the content of a local file has been packed, here or by the keepers.
	Unpacked bool
	// Fsynced is true if the file is known to be durable. Otherwise Epoch says when it was recorded.
	Fsynced bool
	Epoch   uint64
	Overlay Overlay
	Aside   Aside
}

// Aside is where the file of an entry that is off disk was moved, and the mode that it had when it was
// last in sync. The entry takes that file's local metadata when it is installed again.
type Aside struct {
	Path id.Path
	Mode uint32
}

// Overlay is the size and mtime of another file that holds part of a file's content, such as a
// database's log. It is zero if the file's bytes are its content.
type Overlay struct {
	Size  int64
	MTime entry.Time
}

// HasOverlay reports whether the file's bytes may differ from its content.
func (s Storage) HasOverlay() bool { return s.Overlay != Overlay{} }

// OffDisk reports whether the entry is known to be absent from the disk without the user having
// deleted it, as after a power loss or a revert. It is installed again, and no deletion is proposed.
func (r Record) OffDisk() bool { return r.Exists() && r.Stat.Kind == vfs.Absent }

// shared returns the value that other nodes know.
func (r Record) shared() entry.Entry {
	if r.RealName != "" {
		r.Name = r.RealName
	}
	return r.Entry
}

// Synced is the synced tree. If it or Remote fails to read, it must return zero values and remember
// the error, and the caller must discard the plan.
type Synced interface {
	Get(entry.ID) Record
	At(entry.Location) Record
	// ByInode returns a record with the given inode number.
	ByInode(uint64) Record
	// Children yields a directory's records in byte order of their names.
	Children(entry.ID) iter.Seq[Record]
}

// Remote is the committed head. See rules.Tree.
type Remote interface {
	Head(entry.ID) entry.Version
	Child(entry.Location) (entry.ID, bool)
	Children(entry.ID) iter.Seq[entry.ID]
	Alias(entry.VersionID) (rules.Alias, bool)
}

// Queued says how much of an entry has a queued change that Remote does not reflect yet.
type Queued uint8

// Values of Queued.
const (
	QueuedNothing Queued = iota
	QueuedUpdate         // content or attributes
	QueuedAll            // a create, move or delete
)

// State is the input that both directions share. The fields up to Limit are required.
type State struct {
	Synced Synced
	Remote Remote
	Queued func(entry.ID) Queued
	// NewID returns a value that has never been used as an entry ID or a version name.
	NewID func() [16]byte
	// Now is the time in Unix nanoseconds.
	Now int64
	// Limit is the maximum number of changes in a plan, and roughly that of operations.
	Limit int
	// Capabilities describes the disk. Stats must be normalized with it.
	Capabilities vfs.Capabilities
	// Originals, if set, returns the entries of which a file is a conflict copy, or the copy of a copy.
	// Queued changes to those entries may end up in the file.
	Originals func(entry.ID) []entry.ID
	// Reserved subtrees belong to transactions, so plans leave them alone. Within confines PlanLocal to
	// one subtree. A local move across either boundary is a deletion and a new entry.
	Reserved Subtrees
	Within   id.Path
	// Observe, if set, returns the attributes of r with the owner and extended attributes on disk.
	Observe func(p id.Path, r Record, isNew bool) entry.Attributes
	// Disturbed, if set, reports whether this node's own operations may have changed a directory's time.
	// It knows nothing of those before Started, which is in Unix nanoseconds.
	Disturbed func(entry.ID) bool
	Started   int64
	Policy
}

func (s State) isOffLimits(p id.Path) bool { return !p.Within(s.Within) || s.Reserved.Contains(p) }

// Subtrees is a set of paths, each with everything below it.
type Subtrees []id.Path

// Contains reports whether p is in one of the subtrees.
func (s Subtrees) Contains(p id.Path) bool { return slices.ContainsFunc(s, p.Within) }

// Overlaps reports whether p is in or above one of the subtrees.
func (s Subtrees) Overlaps(p id.Path) bool {
	return slices.ContainsFunc(s, func(root id.Path) bool { return p.Within(root) || root.Within(p) })
}

// Policy says what a node syncs. The zero Policy syncs everything in both directions.
type Policy struct {
	// Includes, if set, selects paths. It must include the ancestors of every path that it includes.
	Includes func(p id.Path, isDir bool) bool
	// ReceiveOnly proposes nothing.
	ReceiveOnly bool
	// Receives, if set, makes the node send-only, except for the versions that it accepts.
	Receives func(entry.Version) bool
	// Private, if set, reports whether p is ignored and another party has put the entry e there. What is
	// on disk at p then neither becomes that entry nor is sent as its new content.
	Private func(p id.Path, isDir bool, e entry.ID) bool

	// Guest is true if the folder is another person's. Modes are then not synced.
	Guest bool
	// Withholding requires Includes to be set.
	Withholding Withholding
	// NewGate, if set, is called once for each local plan.
	NewGate func() Gate
}

func (p Policy) includes(path id.Path, kind entry.Kind) bool {
	return p.Includes == nil || p.Includes(path, kind == entry.Dir)
}

// Wants reports whether v is live and at a path that the node syncs. paths are those of v's tree.
func (p Policy) Wants(v entry.Version, paths Paths) bool {
	if !v.IsLive() {
		return false
	}
	if p.Includes == nil {
		return true
	}
	path := paths.Of(v.Location)
	return p.includes(path, v.Kind) && !p.Withholding.Covers(path, v.Kind)
}

// Update replaces the record Old with New. Either may be zero. Path is that of New, or else of Old.
type Update struct {
	Path     id.Path
	Old, New Record
}

// Reason says why a path or an entry has to wait.
type Reason uint8

// Reasons for waiting.
const (
	Unread         Reason = iota + 1 // the file's content is not known yet
	Saving                           // an editor has renamed the file and is about to write it again
	Unstable                         // the disk changed while it was examined
	DeleteHeld                       // the caller does not allow the deletion yet
	CreatedLocally                   // these three are changes on a receive-only node
	ChangedLocally
	DeletedLocally
	PlanFull   // State.Limit was reached
	Undecided  // a queued change must be committed first
	Dependency // another entry must change first
	SendOnly
	Reserved  // see State.Reserved
	Private   // see Policy.Private
	Forbidden // these four come from a Gate
	OverQuota
	OwnerRefused
	Withheld
)

// KindOf returns the kind of entry for a stat, or 0 if it is absent or a special file.
func KindOf(st vfs.Stat) entry.Kind {
	switch st.Kind {
	case vfs.File:
		return entry.File
	case vfs.Dir:
		return entry.Dir
	case vfs.Symlink:
		return entry.Symlink
	}
	return 0
}

// AttributesOf returns the attributes of a stat that are synced.
func AttributesOf(st vfs.Stat) entry.Attributes {
	switch st.Kind {
	case vfs.File, vfs.Dir:
		return entry.Attributes{Mode: vfs.WithoutSetID(st.Mode), ModTime: st.MTime}
	case vfs.Symlink:
		return entry.Attributes{ModTime: st.MTime}
	}
	return entry.Attributes{}
}

// Unstorable returns the attributes that a filesystem cannot store. A change to one of them alone is
// never proposed. That includes coarse times, which FAT also shifts when the time zone changes.
func Unstorable(c vfs.Capabilities) (fields entry.Fields) {
	if c.NoPermissions || c.LocalPermissions {
		fields |= entry.Mode
	}
	if c.NoModTimes || c.CoarseTimes() {
		fields |= entry.ModTime
	}
	if c.NoOwners {
		fields |= entry.Owner
	}
	if c.NoXattrs {
		fields |= entry.Xattrs
	}
	return fields
}

// KeepUnstorable returns the attributes of e, as it was read from a disk, with those that the disk
// cannot store taken from its previous value. New content keeps its own time.
func KeepUnstorable(c vfs.Capabilities, e, previous entry.Entry) entry.Attributes {
	fields := Unstorable(c)
	if e.Content != previous.Content {
		fields &^= entry.ModTime
	}
	return e.With(fields, previous.Attributes)
}

func timeOf(unixNanos int64) entry.Time { return filetime.Unix(0, unixNanos) }

// Paths converts locations to paths in a tree that does not change. It caches directories.
type Paths struct {
	locate func(entry.ID) entry.Location
	dirs   map[entry.ID]id.Path
}

// SyncedPaths returns the paths of s.
func SyncedPaths(s Synced) Paths {
	return Paths{func(e entry.ID) entry.Location { return s.Get(e).Location }, map[entry.ID]id.Path{entry.Root: ""}}
}

// RemotePaths returns the paths of r.
func RemotePaths(r Remote) Paths {
	return Paths{func(e entry.ID) entry.Location { return r.Head(e).Location }, map[entry.ID]id.Path{entry.Root: ""}}
}

// Of returns the path of l, whose parent must be in the tree.
func (p Paths) Of(l entry.Location) id.Path {
	dir, ok := p.dirs[l.Parent]
	if !ok {
		if dir = p.Of(p.locate(l.Parent)); len(dir) > id.MaxPath {
			dir = dir[:id.MaxPath] // Its children stay invalid, without using quadratic memory.
		}
		p.dirs[l.Parent] = dir
	}
	return dir.Join(l.Name)
}
