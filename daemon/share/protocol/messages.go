// Package protocol defines what a guest and a member say to each other. It has its own version, and
// contains nothing of the owner's log, rows, packs or conflict rules, so the two can be upgraded separately.
//
// Both ends are untrusted. Every message is bounded in size and is checked before it is used.
//
// The field tags are the wire format. A field may be added if the other end can safely ignore it.
// See docs/design/sharing.md for the frames and calls.
package protocol

import (
	"context"
	"io"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Owner is the owner's cluster, as one guest sees it through one member. A member implements it for each
// guest, and Client implements it over the network. An error that is not a *Refusal is temporary, and
// every call is safe to repeat. It is safe for concurrent use.
type Owner interface {
	// Accept redeems an invitation for the caller's key. A stranger may make no other of these calls.
	Accept(ctx context.Context, secret Secret) (Grant, error)
	// Follow passes the feed after the cursor to emit, and then waits for more, until ctx is done or
	// emit fails. The first item is a Grant.
	Follow(ctx context.Context, after Cursor, emit func(Item) error) error
	// Read passes parts of visible versions to got, with their indexes in parts. data is valid only
	// during the call, and is not verified. Parts that cannot be supplied now are left out.
	Read(ctx context.Context, parts []Part, got func(i int, data []byte) error) error
	// Commit uploads the content that a save needs and commits it, once however often it is called. content
	// has one file for each change with Upload set, in order, as written by FileWriter.
	Commit(ctx context.Context, save Save, content io.Reader) (Receipt, error)
}

// Secret is the single-use secret of an invitation, of which the owner stores only the hash, or a Grant.Recognition.
type Secret [32]byte

// Contact says where to reach a member.
type Contact struct {
	Key       id.Node  `codec:"key,omitempty"`
	Addresses []string `codec:"addresses,omitempty"`
}

// Grant describes a share to its guest. The feed repeats it whenever it changes.
type Grant struct {
	// Folder is the folder's name at the owner, and Guest is the name under which the guest's changes appear.
	Folder string `codec:"folder,omitempty"`
	Guest  string `codec:"guest,omitempty"`
	// Owner is the name of the machine that created the share.
	Owner string `codec:"owner,omitempty"`
	Write bool   `codec:"write,omitempty"`
	// AllowHooks is true if the guest may send hooks and settings that run code.
	AllowHooks bool `codec:"allow_hooks,omitempty"`
	// Expires is zero if the share does not expire.
	Expires time.Time `codec:"expires,omitempty"`
	// Quota and Used are in bytes. A Quota of 0 is unlimited.
	Quota int64 `codec:"quota,omitempty"`
	Used  int64 `codec:"used,omitempty"`
	// Members lists all members that can be dialed.
	Members []Contact `codec:"members,omitempty"`
	// Recognition is known only to the guest and the owner's machines. It may be nil. See FindSuccessor.
	Recognition *Secret `codec:"recognition,omitempty"`
}

// Cursor is a position in the owner's history of the folder. The zero Cursor is before the first batch.
type Cursor struct {
	Revision uint64  `codec:"revision,omitempty"`
	Hash     [8]byte `codec:"hash,omitempty"`
}

// Item is one message of the feed. Exactly one field is set.
type Item struct {
	Grant *Grant
	Batch *Batch
	// Purged lists visible versions whose content the owner has erased, along with that of the earlier
	// versions of their entries.
	Purged []VersionRef
	// Conflicts is sent when the open conflicts may have changed, which takes no revision.
	Conflicts *Conflicts
	// Wanted is sent at the start of a feed, after the Grant and before anything that could replace the version.
	Wanted *Wanted
	// CaughtUp means that the guest has everything that this member knows of.
	CaughtUp *CaughtUp
}

// CaughtUp ends a run of batches.
type CaughtUp struct {
	// Current is false if the member is cut off from its cluster, so that it may be behind and cannot commit.
	Current bool `codec:"current,omitempty"`
}

// Batch is one revision, or a page of one. The first revision of a feed has the entries that were live at
// the grant, or at the next revision that is retained. Pruned revisions are merged into the next one.
type Batch struct {
	// Page counts the pages of the revision from 0. Page 0 abandons a revision that is unfinished.
	Page int `codec:"page,omitempty"`
	// More is true on all pages but the last. A revision is published as a whole, with the header of its last page.
	More     bool      `codec:"more,omitempty"`
	Versions []Version `codec:"versions,omitempty"`

	// After is the position that the revision follows, and Cursor is that of the revision.
	After      Cursor    `codec:"after,omitempty"`
	Cursor     Cursor    `codec:"cursor,omitempty"`
	Author     id.Node   `codec:"author,omitempty"`
	AuthorName string    `codec:"author_name,omitempty"`
	Time       time.Time `codec:"time,omitempty"`
}

// Conflicts has the open conflicts as of the last batch. Any other conflict is closed.
type Conflicts struct {
	Open []Conflict `codec:"open,omitempty"`
}

// Value is the state of a file, directory or symlink. The zero Value means that there is none. Owners,
// extended attributes and all permissions but Executable are never sent.
type Value struct {
	Kind   entry.Kind `codec:"kind,omitempty"`
	Parent entry.ID   `codec:"parent,omitempty"`
	Name   string     `codec:"name,omitempty"`
	// Size and Hash are a file's length and BLAKE3-256.
	Size int64     `codec:"size,omitempty"`
	Hash id.Digest `codec:"hash,omitempty"`
	// Tree is the root of the file's chunk tree. Only the feed sets it.
	Tree       id.Digest  `codec:"tree,omitempty"`
	Target     string     `codec:"target,omitempty"`
	Executable bool       `codec:"executable,omitempty"`
	ModTime    entry.Time `codec:"mod_time,omitempty"`
}

// Version is what a revision made of an entry. Value is zero if the guest may not see it.
type Version struct {
	Entry   entry.ID        `codec:"entry,omitempty"`
	Version entry.VersionID `codec:"version,omitempty"`
	State   entry.State     `codec:"state,omitempty"`
	Value   Value           `codec:"value,omitempty"`
	// Redirect is the surviving entry if State is entry.Redirected.
	Redirect entry.ID `codec:"redirect,omitempty"`
	// CopyOf is the entry that won, if this version creates a conflict copy.
	CopyOf entry.ID   `codec:"copy_of,omitempty"`
	Saved  entry.Time `codec:"saved,omitempty"`
	Purged bool       `codec:"purged,omitempty"`
}

// VersionRef names a version.
type VersionRef struct {
	Entry   entry.ID        `codec:"entry,omitempty"`
	Version entry.VersionID `codec:"version,omitempty"`
}

// Conflict is an open conflict between two visible entries.
type Conflict struct {
	Entry entry.ID `codec:"entry,omitempty"`
	Copy  entry.ID `codec:"copy,omitempty"`
	// Kind is a word such as "edit/edit". A guest must accept words that it does not know.
	Kind string `codec:"kind,omitempty"`
	// Base is the version that both sides started from, or zero if there is none or it is not visible.
	Base entry.VersionID `codec:"base,omitempty"`
}

// Part selects a chunk of a version, or a node of its chunk tree, by position and never by hash.
type Part struct {
	Of VersionRef `codec:"of,omitempty"`
	// Offset is the position in the file at which the chunk or node begins.
	Offset int64 `codec:"offset,omitempty"`
	// Node is true for a node of the tree. Depth is then its distance from the root.
	Node  bool `codec:"node,omitempty"`
	Depth int  `codec:"depth,omitempty"`
}

// Save is an atomic set of a guest's changes.
type Save struct {
	// ID is the same for every attempt, and differs between saves.
	ID      [16]byte `codec:"id,omitempty"`
	Changes []Change `codec:"changes,omitempty"`
	// Offset is the number of bytes that are left out at the start of the content; see Resume.
	Offset int64 `codec:"offset,omitempty"`
}

// Change is like entry.Change.
type Change struct {
	Entry   entry.ID        `codec:"entry,omitempty"`
	Version entry.VersionID `codec:"version,omitempty"`
	Base    entry.VersionID `codec:"base,omitempty"`
	Old     Value           `codec:"old,omitempty"`
	New     Value           `codec:"new,omitempty"`
	// Upload is true if the content of New follows. Otherwise a file must keep the content of Old, or
	// take that of the version Source. In an upload, Source is what ranges refer to. An entry can be the
	// Source of only one upload in a save.
	Upload bool       `codec:"upload,omitempty"`
	Source VersionRef `codec:"source,omitempty"`
}

// Receipt means that a save is committed, and that a member holds its content durably.
type Receipt struct {
	// Revision is the owner's revision from which on the save is part of the feed.
	Revision uint64 `codec:"revision,omitempty"`
}

// Refusal is a final answer. Repeating the call is useless until the Grant changes, except after NoSpace.
type Refusal struct {
	Code Code `codec:"code,omitempty"`
	// Path is the path concerned, if there is one.
	Path string `codec:"path,omitempty"`
	// Offset belongs to Resume.
	Offset int64 `codec:"offset,omitempty"`
}

// Error implements error.
func (r *Refusal) Error() string { return "the owner's machine refused: " + string(r.Code) }

// Code says why a call was refused. A guest must accept codes that it does not know, and never
// shows text that the owner has chosen in place of its own explanation.
type Code string

// Codes.
const (
	// UnknownGuest means that this member knows neither the key nor the secret. It may be behind, so
	// another member may answer differently.
	UnknownGuest Code = "unknown_guest"
	// Used means that the invitation was accepted with another key.
	Used      Code = "used"
	Revoked   Code = "revoked"
	Expired   Code = "expired"
	Suspended Code = "suspended"
	// Diverged means that the cursor is not in the owner's history, so the guest must start again.
	Diverged  Code = "diverged"
	ReadOnly  Code = "read_only"
	OverQuota Code = "over_quota"
	// Forbidden means that a save changes a path that is closed to the guest, such as a symlink or a hook.
	Forbidden Code = "forbidden"
	// NotVisible means that a request names a version or content that the guest cannot see or that is gone.
	NotVisible Code = "not_visible"
	Invalid    Code = "invalid"
	// Resume means that the member has the first Refusal.Offset bytes of the save's content from an earlier
	// attempt, and that the guest must repeat the call with that Save.Offset.
	Resume Code = "resume"
	// NoSpace means that the member's disk has no room for the save at present.
	NoSpace Code = "no_space"
	// Unsupported means that the member does not know the call.
	Unsupported Code = "unsupported"
)
