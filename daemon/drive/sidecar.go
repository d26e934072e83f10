package drive

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// checkSidecar refuses a request that would put a sidecar of a SQLite database into the folder. data is that
// of a save, and otherwise nil.
func (w *Writer) checkSidecar(ctx context.Context, r changeRequest, data io.ReaderAt, via route) error {
	p := id.Path(r.Path)
	isTransfer := r.Action == api.DriveRename || r.Action == api.DriveCopy
	bringsContent := isTransfer || data != nil
	if !bringsContent || !sqlite.HasSidecarName(p) || via.Withholds(p, entry.File) {
		return nil
	}
	var source, database entry.Version
	err := via.readTree(func(_ *meta.View, tree *history.Tree) error {
		planner := changePlanner{tree: tree}
		source = planner.occupantOf(id.Path(r.From))
		database = planner.occupantOf(sqlite.DatabaseOf(p))
		return nil
	})
	if err != nil {
		return err
	}
	var start []byte
	switch {
	case data != nil:
		start, err = io.ReadAll(io.NewSectionReader(data, 0, sqlite.StartSize))
	case source.Kind == entry.File:
		start, err = w.readStart(ctx, via.folder, source)
	default:
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the start of %q: %w", p, err)
	}
	return w.refuseSidecar(ctx, via.folder, p, start, database)
}

// refuseSidecar fails if a file at p with the given first bytes would be a sidecar of database, which may be zero.
func (w *Writer) refuseSidecar(ctx context.Context, f id.Folder, p id.Path, start []byte, database entry.Version) error {
	// Most files with such a name are told apart without the other one, which may be out of reach.
	if mayBeSidecar, _ := sqlite.WouldBeSidecar(p, bytes.NewReader(start)); !mayBeSidecar {
		return nil
	}
	header, err := w.readStart(ctx, f, database)
	if err != nil {
		return err
	}
	if sqlite.IsSidecar(p, start, header) {
		return refusedAt(reason.DriveIgnored, p)
	}
	return nil
}

// readStart returns the first bytes of x, or none if that is not a file.
func (w *Writer) readStart(ctx context.Context, f id.Folder, x entry.Version) ([]byte, error) {
	if x.Kind != entry.File || x.Size == 0 {
		return nil, nil
	}
	var start bytes.Buffer
	err := w.opts.ReadTo(ctx, f, EntryOf(x), 0, min(x.Size, sqlite.StartSize), &start)
	return start.Bytes(), err
}
