// Package feed carries a folder's history from the owner to a guest. The feed is the stream of items in the guest
// protocol. The mirror is the guest's copy of the history, which is built from those items.
//
// A member (one of the owner's machines) runs a [Reader] for each connection. The Reader decides what the guest may
// see: the entries that existed when the share was granted, and all later versions that are not withdrawn. The guest
// passes the items to an [Importer], which validates each of them because the owner is not trusted.
package feed

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// ErrBehind means that the guest's cursor is beyond this member's newest revision. Usually the member is lagging
// behind its cluster. If the member is known to be up to date, the cursor belongs to a different history, such as one
// that was lost in a recovery.
var ErrBehind = errors.New("this machine has not reached the guest's revision")

// pageSize is the number of versions that one call of Reader.Next examines.
const pageSize = 512

// Reader produces the feed of one connection. It holds no meta.View between calls, so a slow guest cannot keep a view
// of the database open. It is not safe for concurrent use.
type Reader struct {
	// cursor is the last revision that was sent in full. sending tracks the revision after it if only some of its
	// pages have been sent, and is nil otherwise.
	cursor  protocol.Cursor
	sending *revision
	started bool

	// purges is how many of the folder's purges findPurged has processed. purged has the versions from those purges
	// that have not been sent yet.
	purges uint64
	purged []protocol.VersionRef

	// conflicts is the digest of the conflict records that were sent last, or nil.
	conflicts *id.Digest
	names     map[id.Node]string
}

// revision is the progress in sending one revision.
type revision struct {
	cursor protocol.Cursor
	page   int
	// lastWithdrawal is that of the folder when page 0 was read.
	lastWithdrawal id.Revision
	// dirs and next say where the next page begins. The first revision is a snapshot, which is read by walking the
	// directory tree, and dirs is the stack of that walk. Later revisions are read as a list of changes, and next is
	// the position in that list.
	dirs []dirPosition
	next history.Position
}

// dirPosition is a directory and the last of its names that was sent.
type dirPosition struct {
	id    entry.ID
	after string
}

// NewReader returns a Reader for the feed after the given cursor. The cursor may come straight from the guest, because
// Next validates it.
func NewReader(after protocol.Cursor) *Reader {
	return &Reader{cursor: after, names: map[id.Node]string{}}
}

// Cursor returns the last revision that Next has returned in full.
func (r *Reader) Cursor() protocol.Cursor { return r.cursor }

// Next returns the next few items of the feed (batches, purges and conflicts), or none if the guest already has
// everything in v. The caller must check that the share is active. If the cursor is not in the history that the guest
// may see, the error is a *protocol.Refusal. After ErrBehind, Next may be called again with a newer view.
func (r *Reader) Next(v *meta.View, s meta.Share) ([]protocol.Item, error) {
	head, err := v.In(s.Folder).Head()
	if err != nil {
		return nil, err
	}
	src := openSource(v, s, head.Revision)
	var items []protocol.Item
	err = src.checkCursor(r.cursor)
	if err == nil {
		items, err = r.read(src)
	}
	if readErr := src.tree.Close(); readErr != nil {
		return nil, fmt.Errorf("read the feed: %w", readErr)
	}
	return items, err
}

func (r *Reader) read(src *source) ([]protocol.Item, error) {
	var items []protocol.Item
	for budget := pageSize; budget > 0; {
		if err := r.findPurged(src); err != nil {
			return nil, err
		}
		if len(r.purged) > 0 {
			return append(items, r.takePurged()), nil
		}
		if r.cursor.Revision == uint64(src.head) {
			return r.appendConflicts(items, src)
		}
		batch, err := r.readPage(src, &budget)
		if err != nil {
			return nil, err
		}
		items = append(items, protocol.Item{Batch: batch})
	}
	return items, nil
}

// revisionCost is how many versions the header of a page counts as, towards pageSize. It limits the number of batches
// from one call of Next, even if the revisions have no visible versions.
const revisionCost = 8

// readPage returns the next page, and subtracts its cost from budget.
func (r *Reader) readPage(src *source, budget *int) (*protocol.Batch, error) {
	commit, err := src.following(r.cursor)
	if err != nil {
		return nil, err
	}
	cursor := cursorOf(commit.Base())
	// Begin at page 0 for a new revision. Also begin again if the revision that was partly sent has been pruned since,
	// so that another revision now follows the cursor, or if the pages so far may have entries that are withdrawn now.
	lastWithdrawal := src.tree.LastWithdrawal()
	if r.sending == nil || r.sending.cursor != cursor || r.sending.lastWithdrawal != lastWithdrawal {
		r.sending = &revision{cursor: cursor, lastWithdrawal: lastWithdrawal, dirs: []dirPosition{{id: entry.Root}}}
		r.sending.next.Revision = id.Revision(r.cursor.Revision) + 1
	}
	batch := &protocol.Batch{Page: r.sending.page, After: r.cursor, Cursor: cursor}
	if src.isBeforeGrant(r.cursor) {
		batch.Time = src.share.Created
		*budget -= src.readLive(r.sending, batch, *budget)
	} else {
		batch.Time = commit.Time
		batch.Author = commit.Node
		batch.AuthorName, err = r.nameOf(src.view, commit.Node)
		*budget -= src.readChanges(r.sending, batch, *budget)
	}
	*budget -= revisionCost
	r.sending.page++
	if !batch.More {
		r.cursor = cursor
		r.sending = nil
	}
	return batch, err
}

func (r *Reader) nameOf(v *meta.View, n id.Node) (string, error) {
	if name, ok := r.names[n]; ok {
		return name, nil
	}
	names, err := v.NodeNames()
	r.names[n] = names[n]
	return names[n], err
}

// findPurged adds to r.purged the visible versions of the purges that happened at or before the cursor's revision.
//
// A purge is always sent before any later revision. A guest that reconnects has therefore received all purges up to
// the revision before its cursor, and only the newer ones are sent again.
func (r *Reader) findPurged(src *source) error {
	if r.sending != nil || src.isBeforeGrant(r.cursor) {
		return nil
	}
	purges, err := src.purgesAfter(r.purges)
	if err != nil {
		return err
	}
	cursor := id.Revision(r.cursor.Revision)
	var delivered id.Revision
	if !r.started && cursor > 0 {
		delivered, _ = src.retained(cursor - 1)
	}
	r.started = true
	for _, p := range purges {
		if p.Revision > cursor {
			break
		}
		r.purges++
		if p.Revision <= delivered || p.Revision < src.share.First {
			continue
		}
		err := src.folder.PurgedBy(p, func(x history.Record) {
			if src.isVisible(x) {
				r.purged = append(r.purged, protocol.VersionRef{Entry: x.ID, Version: x.Version.Version})
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) takePurged() protocol.Item {
	n := min(len(r.purged), command.MaxPageRecords)
	item := protocol.Item{Purged: r.purged[:n:n]}
	r.purged = r.purged[n:]
	if len(r.purged) == 0 {
		r.purged = nil
	}
	return item
}

func (r *Reader) appendConflicts(items []protocol.Item, src *source) ([]protocol.Item, error) {
	digest, err := src.folder.ConflictsDigest()
	if err != nil {
		return nil, err
	}
	if r.conflicts != nil && *r.conflicts == digest {
		return items, nil
	}
	open, err := src.conflicts()
	if err != nil {
		return nil, err
	}
	r.conflicts = &digest
	return append(items, protocol.Item{Conflicts: &protocol.Conflicts{Open: open}}), nil
}

func cursorOf(b command.Base) protocol.Cursor {
	return protocol.Cursor{Revision: uint64(b.Revision), Hash: b.Hash}
}

func baseOf(c protocol.Cursor) command.Base {
	return command.Base{Revision: id.Revision(c.Revision), Hash: c.Hash}
}
