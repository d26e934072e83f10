package manager

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// WaitReplayed waits until the log is applied up to the highest index this node has known to be
// committed.
func (r *Registry) WaitReplayed(ctx context.Context) error {
	want, err := r.local.Committed()
	if err != nil {
		return err
	}
	changed, stop := r.machine.Watch()
	defer stop()
	for r.machine.AppliedIndex() < want {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
	return nil
}

// RecreateMissing creates the local folders that the cluster does not know after a rejoin,
// because they were created in the abandoned history. It must be called exactly once, and
// unblocks WaitReady.
func (r *Registry) RecreateMissing(ctx context.Context, proposer *propose.Proposer) error {
	defer close(r.recreated)
	var names map[string]string
	if found, err := r.local.ReadNote(mappings.NamesNote, &names); err != nil || !found {
		return err
	}
	if err := r.WaitReplayed(ctx); err != nil {
		return nil // shutting down
	}
	for f := range r.Engines() {
		v := r.machine.View()
		_, ok, err := v.Folder(f)
		if err = errors.Join(err, v.Close()); err != nil {
			return err
		}
		name := names[f.String()]
		for i := 2; !ok && name != "" && i < 100; i++ {
			out, err := proposer.Do(ctx, command.FolderCmd{Op: command.FolderCreate, ID: f, Name: name})
			if err != nil {
				return nil // shutting down; the next start retries
			}
			ok = out.Kind != meta.Refused
			name = fmt.Sprintf("%s-%d", names[f.String()], i)
		}
	}
	return r.local.SetNote(mappings.NamesNote, nil, true)
}

// WaitReady waits until the log is replayed and RecreateMissing has returned.
func (r *Registry) WaitReady(ctx context.Context) error {
	if err := r.WaitReplayed(ctx); err != nil {
		return err
	}
	select {
	case <-r.recreated:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
