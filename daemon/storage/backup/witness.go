package backup

import (
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta"
)

// A bucket that has history which its own writer lacks is a witness that the writer went back in time. The writer then
// takes that history, as it would from a member. It first checks its own signature, because the keys of a bucket
// must not be enough to put files into the members' folders, or to add a member.

// witnessPause is how long a bucket that turned out not to be a witness is left alone. Checking downloads its metadata.
const witnessPause = 24 * time.Hour

var (
	errNotOwnSnapshot = errors.New("this machine has not signed the backup's newest snapshot")
	errNothingNewer   = errors.New("the backup's newest snapshot does not have the history that it claims")
)

// signSnapshot implements repository.Options.Sign.
func (s *Service) signSnapshot(rows id.Digest) []byte {
	if s.opts.Proposer.Level() < level.Witness {
		return nil
	}
	return s.opts.Identity.Sign(transport.DomainBackup, s.opts.Cluster, rows[:])
}

// testify has the node give way to the history in the bucket, if it is one that the node has forgotten. Otherwise
// the remote keeps failing with repository.ErrAhead, and the user decides.
func (r *remote) testify(ctx context.Context) {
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

// checkIsAhead fails unless the signed rows in theirs have history that this node lacks. The heads that a snapshot
// lists are not signed, so they could make an old snapshot look new.
func (r *remote) checkIsAhead(theirs *meta.View) error {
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

// loadNewest writes the rows of the bucket's newest snapshot to the empty database db. No session may be open.
func (r *remote) loadNewest(ctx context.Context, db *kv.DB) (repository.Snapshot, error) {
	access := r.service.bucketOptions(r.Config)
	access.CheckHeads = nil
	repo, err := repository.Open(ctx, access)
	if err != nil {
		return repository.Snapshot{}, err
	}
	defer repo.Close() // The index is only a cache.
	loaded, err := repo.LoadSnapshot(ctx, db, time.Time{})
	if err == nil && loaded.Outdated { // The node would give way to it again and again.
		err = repository.ErrCorrupt
	}
	return loaded.Snapshot, err
}
