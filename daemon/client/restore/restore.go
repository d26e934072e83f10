// Package restore writes a file or tree from a folder's history to a local directory.
// The daemon streams the listing and the contents, and this package writes them with the
// calling user's permissions.
//
// A file appears under its final name only once its content is complete, verified and
// durable. Files are written in batches under temporary names, synced together and then
// renamed. All writes go through one open directory, and never follow symlinks in it.
//
// Existing entries are replaced only with Options.Force. In a synced folder they are moved
// to .lockstep/reverted instead of deleted, because they may hold uncommitted edits.
//
// A killed restore can leave temporary files, which a later restore to the same
// destination deletes. On filesystems without atomic exchange, it can also leave a path
// empty, with its previous content in .lockstep/reverted.
package restore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Options configures Run. All the functions are required. They are never called
// concurrently.
type Options struct {
	// Dest is the destination, absolute or relative to WorkDir. A single file is written
	// inside Dest if Dest is a directory or ends in a slash.
	Dest    string
	WorkDir string
	// KeepPath makes Dest stand for the folder's root, so that the source is written at its own path
	// within Dest. Symlinks on that path are not followed.
	KeepPath bool
	// Home is the absolute path of the node's home directory. Nothing is written inside it.
	Home string
	// Force allows replacing existing files and symlinks.
	Force bool
	// Privileged also restores owners and privileged extended attributes.
	Privileged bool
	// DryRun passes each entry to Planned instead of writing it.
	DryRun bool

	Now      func() time.Time
	Planned  func(PlannedEntry)
	Progress func(Progress)
	// Notice receives the daemon's remark about the chosen revision, which may be empty.
	Notice func(string)
}

// Progress describes how much of a tree has been processed. Symlinks count as files.
type Progress struct {
	Files, TotalFiles uint64
	Bytes, TotalBytes int64
}

// Run restores the tree that req selects. Failures of individual paths are recorded in the
// result. An error, such as a full disk or a canceled context, means that the restore
// stopped early; the result then describes what was done up to that point.
func Run(ctx context.Context, src api.Service, req api.TreeRequest, opts Options) (Result, error) {
	req.Lease = !opts.DryRun
	w := newRestorer(ctx, src, opts)
	err := w.finish(api.OpTree.Call(ctx, src, req, w.handleItem))
	err = errors.Join(err, w.closeArchives())
	if w.fs != nil {
		err = errors.Join(err, w.fs.Close())
	}
	return w.res, err
}

// open resolves the destination, creates any missing directories and opens the root under which
// everything is written.
func (w *restorer) open(info api.TreeInfo) error {
	w.opts.Notice(render.WithCommands(info.Notice, info.Actions))
	wd := w.opts.WorkDir
	dest := w.opts.Dest
	if !filepath.IsAbs(dest) {
		if !filepath.IsAbs(wd) {
			return api.Errorf(api.CodeUsage, "cannot resolve relative path %q: the working directory is unknown", dest)
		}
		dest = filepath.Join(wd, dest)
	}
	dest = filepath.Clean(dest)
	slash := strings.HasSuffix(w.opts.Dest, "/") || strings.HasSuffix(w.opts.Dest, string(filepath.Separator))
	st, err := os.Stat(dest)
	isDir := err == nil && st.IsDir()
	root := dest
	switch {
	case w.opts.KeepPath:
		w.to = w.source
	case info.Kind != "directory":
		w.name = filepath.Base(dest)
		if isDir || slash {
			w.name = string(w.source.Base())
		} else {
			root = filepath.Dir(dest)
		}
		dest = filepath.Join(root, w.name)
		w.to = id.Path(w.name)
	}
	w.res.To = dest
	if st, err := os.Stat(root); err == nil && !st.IsDir() {
		return fmt.Errorf("restore to %s: the destination is a file; specify a directory", render.Quoted(root))
	} else if _, lerr := os.Lstat(root); err != nil && lerr == nil {
		return fmt.Errorf("restore to %s: the destination is a broken symlink", render.Quoted(root))
	}
	resolved, err := ResolvePath(root)
	if err != nil {
		return fmt.Errorf("restore to %s: %w", render.Quoted(root), err)
	}
	if err := w.checkDestination(filepath.Join(resolved, w.name)); err != nil {
		return err
	}
	if _, err := os.Lstat(resolved); errors.Is(err, os.ErrNotExist) {
		w.createdRoot = true
		if w.opts.DryRun {
			return nil // w.fs stays nil, so every entry counts as new
		}
	}
	if err := os.MkdirAll(resolved, 0o777); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	w.root = resolved
	if w.rootInfo, err = os.Lstat(resolved); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	w.home = homeBelow(w.rootInfo, w.opts.Home)
	if w.insideHome(w.to) {
		return api.Errorf(api.CodeFailed, "restore to %q: %v", filepath.Join(resolved, string(w.to)), errInsideHome).WithHint("choose another destination")
	}
	if w.fs, err = vfs.OpenReal(resolved); err != nil {
		return fmt.Errorf("restore to %q: %w", resolved, err)
	}
	if w.opts.DryRun {
		return nil
	}
	if err := w.createParents(w.to); err != nil {
		return fmt.Errorf("restore to %q: %w", resolved, err)
	}
	return nil
}

// createParents creates the missing directories above p.
func (w *restorer) createParents(p id.Path) error {
	dir := p.Dir()
	if dir == "" {
		return nil
	}
	if err := w.createParents(dir); err != nil {
		return err
	}
	st, err := w.fs.Lstat(dir)
	switch {
	case err != nil:
		return err
	case st.Kind == vfs.Absent:
		return w.fs.Mkdir(dir, 0o755)
	case st.Kind != vfs.Dir:
		return fmt.Errorf("%q is a %s, not a directory; move it first", string(dir), st.Kind)
	}
	return nil
}

// checkDestination rejects destinations inside a .lockstep directory or the node's home directory.
func (w *restorer) checkDestination(resolved string) error {
	for c := range strings.SplitSeq(filepath.ToSlash(resolved), "/") {
		if id.IsReserved(c) {
			return api.Errorf(api.CodeFailed, "restore to %q: %s is reserved for Lockstep", resolved, id.ReservedName).WithHint("choose another destination")
		}
	}
	home, err := ResolvePath(w.opts.Home)
	if err != nil {
		return err
	}
	if resolved == home || strings.HasPrefix(resolved, home+string(filepath.Separator)) {
		return api.Errorf(api.CodeFailed, "restore to %q: %v", resolved, errInsideHome).WithHint("choose another destination")
	}
	return nil
}

var errInsideHome = errors.New("the destination is inside Lockstep's home directory")

// homeBelow describes the home directory if root is one of its ancestors. Otherwise it returns nil.
func homeBelow(root os.FileInfo, home string) os.FileInfo {
	info, err := os.Stat(home)
	if err != nil {
		return nil
	}
	resolved, _ := filepath.EvalSymlinks(home) // It exists.
	for _, dir := range []string{home, resolved} {
		for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			if parent, err := os.Stat(filepath.Dir(dir)); err == nil && os.SameFile(parent, root) {
				return info
			}
		}
	}
	return nil
}

// insideHome reports whether p is the home directory or inside it. It compares files and not names,
// because a filesystem may ignore case.
func (w *restorer) insideHome(p id.Path) bool {
	if w.home == nil {
		return false
	}
	for ; p != ""; p = p.Dir() {
		if info, err := os.Stat(filepath.Join(w.root, string(p))); err == nil && os.SameFile(info, w.home) {
			return true
		}
	}
	return false
}

// ResolvePath is like filepath.EvalSymlinks for an absolute path whose last components may not
// exist.
func ResolvePath(path string) (string, error) {
	resolved, err := filepath.EvalSymlinks(path)
	if !errors.Is(err, os.ErrNotExist) {
		return resolved, err
	}
	parent := filepath.Dir(path)
	if parent == path {
		return path, nil
	}
	if resolved, err = ResolvePath(parent); err != nil {
		return "", err
	}
	return filepath.Join(resolved, filepath.Base(path)), nil
}
