// Package feed turns a folder's history into the items of the guest protocol, and those into a mirror.
//
// A member runs a [Reader] for each connection. It decides what a guest may see: the entries that were live
// at the grant, and the versions that came later. A guest passes the items to an [Importer], which trusts
// none of them.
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

// ErrBehind means that the guest's cursor is beyond this member's head. If the member is known to be up to
// date, the cursor is from another history.
var ErrBehind = errors.New("this machine has not reached the guest's revision")

// pageSize is the number of versions that one call of Reader.Next examines.
const pageSize = 512

// Reader produces the feed of one connection. It holds no view between calls, so a slow guest keeps nothing
// open. It is not safe for concurrent use.
type Reader struct {
	// cursor is the last revision that was sent in full, and sending is the next one, or nil.
	cursor  protocol.Cursor
	sending *revision
	started bool

	// purges is the number of the folder's purges that have been dealt with. purged is yet to be sent.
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
	// dirs is the stack of the walk through the first revision. next is the position in any other.
	dirs []dirPosition
	next history.Position
}

// dirPosition is a directory and the last of its names that was sent.
type dirPosition struct {
	id    entry.ID
	after string
}

// NewReader returns a reader of what follows a cursor, which need not be valid.
func NewReader(after protocol.Cursor) *Reader {
	return &Reader{cursor: after, names: map[id.Node]string{}}
}

// Cursor returns the last revision that Next has returned in full.
func (r *Reader) Cursor() protocol.Cursor { return r.cursor }

// Next returns a bounded run of items, or none if the guest has everything in v. They are batches, purges and
// conflicts. The caller must check that the share is active. Next may be called again after ErrBehind. It
// returns a *protocol.Refusal if the cursor is not in the history that the guest can see.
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

// revisionCost is what a header counts against pageSize.
const revisionCost = 8

// readPage returns the next page, and subtracts its cost from budget.
func (r *Reader) readPage(src *source, budget *int) (*protocol.Batch, error) {
	commit, err := src.following(r.cursor)
	if err != nil {
		return nil, err
	}
	cursor := cursorOf(commit.Base())
	if r.sending == nil || r.sending.cursor != cursor { // It may have been pruned since its last page.
		r.sending = &revision{cursor: cursor, dirs: []dirPosition{{id: entry.Root}}}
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

// findPurged collects the purges that happened up to the cursor. Each is sent before any later revision, so
// a guest that reconnects needs only those since the revision before its cursor.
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
