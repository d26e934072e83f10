package drive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// occupantOf returns the entry at a path, or zero.
func (p *changePlanner) occupantOf(path id.Path) entry.Version {
	s, _ := p.slotAt(path) // A path that leads nowhere has no entry.
	return s.occupant
}

// hideCopiesInRepository keeps a plan from making conflict copies in a Git directory. MergeRepositories
// saves what loses a conflict there.
func (p *changePlanner) hideCopiesInRepository() {
	dir, _ := gitrepo.Classify(p.path)
	kind := func(path id.Path) entry.Kind { return p.occupantOf(path).Kind }
	if dir == "" || !gitrepo.IsMergeable(dir, kind) {
		return
	}
	p.plan.repository = p.occupantOf(dir).ID
	for i := range p.plan.changes {
		c := &p.plan.changes[i]
		c.HideCopy = c.New.Exists()
	}
}

// unmergedNote names the note that has the unmergedRepositories.
const unmergedNote = "drive-git"

// unmergedRepository is a Git directory with saves that may have been concurrent with other changes.
type unmergedRepository struct {
	Folder id.Folder
	Dir    entry.ID
	// Base is the revision that the first of those saves was planned on.
	Base id.Revision
}

// unmergedRepositories is a list that survives restarts, as the saves do. It is safe for concurrent use.
type unmergedRepositories struct {
	local *local.DB
	mu    sync.Mutex // guards changes to the note
}

func (u *unmergedRepositories) list() ([]unmergedRepository, error) {
	note, err := u.local.Note(unmergedNote)
	return decodeUnmerged(note), err
}

// decodeUnmerged treats a malformed note as missing, so that it stops no saves. Both sides are still in history.
func decodeUnmerged(note []byte) (all []unmergedRepository) {
	if json.Unmarshal(note, &all) != nil {
		return nil
	}
	return all
}

func (u *unmergedRepositories) store(all []unmergedRepository) error {
	note, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return u.local.SetNote(unmergedNote, note, false) // It becomes durable with the next save.
}

// add keeps the earlier base if the directory is listed already.
func (u *unmergedRepositories) add(f id.Folder, dir entry.ID, base id.Revision) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	all, err := u.list()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(r unmergedRepository) bool { return r.Folder == f && r.Dir == dir }) {
		return nil
	}
	return u.store(append(all, unmergedRepository{Folder: f, Dir: dir, Base: base}))
}

func (u *unmergedRepositories) remove(r unmergedRepository) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	all, err := u.list()
	if err != nil {
		return err
	}
	return u.store(slices.DeleteFunc(all, func(other unmergedRepository) bool { return other == r }))
}

const (
	// mergePause lets one check cover many saves.
	mergePause = 100 * time.Millisecond
	// mergeRetry is the pause after a failure, such as when no machine with the other side's refs is online.
	mergeRetry = 5 * time.Second
)

// MergeRepositories merges the Git directories that were changed in a mount and elsewhere at the same time,
// as soon as the mount's saves are committed. It runs until ctx is done, and then returns nil.
func (w *Writer) MergeRepositories(ctx context.Context, log *slog.Logger) error {
	applied, stop := w.opts.Machine.Watch()
	defer stop()
	isFailing := false
	for {
		all, err := w.unmerged.list()
		for _, r := range all {
			err = errors.Join(err, w.mergeRepository(ctx, r))
		}
		if ctx.Err() != nil {
			return nil
		}
		var retry <-chan time.Time
		if err != nil {
			retry = time.After(mergeRetry)
			if !isFailing {
				log.Warn("concurrent changes to a Git repository in a mount cannot be merged yet", "error", err)
			}
		}
		isFailing = err != nil
		select {
		case <-ctx.Done():
		case <-applied:
		case <-retry:
		}
		if ctxutil.Sleep(ctx, mergePause) != nil {
			return nil
		}
	}
}

// mergeRepository checks r and takes it off the list, unless its folder has saves that are not committed.
func (w *Writer) mergeRepository(ctx context.Context, r unmergedRepository) error {
	last, err := w.opts.Local.Appended(r.Folder)
	if err != nil {
		return err
	}
	self := w.opts.Trees.opts.Self
	var applied id.Sequence
	var isGone bool
	err = w.readCommitted(func(v *meta.View) error {
		f, exists, err := v.Folder(r.Folder)
		if err != nil {
			return err
		}
		isGone = exists && f.Destroyed()
		lane, err := v.Lane(self, r.Folder)
		applied = lane.Last
		return err
	})
	if err != nil {
		return err
	}
	if isGone {
		return w.unmerged.remove(r)
	}
	if applied < last {
		return nil
	}
	defer w.opts.Chunks.For(r.Folder).Lease()()
	changes, err := gitrepo.MergeMounted(w.opts.Machine, self, r.Folder, r.Dir, r.Base, w.gitContents(ctx, r.Folder))
	if err != nil {
		return fmt.Errorf("compare the two sides: %w", err)
	}

	turn := w.turnOf(r.Folder)
	turn.Lock()
	defer turn.Unlock()
	// After another save, the check is repeated when that is committed.
	if now, err := w.opts.Local.Appended(r.Folder); err != nil || now != last {
		return err
	}
	for part := range slices.Chunk(changes, command.MaxChanges) {
		if err := w.opts.Proposer.Append(r.Folder, gitrepo.MergeMessage, part); err != nil {
			return err
		}
	}
	return w.unmerged.remove(r)
}

// gitContents reads like any client of the drive. The caller must hold a lease on what it stores.
func (w *Writer) gitContents(ctx context.Context, f id.Folder) gitrepo.Contents {
	read := func(x entry.Version) ([]byte, error) {
		var data bytes.Buffer
		err := w.opts.ReadTo(ctx, f, EntryOf(x), 0, x.Size, &data)
		return data.Bytes(), err
	}
	store := func(data []byte) (entry.Content, error) {
		to := w.opts.Chunks.For(f)
		file, err := to.Ingest(ctx, bytes.NewReader(data), int64(len(data)), chunks.Pack)
		if err != nil {
			return entry.Content{}, err
		}
		return workspace.ContentOf(file), to.Sync(ctx)
	}
	return gitrepo.Contents{Read: read, Store: store}
}
