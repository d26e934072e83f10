package node

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
)

// rechecker looks for lost content that has come back. Every command that gives up content asks it first.
type rechecker struct {
	chunks  *chunks.Store
	backups *backup.Service
}

// Recheck fails if the chunk store or a backup may have content that cannot be read at present.
func (r rechecker) Recheck(ctx context.Context) error {
	packs, err := r.chunks.Verifier().UnindexedPacks(ctx)
	if err != nil {
		return fmt.Errorf("look for packs that have come back: %w", err)
	}
	if len(packs) > 0 {
		return fmt.Errorf("the pack %s may have the content; restart Lockstep on this machine to have it read", packs[0])
	}
	return r.backups.Recheck(ctx)
}
