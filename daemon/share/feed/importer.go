package feed

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// ErrInvalid is wrapped by the error for an item that a correct owner would never send. The mirror stays at the last
// valid revision. Any names from the owner are quoted in the error's text, so the text is safe to show.
var ErrInvalid = errors.New("the owner's machine sent invalid data")

// flushBytes is roughly how many bytes of versions are collected for one log entry.
const flushBytes = 4 << 20

// unnamedAuthor is a placeholder for the author of the first revision. That revision is a snapshot of the folder when
// it was shared, and the feed gives it no author.
var unnamedAuthor = id.Node(id.Sum([]byte("the first revision of a share")))

// ImporterOptions configures an Importer. All fields but Trusted are required.
type ImporterOptions struct {
	Machine *meta.StateMachine
	// Folder is the mirror.
	Folder id.Folder
	// Trusted lets the owner make files executable.
	Trusted bool
	// Apply proposes a command in the cluster lane, and returns once Machine has applied it.
	Apply func(context.Context, command.Command) (meta.Outcome, error)
}

// Importer writes a feed into a mirror, which is the guest's copy of the owner's history of the folder. After an
// error, unwritten items are dropped, so the feed must be read again from Cursor. Only the method Cursor is safe for
// concurrent use.
type Importer struct {
	opts ImporterOptions
	// owner is the name of the machine that made the share.
	owner string
	// pending collects the items that have not been written yet. size estimates the size of their versions in bytes.
	pending command.MirrorCmd
	size    int
}

// NewImporter returns an Importer.
func NewImporter(o ImporterOptions) *Importer { return &Importer{opts: o, owner: "owner"} }

// Cursor returns the owner's position of the last revision that the mirror has in full. A new feed continues from
// there.
func (im *Importer) Cursor() (protocol.Cursor, error) {
	v := im.opts.Machine.View()
	defer v.Close()
	b, err := v.In(im.opts.Folder).MirrorCursor()
	return cursorOf(b), err
}

// Import takes the next item of the feed, of any kind. It may buffer items so that several are written in one log
// entry. After it has returned nil for a CaughtUp, all earlier items are in the mirror.
func (im *Importer) Import(ctx context.Context, item protocol.Item) error {
	var err error
	switch {
	case item.Grant != nil:
		im.owner = id.MakeName(item.Grant.Owner, "owner")
	case item.Batch != nil:
		err = im.addBatch(ctx, item.Batch)
	case item.Conflicts != nil:
		err = im.addConflicts(item.Conflicts.Open)
	case len(item.Purged) > 0:
		err = im.purge(ctx, item.Purged)
	case item.CaughtUp != nil:
		err = im.flush(ctx)
	}
	if err != nil {
		im.take()
	}
	return err
}

func (im *Importer) addBatch(ctx context.Context, b *protocol.Batch) error {
	if len(b.Versions) > command.MaxPageRecords {
		return fmt.Errorf("%w: a page has %d versions", ErrInvalid, len(b.Versions))
	}
	page := command.MirrorPage{
		Number: b.Page, More: b.More, After: baseOf(b.After), Cursor: baseOf(b.Cursor),
		Author: b.Author, AuthorName: id.MakeName(b.AuthorName, ""), Time: b.Time,
		Records: make([]history.Record, len(b.Versions)),
	}
	if page.Author.IsZero() {
		page.Author = unnamedAuthor
		page.AuthorName = im.owner
	}
	size := 0
	for i, v := range b.Versions {
		page.Records[i] = im.recordOf(v)
		if err := meta.CheckMirrored(page.Records[i]); err != nil {
			return fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		size += 256 + len(v.Value.Name) + len(v.Value.Target)
	}
	// A MirrorCmd applies its conflicts after its pages. So if conflicts are pending, a page that arrived after them
	// must go into a new command to keep the order.
	full := im.size+size > flushBytes || len(im.pending.Pages) == command.MaxMirrorPages
	if full || im.pending.SetConflicts {
		if err := im.flush(ctx); err != nil {
			return err
		}
	}
	im.pending.Pages = append(im.pending.Pages, page)
	im.size += size
	return nil
}

// recordOf converts a version from the feed into a record for the mirror. It ignores v.Purged: the feed sends the
// purge as an item of its own, after the revision that replaces v.
func (im *Importer) recordOf(v protocol.Version) history.Record {
	x := history.Record{CopyOf: v.CopyOf}
	x.Version = entry.Version{ID: v.Entry, Version: v.Version, State: v.State, Redirect: v.Redirect, Saved: v.Saved}
	x.Entry = entry.Entry{
		Kind:       v.Value.Kind,
		Location:   entry.Location{Parent: v.Value.Parent, Name: v.Value.Name},
		Content:    entry.Content{Size: v.Value.Size, Hash: v.Value.Hash, Manifest: v.Value.Tree, Target: v.Value.Target},
		Attributes: entry.Attributes{Mode: im.modeOf(v.Value), ModTime: v.Value.ModTime},
	}
	return x
}

func (im *Importer) modeOf(v protocol.Value) uint32 {
	switch {
	case v.Kind == entry.Dir:
		return 0o755
	case v.Kind != entry.File:
		return 0
	case v.Executable && im.opts.Trusted:
		return 0o755
	}
	return 0o644
}

func (im *Importer) addConflicts(open []protocol.Conflict) error {
	if len(open) > command.MaxMirrorConflicts {
		return fmt.Errorf("%w: %d open conflicts", ErrInvalid, len(open))
	}
	if len(open) == 0 && !im.pending.SetConflicts {
		v := im.opts.Machine.View()
		defer v.Close()
		if n, err := v.In(im.opts.Folder).OpenConflicts(); err != nil || n == 0 {
			return err
		}
	}
	im.pending.SetConflicts = true
	im.pending.Conflicts = make([]command.MirrorConflict, len(open))
	for i, x := range open {
		im.pending.Conflicts[i] = command.MirrorConflict{
			ID: x.Entry, CopyID: x.Copy, Kind: conflictKind(x.Kind), Base: x.Base,
		}
	}
	return nil
}

// conflictKind parses protocol.Conflict.Kind. An unknown word, as from a newer release, is treated as an edit/edit
// conflict.
func conflictKind(word string) command.ConflictKind {
	for k := command.ConflictEditEdit; k <= command.ConflictKinds; k++ {
		if k.String() == word {
			return k
		}
	}
	return command.ConflictEditEdit
}

// take returns the pending command and resets it. Callers that ignore the result use take to discard unwritten items.
func (im *Importer) take() command.MirrorCmd {
	cmd := im.pending
	im.pending = command.MirrorCmd{}
	im.size = 0
	return cmd
}

func (im *Importer) flush(ctx context.Context) error {
	cmd := im.take()
	if len(cmd.Pages) == 0 && !cmd.SetConflicts {
		return nil
	}
	return im.apply(ctx, cmd)
}

func (im *Importer) apply(ctx context.Context, cmd command.MirrorCmd) error {
	cmd.Folder = im.opts.Folder
	out, err := im.opts.Apply(ctx, cmd)
	switch {
	case err != nil:
		return fmt.Errorf("store the owner's changes: %w", err)
	case out.Kind != meta.Refused:
		return nil
	case out.Reason == meta.ReasonOutOfPlace:
		// The page does not follow what the mirror has. That need not be the owner's fault, so it is not ErrInvalid: a
		// command from an earlier connection may have been applied since this feed began.
		return fmt.Errorf("store the owner's changes: %s", out.Reason)
	}
	return fmt.Errorf("%w: %s", ErrInvalid, out.Reason)
}
