// Package revert undoes local changes that must not be sent. It deletes nothing: changed files are moved to
// a new directory below vfs.RevertedDir, and the folder then installs the head in their place.
package revert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// ErrNothingHeld means that there is nothing to allow or revert.
var ErrNothingHeld = errors.New("no changes are held for approval")

// Result describes what was reverted.
type Result struct {
	Restored int    // files that come back from history
	SetAside int    // paths that are moved to Where
	Where    string // relative to the root
	// Skipped counts the files of a mass deletion that cannot come back: another machine has deleted them too,
	// newer files have their paths, or history has lost their content.
	Skipped int
	// Awaited has the files and symlinks that the folder has yet to install.
	Awaited []entry.ID
}

// FindIntact returns the stats of the files among paths that still have their synced content. It reads
// them, so it must not run on the loop. What it cannot read counts as changed.
func FindIntact(ctx context.Context, ws *workspace.Workspace, paths []id.Path) map[id.Path]vfs.Stat {
	f, err := ws.Open()
	if err != nil {
		return nil
	}
	defer f.Close()
	tree := ws.Local.Tree(ws.ID)
	intact := map[id.Path]vfs.Stat{}
	for _, p := range paths {
		row := tree.Lookup(p)
		st, _ := f.Lstat(p)
		switch {
		case st.Kind != vfs.File, row.Stat.Kind != vfs.File, st.Size != row.Size:
		case row.HasOverlay(), sqlite.HasLog(f, p, st):
		case st.Ino != row.Stat.Ino && belongsToOtherPath(tree, st):
		case hasContent(ctx, f, p, row.Content):
			intact[p] = st
		}
	}
	return intact
}

// belongsToOtherPath reports whether an inode that is new at its path is also known by another.
func belongsToOtherPath(tree *local.Tree, st vfs.Stat) bool {
	return st.Nlink > 1 || tree.ByInode(st.Ino).Exists()
}

func hasContent(ctx context.Context, f vfs.FS, p id.Path, c entry.Content) bool {
	h, err := f.Open(p)
	if err != nil {
		return false
	}
	defer h.Close()
	sum := blake3.New()
	_, err = io.Copy(sum, io.NewSectionReader(workspace.Every(h, ctx.Err), 0, c.Size))
	return err == nil && id.Digest(sum.Sum(nil)) == c.Hash
}

// Apply resets the attributes of synced directories and intact files, and moves the other paths aside.
// Their rows change first, so that an interruption deletes nothing. It can be repeated after an error.
func (r *Result) Apply(ws *workspace.Workspace, paths []id.Path, intact map[id.Path]vfs.Stat, dryRun bool) error {
	f, err := ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	tree := ws.Local.Tree(ws.ID)

	// Sort the paths. Those in untrack lose their rows, so the head's entries arrive as if they were new.
	// Those in edited keep their rows, marked as off disk. Those in aside have something in the way.
	var untrack, edited, aside []id.Path
	for _, p := range paths {
		st, err := workspace.Lstat(f, p)
		row := tree.Lookup(p)
		switch {
		case err != nil:
		case tree.Err() != nil:
			err = tree.Err()
		case st.Kind == vfs.Absent:
			untrack = append(untrack, p)
		case st.Kind == vfs.Dir && row.Kind == entry.Dir:
			if !dryRun {
				err = reset(ws, f, p, st, row)
			}
			// Its program would keep writing to the file that was moved aside.
		case isOpenDatabase(f, p, st):
			err = sqlite.ErrBusy
		case reconcile.KindOf(st) != row.Kind:
			untrack = append(untrack, p)
			aside = append(aside, p)
		default:
			// The content was compared earlier, so that holds only if the file has not changed since.
			stays := st.Same(intact[p])
			if stays && !dryRun {
				stays = reset(ws, f, p, st, row) == nil // Another user's file can only be replaced.
			}
			if !stays {
				edited = append(edited, p)
				aside = append(aside, p)
			}
		}
		if err != nil {
			return fmt.Errorf("revert %q: %w", string(p), err)
		}
	}
	r.SetAside = len(aside)
	if dryRun {
		return nil
	}

	// The rows change durably before any file moves. A file that was missing while its row still had it on
	// disk would be sent as a deletion.
	if err := r.chooseDir(f, aside); err != nil {
		return err
	}
	dir := id.Path(r.Where)
	if err := markOffDisk(ws, f, edited, dir); err != nil {
		return err
	}
	if err := ws.Untrack(untrack); err != nil {
		return err
	}
	if err := failpoint.Hit("folder/reverting"); err != nil {
		return err
	}
	for _, p := range aside { // Parents come first, and take their children along.
		if err := moveAside(f, p, dir+"/"+p); err != nil {
			return fmt.Errorf("move %q aside: %w", string(p), err)
		}
	}
	return f.SyncAll()
}

func isOpenDatabase(f vfs.FS, p id.Path, st vfs.Stat) (inUse bool) {
	if st.Kind == vfs.File && sqlite.IsValidSize(st.Size) {
		_, inUse = sqlite.Inspect(f, p)
	}
	return inUse
}

// reset gives a file or directory the attributes of its row. For a directory, only the mode is essential.
func reset(ws *workspace.Workspace, f vfs.FS, p id.Path, st vfs.Stat, row local.Row) error {
	if st.Mode != row.Stat.Mode {
		if err := f.ChmodSame(p, st, row.Stat.Mode); err != nil {
			return err
		}
	}
	err := ws.ResetAttrs(f, p, st, row)
	if err != nil && st.Kind == vfs.Dir {
		ws.Log.Warn("cannot reset the attributes of a directory", "path", p, "error", err)
		return nil
	}
	return err
}

// chooseDir sets r.Where. It keeps the directory of an earlier attempt if the paths are unused there.
func (r *Result) chooseDir(f vfs.FS, paths []id.Path) error {
	needsNew := slices.ContainsFunc(paths, func(p id.Path) bool {
		st, err := f.Lstat(p.Rebase("", id.Path(r.Where)))
		return r.Where == "" || err != nil || st.Kind != vfs.Absent
	})
	if !needsNew {
		return nil
	}
	dir, err := vfs.NewRevertedDir(f, "")
	if err == nil {
		r.Where = string(dir)
	}
	return err
}

// markOffDisk records that files are about to move to dir, where the puller finds their local metadata.
func markOffDisk(ws *workspace.Workspace, f vfs.FS, paths []id.Path, dir id.Path) error {
	tree := ws.Local.Tree(ws.ID)
	b := ws.Local.NewBatch()
	for _, p := range paths {
		row := tree.Lookup(p)
		next := row
		if ws.AppliedAttrs() != 0 { // The puller removes only the attributes that the row has.
			next.Stat, _ = f.Lstat(p)
			next.Attributes = ws.ObserveAttrs(f, p, next, false)
		}
		next.Stat = vfs.Stat{}
		syncedMode := cmp.Or(row.Stat.Mode, row.Aside.Mode, row.Mode)
		next.Storage = reconcile.Storage{Aside: reconcile.Aside{Path: dir + "/" + p, Mode: syncedMode}}
		b.Update(ws.ID, reconcile.Update{Path: p, Old: row, New: next})
		ws.DropFile(b, row.File)
	}
	if err := b.Commit(true); err != nil {
		return fmt.Errorf("record that files move to %q: %w", string(dir), err)
	}
	return tree.Err()
}

// moveAside renames p if it exists, even if it or its directory is read-only.
func moveAside(f vfs.FS, p, to id.Path) error {
	st, err := workspace.Lstat(f, p)
	if err != nil {
		return err
	}
	if st.Kind == vfs.Absent {
		return nil
	}
	if err := vfs.Mkdirs(f, to.Dir()); err != nil {
		return err
	}
	if err := failpoint.Hit("folder/before-aside"); err != nil {
		return err
	}
	// The step that needs the permission reports a failure to add it.
	if st.Kind == vfs.Dir && st.Mode&0o200 == 0 {
		_ = f.ChmodSame(p, st, st.Mode|0o200)
	} else if st.Kind == vfs.File && st.Mode&0o400 == 0 { // The puller reads its metadata.
		_ = f.ChmodSame(p, st, st.Mode|0o400)
	}
	if err = sqlite.Rename(f, p, to); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	parent, statErr := f.Lstat(p.Dir())
	if statErr != nil || parent.Mode&0o200 != 0 || f.ChmodSame(p.Dir(), parent, parent.Mode|0o200) != nil {
		return err
	}
	renameErr := sqlite.Rename(f, p, to)
	modeErr := f.Chmod(p.Dir(), parent.Mode)
	// After a chmod, a new time would look as if the user had set it.
	timeErr := vfs.UnlessUnstorable(f.SetMTime(p.Dir(), parent.MTime))
	return errors.Join(renameErr, modeErr, timeErr)
}

// SetAside durably moves paths to a new directory below vfs.RevertedDir, and returns that.
func SetAside(ws *workspace.Workspace, paths []id.Path) (where string, err error) {
	f, err := ws.Open()
	if err != nil {
		return "", err
	}
	defer f.Close()
	var r Result
	if err := r.chooseDir(f, paths); err != nil {
		return "", err
	}
	for _, p := range paths {
		if st, _ := f.Lstat(p); isOpenDatabase(f, p, st) {
			return r.Where, fmt.Errorf("move %q aside: %w", string(p), sqlite.ErrBusy)
		}
		if err := moveAside(f, p, id.Path(r.Where)+"/"+p); err != nil {
			return r.Where, fmt.Errorf("move %q aside: %w", string(p), err)
		}
	}
	return r.Where, f.SyncAll()
}
