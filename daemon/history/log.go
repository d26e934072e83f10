package history

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Log emits the commits of a folder, or the versions of a file or directory, newest first. It
// follows renames and omits pruned revisions.
func (s *Service) Log(ctx context.Context, r control.LogRequest, emit func(control.LogEntry) error) (control.Freshness, error) {
	if r.Sample < 0 || r.Sample > control.MaxLogSample {
		return control.Freshness{}, control.Errorf(control.CodeUsage, "invalid sample size %d", r.Sample).
			WithHint("use a number from 0 to %d", control.MaxLogSample)
	}
	fresh, err := s.quorum.Freshness(ctx, r.Linearizable)
	if err != nil {
		return fresh, err
	}
	f, _, p, err := s.folders.Resolve(r.Target)
	if err != nil {
		return fresh, err
	}
	match, err := compilePatterns(r.Match)
	if err != nil {
		return fresh, err
	}
	v := s.machine.View()
	defer v.Close()
	l := &logQuery{s: s, v: v, f: f, match: match, req: r, remaining: r.Limit, send: func(e control.LogEntry) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return emit(e)
	}}
	k, err := lastKind(v, f.ID, p)
	switch {
	case err != nil:
	case p == "" && len(r.Match) == 0:
		err = l.listCommits()
	case k == meta.Absent:
		err = noHistoryError(f, p)
	case k == meta.Dir:
		err = l.listDir(p)
	default:
		err = l.listFile(p)
	}
	return fresh, ignoreStop(err)
}

// logQuery holds the state of one Log call.
type logQuery struct {
	s         *Service
	v         *meta.View
	f         meta.Folder
	match     patterns
	req       control.LogRequest
	remaining int
	send      func(control.LogEntry) error
	last      meta.Commit // caches the most recently read commit
}

// emit builds and sends an entry if at is within the requested time range. It returns errStop
// once the limit is reached.
func (l *logQuery) emit(at time.Time, e func() (control.LogEntry, error)) error {
	if !l.req.Since.IsZero() && at.Before(l.req.Since) || !l.req.Until.IsZero() && at.After(l.req.Until) {
		return nil
	}
	x, err := e()
	if err != nil {
		return err
	}
	if err := l.send(x); err != nil {
		return err
	}
	if l.remaining--; l.remaining == 0 {
		return errStop
	}
	return nil
}

func (l *logQuery) listCommits() error {
	newest, err := l.newest()
	if err != nil {
		return err
	}
	pruned, err := l.v.PrunedRanges(l.f.ID)
	if err != nil {
		return err
	}
	for i := len(pruned) - 1; i >= -1; i-- {
		run := meta.RevisionRange{} // the pruned range just before the revisions to list
		if i >= 0 {
			run = pruned[i]
		}
		if run.First > newest {
			continue
		}
		err := l.v.CommitsBetween(l.f.ID, newest, run.Last+1, l.req.Since, l.req.Until, func(c meta.Commit) error {
			return l.emit(c.Time, func() (control.LogEntry, error) {
				x := l.s.logCommit(c)
				if c.Revision == run.Last+1 && i >= 0 {
					x.DroppedBefore = uint64(run.Last - run.First + 1)
				}
				var err error
				x.Sample, err = sampleChanges(l.v, l.f.ID, c.Revision, l.req.Sample)
				return control.LogEntry{Commit: x}, err
			})
		})
		if err != nil {
			return err
		}
		newest = run.First - 1
	}
	return nil
}

func (s *Service) logCommit(c meta.Commit) *control.LogCommit {
	return &control.LogCommit{
		Revision: uint64(c.Revision), Time: c.Time, Node: s.members.Name(c.Node), Origin: c.Origin.String(),
		Message: c.Message, Changes: c.Changes, Hash: c.Hash.String(), Target: uint64(c.Target),
	}
}

func (l *logQuery) commit(r id.Revision) (meta.Commit, error) {
	if l.last.Revision == r {
		return l.last, nil
	}
	c, ok, err := l.v.Commit(l.f.ID, r)
	if err == nil && !ok {
		err = fmt.Errorf("read revision %d of folder %q: commit not found", r, l.f.Name)
	}
	l.last = c
	return c, err
}

func (l *logQuery) emitVersion(x meta.Version) error {
	c, err := l.commit(x.Revision)
	if err != nil {
		return err
	}
	return l.emit(c.Time, func() (control.LogEntry, error) {
		old, err := previousVersion(l.v, l.f.ID, x.Path, x.Revision)
		if err == nil && old.Entry.Kind == meta.Absent {
			err = l.inferPredecessor(x, &old)
		}
		return control.LogEntry{Version: l.s.logVersion(c, x, old)}, err
	})
}

// inferPredecessor fills in old's kind if all earlier versions of x were pruned, so that x is
// not reported as a creation.
func (l *logQuery) inferPredecessor(x meta.Version, old *meta.Version) error {
	retained, err := retainedBefore(l.v, l.f.ID, x.Revision)
	if err != nil || retained != 0 {
		return err
	}
	gap, err := l.v.HasGap(l.f.ID, x.Path, x.Revision)
	if gap {
		old.Entry.Kind = x.Entry.Kind
	}
	return err
}

// oldest returns the oldest revision that can match the request's Since time.
func (l *logQuery) oldest() (id.Revision, error) {
	if l.req.Since.IsZero() {
		return 1, nil
	}
	r, err := l.v.OldestSince(l.f.ID, l.req.Since)
	if r == 0 {
		r = ^r // nothing matches, so return the maximum revision
	}
	return r, err
}

// newest returns the newest revision that can match the request's Until and Before, or 0.
func (l *logQuery) newest() (id.Revision, error) {
	head, err := l.v.Head(l.f.ID)
	r := head.Revision
	if err == nil && !l.req.Until.IsZero() {
		r, err = l.v.NewestUntil(l.f.ID, l.req.Until)
	}
	if l.req.Before != 0 {
		r = min(r, id.Revision(l.req.Before-1))
	}
	return r, err
}

// start returns the newest revision that can match the request, and the path that p had at that
// revision.
func (l *logQuery) start(p id.Path, renamedFrom func(meta.Version) (id.Path, id.Revision, error)) (id.Path, id.Revision, error) {
	newest := ^id.Revision(0)
	until, err := l.newest()
	if err != nil || until == 0 {
		return p, 0, err
	}
	for {
		err := l.v.MovesInto(l.f.ID, p, newest, until+1, func(x meta.Version) error {
			from, at, err := renamedFrom(x)
			if err != nil || from == "" {
				return err
			}
			p, newest = from, at-1
			return errMoved
		})
		if !errors.Is(err, errMoved) {
			return p, min(newest, until), err
		}
	}
}

// renamedFrom returns the path that x was renamed from and the revision of the rename, or "" if
// there was none.
func (l *logQuery) renamedFrom(x meta.Version) (from id.Path, at id.Revision, err error) {
	switch {
	case x.Entry.Kind == meta.Absent:
		return "", 0, nil
	case x.From != "":
		return x.From, x.Revision, nil
	}
	return l.v.PrunedMove(l.f.ID, x.Path, x.Revision)
}

// dirRenamedFrom is like renamedFrom, but for directories.
func dirRenamedFrom(x meta.Version) (from id.Path, at id.Revision, err error) {
	if x.Entry.Kind != meta.Dir {
		return "", 0, nil
	}
	return x.From, x.Revision, nil
}

// listFile emits the versions of p, newest first, following renames.
func (l *logQuery) listFile(p id.Path) error {
	oldest, err := l.oldest()
	if err != nil {
		return err
	}
	p, newest, err := l.start(p, l.renamedFrom)
	if err != nil {
		return err
	}
	for p != "" {
		next := id.Path("")
		err := l.v.HistoryUpTo(l.f.ID, p, newest, func(x meta.Version) error {
			if x.Revision < oldest {
				return errStop
			}
			from, at, err := l.renamedFrom(x)
			if err != nil {
				return err
			}
			if from != "" { // a pruned rename is reported with the next retained edit
				x.From = from
			}
			if err := l.emitVersion(x); err != nil {
				return err
			}
			if from != "" {
				next, newest = from, at-1
				return errMoved // older versions at this path belong to a different file
			}
			return nil
		})
		if err != nil && !errors.Is(err, errMoved) {
			return err
		}
		p = next
	}
	return nil
}

// errMoved stops an iteration so that it can restart at the path before a rename.
var errMoved = errors.New("moved")

// listDir emits the versions of all paths in a directory, newest first, following renames of
// the directory. It omits entries that merely moved with their parent.
func (l *logQuery) listDir(under id.Path) error {
	oldest, err := l.oldest()
	if err != nil {
		return err
	}
	under, newest, err := l.start(under, dirRenamedFrom)
	if err != nil {
		return err
	}
	paths, err := l.v.Paths(l.f.ID)
	if err != nil {
		return err
	}
	defer paths.Close()
	for {
		var next id.Path
		var at id.Revision // the revision that renamed next to under
		var c dirMoves
		err := l.v.Versions(l.f.ID, under, newest, oldest, func(x meta.Version) error {
			if at != 0 && x.Revision < at {
				return errMoved
			}
			if x.Revision != c.revision {
				c = dirMoves{revision: x.Revision, dirs: map[id.Path]id.Path{}}
			}
			if x.Path == under {
				if from, r, _ := dirRenamedFrom(x); from != "" {
					next, at = from, r
				}
			}
			return l.emitMatching(paths, x, under, c)
		})
		if err != nil && !errors.Is(err, errMoved) {
			return err
		}
		if at == 0 {
			return nil
		}
		under, newest = next, at-1
	}
}

// emitMatching emits x if it is in the directory under and matches the request's patterns.
func (l *logQuery) emitMatching(paths *meta.Paths, x meta.Version, under id.Path, c dirMoves) error {
	matches := func(p id.Path) bool { return p.Within(under) && l.match.match(p, under) }
	if x.To != "" && matches(x.To) {
		return nil // reported at its new path
	}
	source, other := x.From, x.From
	if x.Entry.Kind == meta.Absent {
		source, other = x.Path, x.To
	}
	if other != "" {
		retained, err := retainedBefore(l.v, l.f.ID, x.Revision)
		if err != nil {
			return err
		}
		prev, _, err := paths.At(source, retained)
		if err != nil {
			return err
		}
		same := x.Entry.Kind == meta.Absent || prev.Entry == x.Entry
		if c.movedWithParent(x.Path, other, prev.Entry.Kind == meta.Dir, same) {
			return nil
		}
	}
	if !matches(x.Path) {
		return nil
	}
	return l.emitVersion(x)
}

// dirMoves tracks directory renames in order to recognize entries that merely moved with their
// parent. Directories must be visited before their contents.
type dirMoves struct {
	revision id.Revision
	dirs     map[id.Path]id.Path // maps one end of each rename to the other
}

// movedWithParent reports whether an ancestor's rename fully explains the rename between p and
// other. If not, and p is a directory, it records the rename.
func (c dirMoves) movedWithParent(p, other id.Path, dir, same bool) bool {
	for q := p.Dir(); q != "" && same; q = q.Dir() {
		if o, ok := c.dirs[q]; ok && other == p.Rebase(q, o) {
			return true
		}
	}
	if dir {
		c.dirs[p] = other
	}
	return false
}

func (s *Service) logVersion(c meta.Commit, x, before meta.Version) *control.LogVersion {
	lost := x.Lost.Kind != meta.Absent
	if lost {
		x.Entry = x.Lost
	}
	out := &control.LogVersion{
		Revision: uint64(x.Revision), Time: c.Time, Node: s.members.Name(c.Node),
		Action: action(before.Entry, x.Entry, x.From), Kind: x.Entry.Kind.String(), Size: x.Entry.Size,
		Mode: fmt.Sprintf("%04o", x.Entry.Mode),
	}
	switch {
	case lost:
		out.Action = actionConflict
	case x.To != "":
		out.Action = "rename"
	}
	out.Path, out.PathB64 = control.EncodePath(string(x.Path))
	out.From, out.FromB64 = control.EncodePath(string(x.From))
	out.To, out.ToB64 = control.EncodePath(string(x.To))
	if x.Entry.Kind == meta.File {
		t := time.Unix(0, x.Entry.MTime)
		out.MTime, out.Content = &t, x.Entry.Content.String()
	}
	return out
}

// actionConflict labels a version that lost a conflict and exists only in history.
const actionConflict = "conflict"

func action(prev, cur meta.Entry, from id.Path) string {
	switch {
	case cur.Kind == meta.Absent:
		return "delete"
	case from != "":
		return "rename"
	case prev.Kind == meta.Absent:
		return "create"
	case prev.SameContent(cur):
		return "attributes"
	}
	return "modify"
}
