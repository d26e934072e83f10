// Package protocol defines the messages between a guest and a member. A guest is someone else's machine that syncs one
// shared folder. A member is one of the machines of the folder's owner. A stranger is a caller whose key has no active
// share.
//
// The protocol has its own version, and exposes nothing of the owner's log, rows, packs or conflict rules, so the
// guest and the owner can upgrade independently.
//
// Neither end trusts the other. Every message is bounded in size and is checked before it is used.
//
// The field tags are the wire format. A field may be added if the other end can safely ignore it. See
// docs/design/sharing.md for the frames and calls.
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
	// Accept redeems an invitation, which binds the share to the caller's key. It is the only method of Owner that a
	// key without a share may call.
	Accept(ctx context.Context, secret Secret) (Grant, error)
	// Follow streams the feed, which is the folder's changes after the given cursor, to emit. It then waits for
	// further changes, until ctx is done or emit fails. The first item is a Grant.
	Follow(ctx context.Context, after Cursor, emit func(Item) error) error
	// Read fetches parts of the file versions that the guest may see. It calls got with each part's index in parts and
	// its data. data is valid only during that call, and the caller must verify its hash. Parts that cannot be
	// supplied now are skipped without an error.
	Read(ctx context.Context, parts []Part, got func(i int, data []byte) error) error
	// Commit uploads the content that a save needs, and commits the save. Repeating the call with the same Save.ID
	// does not commit it twice. content has one file for each change with Upload set, in order, as written by
	// FileWriter.
	Commit(ctx context.Context, save Save, content io.Reader) (Receipt, error)
}

// Secret is a 256-bit secret with one of two uses: the single-use secret of an invitation, of which the owner stores
// only the hash, or a Grant.Recognition.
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
	// Recognition is a secret that only the guest and the owner's machines know. With it, the guest can recognize a
	// machine of the owner that has a new key; see FindSuccessor. It may be nil.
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
	// Purged lists versions, among those that the guest may see, whose content the owner has erased. The content of
	// all earlier versions of the same entries has been erased too.
	Purged []VersionRef
	// Conflicts is sent when the set of open conflicts may have changed. It is not part of a Batch, because a conflict
	// can be closed without a new revision.
	Conflicts *Conflicts
	// Wanted asks the guest to upload content that the owner lacks. It is sent at the start of a feed, right after the
	// Grant, so that no Batch can first make the guest overwrite what may be the only copy.
	Wanted *Wanted
	// CaughtUp means that the guest has everything that this member knows of.
	CaughtUp *CaughtUp
}

// CaughtUp ends a run of batches.
type CaughtUp struct {
	// Current is false if the member is cut off from its cluster, so that it may be behind and cannot commit.
	Current bool `codec:"current,omitempty"`
}

// Batch is one revision of the folder, or one page of a large revision.
//
// The first revision that a guest receives is a snapshot of the entries that existed when the share was granted. If
// the owner has pruned that revision, the snapshot is of the next retained one. Later revisions have only changes, and
// the changes of a pruned revision are merged into the next retained one.
type Batch struct {
	// Page numbers the pages of the revision from 0. On receiving page 0, the guest discards the pages of any earlier
	// revision that was left unfinished.
	Page int `codec:"page,omitempty"`
	// More is true on all pages but the last. The guest applies a revision only once it has every page, and takes the
	// fields from After to Time from the last page.
	More     bool      `codec:"more,omitempty"`
	Versions []Version `codec:"versions,omitempty"`

	// After is the position that the revision follows, and Cursor is that of the revision.
	After      Cursor    `codec:"after,omitempty"`
	Cursor     Cursor    `codec:"cursor,omitempty"`
	Author     id.Node   `codec:"author,omitempty"`
	AuthorName string    `codec:"author_name,omitempty"`
	Time       time.Time `codec:"time,omitempty"`
}

// Conflicts lists all conflicts that are open as of the last Batch. The guest treats any conflict that is not listed
// as closed.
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

// Version is the state in which a revision left one entry. Value is zero if the guest may not see the value.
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

// Part selects a chunk of a file version, or a node of the version's chunk tree. It does so by position and never by
// hash, so that a guest cannot obtain content outside its share by knowing or guessing a hash.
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
	// Offset is nonzero when an interrupted upload is resumed. It is the number of bytes at the start of the content
	// that the member already has, and that are not sent again. See Resume.
	Offset int64 `codec:"offset,omitempty"`
}

// Change is one entry's change in a Save. It is the wire form of entry.Change: Version names New, and Base names the
// version that the content of Old came from.
type Change struct {
	Entry   entry.ID        `codec:"entry,omitempty"`
	Version entry.VersionID `codec:"version,omitempty"`
	Base    entry.VersionID `codec:"base,omitempty"`
	Old     Value           `codec:"old,omitempty"`
	New     Value           `codec:"new,omitempty"`
	// Upload and Source say where the content of a file comes from. If Upload is true, the content of New follows the
	// request, and Source is the version that its ranges refer to (see Segment). Within a save, an entry can be the
	// Source of only one upload. If Upload is false, New must have the content of Old, or else that of the version
	// Source.
	Upload bool       `codec:"upload,omitempty"`
	Source VersionRef `codec:"source,omitempty"`
}

// Receipt means that a save is committed, and that a member holds its content durably.
type Receipt struct {
	// Revision is a revision of the owner that includes the save. Once the guest has followed the feed this far, it
	// has seen the save's result.
	Revision uint64 `codec:"revision,omitempty"`
}

// Refusal is a final answer. Repeating the call is useless until the Grant changes, except after NoSpace.
type Refusal struct {
	Code Code `codec:"code,omitempty"`
	// Path is the path concerned, if there is one.
	Path string `codec:"path,omitempty"`
	// Offset is set only if Code is Resume. It is the byte at which the guest must continue its upload.
	Offset int64 `codec:"offset,omitempty"`
}

// Error implements error.
func (r *Refusal) Error() string { return "the owner's machine refused: " + string(r.Code) }

// Code says why a call was refused. A guest must accept codes that it does not know, because the owner may run a newer
// release. The guest explains a refusal in its own words, so that an owner cannot put text of its choice in front of
// the user.
type Code string

// Codes.
const (
	// UnknownGuest means that this member knows neither the caller's key nor the invitation's secret. The member may
	// just not have heard of the share yet, so another member may answer differently.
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
