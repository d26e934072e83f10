package materialize

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sort"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// syncfsMinDirs is the number of directories at which one syncfs becomes cheaper than one fsync per
// directory, each of which flushes the disk's cache.
const syncfsMinDirs = 24

var (
	// ErrNotConfirmed is the error of a Raced result whose item the confirm callback rejected.
	ErrNotConfirmed = errors.New("no longer wanted")
	// ErrChanged is the error of a Raced result whose path was not in the expected state.
	ErrChanged = errors.New("changed on disk while it was being synced")
)

// commit holds the state of one call to Commit or Move, which is called a batch.
type commit struct {
	exec       *Executor
	fs         vfs.FS
	dirs       vfs.DirPool // caches directories of fs for per-file operations
	staged     *Staged
	results    []Result         // indexed by item; a zero State means undecided
	exchanged  vfs.Stat         // stat of the new file immediately after the latest exchange
	unfinished map[id.Path]bool // directories in which an item has failed

	batch          string
	dirtyDirs      map[id.Path]bool
	overrides      map[id.Path]modeOverride // directories made temporarily writable
	intentLogs     []id.Path
	displacedFiles []*displacedEntry
	attrs          int   // number of files whose attributes were set in place
	fatal          error // set if user data is stranded where only Recover will find it
}

func (x *Executor) begin(s *Staged) (*commit, error) {
	fsys, err := x.open()
	if err != nil {
		return nil, err
	}
	return &commit{
		exec: x, fs: fsys, dirs: vfs.NewDirPool(fsys), staged: s, results: make([]Result, len(s.entries)), batch: randomName(),
		unfinished: map[id.Path]bool{}, dirtyDirs: map[id.Path]bool{}, overrides: map[id.Path]modeOverride{},
	}, nil
}

// close ignores errors, because only directories are open.
func (c *commit) close() {
	_ = c.dirs.Close()
	_ = c.fs.Close()
}

func (c *commit) item(i int) *Item { return &c.staged.plan.items[i] }

// Commit installs the staged items and returns their results in item order.
//
// If confirm is not nil, it is called with the index of each item first and may reject it. Once the
// changes are durable, record, if not nil, receives all results. Until it returns, no staged or
// displaced file is removed, so their inode numbers are not reused.
//
// After an error, such as a failed fsync or a failed call to record, the caller must stop the
// folder and call Recover.
func (x *Executor) Commit(staged *Staged, confirm func(item int) bool, record func([]Result) error) ([]Result, error) {
	c, err := x.begin(staged)
	if err != nil {
		return nil, err
	}
	defer c.close()
	c.rejectItems(confirm)
	c.moveStagingToKept()
	c.assemble()
	if err = c.runSteps(); err == nil {
		err = c.finish(record)
	}
	if err != nil {
		return nil, fmt.Errorf("install files: %w", err)
	}
	// After an error nothing is discarded: the staging directory may hold the user's files until Recover
	// has run.
	x.discard(c.fs, staged)
	return c.results, nil
}

// rejectItems sets the result of each item that failed to stage or is not confirmed.
func (c *commit) rejectItems(confirm func(int) bool) {
	for i := range c.results {
		switch err := c.staged.entries[i].err; {
		case errors.Is(err, ErrMissing):
			c.setResult(i, Missing, err)
		case errors.Is(err, ErrChanged):
			c.setResult(i, Raced, err)
		case err != nil:
			c.setResult(i, Blocked, fmt.Errorf("stage %q: %w", c.item(i).Path, err))
		case confirm != nil && !confirm(i):
			c.setResult(i, Raced, ErrNotConfirmed)
		}
	}
}

// setResult records why item i failed, unless it already has a result.
func (c *commit) setResult(i int, s State, err error) {
	if c.results[i].State == 0 {
		c.results[i].State = s
		c.results[i].Err = err
		c.unfinished[c.item(i).Path.Dir()] = true
	}
}

// assemble completes the staged subtrees by moving big files into them and removing rejected
// items. It syncs both changes before a subtree is installed, so that a power loss can neither
// resurrect a partial file nor lose a big one.
func (c *commit) assemble() {
	plan := c.staged.plan
	rejected := map[id.Path]bool{}
	changed := map[id.Path]int{} // staged directory to the item at the root of its subtree
	defer func() { c.syncStagedDirs(changed) }()
	for _, i := range plan.order {
		owner, staged := plan.roles[i].owner, &c.staged.entries[i]
		insideSubtree := plan.roles[i].stage != entry.Absent && owner != i
		if !insideSubtree || c.results[owner].State != 0 {
			continue
		}
		// Parents come first, so a rejection reaches all descendants, whose staged entries went with the
		// parent.
		if rejected[plan.items[i].Path.Dir()] {
			c.setResult(i, Raced, ErrChanged)
		}
		stagedApart := staged.path != staged.treePath // A big file is, so that its download can resume.
		if c.results[i].State == 0 && stagedApart {
			moveIn := func() error { return c.fs.Rename(staged.path, staged.treePath, vfs.NoReplace) }
			err := c.modifyStagedDir(staged.treePath.Dir(), moveIn)
			if err == nil {
				changed[staged.treePath.Dir()] = owner
				staged.stat, err = c.fs.Lstat(staged.treePath) // The rename changed the ctime.
			}
			if err != nil {
				c.setResult(i, Blocked, err)
			}
		}
		if c.results[i].State != 0 {
			rejected[plan.items[i].Path] = true
			changed[staged.treePath.Dir()] = owner
			remove := func() error { return removeAll(c.fs, staged.treePath) }
			if err := c.modifyStagedDir(staged.treePath.Dir(), remove); err != nil {
				// The subtree is installed by one rename, which would take the rejected entry along.
				c.setResult(owner, Blocked, err)
			}
		}
	}
}

// syncStagedDirs syncs the given staged directories. If a sync fails, the subtree that contains
// the directory fails.
func (c *commit) syncStagedDirs(dirs map[id.Path]int) {
	if useSyncAll(c.fs, len(dirs), syncfsMinFiles) {
		if err := c.fs.SyncAll(); err != nil {
			for _, owner := range dirs {
				c.setResult(owner, Blocked, err)
			}
		}
		return
	}
	for d, owner := range dirs {
		if err := c.fs.SyncDir(d); err != nil && classify(err) != Raced { // Raced means that d itself was removed.
			c.setResult(owner, Blocked, err)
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

// runSteps executes the plan. If any step needs an intent, all intents are made durable first.
func (c *commit) runSteps() error {
	list, needed := c.intents()
	if needed {
		p := tmpDir + "/" + intentsPrefix + id.Path(c.batch)
		if err := writeIntents(c.fs, p, list); isNoSpace(err) {
			// Nothing has changed yet, so a full disk need not stop the folder.
			for i := range c.results {
				c.setResult(i, Blocked, err)
			}
			return nil
		} else if err != nil {
			return err
		}
		c.intentLogs = append(c.intentLogs, p)
	}
	if err := failpoint.Hit("materialize/intents-durable"); err != nil {
		return err
	}
	for n := range list {
		if s := &c.staged.plan.steps[n]; !c.results[s.item].Failed() {
			c.runStep(s, &list[n])
		}
	}
	for i := range c.results {
		c.inheritResult(i)
	}
	return nil
}

// finish makes the batch durable, has it recorded, and retires its intent logs.
func (c *commit) finish(record func([]Result) error) error {
	// Every early return leaves the logs in place, so that Recover can finish the batch.
	c.restoreModes()
	if c.fatal != nil {
		return c.fatal
	}
	if err := failpoint.Hit("materialize/before-sync"); err != nil {
		return err
	}
	// Sync before recording. If a record survived a power loss and its rename did not, the old file would
	// look like the user's edit of the new version.
	if err := c.sync(); err != nil {
		return err
	}
	if err := failpoint.Hit("materialize/before-record"); err != nil {
		return err
	}
	if record != nil {
		if err := record(c.results); err != nil {
			return fmt.Errorf("record results: %w", err)
		}
	}
	if err := failpoint.Hit("materialize/recorded"); err != nil {
		return err
	}
	// The logs go last, because until now a crash needs them to find what was installed but not recorded.
	return c.retireLogs()
}

// intents returns the intents of the steps and reports whether they must be
// logged. No log is needed if the steps only create new paths or remove empty directories,
// because those steps are atomic.
func (c *commit) intents() (list []intent, needed bool) {
	p := c.staged.plan
	list = make([]intent, 0, len(p.steps))
	for n := range p.steps {
		s := &p.steps[n]
		it := &p.items[s.item]
		if c.results[s.item].Failed() {
			// The step will be skipped and its staged file may be partial. Log an intent that
			// Recover ignores, so that list indexes still match step numbers.
			list = append(list, intent{op: opRmdir, path: s.path})
			continue
		}
		in := intent{op: s.op, path: s.path, expect: s.expect, was: it.Was, wasVer: it.WasVersion}
		keptPath := keptDir + "/" + id.Path(fmt.Sprintf("%s-%d", c.batch, n))
		switch s.op {
		case opRemove:
			in.kept = keptPath
		case opInstall:
			in.stage = c.staged.entries[s.item].treePath
			in.new = c.staged.entries[s.item].stat
			in.kept = keptPath
			in.content = it.Want.Hash
			if c.staged.entries[s.item].path != c.staged.entries[s.item].treePath {
				in.stage = c.staged.entries[s.item].path
			}
		case opAttr:
			in.new = vfs.Stat{Kind: vfs.File, Mode: vfs.WithoutSetID(it.Want.Mode), MTime: it.Want.ModTime}
		case opDirMode:
			in.new = vfs.Stat{Kind: vfs.Dir, Mode: it.Want.Mode}
			if p.roles[s.item].lateMode {
				in.expect = c.staged.entries[s.item].stat
			}
		}
		list = append(list, in)
		if in.needsLog() {
			needed = true
		}
	}
	return list, needed
}

// needsLog reports whether Recover may have to complete or undo the step.
func (in *intent) needsLog() bool {
	switch in.op {
	case opRmdir:
		return false
	case opInstall:
		return in.expect.Kind != vfs.Absent
	case opDirMode:
		return in.expect.Mode != in.new.Mode
	}
	return true
}

// sync makes the batch's directory changes durable, starting with the directories that hold
// displaced files.
func (c *commit) sync() error {
	if useSyncAll(c.fs, len(c.dirtyDirs), syncfsMinDirs) || useSyncAll(c.fs, c.attrs, syncfsMinFiles) {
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

// inheritResult gives an item inside a staged subtree the outcome of that subtree's root.
func (c *commit) inheritResult(i int) {
	switch owner := &c.results[c.staged.plan.roles[i].owner]; {
	case c.results[i].State != 0:
	case owner.State == Done:
		c.markDone(i, c.staged.entries[i].stat)
	default:
		c.setResult(i, owner.State, owner.Err)
	}
}

// retireLogs removes the batch's intent logs and hands its displaced files to Sweep. If the main
// log describes any of them, it moves to the kept directory instead.
func (c *commit) retireLogs() error {
	isInMainLog := func(k *displacedEntry) bool { return k.batch == c.batch }
	for n, p := range c.intentLogs {
		if n == 0 && slices.ContainsFunc(c.displacedFiles, isInMainLog) {
			if err := c.fs.Rename(p, batchPath(c.batch), vfs.NoReplace); err != nil {
				return fmt.Errorf("archive intent log: %w", err)
			}
			continue
		}
		if err := c.fs.Unlink(p); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove intent log: %w", err)
		}
	}
	c.exec.mu.Lock()
	defer c.exec.mu.Unlock()
	for _, k := range c.displacedFiles {
		c.exec.displaced[k.File] = k
	}
	return nil
}

func batchPath(batch string) id.Path { return keptDir + "/" + id.Path(batch) + batchSuffix }
