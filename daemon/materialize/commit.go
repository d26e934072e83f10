package materialize

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sort"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// maxBatch is the number of steps after which directories are synced and results are
	// recorded. It roughly bounds the work that Recover has after a crash.
	maxBatch = 4000
	// syncfsMinDirs is the number of directories at which one syncfs becomes cheaper than one
	// fsync per directory, each of which flushes the disk's cache.
	syncfsMinDirs = 24
)

var (
	// ErrNotConfirmed is the error of a Raced result whose item the confirm callback rejected.
	ErrNotConfirmed = errors.New("no longer wanted")
	// ErrChanged is the error of a Raced result whose path was not in the expected state.
	ErrChanged = errors.New("changed on disk while it was being synced")
)

// commit holds the state of one call to Commit.
type commit struct {
	x      *Executor
	fs     vfs.FS
	dirs   vfs.DirPool // caches directories of fs for per-file operations
	staged *Staged
	res    []Result // indexed by item; a zero State means undecided
	// current is the stat that each item's latest step left at its path.
	current []vfs.Stat
	// lastStep is, for each item, the index of the step that makes its result final.
	lastStep   []int
	itemByPath map[id.Path]int
	// parked maps an item to its temporary path between opPark and opInstall.
	parked    map[int]id.Path
	unleased  map[int]bool        // items that were parked without a lease
	exchanged vfs.Stat            // stat of the new file immediately after the latest exchange
	dirMoves  map[id.Path]id.Path // source to target of each directory move; built lazily

	// The remaining fields describe the current batch.
	batch          string
	dirtyDirs      map[id.Path]bool
	overrides      map[id.Path]modeOverride // directories made temporarily writable
	intentLogs     []id.Path
	displacedFiles []*displacedEntry
	attrs          int   // number of files whose attributes were set in place
	fatal          error // set if user data is stranded where only Recover will find it
}

// Commit installs the staged items and returns their results in item order. The caller must
// serialize calls to Commit.
//
// If confirm is not nil, it is called for each item first and may reject it. The steps then run
// in bounded batches. After a batch is durable, record, if not nil, receives its results,
// including the unsuccessful ones. If ctx is canceled, the remaining items are Failed and are
// not recorded.
//
// After an error, such as a failed fsync or a failed call to record, the caller must stop the
// folder and call Recover. Only the results that record accepted are valid in that case.
func (x *Executor) Commit(ctx context.Context, s *Staged, confirm func(*Item) bool, record func([]Result) error) (_ []Result, err error) {
	fsys, err := x.open()
	if err != nil {
		return nil, err
	}
	c := &commit{
		x: x, fs: fsys, dirs: vfs.NewDirPool(fsys), staged: s, parked: map[int]id.Path{}, unleased: map[int]bool{}, itemByPath: map[id.Path]int{},
		res: make([]Result, len(s.entries)), current: make([]vfs.Stat, len(s.entries)),
	}
	defer func() {
		_ = c.dirs.Close() // closes only directory descriptors
		if err == nil {
			x.discard(fsys, s) // After an error, Recover needs the staged files and cleans up.
		}
		err = errors.Join(err, fsys.Close())
	}()
	c.rejectItems(confirm)
	c.moveStagingToKept()
	c.assemble()
	c.findLastSteps()
	from := 0
	for _, to := range s.plan.batches(maxBatch) {
		if err = ctx.Err(); err != nil {
			c.failRemaining(err)
			break
		}
		if err := c.runBatch(from, to, record); err != nil {
			c.failRemaining(err)
			return c.res, fmt.Errorf("install files: %w", err)
		}
		from = to
	}
	if x.opts.OnCommitted != nil {
		if err := x.opts.OnCommitted(c.res); err != nil {
			return c.res, fmt.Errorf("install files: %w", err)
		}
	}
	return c.res, nil
}

// rejectItems sets the result of each item that failed to stage or is not confirmed, and of the
// items that depend on it.
func (c *commit) rejectItems(confirm func(*Item) bool) {
	p := c.staged.plan
	for i := range c.res {
		r := &c.res[i]
		r.Item = &p.items[i]
		c.itemByPath[r.Path] = i
		switch err := c.staged.entries[i].err; {
		case errors.Is(err, ErrMissing):
			c.setResult(i, Missing, err)
		case err != nil:
			c.setResult(i, Failed, fmt.Errorf("stage %q: %w", r.Path, err))
		case confirm != nil && !confirm(&p.items[i]):
			c.setResult(i, Raced, ErrNotConfirmed)
		}
	}
	for i := range c.res { // A move fails with any item that it carries or consumes.
		if owner := p.roles[i].owner; c.res[i].State != 0 && owner != i && p.roles[owner].stage == meta.Absent {
			c.setResult(owner, Raced, c.res[i].Err)
		}
	}
	for i := range c.res { // A rejected item stays in place, so it cannot be the source of a move.
		if j, ok := p.byPath[c.res[i].MoveFrom]; ok && c.res[i].MoveFrom != "" && c.res[j].State != 0 && p.hasOwnMove(i) {
			c.setResult(i, Raced, c.res[j].Err)
		}
	}
}

// setResult sets the result of item i unless it already has one.
func (c *commit) setResult(i int, s State, err error) {
	if c.res[i].State == 0 {
		c.res[i].State, c.res[i].Err = s, err
	}
}

// assemble completes the staged subtrees by moving big files into them and removing rejected
// items. It syncs both changes before a subtree is installed, so that a power loss can neither
// resurrect a partial file nor lose a big one.
func (c *commit) assemble() {
	p := c.staged.plan
	rejected := map[id.Path]bool{}
	changed := map[id.Path]int{} // staged directory to the item at the root of its subtree
	defer func() { c.syncStagedDirs(changed) }()
	for _, i := range pathOrder(p.items) {
		owner, st := p.roles[i].owner, &c.staged.entries[i]
		if p.roles[i].stage == meta.Absent || owner == i || c.res[owner].State != 0 {
			continue
		}
		if rejected[p.items[i].Path.Dir()] {
			c.setResult(i, Raced, ErrChanged)
		}
		if c.res[i].State == 0 && st.path != st.treePath {
			err := c.modifyStagedDir(st.treePath.Dir(), func() error { return c.fs.Rename(st.path, st.treePath, vfs.NoReplace) })
			if err == nil {
				changed[st.treePath.Dir()] = owner
				st.stat, err = c.fs.Lstat(st.treePath) // The rename changed the ctime.
			}
			if err != nil {
				c.setResult(i, Failed, err)
			}
		}
		if c.res[i].State != 0 {
			rejected[p.items[i].Path] = true
			changed[st.treePath.Dir()] = owner
			if err := c.modifyStagedDir(st.treePath.Dir(), func() error { return removeAll(c.fs, st.treePath) }); err != nil {
				c.setResult(owner, Failed, err)
			}
		}
	}
}

// syncStagedDirs syncs the given staged directories. If a sync fails, the subtree that contains
// the directory fails.
func (c *commit) syncStagedDirs(dirs map[id.Path]int) {
	if len(dirs) >= syncfsMinFiles {
		if err := c.fs.SyncAll(); err != nil {
			for _, owner := range dirs {
				c.setResult(owner, Failed, err)
			}
		}
		return
	}
	for d, owner := range dirs {
		if err := c.fs.SyncDir(d); err != nil && classify(err) != Raced { // Raced means that d itself was removed.
			c.setResult(owner, Failed, err)
		}
	}
}

// modifyStagedDir runs f with the staged directory dir made writable. The directory may already
// have its final, read-only mode.
func (c *commit) modifyStagedDir(dir id.Path, f func() error) error {
	st, err := c.fs.Lstat(dir)
	if err != nil || st.Kind != vfs.Dir || writable(st.Mode) {
		return errors.Join(err, f())
	}
	if err := c.fs.Chmod(dir, st.Mode|0o700); err != nil {
		return err
	}
	return errors.Join(f(), c.fs.Chmod(dir, st.Mode))
}

func (c *commit) findLastSteps() {
	p := c.staged.plan
	c.lastStep = make([]int, len(p.items))
	main := make([]int, len(p.items))
	for i := range c.lastStep {
		c.lastStep[i], main[i] = -1, -1
	}
	for n, s := range p.steps {
		c.lastStep[s.item] = n
		if s.op == opInstall || s.op == opMove {
			main[s.item] = n
		}
	}
	for i, r := range p.roles {
		c.lastStep[i] = max(c.lastStep[i], main[r.owner])
	}
}

// failRemaining marks every undecided item as Failed.
func (c *commit) failRemaining(err error) {
	for i := range c.res {
		c.setResult(i, Failed, err)
	}
}

// runBatch executes the steps in [from, to). If any of them needs an intent, the intents of all
// of them are made durable first.
func (c *commit) runBatch(from, to int, record func([]Result) error) error {
	c.batch = randomName()
	c.dirtyDirs, c.overrides, c.intentLogs, c.displacedFiles, c.attrs = map[id.Path]bool{}, map[id.Path]modeOverride{}, nil, nil, 0
	list, needed := c.intents(from, to)
	if needed {
		p := tmpDir + "/" + intentsPrefix + id.Path(c.batch)
		if err := writeIntents(c.fs, p, list); isNoSpace(err) {
			// Nothing has changed yet, so a full disk need not stop the folder.
			for _, s := range c.staged.plan.steps[from:to] {
				c.setResult(s.item, Failed, err)
			}
			c.results(from, to)
			return nil
		} else if err != nil {
			return err
		}
		c.intentLogs = append(c.intentLogs, p)
	}
	if err := failpoint.Hit("materialize/intents-durable"); err != nil {
		return err
	}
	for n := from; n < to; n++ {
		if s := &c.staged.plan.steps[n]; c.res[s.item].State == 0 || c.res[s.item].State == Done {
			c.runStep(s, &list[n-from])
		}
	}
	c.restoreModes()
	if c.fatal != nil {
		return c.fatal
	}
	if err := failpoint.Hit("materialize/before-sync"); err != nil {
		return err
	}
	if err := c.sync(); err != nil {
		return err
	}
	if err := failpoint.Hit("materialize/before-record"); err != nil {
		return err
	}
	if out := c.results(from, to); record != nil && len(out) > 0 {
		if err := record(out); err != nil {
			return fmt.Errorf("record results: %w", err)
		}
	}
	if err := failpoint.Hit("materialize/recorded"); err != nil {
		return err
	}
	return c.finishBatch()
}

// intents returns the intents of the steps in [from, to) and reports whether they must be
// logged. No log is needed if the steps only create new paths or remove empty directories,
// because those steps are atomic.
func (c *commit) intents(from, to int) (list []intent, needed bool) {
	p := c.staged.plan
	list = make([]intent, 0, to-from)
	for n := from; n < to; n++ {
		s := &p.steps[n]
		it := &p.items[s.item]
		if st := c.res[s.item].State; st != 0 && st != Done {
			// The step will be skipped and its staged file may be partial. Log an intent that
			// Recover ignores, so that list indexes still match step numbers.
			list = append(list, intent{op: opRmdir, path: s.path})
			continue
		}
		in := intent{op: s.op, parked: s.parked, path: s.path, from: s.from, expect: s.expect, was: it.Was, wasVer: it.WasVersion}
		keptPath := keptDir + "/" + id.Path(fmt.Sprintf("%s-%d", c.batch, n-from))
		switch s.op {
		case opRemove:
			in.kept = keptPath
		case opPark:
			in.stage, in.was, in.wasVer = keptPath, it.Want, it.Version
			c.parked[s.item] = keptPath
		case opInstall:
			in.stage, in.new, in.kept, in.content = c.staged.entries[s.item].treePath, c.staged.entries[s.item].stat, keptPath, it.Want.Content
			if s.parked {
				in.stage, in.new = c.parked[s.item], it.ExpectFrom
			}
			if c.staged.entries[s.item].path != c.staged.entries[s.item].treePath {
				in.stage = c.staged.entries[s.item].path
			}
		case opAttr:
			in.new = vfs.Stat{Kind: vfs.File, Mode: vfs.WithoutSetID(it.Want.Mode), MTime: it.Want.MTime}
		case opDirMode:
			in.new = vfs.Stat{Kind: vfs.Dir, Mode: it.Want.Mode}
			if st := c.staged.entries[s.item].stat; p.roles[s.item].lateMode {
				in.expect = st
			}
		}
		list = append(list, in)
		if s.op != opRmdir && (s.op != opInstall || s.expect.Kind != vfs.Absent || s.parked) &&
			(s.op != opDirMode || in.expect.Mode != in.new.Mode) {
			needed = true
		}
	}
	return list, needed
}

// sync makes the batch's directory changes durable, starting with the directories that hold
// displaced files.
func (c *commit) sync() error {
	if len(c.dirtyDirs) >= syncfsMinDirs || c.attrs >= syncfsMinFiles {
		if err := c.fs.SyncAll(); err != nil {
			return &syncError{err}
		}
		return nil
	}
	dirs := make([]id.Path, 0, len(c.dirtyDirs))
	for d := range c.dirtyDirs {
		dirs = append(dirs, d)
	}
	sort.Slice(dirs, func(a, b int) bool {
		if k := dirs[a].Within(keptDir); k != dirs[b].Within(keptDir) {
			return k
		}
		return dirs[a] < dirs[b]
	})
	for _, d := range dirs {
		if err := c.fs.SyncDir(d); err != nil && classify(err) != Raced { // Raced means that d no longer exists.
			return &syncError{err}
		}
	}
	return nil
}

// results returns the results that the steps in [from, to) made final.
func (c *commit) results(from, to int) []Result {
	final := func(i int) bool { return from <= c.lastStep[i] && c.lastStep[i] < to }
	n := 0
	for i := range c.res {
		if final(i) {
			n++
		}
	}
	out := make([]Result, 0, n) // Results are large, so avoid regrowing the slice.
	for i := range c.res {
		if !final(i) {
			continue
		}
		c.inheritResult(i)
		out = append(out, c.res[i])
	}
	return out
}

// inheritResult derives the result of item i from that of its owner.
func (c *commit) inheritResult(i int) {
	r, role := &c.res[i], c.staged.plan.roles[i]
	if owner := &c.res[role.owner]; role.owner != i && owner.State != Done {
		if r.State == 0 || r.State == Done {
			r.State, r.Err, r.Stat = owner.State, owner.Err, vfs.Stat{}
		}
		return
	}
	if r.State != 0 {
		return
	}
	r.State = Done
	switch {
	case r.Want.Kind == meta.Absent:
	case role.carried:
		r.Stat = r.ExpectFrom
	default:
		r.Stat = c.staged.entries[i].stat
	}
}

// finishBatch removes the batch's intent logs and hands its displaced files to Sweep. If there
// are any, the main log moves to the kept directory to describe them.
func (c *commit) finishBatch() error {
	for n, p := range c.intentLogs {
		if n == 0 && len(c.displacedFiles) > 0 {
			if err := c.fs.Rename(p, batchPath(c.batch), vfs.NoReplace); err != nil {
				return fmt.Errorf("archive intent log: %w", err)
			}
			continue
		}
		if err := c.fs.Unlink(p); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove intent log: %w", err)
		}
	}
	c.x.mu.Lock()
	defer c.x.mu.Unlock()
	for _, k := range c.displacedFiles {
		c.x.displaced[k.File] = k
	}
	return nil
}

func batchPath(batch string) id.Path { return keptDir + "/" + id.Path(batch) + batchSuffix }
