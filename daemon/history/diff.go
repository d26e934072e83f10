package history

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/history/saves"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// show emits a commit followed by its changes within the target path.
func (s *reader) show(ctx context.Context, r api.ShowRequest, emit func(api.ShowItem) error) error {
	f, _, p, err := s.source.resolve(r.Target)
	if err != nil {
		return err
	}
	v, err := s.views.For(r.Rev, f.ID)
	if err != nil {
		return err
	}
	defer v.Close()
	c, err := s.resolver.Resolve(v, f, "", r.Rev) // resolve for the whole folder: no other commit can substitute
	if err != nil {
		return err
	}
	folder := v.In(f.ID)
	if err := revisions.CheckKnown(folder, f, p); err != nil {
		return err
	}
	tags, err := folder.Tags()
	if err != nil {
		return err
	}
	head := api.ShowCommit{Folder: f.Name, LogCommit: *s.logCommit(v, c.Commit), Tags: []string{}, Notice: c.Notice}
	for _, t := range tags {
		if t.Revision == c.Revision {
			head.Tags = append(head.Tags, t.Name)
		}
	}
	finder := saves.NewFinder(v, f.ID, folder.Entries())
	save := finder.ListedAs(c.Revision, p)
	if err := finder.Err(); err != nil {
		return err
	}
	if save != nil { // As in the log, since the last step alone may only delete a backup.
		old, saved, err := versionsOf(folder, save)
		if err != nil {
			return err
		}
		head.Changes = 1
		var counter revisions.Counter
		counter.Add(old, saved)
		head.Tally = new(counter.Tally())
		if err := emit(api.ShowItem{Commit: &head}); err != nil {
			return err
		}
		change := pathChange(v, f.ID, f.ID, old, saved, "")
		return emit(api.ShowItem{Change: &change})
	}
	counter, err := revisions.CountRevision(folder, p, c.Revision)
	if err != nil {
		return err
	}
	head.Tally = new(counter.Tally())
	if err := emit(api.ShowItem{Commit: &head}); err != nil {
		return err
	}
	remaining := r.Limit
	err = folder.Log(p, c.Revision, c.Revision, command.MaxChanges, func(before, after meta.Version) error {
		x := pathChange(v, f.ID, f.ID, before, after, after.From)
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := emit(api.ShowItem{Change: &x}); err != nil {
			return err
		}
		remaining--
		if remaining == 0 {
			return errStop
		}
		return nil
	})
	return ignoreStop(err)
}

// sampleChanges returns up to n changes of revision r, at a cost that does not depend on its size.
func sampleChanges(v *meta.View, f id.Folder, r id.Revision, n int) (sample []api.PathChange, err error) {
	if n == 0 {
		return nil, nil
	}
	err = v.In(f).Log("", r, r, api.MaxLogSample, func(before, after meta.Version) error {
		if sample = append(sample, pathChange(v, f, f, before, after, after.From)); len(sample) == n {
			return errStop
		}
		return nil
	})
	return sample, ignoreStop(err)
}

// pathChange describes the difference between old and cur. from is the source of a copy, if any.
func pathChange(v *meta.View, oldFolder, newFolder id.Folder, old, cur meta.Version, from id.Path) api.PathChange {
	lost := cur.Lost.Kind != entry.Absent
	if lost {
		cur.Entry = cur.Lost
	}
	moved := old.Path != cur.Path && old.Entry.Kind != entry.Absent && cur.Entry.Kind != entry.Absent
	out := api.PathChange{Old: pathState(v, oldFolder, old), New: pathState(v, newFolder, cur)}
	if moved {
		from = old.Path
		out.Action = "rename"
		out.Edited = !old.Entry.SameContent(cur.Entry)
	} else {
		out.Action = revisions.Action(old.Entry, cur.Entry, "")
	}
	if lost {
		out.Action = hiddenAction(cur)
	}
	p := cur.Path
	if cur.Entry.Kind == entry.Absent {
		p = old.Path
	}
	out.Path, out.PathB64 = api.EncodePath(string(p))
	out.From, out.FromB64 = api.EncodePath(string(from))
	return out
}

func pathState(v *meta.View, f id.Folder, x meta.Version) *api.PathState {
	e := x.Entry
	if e.Kind == entry.Absent {
		return nil
	}
	out := &api.PathState{
		ID: idText(x.ID), Kind: e.Kind.String(), Size: e.Size, Mode: fmt.Sprintf("%04o", e.Mode),
		Revision: revisions.PublicNumber(v.In(f), x.Revision),
	}
	out.Provisional = v.IsProvisional(x)
	out.User = e.User
	out.Group = e.Group
	out.Xattrs = []byte(e.Xattrs)
	if e.Kind == entry.File || !e.ModTime.IsZero() {
		out.MTime = new(e.ModTime.Time())
	}
	switch e.Kind {
	case entry.File:
		out.Content = e.Hash.String()
		out.Purged = x.Purged
	case entry.Symlink:
		out.Target, out.TargetB64 = api.EncodePath(e.Target)
	}
	return out
}

// idText returns the ID by which clients name an entry. The root has none.
func idText(i entry.ID) string {
	if i == entry.Root {
		return ""
	}
	return i.String()
}

// diffSide is one side of a diff. Revision 0 is the empty folder.
type diffSide struct {
	folder meta.Folder
	path   id.Path
	rev    id.Revision
	// notice explains why a different revision was substituted, if one was.
	notice string
}

// diff emits a header followed by the differences between two paths at two revisions. Renames
// are detected only if both sides name the same path. A time before a folder's first revision
// means the empty folder.
func (s *reader) diff(ctx context.Context, r api.DiffRequest, emit func(api.DiffItem) error) error {
	oldFolder, _, _, err := s.source.resolve(r.Old)
	if err != nil {
		return err
	}
	newFolder, _, _, err := s.source.resolve(r.New)
	if err != nil {
		return err
	}
	var upTo api.Rev
	if n := max(r.OldRev.Number, r.NewRev.Number); api.IsQueued(n) {
		upTo = api.Rev{Kind: api.RevNumber, Number: n}
	}
	v, err := s.views.For(upTo, oldFolder.ID, newFolder.ID)
	if err != nil {
		return err
	}
	defer v.Close()
	var info api.DiffInfo
	old, err := s.resolveSide(v, r.Old, r.OldRev, nil)
	if err != nil {
		return err
	}
	cur, err := s.resolveSide(v, r.New, r.NewRev, &info)
	if err != nil {
		return err
	}
	info.Folder = old.folder.Name
	oldView := v.In(old.folder.ID)
	info.OldRevision = revisions.PublicNumber(oldView, old.rev)
	info.NewFolder = cur.folder.Name
	newView := v.In(cur.folder.ID)
	info.NewRevision = revisions.PublicNumber(newView, cur.rev)
	info.Notices = slices.DeleteFunc([]string{old.notice, cur.notice}, func(s string) bool { return s == "" })
	info.OldPath, info.OldPathB64 = api.EncodePath(string(old.path))
	info.NewPath, info.NewPathB64 = api.EncodePath(string(cur.path))
	oldKind, err := old.kind(oldView)
	if err != nil {
		return err
	}
	newKind, err := cur.kind(newView)
	if err != nil {
		return err
	}
	same := old.folder.ID == cur.folder.ID && old.path == cur.path
	created := same && newKind != entry.Absent
	if oldKind == entry.Absent && !created {
		return s.resolver.NotExistError(v, old.folder, old.path, old.rev)
	}
	if newKind == entry.Absent && !same {
		return s.resolver.NotExistError(v, cur.folder, cur.path, cur.rev)
	}
	info.File = oldKind != entry.Dir && newKind != entry.Dir
	if err := emit(api.DiffItem{Info: &info}); err != nil {
		return err
	}
	movedDirs := map[id.Path]id.Path{} // old paths by new path
	report := func(old, cur meta.Version, from id.Path) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		x := pathChange(v, oldFolder.ID, newFolder.ID, old, cur, from)
		if x.Action == "rename" {
			parent, ok := movedDirs[cur.Path.Dir()]
			x.MovedWithParent = ok && old.Path == parent.Join(cur.Path.Base()) && old.Entry.Equivalent(cur.Entry)
			if cur.Entry.Kind == entry.Dir {
				movedDirs[cur.Path] = old.Path
			}
		}
		return emit(api.DiffItem{Change: &x})
	}
	if !same {
		return diffByName(v, old, cur, report)
	}
	then, now := min(old.rev, cur.rev), max(old.rev, cur.rev)
	return oldView.Diff(old.path, then, now, func(x, y meta.Version) error {
		if old.rev > cur.rev {
			x, y = y, x
		}
		return report(x, y, "")
	})
}

func (s *reader) resolveSide(v *meta.View, t api.Target, r api.Rev, info *api.DiffInfo) (diffSide, error) {
	f, e, p, err := s.source.resolve(t)
	if err != nil {
		return diffSide{}, err
	}
	c, err := s.resolveOrEmpty(v, f, p, r)
	if err != nil {
		return diffSide{}, err
	}
	if e != nil && info != nil && len(v.In(f.ID).Queued()) == 0 {
		in, err := e.Inspect().Info()
		if err != nil {
			return diffSide{}, err
		}
		info.LocalChanges = in.LocalChanges
	}
	return diffSide{f, cmp.Or(c.Path, p), c.Revision, c.Notice}, nil
}

// resolveOrEmpty is like resolve, but returns revision 0 if r refers to a point
// before the folder's first commit.
func (s *reader) resolveOrEmpty(v *meta.View, f meta.Folder, p id.Path, r api.Rev) (revisions.Resolved, error) {
	folder := v.In(f.ID)
	switch {
	case r.Kind == api.RevTime:
		rev, err := folder.Times().NewestSaved(r.Time)
		if err != nil {
			return revisions.Resolved{}, err
		}
		if rev == 0 {
			const text = "%q is before the first revision of folder %q; comparing with an empty folder"
			return revisions.Resolved{Notice: fmt.Sprintf(text, r.Text, f.Name)}, nil
		}
	case r.Kind == api.RevHead && r.Back == 0:
		head, err := folder.Head()
		return revisions.Resolved{Commit: head}, err
	}
	return s.resolver.Resolve(v, f, p, r)
}

func (x diffSide) kind(folder *meta.FolderView) (entry.Kind, error) {
	if x.path == "" {
		return entry.Dir, nil
	}
	y, _, err := folder.At(x.path, x.rev)
	return y.Entry.Kind, err
}

// diffByName compares two different paths or folders entry by entry, without detecting renames.
func diffByName(v *meta.View, old, cur diffSide, fn func(old, cur meta.Version, from id.Path) error) error {
	oldView := v.In(old.folder.ID)
	newView := v.In(cur.folder.ID)
	err := oldView.Tree(old.path, old.rev, func(x meta.Version) error {
		p := x.Path.Rebase(old.path, cur.path)
		y := meta.Version{}
		if p != "" {
			var err error
			if y, _, err = newView.At(p, cur.rev); err != nil {
				return err
			}
		}
		if y.Entry.Equivalent(x.Entry) {
			return nil
		}
		if y.Entry.Kind == entry.Absent {
			return fn(x, meta.Version{Path: x.Path}, "")
		}
		var from id.Path
		if x.Path != y.Path {
			// Report the other name, but not as a rename.
			from = x.Path
			x.Path = y.Path
		}
		return fn(x, y, from)
	})
	if err != nil {
		return err
	}
	return newView.Tree(cur.path, cur.rev, func(y meta.Version) error {
		if p := y.Path.Rebase(cur.path, old.path); p != "" {
			x, _, err := oldView.At(p, old.rev)
			if err != nil {
				return err
			}
			if x.Entry.Kind != entry.Absent {
				return nil // reported above
			}
		}
		return fn(meta.Version{Path: y.Path}, y, "")
	})
}
