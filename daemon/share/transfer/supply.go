package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Supply durably stores content that the folder's history refers to but the owner's machines lack, from a guest's
// upload. The upload must have the size and hash in want. It is not charged to the guest's quota.
func (r *Receiver) Supply(ctx context.Context, share meta.Share, want entry.Content, content io.Reader) error {
	g := r.guest(share.ID)
	if err := g.turn.Acquire(ctx, 1); err != nil {
		return err
	}
	defer g.turn.Release(1)
	err := r.supply(ctx, share, want, content)
	if errors.Is(err, ErrNoSpace) || workspace.IsDiskFull(err) {
		return fmt.Errorf("%w: %w", err, refuse(protocol.NoSpace))
	}
	return err
}

func (r *Receiver) supply(ctx context.Context, share meta.Share, want entry.Content, content io.Reader) error {
	// The content needs room in the spool, and again in the store.
	if err := r.spools.Admit(2 * want.Size); err != nil {
		return err
	}
	file, err := r.spools.Create()
	if err != nil {
		return err
	}
	defer file.Remove()
	o := openObjects(r.opts.Chunks.For(share.Folder), r.opts.Peers, share.Folder)
	defer o.close()
	spool := &saveSpool{File: file}
	u := upload{size: want.Size, hash: want.Hash}
	if _, err := verify(ctx, o, &plan{uploads: []upload{u}, size: u.size, room: u.size}, spool, content); err != nil {
		return err
	}
	defer o.store.Lease()()
	if _, err := newRebuilder(spool.Content(), o).store(ctx, u); err != nil {
		return fmt.Errorf("store an upload: %w", err)
	}
	return o.store.Sync(ctx)
}

func fileOf(w protocol.Wanted) chunks.File {
	return chunks.File{Size: w.Size, Content: w.Hash, Manifest: w.Tree}
}

// Has reports whether the guest's store has a local location for every chunk of the wanted version. The chunks are not
// read, so Supply can still find them to be gone.
func (u *Uploader) Has(ctx context.Context, w protocol.Wanted) bool {
	for piece, err := range u.Chunks.Assemble(ctx, fileOf(w), nil) {
		if err != nil || !piece.Local {
			return false
		}
	}
	return true
}

// Supply uploads a version that the owner has asked for. If the content cannot be read on this machine, the error is a
// *protocol.Refusal with the code ContentGone.
func (u *Uploader) Supply(ctx context.Context, owner *protocol.Client, w protocol.Wanted) error {
	return u.stream(ctx, []delta{{file: fileOf(w)}}, 0, func(content io.Reader) error {
		return owner.Supply(ctx, w.Of, content)
	})
}
