package node

import (
	"context"
	"errors"
	"path/filepath"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/recovery"
)

var errRecovering = errors.New("this machine is already being recovered from a backup")

// backupRecovery recovers from a backup in the background, for a daemon that waits to be set up. It remembers the
// outcome, which the browser asks for after the new node has started.
type backupRecovery struct {
	running sync.WaitGroup

	mu       sync.Mutex
	progress api.SetUpProgress
}

// start begins a recovery into h, whose lock the caller holds. It calls created once h has a node. Calls must not overlap.
func (b *backupRecovery) start(ctx context.Context, h home.Dir, r api.SetUpRecoverRequest, created func()) error {
	if b.isRunning() {
		return errRecovering
	}
	if r.To != "" && !filepath.IsAbs(string(r.To)) {
		return api.Errorf(api.CodeUsage, "%q is not an absolute path", r.To)
	}
	options := recovery.RecoverOptions{
		Home: string(h), Locked: true, Backup: r.Backup, Name: r.Name, To: string(r.To),
		Progress: func(done, total int64) {
			b.set(api.SetUpProgress{Running: true, Bytes: done, TotalBytes: total})
		},
		WriteFiles: func(recovery.RestoreResult) error { return nil }, // The daemon runs the node next.
	}
	b.set(api.SetUpProgress{Running: true})
	b.running.Go(func() {
		res, err := Recover(ctx, options)
		_, loadErr := h.LoadConfig()
		hasNode := loadErr == nil
		if err != nil && !hasNode {
			b.set(api.SetUpProgress{Failure: api.AsError(err)})
			return
		}
		// Once the node exists, its start repeats any step that has failed.
		b.set(api.SetUpProgress{Recovered: &api.Recovered{
			Saved: res.Created, Outdated: res.Outdated, Incomplete: res.Incomplete, IncompleteNames: res.IncompleteNames,
			InBackup: leftInBackup(res), PublicURL: res.PublicURL,
		}})
		created()
	})
	return nil
}

func leftInBackup(res recovery.RestoreResult) (names []string) {
	for _, f := range res.Folders {
		if f.InBackup {
			names = append(names, f.Name)
		}
	}
	return names
}

// describe handles api.OpSetUpProgress.
func (b *backupRecovery) describe(context.Context, api.SetUpProgressRequest) (api.SetUpProgress, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.progress, nil
}

func (b *backupRecovery) isRunning() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.progress.Running
}

func (b *backupRecovery) set(p api.SetUpProgress) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.progress = p
}

// reset forgets the recovery of a node that has since left its cluster.
func (b *backupRecovery) reset() { b.set(api.SetUpProgress{}) }

// wait returns when no recovery is using the home directory.
func (b *backupRecovery) wait() { b.running.Wait() }
