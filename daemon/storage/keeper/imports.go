package keeper

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// errImportRefused is the failure of a keeper that has left out an import.
var errImportRefused = fmt.Errorf("%w: a copy of the new files would leave too little of the disk free", ErrNoRoom)

// A verdict says whether this node has room for the new files in a span of history. One verdict covers the whole
// span. If each batch were judged by what remains, the tail of a refused import would be stored as soon as it alone
// fits, and would use up the space that the refusal was meant to keep free.
type verdict struct {
	span command.Span
	// bytes estimates how much of the span remains to be stored.
	bytes   int64
	refused bool
	// isRetry is true if the versions have been tried before.
	isRetry bool
	// importEnd is the last revision that a refusal applies to. The revisions after it are ordinary saves that
	// followed the import, and are stored anyway.
	importEnd id.Revision
	// trustedUntil is the time until which a refusal makes retries pointless, unless room appears. It is zero if
	// versions are also missing for other reasons, which a retry could fix.
	trustedUntil time.Time
}

// importGate keeps this node from storing an import (a large set of new files; see chunks.Imports) for which it has
// no room. The refused versions are recorded as missing. They therefore never count as held and are retried later,
// while the saves that follow them can still be stored.
type importGate struct {
	machine *meta.StateMachine
	chunks  *chunks.Store
	folders *manager.Registry
	// isLocal is false for a backup, which takes every import.
	isLocal bool
}

// filter divides a batch, which must not be empty, into the versions to store and those to leave out.
func (g importGate) filter(
	ctx context.Context, f id.Folder, batch []meta.Content, v *verdict,
) (admitted []meta.Content, refused []command.Span, err error) {
	if !g.isLocal {
		return batch, nil, nil
	}
	view := g.machine.View()
	defer view.Close()
	folder := view.In(f)
	tree := folder.Entries()
	needsRoom := func(c meta.Content) bool { return g.needsRoom(ctx, f, tree, c) }
	for i, c := range batch {
		if i == 0 || !v.span.Contains(c.Position) {
			if err := g.judge(folder, c.Position, v, needsRoom); err != nil {
				return nil, nil, err
			}
		}
		if v.refused && c.Revision <= v.importEnd && needsRoom(c) {
			refused = append(refused, command.Span{First: c.Position, Last: c.Position})
			continue
		}
		admitted = append(admitted, c)
		if !v.refused {
			v.bytes -= c.Size
		}
	}
	return admitted, refused, tree.Err()
}

// judge brings v up to date for the versions from first on.
func (g importGate) judge(
	folder *meta.FolderView, first meta.Position, v *verdict, needsRoom func(meta.Content) bool,
) (err error) {
	if !v.span.Contains(first) {
		head, err := folder.Head()
		if err != nil {
			return err
		}
		span := spanUpTo(first, head.Revision)
		// First add up all versions in full. This upper bound is cheap to compute, and if it fits, the exact size
		// is not needed.
		bytes, err := sizeOf(folder, span, func(meta.Content) bool { return true })
		if err != nil {
			return err
		}
		*v = verdict{span: span, bytes: bytes, isRetry: v.isRetry, trustedUntil: v.trustedUntil}
	}
	imports := g.chunks.For(folder.ID()).Imports()
	if v.refused || imports.Fits(v.bytes) {
		return nil
	}
	v.bytes, err = sizeOf(folder, command.Span{First: first, Last: v.span.Last}, needsRoom)
	if err != nil {
		return err
	}
	if v.isRetry {
		v.refused = !imports.Fits(v.bytes)
	} else {
		v.refused = !imports.Admit(v.bytes)
	}
	if v.refused {
		_, diskSize := imports.Room()
		v.importEnd, err = importEnd(folder, v.span, diskSize)
	}
	return err
}

// importEnd finds where an import ends in s, and returns its last revision. An import is a large batch of new files,
// which a machine with little room does not store. It does store the ordinary saves that follow.
//
// Going back from the end of s, importEnd counts each burst of revisions as ordinary saves, for as long as the new
// files of all these bursts together are too small to be an import. It adds the sizes up because a library that has
// grown over years consists of small saves. Judged one by one, they would all be stored, and fill a machine that joins.
func importEnd(folder *meta.FolderView, s command.Span, diskSize int64) (id.Revision, error) {
	tree := folder.Entries()
	isNew := func(c meta.Content) bool { return !workspace.IsEdited(tree, c) }
	end := s.Last.Revision
	var later int64
	var following time.Time
	err := folder.Commits(end, s.First.Revision, func(c meta.Commit) error {
		pause := following.Sub(c.SavedAt())
		following = c.SavedAt()
		if pause <= chunks.ImportPause {
			return nil
		}
		bytes, err := sizeOf(folder, command.SpanOf(c.Revision, end), isNew)
		if err != nil {
			return err
		}
		later += bytes
		if chunks.IsImport(later, diskSize) {
			return errStop
		}
		end = c.Revision
		return nil
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return end, errors.Join(err, tree.Err())
}

// needsRoom reports whether c is a new file that would have to be copied.
func (g importGate) needsRoom(ctx context.Context, f id.Folder, tree *history.Tree, c meta.Content) bool {
	if workspace.IsEdited(tree, c) || g.canClone(f, tree, c) {
		return false
	}
	return !g.chunks.SeemsStored(ctx, workspace.FileOf(c.Content))
}

func (g importGate) canClone(f id.Folder, tree *history.Tree, c meta.Content) bool {
	engine := g.folders.Engine(f)
	if engine == nil || !engine.Whole() || !engine.Content().Reflinks(c.Size) {
		return false
	}
	current := tree.Head(c.ID)
	return current.IsLive() && current.Hash == c.Hash
}

// sizeOf returns the size of the selected versions in s. A file that was only renamed counts once.
func sizeOf(folder *meta.FolderView, s command.Span, selected func(meta.Content) bool) (bytes int64, err error) {
	tree := folder.Entries()
	err = folder.ContentsIn(s, func(c meta.Content) error {
		previous := tree.At(c.ID, c.Revision-1)
		counted := previous.Hash == c.Hash && s.Contains(meta.Position{Revision: previous.Revision, ID: c.ID})
		if !counted && selected(c) {
			bytes += c.Size
		}
		return nil
	})
	return bytes, errors.Join(err, tree.Err())
}
