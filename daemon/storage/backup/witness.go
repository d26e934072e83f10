package backup

import (
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
)

// If a backup has history that its own writer lacks, the writer has gone back in time, for example because its disk
// was restored from an image. The backup is then called a witness, and the writer adopts its history as it would a
// member's. The writer first checks that it signed the snapshot itself. Otherwise the recovery key alone would be
// enough to put files into the members' folders, or to add a member.

// witnessPause is how long testify waits before it checks a rejected backup again. Each check downloads all of the
// backup's metadata.
const witnessPause = 24 * time.Hour

var (
	errNotOwnSnapshot = errors.New("this machine has not signed the backup's newest snapshot")
	errNothingNewer   = errors.New("the backup's newest snapshot does not have the history that it claims")
)

// signSnapshot implements repository.Options.Sign.
func (s *Service) signSnapshot(rows id.Digest) []byte {
	return s.opts.Identity.Sign(transport.DomainBackup, s.opts.Cluster, rows[:])
}

// testify makes the node adopt the history in the backup, if the node wrote that history itself and has since lost
// it. Otherwise the backup keeps failing with repository.ErrAhead, and the user decides what to do.
func (r *backup) testify(ctx context.Context) {
	if time.Since(r.refusedAt) < witnessPause {
		return
	}
	var readErr error
	load := func(db *kv.DB) error {
		var snapshot repository.Snapshot
		if snapshot, readErr = r.loadNewest(ctx, db); readErr != nil {
			return readErr
		}
		rows := snapshot.Digest()
		if !transport.Verify(r.self, transport.DomainBackup, r.opts.Cluster, rows[:], snapshot.Signature) {
			return errNotOwnSnapshot
		}
		return nil
	}
	err := r.opts.GiveWay(r.Name, load, r.checkIsAhead)
	if err == nil || ctx.Err() != nil {
		return
	}
	r.opts.Log.Warn("cannot take the newer history from the backup", "backup", r.Name, "error", err)
	if readErr == nil {
		r.refusedAt = time.Now()
	}
}

// checkIsAhead fails unless the signed metadata in theirs has history that this node lacks. The list of heads that
// comes with a snapshot cannot be used for this. It is not signed, so an attacker could use it to make an old
// snapshot look new.
func (r *backup) checkIsAhead(theirs *meta.View) error {
	heads, err := headsOf(theirs)
	if err != nil {
		return err
	}
	ours := r.opts.Machine.View()
	defer ours.Close()
	err = heads.Check(ours)
	switch {
	case errors.Is(err, repository.ErrAhead):
		return nil
	case err != nil:
		return err
	}
	return errNothingNewer
}

// headsOf identifies the history in v.
func headsOf(v *meta.View) (repository.Heads, error) {
	folders, err := foldersOf(v)
	if err != nil {
		return nil, err
	}
	heads := make(repository.Heads)
	for _, f := range folders {
		head, err := v.In(f.ID).Head()
		if err != nil {
			return nil, err
		}
		heads[f.ID] = repository.Head{Revision: head.Revision, Hash: head.Hash, Purges: f.Purges}
	}
	return heads, nil
}

// loadNewest writes the rows of the backup's newest snapshot to the empty database db. No session may be open.
func (r *backup) loadNewest(ctx context.Context, db *kv.DB) (repository.Snapshot, error) {
	access := r.service.backupOptions(r.Config)
	access.CheckHeads = nil
	repo, err := repository.Open(ctx, access)
	if err != nil {
		return repository.Snapshot{}, err
	}
	defer repo.Close() // An error does not matter, because the local index can be rebuilt.
	loaded, err := repo.LoadSnapshot(ctx, db, time.Time{})
	if err == nil && loaded.Outdated { // Adopting an older one would leave the backup ahead, and repeat forever.
		err = repository.ErrCorrupt
	}
	return loaded.Snapshot, err
}
