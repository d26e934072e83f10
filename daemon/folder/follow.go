package folder

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/trace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// pagePaths bounds what is brought to the disk as one: beyond it files move
	// page by page, so that memory and the free space stay bounded.
	pagePaths = 20000
	// pageBytes likewise, of the files' sizes.
	pageBytes = 1 << 30
	// pageNames likewise, of the bytes of names and links' targets: it counts from 300 bytes a path on.
	pageNames = 6 << 20
	// firstPagePaths is the page of a first sync, where nothing is torn apart by
	// moving in pages and files should appear soon.
	firstPagePaths = 4000
	// firstPageBytes likewise.
	firstPageBytes = 256 << 20
	// maxReplay is how many revisions are followed one by one; beyond that the
	// whole head is compared, which costs a read for each path of the folder.
	maxReplay = 4096
)

// followLoop brings to the disk what the state machine applies.
func (e *Engine) followLoop(ctx context.Context, changed <-chan struct{}) error {
	retry := time.NewTimer(time.Hour)
	defer retry.Stop()
	for {
		next, err := e.follow(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("pull changes into %q: %w", e.o.Root, err)
		}
		retry.Reset(next)
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-e.kick:
		case <-retry.C:
		case <-e.o.Wake:
			e.st.retryMissing()
		}
	}
}

// follow takes own outcomes, finds what differs from the head and brings it. It
// returns when the earliest postponed path is due again; at once where a commit has
// overtaken what it was bringing.
func (e *Engine) follow(ctx context.Context) (time.Duration, error) {
	e.haste.begin()
	for _, p := range e.st.dueBlocked() {
		e.watch.Requeue(p)
	}
	pass := e.st.beginPass()
	e.mu.Lock()
	s, err := e.snap()
	if err != nil {
		e.mu.Unlock()
		return 0, err
	}
	defer s.Close()
	end, err := e.outcomes(s)
	seen, all := e.seen, e.compareAll
	e.compareAll = false
	some := portion{room: e.portion}
	if e.brake.on {
		some.room = math.MaxInt // heldMoved has to see all before any is brought
	}
	e.mu.Unlock()
	if err != nil {
		return 0, err
	}
	end.look = append(end.look, e.haste.take()...)
	any := false
	for more := true; more; {
		if err := e.candidates(s, seen, all, end, &some); err != nil {
			return 0, err
		}
		var paths []id.Path
		paths, more = some.take()
		s.upTo = some.after
		brought, rest, err := e.followPaths(ctx, s, paths, seen.Revision)
		if errors.Is(err, errOvertaken) {
			if more { // what the next pass would not find by itself
				rest = append(rest, slices.DeleteFunc(end.look, func(p id.Path) bool { return p <= s.upTo })...)
				e.mu.Lock()
				e.compareAll = e.compareAll || all
				e.mu.Unlock()
			}
			e.haste.put(rest)
			return 0, nil
		}
		if err != nil {
			return 0, err
		}
		any = any || brought
	}
	if err := e.nowSeen(s.head); err != nil {
		return 0, err
	}
	if any {
		e.askRecount() // others may have deleted what is held, or put it back
	}
	e.st.endPass(pass)
	if err := e.askMerge(s); err != nil {
		return 0, err
	}
	next := e.st.nextRetry()
	if !end.retry.IsZero() {
		next = min(next, max(time.Until(end.retry), 0))
	}
	return next, nil
}

// followPaths brings the paths, but those that this node lets go of; any: there were others. With errOvertaken it returns
// those that it has not brought.
func (e *Engine) followPaths(ctx context.Context, s *snap, paths []id.Path, seen id.Revision) (any bool, rest []id.Path, err error) {
	if paths, err = e.leaveOutside(ctx, s, paths); err != nil {
		return false, nil, err
	}
	if paths, err = e.letGo(ctx, s, paths); err != nil {
		return false, nil, err
	}
	if err := e.heldMoved(s, paths); err != nil {
		return false, nil, err
	}
	if rest, err = e.bringAll(ctx, s, paths, seen); err != nil && !errors.Is(err, errOvertaken) {
		return false, nil, err
	}
	if err := e.stillComing(paths); err != nil {
		return false, nil, err
	}
	return len(paths) != 0, rest, err
}

// candidates adds the paths that may differ from the snap's head.
func (e *Engine) candidates(s *snap, seen meta.Commit, all bool, end ended, set *portion) error {
	for _, p := range end.look {
		set.add(p)
	}
	e.st.due(set)
	if all || s.head.Revision-seen.Revision > maxReplay && s.head.Revision > seen.Revision {
		return e.compareWithHead(s, set)
	}
	return e.changedSince(s, seen.Revision, end, set)
}

// changedSince adds the paths of the revisions after seen, but those that only
// hold what this disk proposed.
func (e *Engine) changedSince(s *snap, seen id.Revision, end ended, set *portion) error {
	now := time.Now()
	for rev := seen + 1; rev <= s.head.Revision; rev++ {
		if end.plain[rev] {
			continue
		}
		err := s.view.Changes(e.o.ID, rev, func(v meta.Version) error {
			if !set.wants(v.Path) {
				return nil
			}
			if never, err := e.never(v); err != nil || never {
				return err
			}
			set.add(v.Path)
			if rev == s.head.Revision {
				s.remember(v)
			}
			e.trace.MarkAt(v.Path, trace.Arrived, now)
			return nil
		})
		if err != nil {
			return err
		}
		if c, ok, err := s.view.Commit(e.o.ID, rev); err == nil && ok && !mine(s.view, e.o.Self, c.Node) {
			e.st.prefer(c.Node)
		}
	}
	return nil
}

// compareWithHead adds every path whose record differs from the head, or is behind: after a
// start, and after a long absence.
func (e *Engine) compareWithHead(s *snap, set *portion) error {
	now := time.Now()
	err := s.view.Tree(e.o.ID, "", s.head.Revision, func(v meta.Version) error {
		if !set.wants(v.Path) {
			return nil
		}
		row, had, err := e.o.Local.Get(e.o.ID, v.Path)
		if err != nil || !had && e.outside(v) {
			return err
		}
		if !had || row.Entry != v.Entry || behind(row, v) {
			set.add(v.Path)
			e.trace.MarkAt(v.Path, trace.Arrived, now)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return e.o.Local.Below(e.o.ID, "", func(p id.Path, r local.Row) error {
		if !set.wants(p) {
			return nil
		}
		v, err := s.version(p)
		if err == nil && v.Entry.Kind == meta.Absent {
			set.add(p)
			if r.Base.Own != 0 {
				e.st.addLineage(p, r.Base.Own)
			}
		}
		return err
	})
}

// bringAll brings the paths, small ones first where that tears nothing apart. With
// errOvertaken it returns those that it has not brought.
func (e *Engine) bringAll(ctx context.Context, s *snap, paths []id.Path, seen id.Revision) (rest []id.Path, err error) {
	defer e.st.setAhead(s.beyond(), 0)
	if err := e.measure(s, paths); err != nil {
		return nil, err
	}
	units, err := e.order(s, seen, paths)
	if err != nil {
		return nil, err
	}
	e.haste.first = seen == 0
	for i, u := range units {
		rest, err := e.bringPages(ctx, s, u.paths, seen == 0)
		if errors.Is(err, errOvertaken) {
			for _, later := range units[i+1:] {
				rest = append(rest, later.paths...)
			}
		}
		if err != nil {
			return rest, err
		}
	}
	if s.upTo != "" {
		return nil, nil // more may come into a directory that is kept open
	}
	return e.shutAll(ctx, s)
}

// bringPages brings the paths page by page. With an error it returns those from the
// page on that met it.
func (e *Engine) bringPages(ctx context.Context, s *snap, paths []id.Path, first bool) (rest []id.Path, err error) {
	maxPaths, maxBytes := e.page, int64(pageBytes)
	if first {
		maxPaths, maxBytes = e.firstPage, firstPageBytes
	}
	var b belt
	defer func() {
		if werr := b.wait(); werr != nil {
			err = werr
		}
	}()
	for len(paths) > 0 {
		n, names, bytes := 0, 0, int64(0)
		for n < len(paths) && n < maxPaths && names < pageNames && (n == 0 || bytes < maxBytes) {
			v, err := s.version(paths[n])
			if err != nil {
				return paths, err
			}
			names, bytes = names+max(len(v.Path), len(v.From))+len(v.Entry.Target), bytes+v.Entry.Size
			n++
		}
		if err := e.bring(ctx, s, paths[:n], &b); err != nil {
			return slices.Clone(paths), err
		}
		if err := ctx.Err(); err != nil {
			return paths, err
		}
		paths = paths[n:]
	}
	return nil, nil
}

// measure tells status how much may have to be brought.
func (e *Engine) measure(s *snap, paths []id.Path) error {
	files, bytes := s.beyond(), int64(0)
	for _, p := range paths {
		v, err := s.version(p)
		if err != nil {
			return err
		}
		row, had, err := e.o.Local.Get(e.o.ID, p)
		if err != nil {
			return err
		}
		if !had && v.Entry.Kind == meta.Absent || had && row.Entry == v.Entry {
			continue
		}
		files++
		if !had || !row.Entry.SameContent(v.Entry) {
			bytes += v.Entry.Size
		}
	}
	e.st.setAhead(files, bytes)
	return nil
}

// nowSeen notes that the whole disk was compared with a revision.
func (e *Engine) nowSeen(head meta.Commit) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.st.nothingLater() {
		e.sure = head
	}
	if e.seen.Revision == head.Revision && e.seen.Hash == head.Hash {
		e.tellMoved(head)
		return nil
	}
	e.seen = head
	b := e.o.Local.NewBatch()
	b.SetFolder(local.Folder{ID: e.o.ID, Root: e.o.Root, Seen: head.Revision, Hash: head.Hash})
	if err := b.Commit(false); err != nil {
		return err
	}
	e.tellMoved(head)
	return nil
}

func (e *Engine) tellMoved(head meta.Commit) {
	if e.st.seen(head) {
		e.o.Moved()
	}
}

// isMissing reports whether content is nowhere to be had.
func isMissing(err error) bool { return errors.Is(err, errMissing) }
