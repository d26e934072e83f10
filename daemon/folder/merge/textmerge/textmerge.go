// Package textmerge resolves conflicts between edits of a text file in folders with merge=text. The
// node whose edit lost does the merge, so only one node acts on each conflict. It stores no state.
package textmerge

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/diff3"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Merger merges the conflicts of one folder. All exported fields are required.
type Merger struct {
	Workspace *workspace.Workspace
	Peers     fetch.Puller
	// Submit queues a command and waits for its outcome.
	Submit func(context.Context, command.Command) (meta.Outcome, error)

	// notBefore has the first revision at which each open conflict is worth another attempt.
	notBefore map[uint64]id.Revision
}

const (
	// timeout limits the wait for one conflict's content and commit.
	timeout            = time.Minute
	minRetry, maxRetry = 20 * time.Millisecond, 10 * time.Second
)

var (
	errManual   = errors.New("the user must resolve the conflict")
	errNotReady = errors.New("the current version is not on disk")
)

// Run merges conflicts until ctx is canceled, and then returns nil. Failures are retried.
func (m *Merger) Run(ctx context.Context) error {
	applied, stop := m.Workspace.Machine.Watch()
	defer stop()
	pauses := retry.Doubling(minRetry, maxRetry)
	for {
		var again <-chan time.Time
		if err := m.mergeAll(ctx); err != nil {
			m.Workspace.Log.Debug("conflicts cannot be merged yet", "error", err)
			again = time.After(pauses.NextBackOff())
		}
		select {
		case <-ctx.Done():
			return nil
		case <-applied:
			pauses.Reset()
		case <-again:
		}
	}
}

func (m *Merger) mergeAll(ctx context.Context) error {
	ws := m.Workspace
	v := ws.Machine.View()
	defer v.Close()
	if f, _, err := v.Folder(ws.ID); err != nil || f.Options[meta.OptionMerge] != meta.MergeText {
		return err
	}
	folder := v.In(ws.ID)
	if n, err := folder.OpenConflicts(); err != nil || n == 0 {
		return err
	}
	head, err := folder.Head()
	if err != nil {
		return err
	}
	var failed error
	previous := m.notBefore
	m.notBefore = map[uint64]id.Revision{}
	err = folder.Conflicts(func(c meta.Conflict) error {
		if c.State != meta.ConflictOpen || c.Kind != command.ConflictEditEdit {
			return nil
		}
		m.notBefore[c.Number] = previous[c.Number]
		own, err := v.Members().SameNode(ws.Self, c.LoserNode)
		if err != nil || !own || head.Revision < previous[c.Number] {
			return err
		}
		if err := m.resolve(ctx, folder, head, c); errors.Is(err, errManual) {
			m.notBefore[c.Number] = ^id.Revision(0)
		} else if err != nil {
			failed = err
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	return failed
}

func (m *Merger) resolve(ctx context.Context, folder *meta.FolderView, head meta.Commit, c meta.Conflict) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ws := m.Workspace
	s, err := folder.Sides(c)
	if err != nil {
		return err
	}
	if err := checkEdits(folder, s); err != nil {
		return err
	}
	// While the losing version is on disk, further edits go to the conflict copy, which a merge deletes.
	if ws.Local.Tree(ws.ID).Get(s.Current.ID).Hash != s.Current.Entry.Hash {
		return errNotReady
	}
	// If the original edits overlap, later ones may be the user's unfinished resolution.
	winner, loser, err := folder.OriginalSides(c)
	if err != nil {
		return err
	}
	if _, err := m.merge(ctx, s.Base, winner, loser); err != nil {
		return err
	}
	text, err := m.merge(ctx, s.Base, s.Current, s.Other)
	if err != nil {
		return err
	}
	defer ws.Chunks.Lease()()
	file, err := ws.Store(ctx, bytes.NewReader(text), int64(len(text)))
	if err != nil {
		return err
	}
	if err := failpoint.Hit("folder/merging"); err != nil {
		return err
	}
	m.notBefore[c.Number] = head.Revision + 1 // The command stays queued after a timeout.
	out, err := m.Submit(ctx, command.ResolveCmd{
		Folder: ws.ID, Conflict: c.Number, Keep: command.KeepMerged, Seen: head.Base(), Entry: mergedEntry(s, file),
		Message: fmt.Sprintf("merged revisions %d and %d", s.Current.Revision, s.Other.Revision),
	})
	if err == nil && out.Kind != meta.Refused {
		ws.Log.Info("merged conflicting versions", "conflict", c.Number, "path", string(c.Path), "revision", uint64(out.Revision))
	}
	return err
}

// checkEdits returns errManual unless both sides are edits, rather than decisions such as a rollback.
func checkEdits(folder *meta.FolderView, s meta.Sides) error {
	for _, side := range []meta.Version{s.Current, s.Other} {
		commit, _, err := folder.Commit(side.Revision)
		if err != nil {
			return err
		}
		fromHistory := commit.Origin.Restores() || commit.Origin == command.OriginResolve
		if side.Purged || s.Base.Purged || side.Entry.SameContent(s.Base.Entry) || fromHistory {
			return errManual
		}
	}
	return nil
}

func (m *Merger) merge(ctx context.Context, base, ours, theirs meta.Version) (_ []byte, err error) {
	var texts [3][]byte
	for i, v := range []meta.Version{base, ours, theirs} {
		if texts[i], err = m.read(ctx, v.Entry); err != nil {
			return nil, err
		}
	}
	text, ok := diff3.Merge(texts[0], texts[1], texts[2])
	if !ok {
		return nil, errManual
	}
	return text, nil
}

func (m *Merger) read(ctx context.Context, e entry.Entry) ([]byte, error) {
	if e.Kind != entry.File || e.Size > diff3.MaxSize {
		return nil, errManual
	}
	r := fetch.Reader(ctx, m.Workspace.Chunks, m.Peers, m.Workspace.ID, nil, chunks.File{Size: e.Size, Content: e.Hash, Manifest: e.Manifest})
	defer r.Close()
	text, err := io.ReadAll(io.LimitReader(r, diff3.MaxSize))
	if err == nil && id.Sum(text) != e.Hash {
		err = fmt.Errorf("content %s does not match its hash", e.Hash.Short())
	}
	return text, err
}

// mergedEntry keeps a change of mode from either side, and is at least as new as both.
func mergedEntry(s meta.Sides, f chunks.File) entry.Entry {
	e := s.Current.Entry
	e.Size = f.Size
	e.Hash = f.Content
	e.Manifest = f.Manifest
	e.ModTime = slices.MaxFunc([]filetime.Time{filetime.Of(time.Now()), e.ModTime, s.Other.Entry.ModTime}, filetime.Time.Compare)
	if e.Mode == s.Base.Entry.Mode {
		e.Mode = s.Other.Entry.Mode
	}
	return e
}
