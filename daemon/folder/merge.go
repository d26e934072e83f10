package folder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/fetch"
	"github.com/lockstep-sync/lockstep/internal/diff3"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// mergeTime bounds how long the texts of one conflict are waited for.
const mergeTime = time.Minute

// merger merges, in a folder with merge=text, the conflicts that this node's versions
// lost: one node acts on each. It keeps no record of its own, so a restart goes on.
type merger struct {
	e *Engine
	// listed are the conflict records that todo was made of.
	listed id.Digest
	// todo are conflicts that may be merged, and when to try them.
	todo map[uint64]time.Time
	// left are those that are for people.
	left map[uint64]bool
}

func (e *Engine) mergeLoop(ctx context.Context) error {
	m := merger{e: e}
	retry := time.NewTimer(time.Hour)
	defer retry.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-e.merge:
		case <-retry.C:
		}
		retry.Reset(m.run(ctx))
	}
}

// askMerge has the merger look, if there is an open conflict. A pass of the follower has
// ended: what a merge waits for may be on the disk.
func (e *Engine) askMerge(s *snap) error {
	n, err := s.view.OpenConflicts(e.o.ID)
	if err != nil || n == 0 || e.o.Mode != ModeBoth {
		return err
	}
	select {
	case e.merge <- struct{}{}:
	default:
	}
	return nil
}

// run tries what is due, and returns when to come back at the latest.
func (m *merger) run(ctx context.Context) time.Duration {
	next := time.Hour
	if err := m.list(); err != nil {
		m.e.log.Warn("failed to list conflicts to merge", "error", err)
		return retryBlocked
	}
	for _, n := range slices.Sorted(maps.Keys(m.todo)) {
		if wait := time.Until(m.todo[n]); wait > 0 {
			next = min(wait, next)
			continue
		}
		then, err := m.try(ctx, n)
		if ctx.Err() != nil || m.e.st.stopped() {
			return next
		}
		if err != nil {
			m.e.log.Warn("failed to merge conflicting versions", "conflict", n, "error", err)
			then = tryLater
		}
		switch then {
		case forPeople:
			m.left[n] = true
			delete(m.todo, n)
		case tryLater:
			m.todo[n] = time.Now().Add(retryBlocked)
			next = min(retryBlocked, next)
		}
	}
	return next
}

// list finds what may be merged, if the folder wants that and its records have changed.
func (m *merger) list() error {
	f := m.e.o.ID
	v := m.e.o.Machine.View()
	defer v.Close()
	rec, _, err := v.Folder(f)
	if err != nil {
		return err
	}
	if rec.Options[meta.OptionMerge] != meta.MergeText {
		m.listed, m.todo, m.left = id.Digest{}, nil, nil
		return nil
	}
	head, err := v.Head(f)
	if err != nil || head.Records == m.listed {
		return err
	}
	todo, left := make(map[uint64]time.Time), make(map[uint64]bool)
	err = v.Conflicts(f, func(x meta.Conflict) error {
		switch {
		case x.State != meta.ConflictOpen || x.Kind != meta.ConflictEditEdit || !mine(v, m.e.o.Self, x.LoserNode):
		case m.left[x.Number]:
			left[x.Number] = true
		default:
			todo[x.Number] = m.todo[x.Number]
		}
		return nil
	})
	if err == nil {
		m.listed, m.todo, m.left = head.Records, todo, left
	}
	return err
}

// verdict is what is to become of a conflict that was tried.
type verdict uint8

const (
	// tryAgain: when the disk or the records have changed.
	tryAgain verdict = iota
	// tryLater: after a time, or when the engine hears of another node.
	tryLater
	// forPeople: it stays as it is, whatever they do to the files.
	forPeople
)

// try merges one conflict, if that is possible now.
func (m *merger) try(ctx context.Context, n uint64) (verdict, error) {
	e := m.e
	v := e.o.Machine.View()
	defer v.Close()
	x, ok, err := v.Conflict(e.o.ID, n)
	if err != nil || !ok || x.State != meta.ConflictOpen {
		return tryAgain, err
	}
	s, err := v.Sides(x)
	if err != nil {
		return tryAgain, err
	}
	if ok, err := mergeable(v, x, s); err != nil || !ok {
		return forPeople, err
	}
	if ok, err := e.merges(s.Current); err != nil || !ok {
		return tryAgain, err
	}
	head, err := v.Head(e.o.ID)
	if err != nil {
		return tryAgain, err
	}
	text, ok, err := m.merged(ctx, v, x, s)
	if errors.Is(err, chunks.ErrMissing) {
		return tryLater, nil // nobody online has it
	}
	if err != nil {
		return tryLater, err
	}
	if !ok {
		return forPeople, nil
	}
	cmd := meta.ResolveCmd{Folder: e.o.ID, Conflict: n, Keep: meta.KeepMerged, Seen: head.Base(), Entry: mergedAttributes(s, time.Now()),
		Message: fmt.Sprintf("merged revisions %d and %d", s.Current.Revision, s.Other.Revision)}
	release := e.o.Chunks.Lease() // until the queue names the text
	defer release()
	file, err := e.Store(ctx, bytes.NewReader(text), int64(len(text)))
	if err != nil {
		return tryLater, err
	}
	cmd.Entry.Size, cmd.Entry.Content, cmd.Entry.Manifest = file.Size, file.Content, file.Manifest
	if err := failpoint.Hit("folder/merging"); err != nil {
		return tryLater, err
	}
	return tryAgain, e.proposeMerge(ctx, cmd, s.Current, release)
}

// mergeable reports whether the sides are texts, by their size, that were both edited,
// and no user has decided anything since: a rollback, say, is no edit to be merged.
func mergeable(v *meta.View, x meta.Conflict, s meta.Sides) (bool, error) {
	for _, y := range []meta.Version{s.Base, s.Current, s.Other} {
		if y.Entry.Kind != meta.File || y.Entry.Size > diff3.MaxSize {
			return false, nil
		}
	}
	if s.Current.Entry.SameContent(s.Base.Entry) || s.Other.Entry.SameContent(s.Base.Entry) {
		return false, nil
	}
	for _, y := range []meta.Version{s.Current, s.Other} {
		c, _, err := v.Commit(x.Folder, y.Revision)
		if err != nil {
			return false, err
		}
		if c.Origin == meta.OriginRollback || c.Origin == meta.OriginResolve {
			return false, nil
		}
	}
	return true, nil
}

// merged returns the text with the changes of both sides. The versions that made the
// conflict must merge too: where they do not, people are at work on it, and what they
// make of one side until it fits the other says nothing of what they want.
func (m *merger) merged(ctx context.Context, v *meta.View, x meta.Conflict, s meta.Sides) (text []byte, ok bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, mergeTime)
	defer cancel()
	winner, loser, err := v.OriginalSides(x)
	if err != nil {
		return nil, false, err
	}
	base, err := m.e.readText(ctx, s.Base.Entry)
	if err != nil {
		return nil, false, err
	}
	pairs := [][2]meta.Entry{{winner.Entry, loser.Entry}, {s.Current.Entry, s.Other.Entry}}
	if winner.Entry.SameContent(s.Current.Entry) && loser.Entry.SameContent(s.Other.Entry) {
		pairs = pairs[1:]
	}
	for _, p := range pairs {
		if p[0].Kind != meta.File || p[1].Kind != meta.File {
			return nil, false, nil
		}
		ours, err := m.e.readText(ctx, p[0])
		if err != nil {
			return nil, false, err
		}
		theirs, err := m.e.readText(ctx, p[1])
		if err != nil {
			return nil, false, err
		}
		if text, ok = diff3.Merge(base, ours, theirs); !ok {
			return nil, false, nil
		}
	}
	return text, true, nil
}

// readText returns a version's bytes, pulling what is not here. Too large a text is cut,
// and so is none.
func (e *Engine) readText(ctx context.Context, x meta.Entry) ([]byte, error) {
	r := fetch.Reader(ctx, e.o.Chunks, e.o.Peers, e.o.ID, e.st.preferred(), fileOf(x))
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, diff3.MaxSize+1))
	if err == nil && len(b) <= diff3.MaxSize && id.Sum(b) != x.Content {
		err = fmt.Errorf("%w: the content of version %s does not match its hash", chunks.ErrMissing, x.Content.Short())
	}
	return b, err
}

// mergedAttributes are the merged file's: a mode that one side changed is kept, and the
// file is newer than both.
func mergedAttributes(s meta.Sides, now time.Time) meta.Entry {
	out := meta.Entry{Kind: meta.File, Mode: s.Current.Entry.Mode, MTime: max(now.UnixNano(), s.Current.Entry.MTime, s.Other.Entry.MTime)}
	if out.Mode == s.Base.Entry.Mode {
		out.Mode = s.Other.Entry.Mode
	}
	return out
}

// merges reports whether a merge may take the place of the version that a path has: it
// is on this disk, and its user has not changed it. What he builds on the version that
// lost would follow the copy, which is gone after the merge. A command of this node that
// is under way may be a merge of before the restart.
func (e *Engine) merges(current meta.Version) (bool, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.mergesLocked(current)
}

func (e *Engine) mergesLocked(current meta.Version) (bool, error) {
	for _, fl := range e.flight {
		if len(fl.changes) == 0 {
			return false, nil
		}
	}
	row, had, err := e.o.Local.Get(e.o.ID, current.Path)
	return had && row.Base.Own == 0 && row.Entry.SameContent(current.Entry) && e.pendingSeq(current.Path) == 0, err
}

// proposeMerge proposes a resolution unless this disk has gone on, and waits for its
// outcome; queued is called before that. A refused one leaves the conflict open, with newer versions: it is tried again.
func (e *Engine) proposeMerge(ctx context.Context, cmd meta.ResolveCmd, current meta.Version, queued func()) error {
	e.mu.Lock()
	ok, err := e.mergesLocked(current)
	var seq id.Sequence
	if ok && err == nil {
		seq, err = e.enqueueLocked(cmd)
	}
	e.mu.Unlock()
	if err != nil || !ok {
		return err
	}
	queued()
	defer e.heard(seq)
	out, err := e.outcomeIn(ctx, seq)
	if err == nil {
		e.log.Info("merged conflicting versions", "conflict", cmd.Conflict, "path", string(current.Path), "revision", uint64(out.Revision), "refused", out.Reason)
	}
	return err
}
