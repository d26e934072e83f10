package access

import (
	"context"
	"encoding/hex"
	"errors"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Uploads returns the store of all shares' resumable uploads.
func (s *Shares) Uploads() *resumable.Store { return s.opts.Uploads }

// Run deletes the uploads that expire or whose sender may no longer write, and runs Options.AppMeta, until ctx is
// done. It always returns nil.
func (s *Shares) Run(ctx context.Context) error {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { s.opts.AppMeta.Run(ctx) })
	s.opts.Uploads.Run(ctx, s.hasEnded)
	return nil
}

func (s *Shares) hasEnded(sender resumable.Sender) bool {
	v := s.opts.Machine.View()
	defer v.Close()
	share, err := s.active(v, ShareOf(sender.Share))
	if err == nil && share.Kind == command.SharePerson {
		// A person's share outlives their devices. The uploads of a stolen phone must not go on using up their limit.
		_, err = s.active(v, ShareOf(sender.Owner))
	}
	if err != nil {
		return errors.Is(err, ErrEnded)
	}
	return !share.Write
}

// accountOf returns the name of a share in a resumable.Store.
func accountOf(share meta.Share) string { return hex.EncodeToString(share.ID[:]) }

// ShareOf returns the share that has the given name in a resumable.Store.
func ShareOf(account string) (share command.ShareID) {
	decoded, _ := hex.DecodeString(account) // A damaged name matches no share.
	copy(share[:], decoded)
	return share
}

// Quota returns the room that the share has for resumable uploads. It fails if the share may not write.
func (a *Access) Quota() (quota resumable.Quota, err error) {
	err = a.look(func(s *sight) error {
		if !s.share.Write {
			return pathError(reason.DriveReadOnly, "")
		}
		room := s.share.Quota - s.share.Used - a.memory.arriving.Load() - meta.GuestChangeOverhead
		quota = resumable.Quota{Share: accountOf(s.share), IsLimited: s.share.Quota != 0, Room: room}
		inFolder, isLimited, err := s.view.Shares().RoomInFolder(s.share)
		isTighter := !quota.IsLimited || inFolder < quota.Room
		if isLimited && isTighter {
			quota.IsLimited = true
			quota.Room = inFolder
		}
		if s.share.IsPerson() {
			quota.WhenFull = errFolderFull.text
		}
		return err
	})
	return quota, err
}
