package recovery

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Backup describes a directory that was restored from a backup.
type Backup struct {
	// Generation is the one that the directory has.
	Generation local.Generation
	// Only selects the paths to compare. Nil selects all.
	Only *ignore.Only
}

// Paths is a set of files and symlinks.
type Paths struct {
	Files int
	// Roots lists them. A directory stands for everything in it.
	Roots []id.Path
}

// Difference is how a restored directory differs from the synced tree.
type Difference struct {
	// Outdated has what was edited, moved or deleted after the backup. Replaced counts those files
	// for which the synced tree has a newer version at the same path.
	Outdated Paths
	Replaced int
	// Missing has what the backup lacks.
	Missing Paths
	// Edited counts the files with content that history has never had at their paths.
	Edited int
}

// Compare returns what Adopt would, and changes nothing.
func (b Backup) Compare(ctx context.Context, ws *workspace.Workspace) (Difference, error) {
	return b.compare(ctx, ws, nil)
}

// Adopt durably rewrites the rows, so that the outdated and missing paths are installed again and only
// the edits are proposed. An edit becomes a conflict if its file was also changed after the backup.
//
// The caller must move the outdated paths away before the folder starts. The log must have been applied,
// and nothing else may write rows meanwhile. An interrupted call can be repeated.
func (b Backup) Adopt(ctx context.Context, ws *workspace.Workspace) (Difference, error) {
	mapping, _, err := ws.Local.Folder(ws.ID)
	if err != nil {
		return Difference{}, err
	}
	batch := ws.Local.NewBatch()
	count := 0
	diff, err := b.compare(ctx, ws, func(old, r local.Row) error {
		update(ws, batch, old, r)
		count++
		if count%batchSize != 0 {
			return nil
		}
		full := batch
		batch = ws.Local.NewBatch()
		return full.Commit(false)
	})
	if err != nil {
		batch.Discard()
		return diff, err
	}
	mapping.ID = ws.ID
	mapping.Applied = 0 // A backup may lack owners and extended attributes.
	batch.SetFolder(mapping)
	return diff, batch.Commit(true)
}

// compare passes the corrected rows to write, which may be nil.
func (b Backup) compare(ctx context.Context, ws *workspace.Workspace, write func(old, r local.Row) error) (Difference, error) {
	f, err := ws.Open()
	if err != nil {
		return Difference{}, err
	}
	defer f.Close()
	view := ws.Machine.View()
	defer view.Close()
	folder := view.In(ws.ID)
	c := &comparison{Backup: b, folder: folder, fs: f, head: folder.Entries(), rows: ws.Local.Tree(ws.ID), write: write}
	held, err := watcher.ReadHeld(f)
	if err != nil {
		return Difference{}, err
	}
	held.AddTo(&c.rules)
	if b.Generation.Revision != 0 {
		retained, _, _, err := folder.Retained(b.Generation.Revision)
		if err != nil {
			return Difference{}, err
		}
		c.pruned = !retained
	}
	_, err = c.visitChildren(ctx, place{})
	if err := errors.Join(err, c.readErr()); err != nil {
		return Difference{}, fmt.Errorf("compare %q with its history: %w", ws.Root, err)
	}
	return c.diff, nil
}

// comparison walks a restored directory.
type comparison struct {
	Backup
	folder *meta.FolderView
	fs     vfs.FS
	head   *history.Tree
	rows   *local.Tree
	write  func(old, r local.Row) error
	// pruned is true if history no longer has the revision of the backup.
	pruned bool
	rules  ignore.Set
	diff   Difference
}

// place is a path on disk. The zero place is the root.
type place struct {
	path id.Path
	stat vfs.Stat
	// row is the row with this path and kind, or zero.
	row local.Row
	// backedUp is the entry that had this path at the revision of the backup, if wasSynced is true.
	// History knows that even if it has pruned the revision.
	backedUp  entry.ID
	wasSynced bool
}

func (p place) isRoot() bool { return p.path == "" }

func (c *comparison) readErr() error { return errors.Join(c.head.Err(), c.rows.Err()) }

func (c *comparison) setRow(old, r local.Row) error {
	if err := c.readErr(); err != nil {
		return err
	}
	if c.write == nil || old == r {
		return nil
	}
	return c.write(old, r)
}

// visitChildren compares the contents of a directory, and reports whether any of them stay.
func (c *comparison) visitChildren(ctx context.Context, dir place) (stays bool, err error) {
	names, err := c.fs.ReadDir(dir.path)
	if err != nil {
		return true, c.unreadable(dir, err)
	}
	c.rules.Put(dir.path, watcher.ReadRules(c.fs, dir.path))
	defer c.rules.Put(dir.path, nil)
	present := map[entry.ID]bool{}
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return true, err
		}
		child, childStays, err := c.visit(ctx, dir, name)
		if err != nil {
			return true, err
		}
		stays = stays || childStays
		present[child.row.ID] = true
	}
	if !dir.isRoot() && !dir.row.Exists() {
		return stays, nil
	}
	for r := range c.rows.Children(dir.row.ID) {
		if present[r.ID] || r.OffDisk() {
			continue
		}
		c.diff.Missing.Roots = append(c.diff.Missing.Roots, dir.path.Join(r.Name))
		if err := c.markMissing(r); err != nil {
			return true, err
		}
	}
	return stays, nil
}

// unreadable returns err if p is synced, because its old version would be proposed once it can be read.
func (c *comparison) unreadable(p place, err error) error {
	isSynced := p.isRoot() || p.row.Exists()
	if !isSynced || errors.Is(err, vfs.ErrMount) {
		return nil
	}
	return err
}

// markMissing has a subtree installed again. Children go first, so that an interruption skips none.
func (c *comparison) markMissing(r local.Row) error {
	if r.Kind != entry.Dir {
		c.diff.Missing.Files++
		return c.setRow(r, asLost(r))
	}
	for child := range c.rows.Children(r.ID) {
		if err := c.markMissing(child); err != nil {
			return err
		}
	}
	return c.setRow(r, asLost(r))
}

// visit compares one name, and reports whether it needs its directory to stay. Ignored files do not.
func (c *comparison) visit(ctx context.Context, dir place, name string) (p place, stays bool, err error) {
	p.path = dir.path.Join(name)
	if p.path.Check() != nil {
		return p, true, nil
	}
	if dir.isRoot() || dir.row.Exists() {
		p.row = c.rows.At(entry.Location{Parent: dir.row.ID, Name: name})
	}
	if dir.isRoot() || dir.wasSynced {
		p.backedUp, p.wasSynced = c.head.ChildAt(entry.Location{Parent: dir.backedUp, Name: name}, c.Generation.Revision)
	}
	if p.stat, err = c.fs.Lstat(p.path); err != nil {
		return p, true, c.unreadable(p, err)
	}
	kind := reconcile.KindOf(p.stat)
	if p.row.Kind != kind {
		p.row = local.Row{}
	}
	forgotten := p.wasSynced && c.head.Head(p.backedUp).State == entry.Forgotten
	switch {
	case kind == 0, !c.Only.Includes(p.path, kind == entry.Dir), forgotten && !p.row.Exists():
		return p, true, nil
	case sqlite.Owner(c.fs, p.path) != "": // It goes with its database.
		return p, false, nil
	case !p.row.Exists() && c.isIgnored(p):
		return p, false, nil
	case kind == entry.Dir:
		stays, err = c.visitDir(ctx, p)
	default:
		stays, err = c.visitFile(ctx, p)
	}
	return p, stays, err
}

func (c *comparison) isIgnored(p place) bool {
	rules := c.rules.In(p.path.Dir())
	return rules.Match(p.path, p.stat.Kind == vfs.Dir).Ignored()
}

func (c *comparison) visitDir(ctx context.Context, p place) (stays bool, err error) {
	if p.row.Exists() {
		if err := c.setRow(p.row, withDirStat(c.fs, p.path, p.row, p.stat)); err != nil {
			return true, err
		}
	}
	before := len(c.diff.Outdated.Roots)
	stays, err = c.visitChildren(ctx, p)
	isNew := !p.wasSynced && len(c.diff.Outdated.Roots) == before
	if err != nil || stays || isNew || p.row.Exists() {
		return true, err
	}
	c.diff.Outdated.Roots = append(c.diff.Outdated.Roots[:before], p.path)
	return false, nil
}

// fileState says what a file or symlink in a restored directory is.
type fileState int

const (
	fileCurrent  fileState = iota // it has the content of its row
	fileOutdated                  // it came from the backup, and has been superseded
	fileEdited                    // history has never had it
)

func (c *comparison) visitFile(ctx context.Context, p place) (stays bool, err error) {
	if p.row.Exists() && p.stat.Same(p.row.Stat) {
		return true, nil // The restore did not touch it.
	}
	state, err := c.classify(ctx, p)
	if err != nil {
		return true, err
	}
	var r local.Row
	switch state {
	case fileCurrent:
		r = withStat(p.row, p.stat)
		r.Stat.Invalidate()
		r.Fsynced = false
	case fileEdited:
		c.diff.Edited++
		r = c.baseOfEdit(p)
	case fileOutdated:
		c.diff.Outdated.Files++
		c.diff.Outdated.Roots = append(c.diff.Outdated.Roots, p.path)
		if p.row.Exists() {
			c.diff.Replaced++
			r = asLost(p.row)
		}
	}
	return state != fileOutdated, c.setRow(p.row, r)
}

// classify reads a file only if its size and time leave a doubt.
func (c *comparison) classify(ctx context.Context, p place) (fileState, error) {
	if sqlite.HasLog(c.fs, p.path, p.stat) {
		return fileEdited, nil // Its bytes say nothing. If its content is that of its base, nothing is proposed.
	}
	var readErr error
	content := sync.OnceValue(func() (content entry.Content) {
		content, readErr = readContent(ctx, c.fs, p.path, p.stat)
		return content
	})
	has := func(e entry.Entry) bool {
		sizeDiffers := e.Kind == entry.File && e.Size != p.stat.Size
		return e.Kind == reconcile.KindOf(p.stat) && !sizeDiffers && sameContent(e.Content, content())
	}
	isOtherVersion := false
	check := func(e entry.Entry) {
		isRowVersion := p.row.Exists() && e.Content == p.row.Content
		if !isRowVersion && has(e) {
			isOtherVersion = true
		}
	}
	err := c.folder.History(p.path, func(v meta.Version) error {
		check(v.Entry)
		return nil
	})
	if err != nil {
		return 0, err
	}
	if p.wasSynced { // It may have moved since.
		for v := range c.head.Versions(p.backedUp) {
			check(v.Entry)
		}
	}
	looksUnchanged := p.row.Exists() && p.stat.Size == p.row.Stat.Size && p.stat.MTime == p.row.Stat.MTime
	state := fileEdited
	switch {
	case isOtherVersion:
		state = fileOutdated
	case looksUnchanged, has(p.row.Entry):
		state = fileCurrent
	case c.mayBePrunedVersion(p):
		state = fileOutdated
	}
	if readErr != nil {
		return state, c.unreadable(p, readErr)
	}
	return state, nil
}

// mayBePrunedVersion reports whether a file is as old as the backup, whose version of it has been
// superseded and may be gone from history.
func (c *comparison) mayBePrunedVersion(p place) bool {
	superseded := p.wasSynced && c.head.Revision(p.backedUp) > c.Generation.Revision
	return c.pruned && superseded && p.stat.MTime.UnixNano() <= c.Generation.Time
}

// baseOfEdit returns a row with the version that the backup had, which is what the user has edited.
// If that is unknown it returns no row, so that the file is new and replaces nothing.
func (c *comparison) baseOfEdit(p place) local.Row {
	r := p.row
	if !r.Exists() || !p.wasSynced || p.backedUp != r.ID {
		return local.Row{}
	}
	base := c.head.At(r.ID, c.Generation.Revision)
	if !base.IsLive() {
		return local.Row{}
	}
	if base.Content != r.Content {
		r.Version = base.Version.Version
		r.Entry = base.Entry.At(r.Location)
		r.Storage = reconcile.Storage{}
	}
	r.Stat = p.stat
	r.Stat.Mode = r.Mode
	r.Stat.MTime = r.ModTime
	r.Stat.Invalidate()
	r.Fsynced = false
	return r
}
