package vacate

import (
	"context"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// maxExamined limits the paths that FindStranded examines.
const maxExamined = 10_000

// Stranded describes the files on disk that would sync if the "only" setting included them.
type Stranded struct {
	// Files is a lower bound, because the search is limited.
	Files int
	// Path is the topmost excluded path at or above the first of them.
	Path id.Path
}

// search walks the parts of the disk in which something may be excluded.
type search struct {
	fs              vfs.FS
	only, unignored *ignore.Only
	rules           ignore.Set
	examined        int
	found           Stranded
}

// FindStranded searches the places that only, which must not be nil, excludes. unignored is as in
// Options. It skips what it cannot read.
func FindStranded(ctx context.Context, f vfs.FS, only, unignored *ignore.Only) Stranded {
	s := search{fs: f, only: only, unignored: unignored}
	// Breadth first, so that one large directory tree does not hide the others.
	queue := []id.Path{""}
	for len(queue) > 0 && s.examined < maxExamined && ctx.Err() == nil {
		queue = append(queue[1:], s.visit(queue[0])...)
	}
	return s.found
}

// visit counts the stranded files in dir, and returns the subdirectories to search.
func (s *search) visit(dir id.Path) (subdirs []id.Path) {
	names, err := s.fs.ReadDir(dir)
	if err != nil {
		return nil
	}
	s.rules.Put(dir, watcher.ReadRules(s.fs, dir))
	rules := s.rules.In(dir)
	for _, name := range names {
		p := dir.Join(name)
		if name == ignore.Name || id.IsReserved(string(p)) || s.only.IncludesAllOf(p) {
			continue
		}
		s.examined++
		if s.examined > maxExamined {
			break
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
			s.count(p)
		}
	}
	return subdirs
}

func (s *search) count(p id.Path) {
	s.found.Files++
	if s.found.Files > 1 {
		return
	}
	for !s.only.Includes(p.Dir(), true) {
		p = p.Dir()
	}
	s.found.Path = p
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
