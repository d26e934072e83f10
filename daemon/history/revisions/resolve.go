package revisions

import (
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Resolved is the result of resolving a revision argument.
type Resolved struct {
	meta.Commit
	// Path is where to read. It is the requested path, unless the save ended up at another one.
	Path id.Path
	// Notice is a message for the user if the result is not exactly what was requested.
	Notice string
}

// Resolver finds the revisions that users name, and explains what is not there. It has no state.
type Resolver struct {
	// NodeName returns the name of a revision's author.
	NodeName func(id.Node) string
}

// Resolve returns the commit to read for path p at r, substituting a retained revision for a
// pruned one where possible. An empty p means the whole folder.
func (s Resolver) Resolve(v *meta.View, f meta.Folder, p id.Path, r api.Rev) (Resolved, error) {
	commit, err := s.Lookup(v, f, r)
	c := Resolved{Commit: commit, Path: p}
	switch {
	case err != nil:
	case r.Kind == api.RevTime:
		if err = c.includeLateSaves(v, f.ID, r.Time); err == nil && c.Revision == 0 {
			err = reason.Errorf(reason.NotInHistory(), "%s@%s: %s is before the folder's first revision",
				f.Name, r.Text, r.Time.Format(time.DateTime)).
				WithActions(action.ShowLog(f.Name))
		}
	case r.Kind == api.RevNumber && api.IsQueued(r.Number):
		err = c.followSave(v)
	}
	if err != nil {
		return c, err
	}
	folder := v.In(f.ID)
	retained, _, _, err := folder.Retained(c.Revision)
	if err != nil {
		return c, err
	}
	if retained {
		return c, nil
	}
	other, notice, err := substitute(folder, f, c.Path, r, c.Revision)
	if err != nil {
		return Resolved{}, err
	}
	c.Notice = JoinNotices(c.Notice, notice)
	c.Commit, _, err = folder.Commit(other)
	return c, err
}

// JoinNotices joins two notices, either of which may be empty.
func JoinNotices(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}

// Lookup returns the commit that r refers to, even if it was pruned. For a time, that is the
// last commit by then, and is zero if there is none.
func (s Resolver) Lookup(v *meta.View, f meta.Folder, r api.Rev) (meta.Commit, error) {
	folder := v.In(f.ID)
	head, err := folder.Head()
	if err != nil {
		return head, err
	}
	var want id.Revision
	switch r.Kind {
	case api.RevNumber:
		n := id.Revision(r.Number)
		if api.IsQueued(r.Number) {
			if want, err = LookupSave(folder, f, r.Number); err != nil {
				return head, err
			}
		} else if CommittedUpTo(folder, n) == n {
			want = n
		}
	case api.RevHead:
		if r.Back >= uint64(head.Revision) && r.Back > 0 {
			return head, fmt.Errorf("folder %q has only %d revisions", f.Name, head.Revision)
		}
		want = head.Revision - id.Revision(r.Back)
	case api.RevTime:
		var later []id.Revision
		if want, later, err = folder.Times().RevisionAt(r.Time); err != nil {
			return head, err
		}
		if later, err = filterRetained(folder, later); err != nil {
			return head, err
		}
		if len(later) > 0 {
			return head, s.ambiguousTimeError(v, f, r, want, later)
		}
	case api.RevTag:
		t, ok, err := folder.Tag(r.Text)
		if err != nil {
			return head, err
		}
		if !ok {
			unknown := reason.NotInHistory().WithHint(`a revision is a number, head, head~N, a tag, or a time such as "2h ago"`)
			return head, reason.Errorf(unknown, "folder %q has no tag %q", f.Name, r.Text).WithActions(action.ShowTags(f.Name))
		}
		want = t.Revision
	default:
		return head, api.Usagef("revision %q: unknown kind %q", r.Text, string(r.Kind))
	}
	c, ok, err := folder.Commit(want)
	if err == nil && !ok && r.Kind != api.RevTime {
		err = reason.Errorf(reason.NotInHistory(), "folder %q has no revision %s; the latest is %s",
			f.Name, r.Text, Label(folder, head.Revision)).
			WithActions(action.ShowLog(f.Name))
	}
	return c, err
}

// maxCandidates limits the revisions listed for an ambiguous time.
const maxCandidates = 20

// ambiguousTimeError lists the revisions that a time could mean when timestamps are out of
// order. want is the newest revision with a timestamp up to that time, and later holds older
// revisions with timestamps after it.
func (s Resolver) ambiguousTimeError(
	v *meta.View, f meta.Folder, r api.Rev, want id.Revision, later []id.Revision,
) error {
	type candidate struct {
		r      id.Revision
		reason string
	}
	list := []candidate{{want, "latest revision with a timestamp up to that time"}}
	for i := len(later) - 1; i >= 0; i-- {
		list = append(list, candidate{later[i], "older revision with a later timestamp"})
	}
	if before := later[0] - 1; before > 0 && len(list) <= maxCandidates {
		list = append(list, candidate{before, "last revision before the inconsistent timestamps"})
	}
	var paths []api.BlockedPath
	for i, x := range list {
		if i == maxCandidates {
			paths = append(paths, api.BlockedPath{Path: f.Name, Reason: fmt.Sprintf("%d more, back to revision %d", len(list)-i, later[0])})
			break
		}
		folder := v.In(f.ID)
		c, _, err := folder.Commit(x.r)
		if err != nil {
			return err
		}
		paths = append(paths, api.BlockedPath{
			Path:   fmt.Sprintf("%s@%s", f.Name, Label(folder, x.r)),
			Reason: fmt.Sprintf("%s by %s, %s", c.Time.Local().Format(time.DateTime), s.NodeName(c.Node), x.reason),
		})
	}
	ambiguous := reason.Errorf(reason.AmbiguousTime(),
		"%q is ambiguous in folder %q because a wrong clock left timestamps out of order", r.Text, f.Name)
	return api.AsError(ambiguous).WithPaths(paths)
}

// NotExistError explains why p does not exist at revision r.
func (s Resolver) NotExistError(v *meta.View, f meta.Folder, p id.Path, r id.Revision) error {
	folder := v.In(f.ID)
	name, at := f.Name+":"+api.DisplayPath(p), Label(folder, r)
	x, ok, err := folder.At(p, r)
	if err != nil {
		return err
	}
	if ok {
		c, _, err := folder.Commit(x.Revision)
		if err != nil {
			return err
		}
		author := s.NodeName(c.Node)
		if x.To != "" {
			return reason.Errorf(reason.PathIsGone(),
				"%s does not exist at revision %s: it was renamed to %s:%s in revision %s by %s",
				name, at, f.Name, api.DisplayPath(x.To), Label(folder, x.Revision), author).
				WithActions(action.ShowLog(name))
		}
		notFound := fmt.Errorf("%s does not exist at revision %s: it was deleted in revision %s by %s",
			name, at, Label(folder, x.Revision), author)
		retained, err := RetainedBefore(folder, x.Revision)
		if err != nil {
			return err
		}
		old, _, err := folder.At(p, retained)
		if err != nil {
			return errors.Join(notFound, err)
		}
		if old.Entry.Kind == entry.Absent {
			return reason.Errorf(reason.PathIsGone(), "%w", notFound).
				WithActions(action.ShowLog(name))
		}
		return reason.Errorf(reason.PathWasDeleted(name+"@"+Label(folder, retained)), "%w", notFound)
	}
	var first meta.Version
	err = folder.History(p, func(x meta.Version) error { first = x; return nil })
	if err != nil {
		return err
	}
	if first.Path == "" {
		return NoHistoryError(f, p)
	}
	notFound := fmt.Errorf("%s does not exist at revision %s: it first appears in revision %s",
		name, at, Label(folder, first.Revision))
	prev, err := folder.PathAt(p, r, ^id.Revision(0))
	if err != nil {
		return err
	}
	if prev != "" {
		return reason.Errorf(reason.PathHadOtherName(fmt.Sprintf("%s:%s@%s", f.Name, api.DisplayPath(prev), at)), "%w", notFound)
	}
	return reason.Errorf(reason.NotInHistory(), "%w", notFound).
		WithActions(action.ShowLog(name))
}

// NoHistoryError reports that no revision of f has the path p.
func NoHistoryError(f meta.Folder, p id.Path) error {
	return reason.Errorf(reason.PathNeverTracked(f.Name), "folder %q has no history of %q", f.Name, string(p))
}

// LastKind returns the kind that p had when it last existed, or entry.Absent if it never did.
func LastKind(folder *meta.FolderView, p id.Path) (k entry.Kind, err error) {
	if p == "" {
		return entry.Dir, nil
	}
	err = folder.History(p, func(x meta.Version) error {
		if k = x.Entry.Kind; k != entry.Absent {
			return errStop
		}
		return nil
	})
	return k, ignoreStop(err)
}

// CheckKnown returns an error if p has no history. That is probably a typo, which an empty
// result would hide.
func CheckKnown(folder *meta.FolderView, f meta.Folder, p id.Path) error {
	if p == "" {
		return nil
	}
	err := folder.History(p, func(meta.Version) error { return errStop })
	if errors.Is(err, errStop) {
		return nil
	}
	if err != nil {
		return err
	}
	setAside, err := LastSetAside(folder, p)
	if err != nil || setAside != 0 {
		return err
	}
	return NoHistoryError(f, p)
}

// DescribeTag returns the tag t of folder f as clients see it.
func (s Resolver) DescribeTag(folder *meta.FolderView, f meta.Folder, t meta.Tag) (api.Tag, error) {
	c, _, err := folder.Commit(t.Revision)
	return api.Tag{
		Name: t.Name, Folder: f.Name, Revision: uint64(t.Revision), Time: t.Time,
		Node: s.NodeName(t.Node), RevisionTime: c.Time,
	}, err
}
