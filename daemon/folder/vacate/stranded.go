package vacate

import (
	"context"
	"errors"
	"io"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

const (
	// maxExamined limits the paths that FindStranded examines in excluded directories that have never synced.
	// Elsewhere it has no limit, because a file that it missed could be unsent work.
	maxExamined = 10_000
	// maxCompared limits the bytes that it reads to recognize copies whose time has changed.
	maxCompared = 16 << 20
)

// errStop ends a walk through a path's versions.
var errStop = errors.New("stop")

// Stranded describes the files on disk that would sync if the "only" setting included them.
type Stranded struct {
	// Files is a lower bound unless Unsent is true, because the search for other files is limited.
	Files int
	// Path is the topmost excluded path at or above the first of them.
	Path id.Path
	// Unsent is true if the files are work that the other machines lack: they are in a place that the
	// folder has or had, and are not in its history. If there are any such files, only they are described.
	// The others are leftover copies, or are in places that were never synced.
	Unsent bool
}

// search walks the parts of the disk in which something may be excluded.
type search struct {
	ws              *workspace.Workspace
	fs              vfs.FS
	folder          *meta.FolderView
	paths           *meta.Paths
	only, unignored *ignore.Only
	rules           ignore.Set
	examined        int
	compared        int64
	unsent, others  Stranded
	// synced caches wasSynced, which is asked about the same place for each file in it.
	synced map[id.Path]bool
}

// FindStranded searches the places that only, which must not be nil, excludes. unignored is as in
// Options. It skips what it cannot read on disk.
func FindStranded(ctx context.Context, ws *workspace.Workspace, only, unignored *ignore.Only) (Stranded, error) {
	f, err := ws.Open()
	if err != nil {
		return Stranded{}, err
	}
	defer f.Close()
	view := ws.Machine.View()
	defer view.Close()
	folder := view.In(ws.ID)
	paths, err := folder.Paths()
	if err != nil {
		return Stranded{}, err
	}
	defer paths.Close() // At has reported any error.
	s := search{
		ws: ws, fs: f, folder: folder, paths: paths, only: only, unignored: unignored,
		unsent: Stranded{Unsent: true}, synced: map[id.Path]bool{},
	}
	// Breadth first, so that one large directory tree does not hide the others.
	queue := []id.Path{""}
	for len(queue) > 0 {
		if err := ctx.Err(); err != nil {
			return Stranded{}, err
		}
		subdirs, err := s.visit(queue[0])
		if err != nil {
			return Stranded{}, err
		}
		queue = append(queue[1:], subdirs...)
	}
	if s.unsent.Files > 0 {
		return s.unsent, nil
	}
	return s.others, nil
}

// visit counts the stranded files in dir, and returns the subdirectories to search.
func (s *search) visit(dir id.Path) (subdirs []id.Path, err error) {
	isLimited, err := s.hasNeverSynced(dir)
	if err != nil {
		return nil, err
	}
	if isLimited && s.examined >= maxExamined {
		return nil, nil
	}
	names, err := s.fs.ReadDir(dir)
	if err != nil {
		return nil, nil
	}
	s.rules.Put(dir, watcher.ReadRules(s.fs, dir))
	rules := s.rules.In(dir)
	if isLimited {
		names = names[:min(len(names), maxExamined-s.examined)]
		s.examined += len(names)
	}
	for _, name := range names {
		p := dir.Join(name)
		if name == ignore.Name || id.IsReserved(string(p)) || s.only.IncludesAllOf(p) {
			continue
		}
		st, err := s.fs.Lstat(p)
		if err != nil {
			continue
		}
		isDir := st.Kind == vfs.Dir
		canSync := st.Kind == vfs.File || st.Kind == vfs.Symlink
		switch {
		case rules.Match(p, isDir).Ignored() || !s.unignored.Includes(p, isDir):
		case isDir:
			subdirs = append(subdirs, p)
		case canSync && !s.only.Includes(p, false):
			if err := s.count(p, st); err != nil {
				return nil, err
			}
		}
	}
	return subdirs, nil
}

// hasNeverSynced reports whether dir is in an excluded place that the folder has never had.
func (s *search) hasNeverSynced(dir id.Path) (bool, error) {
	if s.only.Includes(dir, true) {
		return false, nil
	}
	wasSynced, err := s.wasSynced(s.placeOf(dir))
	return !wasSynced, err
}

// placeOf returns the topmost excluded path at or above the excluded path p.
func (s *search) placeOf(p id.Path) id.Path {
	for !s.only.Includes(p.Dir(), true) {
		p = p.Dir()
	}
	return p
}

func (s *search) wasSynced(p id.Path) (bool, error) {
	if was, isKnown := s.synced[p]; isKnown {
		return was, nil
	}
	was, err := s.anyVersion(p, func(entry.Entry) bool { return true })
	s.synced[p] = was
	return was, err
}

func (s *search) count(p id.Path, st vfs.Stat) error {
	place := s.placeOf(p)
	unsent, err := s.isUnsent(place, p, st)
	if err != nil {
		return err
	}
	group := &s.others
	if unsent {
		group = &s.unsent
	}
	if group.Files == 0 {
		group.Path = place
	}
	group.Files++
	return nil
}

// isUnsent decides Stranded.Unsent for the file p in the excluded place.
func (s *search) isUnsent(place, p id.Path, st vfs.Stat) (bool, error) {
	wasSynced, err := s.wasSynced(place)
	if err != nil || !wasSynced {
		return false, err
	}
	isCopy, err := s.isCopy(p, st)
	return !isCopy, err
}

// isCopy reports whether the file or symlink p is known to equal one of its versions in history.
func (s *search) isCopy(p id.Path, st vfs.Stat) (bool, error) {
	if st.Kind == vfs.Symlink {
		target, err := s.fs.Readlink(p)
		if err != nil {
			return false, nil
		}
		return s.anyVersion(p, func(e entry.Entry) bool { return e.Kind == entry.Symlink && e.Target == target })
	}
	precision := s.ws.Capabilities().Precision
	sameSize := map[id.Digest]bool{}
	sameTime, err := s.anyVersion(p, func(e entry.Entry) bool {
		if e.Kind != entry.File || e.Size != st.Size {
			return false
		}
		sameSize[e.Hash] = true
		return st.MTime.Time().Sub(e.ModTime.Time()).Abs() <= precision
	})
	if err != nil || sameTime {
		return sameTime, err
	}
	if len(sameSize) == 0 || s.compared+st.Size > maxCompared {
		return false, nil
	}
	s.compared += st.Size
	h, err := s.ws.OpenFile(p)
	if err != nil {
		return false, nil
	}
	defer h.Close()
	content, err := io.ReadAll(io.NewSectionReader(h, 0, st.Size))
	return err == nil && sameSize[id.Sum(content)], nil
}

// anyVersion reports whether matches accepts one of the retained versions of p.
func (s *search) anyVersion(p id.Path, matches func(entry.Entry) bool) (bool, error) {
	// Most files are copies of the newest version, which is much quicker to look up than the history.
	newest, found, err := s.paths.At(p, ^id.Revision(0))
	if err != nil {
		return false, err
	}
	if found && matches(newest.Entry) {
		return true, nil
	}
	err = s.folder.History(p, func(v meta.Version) error {
		if matches(v.Entry) {
			return errStop
		}
		return nil
	})
	if errors.Is(err, errStop) {
		return true, nil
	}
	return false, err
}

// IsIgnored reports whether a built-in rule or an ignore file on disk matches p. Unlike the watcher, it
// reads the ignore files of excluded directories.
func IsIgnored(f vfs.FS, p id.Path, isDir bool) bool {
	var rules ignore.Set
	for dir := p; dir != ""; {
		dir = dir.Dir()
		rules.Put(dir, watcher.ReadRules(f, dir))
	}
	return rules.Match(p, isDir).Ignored()
}
