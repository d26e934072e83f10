package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall"
	"time"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// moveToTorn moves the file at from to vfs.TornDir, under the path name. It leaves a file that is open
// for writing or no longer has the stat st.
func moveToTorn(ws *workspace.Workspace, f vfs.FS, from, name id.Path, st vfs.Stat) (moved bool, err error) {
	if err := failpoint.Hit("folder/before-torn"); err != nil {
		return false, err
	}
	var lease vfs.Lease
	if h, err := f.Open(from); err == nil {
		defer h.Close()
		if l, err := h.Lease(); err == nil {
			lease = l
			defer l.Release()
		} else if errors.Is(err, vfs.ErrBusy) {
			return false, nil
		}
	}
	before, _ := f.Lstat(from)
	// Moving one name of a file changes the ctime of the others.
	isSameLink := st.Nlink > 1 && before.SameIgnoringCTime(st)
	if !before.Same(st) && !isSameLink {
		return false, nil
	}
	to, err := renameToTorn(f, from, name)
	if err != nil {
		ws.Log.Warn("failed to move aside a file that a power loss damaged", "path", name, "error", err)
		return false, nil
	}
	now, _ := f.Lstat(to)
	wasOpened := lease != nil && !lease.Held()
	if !now.SameIgnoringCTime(st) || wasOpened {
		if f.Rename(to, from, vfs.NoReplace) == nil {
			return false, nil
		}
	}
	ws.Log.Warn("a power loss damaged a file; restoring its committed version", "path", name, "damaged_copy", to)
	// The old directory goes first. Otherwise another power loss could keep both names, and the new ctime
	// would make the damage look like the user's edit.
	for _, dir := range []id.Path{from.Dir(), to.Dir()} {
		if err := f.SyncDir(dir); err != nil {
			return true, fmt.Errorf("move %q aside: %w", name, err)
		}
	}
	return true, nil
}

// renameToTorn adds a number to the date if the name is taken.
func renameToTorn(f vfs.FS, from, name id.Path) (to id.Path, err error) {
	today := vfs.TornDir + "/" + time.Now().UTC().Format(time.DateOnly)
	for dir, n := today, 2; ; dir, n = fmt.Sprintf("%s-%d", today, n), n+1 {
		to = id.Path(dir) + "/" + name
		if err = vfs.Mkdirs(f, to.Dir()); err == nil {
			err = f.Rename(from, to, vfs.NoReplace)
		}
		nameTaken := errors.Is(err, fs.ErrExist) || errors.Is(err, syscall.ENOTDIR)
		if !nameTaken || n > 1000 {
			return to, err
		}
	}
}

// Damaged implements pull.Options.Damaged. It moves a displaced file to vfs.TornDir if it has not been
// touched since a power loss, and is no newer than the version that it should contain.
func (g *Guard) Damaged(_ context.Context, file materialize.DisplacedFile, _ vfs.Handle) (bool, error) {
	g.mu.Lock()
	state := g.state
	g.mu.Unlock()
	if file.Stat.Kind != vfs.File || state.Boot == "" || changeTime(file.Stat) > state.Checked {
		return false, nil
	}
	view := g.ws.Machine.View()
	defer view.Close()
	head := view.In(g.ws.ID).Entries()
	modTime := reconcile.AttributesOf(file.Stat).ModTime
	known := file.Stat.MTime == file.Was.ModTime
	for v := range head.Versions(file.WasVersion.ID) {
		known = known || modTime == v.ModTime
	}
	if !known {
		return false, head.Err()
	}
	f, err := g.ws.Open()
	if err != nil {
		return false, err
	}
	defer f.Close()
	return moveToTorn(g.ws, f, file.File, file.Path, file.Stat)
}

// readContent returns the content of a file or symlink, without its manifest.
func readContent(ctx context.Context, f vfs.FS, p id.Path, st vfs.Stat) (c entry.Content, err error) {
	if st.Kind == vfs.Symlink {
		c.Target, err = f.Readlink(p)
		return c, err
	}
	h, err := f.Open(p)
	if err != nil {
		return c, err
	}
	defer h.Close()
	hash := blake3.New()
	for ctx.Err() == nil {
		if _, err := io.CopyN(hash, h, 4<<20); errors.Is(err, io.EOF) {
			return entry.Content{Size: st.Size, Hash: id.Digest(hash.Sum(nil))}, nil
		} else if err != nil {
			return c, err
		}
	}
	return c, ctx.Err()
}

func sameContent(a, b entry.Content) bool { return a.Hash == b.Hash && a.Target == b.Target }

// diskTime returns the time in Unix nanoseconds, by the filesystem's clock if it can be written to.
func diskTime(f vfs.FS) int64 {
	p := tmpDir.Join("now")
	_ = f.Unlink(p)
	if h, err := f.Create(p, 0o600); err == nil {
		defer func() {
			_ = h.Close()
			_ = f.Unlink(p)
		}()
		if st, err := h.Stat(); err == nil {
			return changeTime(st)
		}
	}
	return time.Now().UnixNano()
}
