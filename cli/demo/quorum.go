package demo

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// withoutQuorum has b and c sync while a, which alone orders changes, is off.
func (r *run) withoutQuorum(ctx context.Context) (string, error) {
	if err := r.setVotes(ctx, "never"); err != nil {
		return "", err
	}
	if err := r.cluster.WaitVoters(ctx, 1); err != nil {
		return "", err
	}
	before, err := r.waitForHead(ctx)
	if err != nil {
		return "", err
	}
	if err := r.a.Stop(ctx); err != nil {
		return "", err
	}
	r.note("stopped machine a, which is now the only one that can add to history")
	if err := r.waitSyncedWith(ctx, r.b, r.c); err != nil {
		return "", err
	}

	r.note("appending a line to %s on machine b", r.paths.edited)
	start := time.Now()
	if err := appendTo(filepath.Join(r.b.Tree, filepath.FromSlash(r.paths.edited)), "edited on b while a was off\n"); err != nil {
		return "", err
	}
	if r.want, err = harness.Snapshot(r.b.Tree); err != nil {
		return "", err
	}
	if err := harness.WaitTree(ctx, r.want, r.c); err != nil {
		return "", fmt.Errorf("sync machines b and c while a is off: %w", err)
	}
	took := elapsed(start)
	if err := r.waitSyncedWith(ctx, r.c, r.b); err != nil {
		return "", err
	}
	f, err := r.c.Folder(ctx, folderName)
	if err != nil {
		return "", err
	}
	r.note("machine c says: %s", f.Summary)

	if err := r.a.Start(ctx); err != nil {
		return "", err
	}
	r.note("restarted machine a (PID %d)", r.a.PID())
	if err := harness.WaitTree(ctx, r.want, r.cluster.Nodes...); err != nil {
		return "", err
	}
	after, err := r.waitForHead(ctx)
	if err != nil {
		return "", err
	}
	if after != before+1 {
		return "", fmt.Errorf("the head moved from revision %d to %d; expected exactly one new revision", before, after)
	}
	return fmt.Sprintf("c had the edit after %s; it became revision %d when a returned", took, after), r.setVotes(ctx, "auto")
}

// setVotes sets whether b and c may order changes.
func (r *run) setVotes(ctx context.Context, vote string) error {
	for _, n := range []*harness.Node{r.b, r.c} {
		if _, err := r.command(ctx, r.a, "machine", "set", n.Name, "vote="+vote); err != nil {
			return err
		}
	}
	return nil
}

// waitSyncedWith waits until n has no quorum, and reports that it is synced with other.
func (r *run) waitSyncedWith(ctx context.Context, n, other *harness.Node) error {
	return harness.Until(ctx, "two machines to sync without a quorum", func() error {
		f, err := n.Folder(ctx, folderName)
		if err != nil {
			return err
		}
		if f.Tentative == nil || !slices.Contains(f.Tentative.SyncedWith, other.Name) {
			return fmt.Errorf("%s: %s", n.Name, f.Summary)
		}
		return nil
	})
}
