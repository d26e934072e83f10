package gitrepo

import (
	"io"
	"path"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// WorkTree is a working tree whose Git directory is in the same folder.
type WorkTree struct {
	Root id.Path
	// GitDir has its HEAD and its index. That of a submodule or a linked working tree is outside Root.
	GitDir id.Path
}

// WorkTrees finds the working trees on a disk. It remembers its answers, and is not safe for concurrent use.
// What it cannot read counts as absent, because Git could not read it either.
type WorkTrees struct {
	fs     vfs.FS
	within map[id.Path][]WorkTree
}

// NewWorkTrees returns a WorkTrees for f.
func NewWorkTrees(f vfs.FS) WorkTrees { return WorkTrees{f, map[id.Path][]WorkTree{}} }

// Around returns the working trees that contain p, outermost first. A path in a Git directory has none.
func (w WorkTrees) Around(p id.Path) []WorkTree {
	if repository, _ := Classify(p.Join("HEAD")); repository != "" {
		return nil
	}
	return w.atOrAbove(p.Dir())
}

func (w WorkTrees) atOrAbove(dir id.Path) []WorkTree {
	trees, known := w.within[dir]
	if known {
		return trees
	}
	if dir != "" {
		trees = w.atOrAbove(dir.Dir())
	}
	if gitDir := w.gitDirOf(dir); gitDir != "" {
		trees = append(slices.Clip(trees), WorkTree{Root: dir, GitDir: gitDir})
	}
	w.within[dir] = trees
	return trees
}

// gitDirOf returns the Git directory of the working tree at root, or "" if the folder has none.
func (w WorkTrees) gitDirOf(root id.Path) id.Path {
	dotGit := root.Join(".git")
	st, _ := w.fs.Lstat(dotGit)
	if st.Kind == vfs.Dir {
		return dotGit
	}
	target, isLink := strings.CutPrefix(readLine(w.fs, dotGit), "gitdir: ")
	if !isLink {
		return ""
	}
	isAbsolute := path.IsAbs(target) || strings.Contains(target, ":/")
	if !isAbsolute {
		return w.ifGitDir(path.Join(string(root), target))
	}
	// The path may be that of another machine, so the folder could begin at any of its components.
	for more := true; more; {
		_, target, more = strings.Cut(target, "/")
		if dir := w.ifGitDir(target); dir != "" {
			return dir
		}
	}
	return ""
}

// ifGitDir returns name if it is a path in the folder that has a HEAD, and otherwise "".
func (w WorkTrees) ifGitDir(name string) id.Path {
	dir, err := id.ParsePath(name)
	if err != nil {
		return ""
	}
	if st, _ := w.fs.Lstat(dir.Join("HEAD")); st.Kind != vfs.File {
		return ""
	}
	return dir
}

// HeadFiles returns the files that say which commit is checked out. Not all of them need exist.
func (t WorkTree) HeadFiles(f vfs.FS) []id.Path {
	head := t.GitDir.Join("HEAD")
	files := []id.Path{head, t.GitDir.Join("reftable").Join("tables.list")}
	branch, isOnBranch := strings.CutPrefix(readLine(f, head), "ref: ")
	if !isOnBranch {
		return files
	}
	common := readLine(f, t.GitDir.Join("commondir")) // Linked working trees share their branches.
	if ref, err := id.ParsePath(path.Join(string(t.GitDir), common, branch)); err == nil {
		files = append(files, ref)
	}
	return files
}

// IsHeadFile reports whether a change to the file p in a repository may change which commit is checked out in
// one of its working trees, including linked ones and those of submodules.
func IsHeadFile(repository, p id.Path) bool {
	name := strings.TrimPrefix(string(p), string(repository))
	if strings.Contains(name, "/refs/heads/") {
		return !strings.Contains(name, "/logs/refs/heads/")
	}
	if strings.Contains(name, "/refs/") || strings.HasSuffix(name, "/logs/HEAD") {
		return false
	}
	return p.Base() == "HEAD" || strings.HasSuffix(name, "/reftable/tables.list")
}

// readLine returns the first line of a small file, or "" if it cannot be read.
func readLine(f vfs.FS, p id.Path) string {
	if st, _ := f.Lstat(p); st.Kind != vfs.File {
		return ""
	}
	h, err := f.Open(p)
	if err != nil {
		return ""
	}
	defer h.Close()
	data, err := io.ReadAll(io.LimitReader(h, id.MaxPath))
	if err != nil {
		return ""
	}
	line, _, _ := strings.Cut(string(data), "\n")
	return strings.TrimSpace(line)
}
