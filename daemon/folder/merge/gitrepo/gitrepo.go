// Package gitrepo keeps synced Git repositories valid. It never runs git, because a synced
// configuration could execute code.
//
// [Classify] lets objects sync before the files that name them, and [HideCopies] keeps conflict
// copies out of repositories. Merging file by file is not enough, even without a conflict: one
// node's loose ref can shadow another's packed ref, or name an object that the other has pruned. The
// node that commits second therefore holds back the other's changes (guard.go), compares both sides
// with the head (sides.go), and commits what the head lacks (repair.go). A mount has nothing to hold back,
// and [MergeMounted] finds its side in history.
//
// The formats are described in gitrepository-layout(5) and gitformat-pack(5).
package gitrepo

import (
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// bareNames are Git's own names in a bare repository, where users may also keep work trees.
var bareNames = []string{"objects", "refs", "packed-refs", "logs", "info", "worktrees", "modules", "shallow"}

// Classify returns the Git directory that contains p, judging by names alone, or "" if there is none.
// Submodules belong to their parent's directory. isObject is true for a loose object or a pack.
func Classify(p id.Path) (repository id.Path, isObject bool) {
	for rest := string(p); repository == ""; {
		var ok bool
		if _, rest, ok = strings.Cut(rest, ".git/"); !ok {
			return "", false
		}
		dir, name := p[:len(p)-len(rest)-1], id.Path(rest).First()
		if dir.Base() == ".git" || slices.Contains(bareNames, name) || strings.HasSuffix(name, "HEAD") {
			repository = dir
		}
	}
	dir := p.Dir()
	hasObjectDirName := len(dir.Base()) == 2 || dir.Base() == "pack"
	return repository, dir.Dir().Base() == "objects" && hasObjectDirName
}

// isGitDir applies Git's own test for a repository.
func isGitDir(dir id.Path, kind func(id.Path) entry.Kind) bool {
	return kind(dir.Join("HEAD")) == entry.File && kind(dir.Join("objects")) == entry.Dir && kind(dir.Join("refs")) == entry.Dir
}

// IsMergeable reports whether concurrent changes to dir, which Classify has returned, can be merged, so
// that they must make no conflict copies. The refs of a repository in the reftable format cannot be saved.
func IsMergeable(dir id.Path, kind func(id.Path) entry.Kind) bool {
	return isGitDir(dir, kind) && kind(dir.Join("reftable")) == entry.Absent
}

// HideCopies sets HideCopy in the changes of a plan that are in a mergeable repository on f.
func HideCopies(f vfs.FS, plan reconcile.LocalPlan) {
	kind := func(p id.Path) entry.Kind {
		st, _ := f.Lstat(p) // After an error, the copies stay visible.
		return reconcile.KindOf(st)
	}
	valid, hide := map[id.Path]bool{}, map[entry.ID]bool{}
	for _, u := range plan.Updates {
		if dir, _ := Classify(u.Path); dir != "" {
			if _, ok := valid[dir]; !ok {
				valid[dir] = IsMergeable(dir, kind)
			}
			hide[u.New.ID] = valid[dir]
		}
	}
	for i := range plan.Changes {
		if c := &plan.Changes[i]; hide[c.ID] {
			c.HideCopy = true
		}
	}
}
