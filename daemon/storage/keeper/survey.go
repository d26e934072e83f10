package keeper

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"math"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// surveyor measures this machine's disks and folders for its candidates.
type surveyor struct {
	self    id.Node
	machine *meta.StateMachine
	chunks  *chunks.Store
	folders *manager.Registry
	log     *slog.Logger
}

// offer returns what this machine's record for the folder of j should say.
func (s *surveyor) offer(ctx context.Context, j *job, o observation) (command.Offer, command.Disk) {
	if o.folder.Removed || o.folder.IsMirror() {
		return o.offer, o.record.Disk
	}
	here := s.situation(j, o)
	return j.candidate.offer(here, time.Now(), s.fitsIn(ctx, o.folder, here))
}

// hasRoomAgain reports whether the history fits on this machine, which was replaced for lack of room.
func (s *surveyor) hasRoomAgain(ctx context.Context, j *job, o observation) bool {
	here := s.situation(j, o)
	j.comeback.retest(here, time.Now(), s.fitsIn(ctx, o.folder, here))
	return j.comeback.fits
}

func (s *surveyor) situation(j *job, o observation) situation {
	store := s.chunks.For(j.folder)
	here := situation{
		self:        s.self,
		replication: o.replication,
		configured:  o.offer,
		synced:      o.offer != command.OfferNone || s.folders.Mapped(j.folder),
		isOwnFolder: o.folder.Person() != "",
		noRoom:      j.want.NoRoom,
		fileBytes:   int64(min(o.totals.Bytes, math.MaxInt64)),
		disk:        store.Capacity(),
	}
	if engine := s.folders.Engine(j.folder); engine != nil && o.offer != command.OfferNone {
		here.reflinks = o.record.Reflinks
		if !isSuspended(engine) { // A suspended folder's disk may be unplugged, so leave it alone.
			here.reflinks = engine.CanReflink()
			here.folderDisk = store.FolderCapacity
		}
	}
	return here
}

// fitsIn returns a function for candidate.offer that reports whether the history of f fits in room bytes.
func (s *surveyor) fitsIn(ctx context.Context, f meta.Folder, here situation) func(room int64) bool {
	return func(room int64) bool {
		err := s.checkFits(ctx, f.ID, here, room)
		if errors.Is(err, ErrNoRoom) {
			s.log.Info("the history of a folder does not fit on this machine", "folder", f.Name, "room", room)
		} else if err != nil && ctx.Err() == nil {
			s.log.Warn("cannot measure the history of a folder", "folder", f.Name, "error", err)
		}
		return err == nil
	}
}

// checkFits returns ErrNoRoom if the history that this machine lacks may exceed room bytes. It errs on the large
// side, because it cannot know how well content that it lacks compresses, or what similar versions share.
func (s *surveyor) checkFits(ctx context.Context, f id.Folder, here situation, room int64) error {
	view := s.machine.View()
	defer view.Close()
	folder := view.In(f)

	// Most histories fit even if every version counts in full, which needs no memory and no look at the store.
	err := checkTotal(ctx, folder, room, func(c meta.Content) int64 { return c.Size })
	if !errors.Is(err, ErrNoRoom) {
		return err
	}

	counted := map[uint64]bool{}
	prefix := func(hash id.Digest) uint64 { return binary.BigEndian.Uint64(hash[:]) }
	if here.reflinks {
		err := folder.Tree("", here.replication.Head, func(current meta.Version) error {
			if current.Entry.Size >= workspace.MinReflink {
				counted[prefix(current.Entry.Hash)] = true
			}
			return context.Cause(ctx)
		})
		if err != nil {
			return err
		}
	}
	return checkTotal(ctx, folder, room, func(c meta.Content) int64 {
		if counted[prefix(c.Hash)] {
			return 0
		}
		counted[prefix(c.Hash)] = true
		lacking, err := s.chunks.Unpacked(ctx, workspace.FileOf(c.Content))
		if err != nil { // The manifest is missing too, so assume that the whole file is.
			return c.Size
		}
		return lacking
	})
}

// checkTotal returns ErrNoRoom if the costs of a folder's versions add up to more than room.
func checkTotal(ctx context.Context, folder *meta.FolderView, room int64, cost func(meta.Content) int64) error {
	return folder.EachContent(func(c meta.Content) error {
		room -= cost(c)
		if room < 0 {
			return ErrNoRoom
		}
		return context.Cause(ctx)
	})
}
