package integrity

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// retryInterval is the time between attempts at a repair.
const retryInterval = time.Minute

var errChanged = errors.New("it was changed during the repair")

// Options connects a Checker to its engine. All fields are required.
type Options struct {
	Peers fetch.Puller
	Do    workspace.Do
	// Stopped returns why files cannot be installed, or nil.
	Stopped func() error
	// Reinstall has the puller install a lost entry, and waits for it.
	Reinstall func(context.Context, entry.ID) error
}

// Checker verifies and repairs one folder. It is safe for concurrent use.
type Checker struct {
	ws        *workspace.Workspace
	opts      Options
	wake      chan struct{}
	repairing sync.Mutex // held during a repair

	mu      sync.Mutex
	corrupt map[entry.ID]local.CorruptFile
}

// New returns a Checker. It does no I/O.
func New(ws *workspace.Workspace, opts Options) *Checker {
	return &Checker{ws: ws, opts: opts, wake: make(chan struct{}, 1)}
}

// Load reads which files are known to be corrupt. It must be called first.
func (c *Checker) Load() (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.corrupt, err = c.ws.Local.CorruptFiles(c.ws.ID)
	return err
}

func (c *Checker) known() []local.CorruptFile {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.corrupt))
}

func (c *Checker) remember(f local.CorruptFile) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.Repair = f.Repair || c.corrupt[f.ID].Repair
	c.corrupt[f.ID] = f
	return c.ws.Local.SetCorruptFile(c.ws.ID, f)
}

func (c *Checker) forget(e entry.ID) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.corrupt[e]; !ok {
		return nil
	}
	delete(c.corrupt, e)
	return c.ws.Local.DropCorruptFile(c.ws.ID, e)
}

// Committed returns the committed content of a file that has just been hashed, if the hash is that of
// known corruption. It then schedules a repair. A copy of a corrupt file counts as a new file.
func (c *Checker) Committed(p id.Path, st vfs.Stat, hash id.Digest) (entry.Content, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e, f := range c.corrupt {
		if f.Found != hash {
			continue
		}
		tree := c.ws.Local.Tree(c.ws.ID)
		row := tree.Get(e)
		if row.Hash != f.Want {
			continue
		}
		if row.Stat.Ino == st.Ino || tree.Lookup(p).ID == e {
			f.Repair = true
			c.corrupt[e] = f
			c.Wake()
			return row.Content, true
		}
	}
	return entry.Content{}, false
}

// Wake retries the pending repairs.
func (c *Checker) Wake() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Run retries pending repairs until ctx is done.
func (c *Checker) Run(ctx context.Context) error {
	for {
		var retry <-chan time.Time
		for _, f := range c.known() {
			if !f.Repair {
				continue
			}
			if _, err := c.repair(ctx, f); err != nil {
				c.ws.Log.Debug("failed to repair a corrupt file", "entry", f.ID, "error", err)
			}
			retry = time.After(retryInterval)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-c.wake:
		case <-retry:
		}
	}
}

// repair replaces a corrupt file and returns where it went. The file stays in place until all of
// its committed content is on this node.
func (c *Checker) repair(ctx context.Context, f local.CorruptFile) (movedTo id.Path, err error) {
	if err := c.opts.Stopped(); err != nil {
		return "", err
	}
	c.repairing.Lock()
	defer c.repairing.Unlock()
	if !slices.ContainsFunc(c.known(), func(k local.CorruptFile) bool { return k.ID == f.ID }) {
		return "", nil // Another call has repaired it.
	}
	var row local.Row
	var path id.Path
	err = c.opts.Do(ctx, func() error { // The plan that asked for the repair may be recording a move.
		tree := c.ws.Local.Tree(c.ws.ID)
		row = tree.Get(f.ID)
		path = reconcile.SyncedPaths(tree).Of(row.Location)
		return tree.Err()
	})
	if err != nil {
		return "", err
	}
	if row.Hash != f.Want {
		if err := c.forget(f.ID); err != nil {
			return "", err
		}
		return "", errChanged
	}
	defer c.ws.Chunks.Lease()()
	if err := c.store(ctx, path, workspace.FileOf(row.Content)); err != nil {
		return "", err
	}
	err = c.opts.Do(ctx, func() (err error) {
		movedTo, err = c.quarantine(f)
		return err
	})
	if err != nil {
		return "", err
	}
	c.ws.Log.Info("replacing a corrupt file with its committed version", "moved_to", movedTo)
	return movedTo, errors.Join(c.forget(f.ID), c.opts.Reinstall(ctx, f.ID))
}

// store durably packs committed content, starting with the intact chunks of the file at p.
func (c *Checker) store(ctx context.Context, p id.Path, want chunks.File) error {
	h, err := c.ws.OpenFile(p)
	if err != nil {
		return err
	}
	defer h.Close()
	if err := c.ws.Chunks.PackFile(ctx, want, h); workspace.IsDiskFull(err) {
		return err
	}
	err = fetch.Pack(ctx, c.ws.Chunks, c.opts.Peers, c.ws.ID, nil, want)
	if errors.Is(err, chunks.ErrMissing) {
		return errors.New("no online machine has its content")
	}
	if err != nil {
		return err
	}
	return c.ws.Chunks.Sync(ctx)
}

// quarantine marks a row as lost and moves its file to vfs.DamagedDir. It must run inside Do.
func (c *Checker) quarantine(f local.CorruptFile) (id.Path, error) {
	root, err := c.ws.Open()
	if err != nil {
		return "", err
	}
	defer root.Close()
	tree := c.ws.Local.Tree(c.ws.ID)
	row := tree.Get(f.ID)
	path := reconcile.SyncedPaths(tree).Of(row.Location)
	if err := tree.Err(); err != nil {
		return "", err
	}
	if err := checkUnchanged(root, path, row, f.Want); err != nil {
		return "", err
	}
	// The row goes first, so that the file's absence is never taken for a deletion.
	lost := row
	lost.Stat = vfs.Stat{}
	lost.Storage = reconcile.Storage{}
	b := c.ws.Local.NewBatch()
	b.Update(c.ws.ID, reconcile.Update{Path: path, Old: row, New: lost})
	c.ws.DropFile(b, row.File)
	if err := b.Commit(true); err != nil {
		return "", err
	}
	to, err := moveAside(root, path)
	if err != nil {
		row.Storage = lost.Storage
		b = c.ws.Local.NewBatch()
		b.Update(c.ws.ID, reconcile.Update{Path: path, Old: lost, New: row})
		return "", errors.Join(err, b.Commit(true))
	}
	// The replacement takes its owner and ACL from the damaged file.
	moved := lost
	moved.Aside = reconcile.Aside{Path: to, Mode: row.Stat.Mode}
	b = c.ws.Local.NewBatch()
	b.Update(c.ws.ID, reconcile.Update{Path: path, Old: lost, New: moved})
	return to, errors.Join(b.Commit(true), root.SyncAll())
}

// checkUnchanged returns errChanged unless the row still has the hash want, and the file at p matches
// the row and is not open for writing.
func checkUnchanged(root vfs.FS, p id.Path, row local.Row, want id.Digest) error {
	h, err := root.Open(p)
	if err != nil {
		return err
	}
	lease, err := h.Lease()
	if err == nil {
		lease.Release()
	}
	unchanged := !errors.Is(err, vfs.ErrBusy) && row.Hash == want && workspace.HasStat(h, row.Stat) &&
		!workspace.LogChanged(root, p, row.Overlay)
	if err := h.Close(); err != nil {
		return err
	}
	if !unchanged {
		return errChanged
	}
	return nil
}

// moveAside moves a file to the same path below a directory in vfs.DamagedDir that is named for the day.
func moveAside(root vfs.FS, p id.Path) (to id.Path, err error) {
	day := time.Now().UTC().Format(time.DateOnly)
	for n, dir := 2, day; n < 1000; n, dir = n+1, fmt.Sprintf("%s-%d", day, n) {
		to = id.Path(vfs.DamagedDir).Join(dir) + "/" + p
		if err = vfs.Mkdirs(root, to.Dir()); err == nil {
			err = sqlite.Rename(root, p, to)
		}
		if !errors.Is(err, fs.ErrExist) && !errors.Is(err, syscall.ENOTDIR) {
			break
		}
	}
	return to, err
}
