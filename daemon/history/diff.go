package history

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Show emits a commit followed by its changes within the target path.
func (s *Service) Show(ctx context.Context, r control.ShowRequest, emit func(control.ShowItem) error) error {
	f, _, p, err := s.folders.Resolve(r.Target)
	if err != nil {
		return err
	}
	v := s.machine.View()
	defer v.Close()
	c, err := s.revision(v, f, "", r.Rev) // resolve for the whole folder: no other commit can substitute
	if err != nil {
		return err
	}
	if err := known(v, f, p); err != nil {
		return err
	}
	tags, err := v.Tags(f.ID)
	if err != nil {
		return err
	}
	head := control.ShowCommit{Folder: f.Name, LogCommit: *s.logCommit(c.Commit), Tags: []string{}, Notice: c.notice}
	for _, t := range tags {
		if t.Revision == c.Revision {
			head.Tags = append(head.Tags, t.Name)
		}
	}
	if err := emit(control.ShowItem{Commit: &head}); err != nil {
		return err
	}
	left := r.Limit
	err = commitChanges(v, f.ID, p, c.Revision, func(x control.PathChange) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := emit(control.ShowItem{Change: &x}); err != nil {
			return err
		}
		if x.Carried {
			return nil // does not count toward the limit
		}
		if left--; left == 0 {
			return errStop
		}
		return nil
	})
	return enough(err)
}

// commitChanges calls fn for each change that revision r made within p.
func commitChanges(v *meta.View, f id.Folder, p id.Path, r id.Revision, fn func(control.PathChange) error) error {
	c := carrier{dirs: map[id.Path]id.Path{}}
	return v.Versions(f, p, r, r, func(x meta.Version) error {
		var from id.Path
		if x.To != "" {
			to, _, err := v.At(f, x.To, r)
			if err != nil {
				return err
			}
			if to.Revision == r && to.From == x.Path && to.Entry.Kind != meta.Absent {
				if x.To.Within(p) {
					return nil // reported at its new path
				}
				x = to
			}
		}
		was := x.Path
		if x.From != "" && x.Entry.Kind != meta.Absent {
			left, _, err := v.At(f, x.From, r)
			if err != nil {
				return err
			}
			from = x.From
			if left.Entry.Kind == meta.Absent || left.Revision == r {
				was = x.From // the source was vacated, so this is a rename and not a copy
			}
		}
		old, err := before(v, f, was, r)
		if err != nil {
			return err
		}
		old.Path = was
		return fn(c.change(old, x, from))
	})
}

// change describes the difference between old and cur. from is the source of a copy, if any.
func (c carrier) change(old, is meta.Version, from id.Path) control.PathChange {
	lost := is.Lost.Kind != meta.Absent
	if lost {
		is.Entry = is.Lost
	}
	moved := old.Path != is.Path && old.Entry.Kind != meta.Absent && is.Entry.Kind != meta.Absent
	out := control.PathChange{Old: pathState(old), New: pathState(is)}
	if moved {
		from = old.Path
		same := old.Entry == is.Entry
		out.Action, out.Edited = "rename", !old.Entry.SameContent(is.Entry)
		out.Carried = c.along(is.Path, from, is.Entry.Kind == meta.Dir, same)
	} else {
		out.Action = action(old.Entry, is.Entry, "")
	}
	if lost {
		out.Action = actionConflict
	}
	p := is.Path
	if is.Entry.Kind == meta.Absent {
		p = old.Path
	}
	out.Path, out.PathB64 = control.EncodePath(string(p))
	out.From, out.FromB64 = control.EncodePath(string(from))
	return out
}

func pathState(x meta.Version) *control.PathState {
	e := x.Entry
	if e.Kind == meta.Absent {
		return nil
	}
	out := &control.PathState{Kind: e.Kind.String(), Size: e.Size, Mode: fmt.Sprintf("%04o", e.Mode), Revision: uint64(x.Revision)}
	switch e.Kind {
	case meta.File:
		t := time.Unix(0, e.MTime)
		out.MTime, out.Content = &t, e.Content.String()
	case meta.Symlink:
		out.Target, out.TargetB64 = control.EncodePath(e.Target)
	}
	return out
}

// diffSide is one side of a diff. Revision 0 is the empty folder.
type side struct {
	f meta.Folder
	p id.Path
	r id.Revision
	// notice explains why a different revision was substituted, if one was.
	notice string
}

// Diff emits a header followed by the differences between two paths at two revisions. Renames
// are detected only if both sides name the same path. A time before a folder's first revision
// means the empty folder.
func (s *Service) Diff(ctx context.Context, r control.DiffRequest, emit func(control.DiffItem) error) error {
	v := s.machine.View()
	defer v.Close()
	var info control.DiffInfo
	old, err := s.side(v, r.Old, r.OldRev, nil)
	if err != nil {
		return err
	}
	is, err := s.side(v, r.New, r.NewRev, &info)
	if err != nil {
		return err
	}
	info.Folder, info.OldRevision, info.NewFolder, info.NewRevision = old.f.Name, uint64(old.r), is.f.Name, uint64(is.r)
	info.Notices = slices.DeleteFunc([]string{old.notice, is.notice}, func(s string) bool { return s == "" })
	info.OldPath, info.OldPathB64 = control.EncodePath(string(old.p))
	info.NewPath, info.NewPathB64 = control.EncodePath(string(is.p))
	a, err := old.kind(v)
	if err != nil {
		return err
	}
	b, err := is.kind(v)
	if err != nil {
		return err
	}
	same := old.f.ID == is.f.ID && old.p == is.p
	if a == meta.Absent && (!same || b == meta.Absent) {
		return s.absent(v, old.f, old.p, old.r)
	}
	if b == meta.Absent && !same {
		return s.absent(v, is.f, is.p, is.r)
	}
	info.File = a != meta.Dir && b != meta.Dir
	if err := emit(control.DiffItem{Info: &info}); err != nil {
		return err
	}
	c := carrier{dirs: map[id.Path]id.Path{}}
	one := func(old, is meta.Version, from id.Path) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		x := c.change(old, is, from)
		return emit(control.DiffItem{Change: &x})
	}
	if !same {
		return cross(v, old, is, one)
	}
	then, now := min(old.r, is.r), max(old.r, is.r)
	return v.Diff(old.f.ID, old.p, then, now, func(x, y meta.Version) error {
		if old.r > is.r {
			x, y = y, x
		}
		return one(x, y, "")
	})
}

func (s *Service) side(v *meta.View, t control.Target, r control.Rev, info *control.DiffInfo) (side, error) {
	f, e, p, err := s.folders.Resolve(t)
	if err != nil {
		return side{}, err
	}
	c, err := s.revision(v, f, p, r)
	if err != nil {
		return side{}, err
	}
	if e != nil && info != nil {
		in, err := e.Info()
		if err != nil {
			return side{}, err
		}
		info.LocalChanges = in.LocalChanges
	}
	return side{f, p, c.Revision, c.notice}, nil
}

func (x side) kind(v *meta.View) (meta.Kind, error) {
	if x.p == "" {
		return meta.Dir, nil
	}
	y, _, err := v.At(x.f.ID, x.p, x.r)
	return y.Entry.Kind, err
}

// diffByName compares two different paths or folders entry by entry, without detecting renames.
func cross(v *meta.View, old, is side, fn func(old, is meta.Version, from id.Path) error) error {
	err := v.Tree(old.f.ID, old.p, old.r, func(x meta.Version) error {
		p := x.Path.Rebase(old.p, is.p)
		y := meta.Version{}
		if p != "" {
			var err error
			if y, _, err = v.At(is.f.ID, p, is.r); err != nil {
				return err
			}
		}
		if y.Entry == x.Entry {
			return nil
		}
		if y.Entry.Kind == meta.Absent {
			return fn(x, meta.Version{Path: x.Path}, "")
		}
		var from id.Path
		if x.Path != y.Path {
			from, x.Path = x.Path, y.Path // report the other name, but not as a rename
		}
		return fn(x, y, from)
	})
	if err != nil {
		return err
	}
	return v.Tree(is.f.ID, is.p, is.r, func(y meta.Version) error {
		if p := y.Path.Rebase(is.p, old.p); p != "" {
			if x, _, err := v.At(old.f.ID, p, old.r); err != nil || x.Entry.Kind != meta.Absent {
				return err
			}
		}
		return fn(meta.Version{Path: y.Path}, y, "")
	})
}
