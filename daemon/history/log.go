package history

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/history/saves"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// log emits the commits of a folder, or the versions of a file or directory, newest first. It
// follows renames, omits pruned revisions, and joins the steps of a save.
func (s *reader) log(ctx context.Context, r api.LogRequest, emit func(api.LogEntry) error) (api.Freshness, error) {
	if r.Sample < 0 || r.Sample > api.MaxLogSample {
		return api.Freshness{}, api.Usagef("invalid sample size %d", r.Sample).
			WithHint("use a number from %d to %d", 0, api.MaxLogSample)
	}
	fresh, err := s.source.freshness(ctx, r.Linearizable)
	if err != nil {
		return fresh, err
	}
	f, _, p, err := s.source.resolve(r.Target)
	if err != nil {
		return fresh, err
	}
	match, err := compilePatterns(r.Match)
	if err != nil {
		return fresh, err
	}
	var upTo api.Rev
	if n := max(r.Before, r.Through); n != 0 || r.Linearizable {
		upTo = api.Rev{Kind: api.RevNumber, Number: n}
	}
	v, err := s.views.For(upTo, f.ID)
	if err != nil {
		return fresh, err
	}
	defer v.Close()
	l := &logQuery{s: s, v: v, f: f, match: match, req: r, remaining: r.Limit, send: func(e api.LogEntry) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return emit(e)
	}}
	l.folder = v.In(f.ID)
	l.saves = saves.NewFinder(v, f.ID, l.folder.Entries())
	if err := ignoreStop(l.list(p)); err != nil {
		return fresh, err
	}
	return fresh, l.saves.Err()
}

// list emits the log of p.
func (l *logQuery) list(p id.Path) error {
	if p == "" && len(l.req.Match) == 0 {
		return l.listCommits()
	}
	if p == "" {
		return l.listPath(p, l.listDir)
	}
	if err := revisions.CheckKnown(l.folder, l.f, p); err != nil {
		return err
	}
	kind, err := revisions.LastKind(l.folder, p)
	if err != nil {
		return err
	}
	if err := l.findSetAside(p); err != nil {
		return err
	}
	list := l.listFile
	if kind == entry.Dir {
		list = l.listDir
	}
	if err := ignoreStop(l.listPath(p, list)); err != nil {
		return err
	}
	return l.emitSetAsideAfter(0)
}

// logQuery holds the state of one Log call.
type logQuery struct {
	s         *reader
	v         *meta.View
	folder    *meta.FolderView
	f         meta.Folder
	saves     *saves.Finder
	match     patterns
	req       api.LogRequest
	remaining int
	budget    revisions.Budget
	send      func(api.LogEntry) error
	last      meta.Commit // caches the most recently read commit
	// setAside has the results of findSetAside that have not been emitted, newest first.
	setAside []asideVersion
}

// emit builds and sends an entry unless c was committed before the requested time range or saved
// after it. It returns errStop once the limit is reached.
func (l *logQuery) emit(c meta.Commit, e func() (api.LogEntry, error)) error {
	if err := l.emitSetAsideAfter(c.Revision); err != nil {
		return err
	}
	tooOld := !l.req.Since.IsZero() && c.Time.Before(l.req.Since)
	tooNew := !l.req.Until.IsZero() && c.SavedAt().After(l.req.Until)
	if tooOld || tooNew {
		return nil
	}
	x, err := e()
	if err != nil {
		return err
	}
	if x.Version != nil {
		x.Version.Move = l.s.moveOf(l.v, c)
	}
	if err := l.send(x); err != nil {
		return err
	}
	l.remaining--
	if l.remaining == 0 {
		l.setAside = nil
		return errStop
	}
	return nil
}

func (l *logQuery) listCommits() error {
	newest, err := l.newest()
	if err != nil {
		return err
	}
	pruned, err := l.folder.PrunedRanges()
	if err != nil {
		return err
	}
	for i := len(pruned) - 1; i >= -1; i-- {
		run := command.RevisionRange{} // the pruned range just before the revisions to list
		if i >= 0 {
			run = pruned[i]
		}
		if run.First > newest {
			continue
		}
		err := l.folder.CommitsBetween(newest, run.Last+1, l.req.Since, time.Time{}, func(c meta.Commit) error {
			if c.Revision == run.Last+1 && i >= 0 {
				return l.emitCommit(c, uint64(run.Last-run.First+1))
			}
			return l.emitCommit(c, 0)
		})
		if err != nil {
			return err
		}
		newest = run.First - 1
	}
	return nil
}

// joinsSteps reports whether the log shows saves, and not their steps.
func (l *logQuery) joinsSteps() bool { return !l.req.Steps && len(l.req.Match) == 0 }

// saveAt returns the save as part of which the log shows revision r, or nil.
func (l *logQuery) saveAt(r id.Revision) *saves.Save {
	if !l.joinsSteps() {
		return nil
	}
	return l.saves.Of(r)
}

// completesSave reports whether revision r gives a saved file its content.
func (l *logQuery) completesSave(r id.Revision) bool {
	save := l.saveAt(r)
	return save != nil && save.Revision == r
}

// emitCommit emits c, which follows a run of prunedBefore pruned revisions, unless it is only a step or is withdrawn.
func (l *logQuery) emitCommit(c meta.Commit, prunedBefore uint64) error {
	save := l.saveAt(c.Revision)
	isStep := save != nil && l.saves.Last(save) != c.Revision
	isScratch := save == nil && l.joinsSteps() && l.saves.OnlyScratch(c)
	lastHidden, err := l.folder.LastHidden()
	if err != nil {
		return err
	}
	isWithdrawn := c.Changes == 0 && c.Revision <= lastHidden
	isMinor := isStep || isScratch || isWithdrawn
	if isMinor && prunedBefore == 0 { // The gap is worth showing.
		return nil
	}
	return l.emit(c, func() (api.LogEntry, error) {
		x := l.s.logCommit(l.v, c)
		x.PrunedBefore = prunedBefore
		if save == nil || isStep {
			return api.LogEntry{Commit: x}, l.sample(x, c)
		}
		x.Changes = 1
		old, saved, err := versionsOf(l.folder, save)
		if l.req.Sample > 0 {
			x.Sample = []api.PathChange{pathChange(l.v, l.f.ID, l.f.ID, old, saved, "")}
		}
		return api.LogEntry{Commit: x}, err
	})
}

// sample gives x the first changes of c, if they are wanted. It adds the size of c only if they are not all, because
// counting visits every file of a directory that has moved.
func (l *logQuery) sample(x *api.LogCommit, c meta.Commit) (err error) {
	if l.req.Sample == 0 {
		return nil
	}
	if x.Sample, err = sampleChanges(l.v, l.f.ID, c.Revision, l.req.Sample); err != nil {
		return err
	}
	if c.Changes <= uint64(l.req.Sample) {
		return nil
	}
	counter, err := l.budget.Count(l.folder, c)
	if err != nil || counter == nil {
		return err
	}
	if tally := counter.Tally(); tally.Files+tally.Directories > 0 { // Setting files aside changes none.
		x.Tally = &tally
	}
	return nil
}

// versionsOf returns the file before and after a save.
func versionsOf(folder *meta.FolderView, save *saves.Save) (old, saved meta.Version, err error) {
	old, err = revisions.PreviousVersion(folder, save.Path, save.Ended.Revision)
	if err != nil {
		return old, saved, err
	}
	saved, _, err = folder.At(save.Path, save.Revision)
	saved.Entry.Attributes = save.After.Attributes
	return old, saved, err
}

// emitStep emits a whole save for the version that has its content, and nothing for its other versions.
func (l *logQuery) emitStep(save *saves.Save, x meta.Version) error {
	if x.Revision != save.Revision || x.Path != save.Path {
		return nil
	}
	c, err := l.commit(l.saves.Last(save))
	if err != nil {
		return err
	}
	return l.emit(c, func() (api.LogEntry, error) {
		old, saved, err := versionsOf(l.folder, save)
		out := l.s.logVersion(l.v, c, saved, old)
		out.Revision = revisions.PublicNumber(l.folder, c.Revision)
		return api.LogEntry{Version: out}, err
	})
}

func (s *reader) logCommit(v *meta.View, c meta.Commit) *api.LogCommit {
	folder := v.In(c.Folder)
	out := &api.LogCommit{
		Revision: revisions.PublicNumber(folder, c.Revision), Time: c.Time, Node: s.source.nodeName(c.Node),
		Origin: c.Origin.String(), Move: s.moveOf(v, c),
		Message: c.Message, Changes: c.Changes, Hash: c.Hash.String(), Target: uint64(c.Target), Save: s.saveOf(v, c),
	}
	if out.Queued != "" {
		out.Hash = ""
		out.Previous = revisions.PublicNumber(folder, c.Revision-1)
	}
	return out
}

func (l *logQuery) commit(r id.Revision) (meta.Commit, error) {
	if l.last.Revision == r {
		return l.last, nil
	}
	c, ok, err := l.folder.Commit(r)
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
	return l.emit(c, func() (api.LogEntry, error) {
		old, err := revisions.PreviousVersion(l.folder, x.Path, x.Revision)
		if err != nil {
			return api.LogEntry{}, err
		}
		if old.Revision == 0 && x.AfterGap {
			old.Entry.Kind = x.Entry.Kind // The creation was pruned.
		}
		out := l.s.logVersion(l.v, c, x, old)
		out.Edited, err = l.renamedAndEdited(x, old)
		return api.LogEntry{Version: out}, err
	})
}

// renamedAndEdited reports whether x is either end of a rename that also changed the content. old is the
// previous version at x's path.
func (l *logQuery) renamedAndEdited(x, old meta.Version) (bool, error) {
	before, after := old, x
	var err error
	switch {
	case x.From != "":
		before, err = revisions.PreviousVersion(l.folder, x.From, x.Revision)
	case x.To != "":
		after, _, err = l.folder.At(x.To, x.Revision)
	default:
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if before.Entry.Kind == entry.Absent || after.Entry.Kind == entry.Absent {
		return false, nil
	}
	// A conflict copy has a From too, but is another entry.
	return before.ID == after.ID && !before.Entry.SameContent(after.Entry), nil
}

// oldest returns the oldest revision that can match the request's Since time.
func (l *logQuery) oldest() (id.Revision, error) {
	if l.req.Since.IsZero() {
		return 1, nil
	}
	r, err := l.folder.Times().OldestSince(l.req.Since)
	if r == 0 {
		r = ^r // nothing matches, so return the maximum revision
	}
	return r, err
}

// newest returns the newest revision that can match the request's Until, Before and Through, or 0.
func (l *logQuery) newest() (id.Revision, error) {
	head, err := l.folder.Head()
	r := head.Revision
	if err == nil && !l.req.Until.IsZero() {
		r, err = l.folder.Times().NewestSaved(l.req.Until)
	}
	for excluded, n := range []uint64{l.req.Through, l.req.Before} {
		limit := id.Revision(n)
		if err == nil && api.IsQueued(n) {
			limit, err = revisions.LookupSave(l.folder, l.f, n)
		}
		if limit != 0 {
			r = min(r, limit-id.Revision(excluded))
		}
	}
	return r, err
}

// listPath calls list for p and each of its earlier paths, with the requested revisions.
func (l *logQuery) listPath(p id.Path, list func(p id.Path, newest, oldest id.Revision) error) error {
	first, err := l.oldest()
	if err != nil {
		return err
	}
	last, err := l.newest()
	if err != nil {
		return err
	}
	head, err := l.folder.Head()
	if err != nil {
		return err
	}
	nextListed := last + 1
	continuesPage := l.joinsSteps() && last < head.Revision &&
		revisions.PublicNumber(l.folder, nextListed) == l.req.Before
	return l.folder.Lineage(p, l.completesSave, func(p id.Path, newest, oldest id.Revision) error {
		if continuesPage {
			// A save is found by its content, which can be older than the number that ended the previous page.
			if save := l.saves.ListedAs(nextListed, p); save != nil {
				last = save.Revision - 1
			}
		}
		switch {
		case newest < first:
			return errStop
		case oldest > last:
			return nil
		}
		return list(p, min(newest, last), max(oldest, first))
	})
}

// errSegmentEnd ends the versions of one path, but not the log.
var errSegmentEnd = errors.New("end of segment")

func (l *logQuery) listFile(p id.Path, newest, oldest id.Revision) error {
	err := l.folder.HistoryUpTo(p, newest, func(x meta.Version) error {
		if x.Revision < oldest {
			return errSegmentEnd
		}
		if save := l.saveAt(x.Revision); save != nil && save.Path == p {
			return l.emitStep(save, x)
		}
		return l.emitVersion(x)
	})
	if errors.Is(err, errSegmentEnd) {
		return nil
	}
	return err
}

// listDir emits the changes in a directory that match the request's patterns.
func (l *logQuery) listDir(dir id.Path, newest, oldest id.Revision) error {
	matches := func(p id.Path) bool { return p.Within(dir) && l.match.match(p, dir) }
	return l.folder.Log(dir, newest, oldest, command.MaxChanges, func(before, after meta.Version) error {
		if save := l.saveAt(after.Revision); save != nil && save.Path.Within(dir) {
			return l.emitStep(save, after)
		}
		switch {
		case l.joinsSteps() && onlyScratch(before, after):
		case matches(after.Path):
			return l.emitVersion(after)
		case matches(before.Path):
			return l.emitVersion(meta.Version{Path: before.Path, Revision: after.Revision, To: after.Path})
		}
		return nil
	})
}

// onlyScratch reports whether all of the versions that exist are scratch files, and there is one.
func onlyScratch(versions ...meta.Version) bool {
	found := false
	for _, x := range versions {
		if !x.Entry.Exists() {
			continue
		}
		if !saves.IsScratch(x.Entry.At(entry.Location{Name: x.Path.Base()})) {
			return false
		}
		found = true
	}
	return found
}

func (s *reader) logVersion(v *meta.View, c meta.Commit, x, before meta.Version) *api.LogVersion {
	lost := x.Lost.Kind != entry.Absent
	if lost {
		x.Entry = x.Lost
	}
	out := &api.LogVersion{
		Revision: revisions.PublicNumber(v.In(c.Folder), x.Revision), Save: s.saveOf(v, c), Time: c.Time,
		Node: s.source.nodeName(c.Node), ID: idText(x.ID),
		Action: revisions.Action(before.Entry, x.Entry, x.From), Kind: x.Entry.Kind.String(), Size: x.Entry.Size,
		Mode: fmt.Sprintf("%04o", x.Entry.Mode), Provisional: v.IsProvisional(x),
	}
	switch {
	case lost:
		out.Action = hiddenAction(x)
	case x.To != "":
		out.Action = "rename"
	}
	out.Path, out.PathB64 = api.EncodePath(string(x.Path))
	out.From, out.FromB64 = api.EncodePath(string(x.From))
	out.To, out.ToB64 = api.EncodePath(string(x.To))
	if x.Entry.Kind == entry.File {
		t := x.Entry.ModTime.Time()
		out.MTime = &t
		out.Content = x.Entry.Hash.String()
		out.Purged = x.Purged
	}
	return out
}

// actionConflict labels a version that lost a conflict and exists only in history.
const actionConflict = "conflict"
