package folder

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// FileOf names an entry's content for the chunk store.
func FileOf(e meta.Entry) chunks.File { return fileOf(e) }

// Repack packs those files of this disk again of which lost says that their chunks are in a
// damaged pack. What cannot be read, or has changed, is left out.
func (e *Engine) Repack(ctx context.Context, lost func(chunks.File) bool) (err error) {
	f, err := e.openFS()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	return e.o.Local.Below(e.o.ID, "", func(p id.Path, r local.Row) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if r.Entry.Kind != meta.File || !lost(fileOf(r.Entry)) {
			return nil
		}
		h, err := f.Open(p)
		if err != nil {
			return nil
		}
		_, err = e.o.Chunks.Ingest(ctx, h, r.Entry.Size, chunks.Pack)
		if cerr := h.Close(); cerr != nil {
			e.log.Debug("failed to close a repacked file", "path", p, "error", cerr)
		}
		if errors.Is(err, chunks.ErrBroken) || errors.Is(err, chunks.ErrClosed) || diskFull(err) {
			return fmt.Errorf("repack %q: %w", string(p), err)
		}
		return nil
	})
}
