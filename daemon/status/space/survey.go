package space

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// sizes sums up files, in bytes.
type sizes struct {
	all   int64
	small int64 // the part that is too small for reflinks
}

func (s *sizes) add(size int64) {
	s.all += size
	if size < workspace.MinReflink {
		s.small += size
	}
}

// A survey measures a local directory, and the cluster's folder that the directory is about to be synced with. It reads
// no file content, so it assumes that files with the same path are the same file.
type survey struct {
	dir   vfs.FS
	only  *ignore.Only
	rules ignore.Set

	local    sizes // in the directory
	backup   sizes // at the folder's head, whether selected or not
	common   sizes // in both
	download int64
	older    int64   // the folder's other versions, before deduplication of their chunks
	sample   id.Path // a file in the directory, if there is one
}

// current returns the size of the folder once the directory is part of it.
func (s *survey) current() sizes {
	return sizes{
		all:   s.backup.all + max(0, s.local.all-s.common.all),
		small: s.backup.small + max(0, s.local.small-s.common.small),
	}
}

// scan counts the files in the directory.
func (s *survey) scan(ctx context.Context) error {
	local, err := watcher.ReadLocalRules(s.dir)
	if err != nil {
		return err
	}
	s.only = s.only.Ignoring(local)
	s.rules.SetOnly(s.only)
	return s.walk(ctx, "")
}

// walk counts the files below dir that would sync. It ignores errors from reading the directory, because files that
// cannot be read would not sync either.
func (s *survey) walk(ctx context.Context, dir id.Path) error {
	names, _ := s.dir.ReadDir(dir)
	s.rules.Put(dir, watcher.ReadRules(s.dir, dir))
	defer s.rules.Put(dir, nil)
	rules := s.rules.In(dir)
	for _, name := range names {
		path := dir.Join(name)
		st, _ := s.dir.Lstat(path)
		switch {
		case name == id.ReservedName, rules.Match(path, st.Kind == vfs.Dir).Ignored():
		case st.Kind == vfs.Dir:
			if err := s.walk(ctx, path); err != nil {
				return err
			}
		case st.Kind == vfs.File && st.Size > 0:
			s.local.add(st.Size)
			s.sample = path
		}
	}
	return ctx.Err()
}

// compare counts the files and versions of the folder. Call it after scan.
func (s *survey) compare(ctx context.Context, folder history, head id.Revision) error {
	seen := map[contentKey]bool{}
	err := folder.Tree("", head, func(x meta.Version) error {
		if x.Entry.Kind != entry.File {
			return nil
		}
		seen[keyOf(x.Entry.Content)] = true
		s.backup.add(x.Entry.Size)
		if s.only.Includes(x.Path, false) {
			here := s.sizeHere(x.Path)
			s.common.add(here)
			s.download += max(0, x.Entry.Size-here)
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	return folder.EachContent(func(c meta.Content) error {
		if key := keyOf(c.Content); !seen[key] {
			seen[key] = true
			s.older += c.Size
		}
		return ctx.Err()
	})
}

// sizeHere returns the size of the file at p in the directory, or 0.
func (s *survey) sizeHere(p id.Path) int64 {
	if s.local.all == 0 {
		return 0
	}
	st, err := s.dir.Lstat(p)
	if err != nil || st.Kind != vfs.File {
		return 0
	}
	return st.Size
}
