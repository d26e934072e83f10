package materialize

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Recover completes or rolls back interrupted batches and loads the displaced files. It must be
// called before the first scan and after Commit returns an error. It is idempotent, so it may
// itself be interrupted. Staged files remain available to the next Stage.
//
// Afterwards, each path has the old version, the new version or the user's own change.
// Options.OnRecovered must find the versions that were installed but not recorded.
func (x *Executor) Recover(ctx context.Context) (err error) {
	fsys, err := x.open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fsys.Close()) }()
	x.mu.Lock()
	clear(x.displaced)
	clear(x.inUse)
	x.leftovers = nil
	x.noLeftovers = false
	x.mu.Unlock()
	names, err := fsys.ReadDir(tmpDir)
	if err != nil {
		return fmt.Errorf("recover interrupted install: %w", err)
	}
	for _, n := range names {
		if strings.HasPrefix(n, intentsPrefix) && ctx.Err() == nil {
			if err := x.recoverBatch(fsys, n); err != nil {
				return fmt.Errorf("recover interrupted install: %w", err)
			}
		}
	}
	if err := x.loadDisplaced(fsys); err != nil {
		return fmt.Errorf("recover interrupted install: %w", err)
	}
	if err := ctx.Err(); err != nil {
		return err // Some logs may be unprocessed, so OnRecovered must not run.
	}
	if err := x.notifyRecovered(); err != nil {
		return fmt.Errorf("recover interrupted install: %w", err)
	}
	// Clean up tmp last. Until the logs are processed, it may contain the user's files.
	for _, n := range names {
		if strings.HasPrefix(n, intentsPrefix) || x.stillUseful(fsys, n) || ctx.Err() != nil {
			continue
		}
		if strings.HasPrefix(n, planPrefix) && moveToLeftovers(fsys, n) == nil {
			continue
		}
		if err := removeAll(fsys, tmpDir.Join(n)); err != nil {
			return fmt.Errorf("remove old staged files: %w", err)
		}
	}
	return ctx.Err()
}

// notifyRecovered calls Options.OnRecovered with the displaced files sorted by location.
func (x *Executor) notifyRecovered() error {
	if x.opts.OnRecovered == nil {
		return nil
	}
	x.mu.Lock()
	kept := make([]DisplacedFile, 0, len(x.displaced))
	for _, k := range x.displaced {
		kept = append(kept, k.DisplacedFile)
	}
	x.mu.Unlock()
	sort.Slice(kept, func(a, b int) bool { return kept[a].File < kept[b].File })
	return x.opts.OnRecovered(kept)
}

// maxLeftoverAge is the age at which Recover removes unused staged files.
const maxLeftoverAge = 7 * 24 * time.Hour

func (x *Executor) stillUseful(fsys vfs.FS, name string) bool {
	if !strings.HasPrefix(name, bigPrefix) && !strings.HasPrefix(name, leftPrefix) {
		return false
	}
	st, err := fsys.Lstat(tmpDir.Join(name))
	return err != nil || x.now().UnixNano()-st.CTime < int64(maxLeftoverAge)
}

// recoverBatch processes one intent log.
func (x *Executor) recoverBatch(fsys vfs.FS, name string) error {
	logPath := tmpDir.Join(name)
	intents, err := readIntents(fsys, logPath)
	if errors.Is(err, errCorruptIntents) {
		// The log never became durable, so none of its steps ran.
		x.log.Info("discarding incomplete intent log", "file", logPath, "err", err)
		return fsys.Unlink(logPath)
	}
	if err != nil {
		return err
	}
	touched := map[id.Path]bool{tmpDir: true}
	replay := &recovery{exec: x, fs: fsys, markDirty: func(d id.Path) { touched[d] = true }}
	for i := len(intents) - 1; i >= 0; i-- { // Undo the steps in reverse order.
		if err := replay.step(&intents[i]); err != nil {
			return fmt.Errorf("%v %q: %w", intents[i].op, intents[i].path, err)
		}
		if err := failpoint.Hit("materialize/recover-step"); err != nil {
			return err
		}
	}
	// The repairs must be durable before the log goes, or another power loss could undo them for good.
	if err := fsys.SyncAll(); err != nil {
		return err
	}
	batch := strings.TrimPrefix(name, intentsPrefix)
	if strings.Contains(batch, "-") { // A log of mode overrides describes no displaced files.
		return fsys.Unlink(logPath)
	}
	// In the kept directory, the log tells loadDisplaced which version each displaced file had.
	if err := finishRename(fsys, logPath, batchPath(batch)); err != nil {
		return err
	}
	return fsys.SyncDir(keptDir)
}

// finishRename renames from to the unused name to. If a power loss has kept both names from an earlier
// attempt, it removes the old one.
func finishRename(fsys vfs.FS, from, to id.Path) error {
	renameErr := fsys.Rename(from, to, vfs.NoReplace)
	if !errors.Is(renameErr, fs.ErrExist) {
		return renameErr
	}
	source, err := fsys.Lstat(from)
	if err != nil {
		return err
	}
	target, err := fsys.Lstat(to)
	if err != nil {
		return err
	}
	if !source.IsHardLinkOf(target) {
		return renameErr
	}
	return fsys.Unlink(from)
}

type recovery struct {
	exec      *Executor
	fs        vfs.FS
	markDirty func(id.Path)
}

// rename renames an entry, making read-only parents temporarily writable as Commit does. Like
// chmod, it can race with the user and therefore has a failpoint.
func (r *recovery) rename(from, to id.Path, m vfs.RenameMode) error {
	if err := failpoint.Hit("materialize/recover-rename"); err != nil {
		return err
	}
	err := r.fs.Rename(from, to, m)
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	var restore []func() error
	for _, d := range []id.Path{from.Dir(), to.Dir()} {
		st, serr := r.lstat(d)
		if serr != nil || st.Kind != vfs.Dir || writable(st.Mode) {
			continue
		}
		open := st
		open.Mode |= 0o300
		if r.fs.ChmodSame(d, st, open.Mode) == nil {
			restore = append(restore, func() error { return unlessRaced(r.fs.ChmodSame(d, open, st.Mode)) })
		}
	}
	err = r.fs.Rename(from, to, m)
	for _, f := range restore {
		err = errors.Join(err, f())
	}
	return err
}

func (r *recovery) chmod(p id.Path, was vfs.Stat, mode uint32) error {
	if err := failpoint.Hit("materialize/recover-mode"); err != nil {
		return err
	}
	return unlessRaced(r.fs.ChmodSame(p, was, mode))
}

// lstat is like FS.Lstat but treats a path below a symlink or mount point as absent, because
// the entry that the batch worked on cannot be there.
func (r *recovery) lstat(p id.Path) (vfs.Stat, error) {
	st, err := r.fs.Lstat(p)
	if errors.Is(err, vfs.ErrEscape) || errors.Is(err, vfs.ErrMount) {
		return vfs.Stat{}, nil
	}
	return st, err
}

// unlessRaced returns err unless it indicates a concurrent change by the user, which takes
// precedence.
func unlessRaced(err error) error {
	if classify(err) == Raced {
		return nil
	}
	return err
}

func (r *recovery) step(in *intent) error {
	if err := r.dropSecondNames(in); err != nil {
		return err
	}
	switch in.op {
	case opRemove:
		return r.restoreIfUnexpected(in)
	case opInstall:
		return r.recoverInstall(in)
	case opAttr:
		return r.recoverAttrs(in)
	case opDirMode:
		return r.recoverDirMode(in)
	}
	return nil // opRmdir is atomic.
}

// dropSecondNames leaves each file of a step with one name, as the rest of the recovery assumes. A power
// loss may have kept both names of any rename. Whichever way that went, the result is a state that the
// step has passed through: either the rename has happened, or it has not.
//
// The name in the folder always stays. A file that was also in the kept directory would count as removed,
// and the scan would then send it to the other machines as a new one.
func (r *recovery) dropSecondNames(in *intent) error {
	var seen []vfs.Stat
	for _, p := range []id.Path{in.path, in.kept, in.stage} {
		if p == "" {
			continue
		}
		st, err := r.lstat(p)
		if errors.Is(err, fs.ErrPermission) {
			continue // The step reports this if it needs the path.
		}
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(seen, st.IsHardLinkOf) {
			seen = append(seen, st)
			continue
		}
		if err := r.fs.Unlink(p); err != nil {
			return err
		}
	}
	return nil
}

// restoreIfUnexpected moves a displaced entry back if it is not the one that the intent
// expected.
func (r *recovery) restoreIfUnexpected(in *intent) error {
	st, err := r.lstat(in.kept)
	if err != nil {
		return err
	}
	if st.Kind == vfs.Absent || st.SameIgnoringCTime(in.expect) {
		return nil
	}
	return r.putBack(in.kept, in.path)
}

// putBack moves p to path if path is available. Otherwise a file or symlink stays at p for
// Sweep to reingest, and anything else gets a recovered name.
func (r *recovery) putBack(p, path id.Path) error {
	err := r.rename(p, path, vfs.NoReplace)
	if err == nil || classify(err) != Raced {
		return err
	}
	st, err := r.lstat(p)
	if err != nil {
		return err
	}
	if isFileOrSymlink(st) || st.Kind == vfs.Absent {
		return nil
	}
	return MoveToRecoveredName(r.fs, p, path, r.markDirty)
}

// recoverInstall recovers an opInstall. If the staging path still has the staged entry, the
// exchange did not happen or was undone. Any other entry there was displaced by the exchange.
func (r *recovery) recoverInstall(in *intent) error {
	if in.new.Kind == vfs.Absent {
		return nil // Staging failed, so anything at the staging path is partial.
	}
	atStage, err := r.lstat(in.stage)
	if err != nil {
		return err
	}
	stillStaged := atStage.Kind == in.new.Kind && atStage.Ino == in.new.Ino
	if atStage.Kind == vfs.Absent || stillStaged {
		// Nothing is displaced here. But a replacement without exchange may have moved the old entry to the
		// kept directory, and may have stopped before it filled the path again.
		if err := r.restoreIfUnexpected(in); err != nil {
			return err
		}
		if stillStaged {
			return r.restoreVacated(in)
		}
		return nil
	}
	// The exchange happened. If it displaced what was expected, complete the step.
	isExpectedDir := atStage.Kind == vfs.Dir && in.expect.Kind == vfs.Dir && atStage.Ino == in.expect.Ino
	if isExpectedDir {
		if r.fs.Rmdir(in.stage) == nil {
			return nil // It was empty, as expected.
		}
	} else if atStage.SameIgnoringCTime(in.expect) {
		if in.displacesInPlace() {
			return nil // The caller may have recorded this location.
		}
		return r.rename(in.stage, in.kept, vfs.NoReplace)
	}
	// The exchange displaced a change by the user, and the crash prevented the rollback.
	atPath, err := r.lstat(in.path)
	if err != nil {
		return err
	}
	// Swap back only if that displaces nothing of the user's. A directory's stat does not reveal changes inside it.
	installedIsUntouched := atPath.SameIgnoringCTime(in.new) && atPath.Kind != vfs.Dir
	if installedIsUntouched {
		if err := unlessRaced(r.rename(in.stage, in.path, vfs.Exchange)); err != nil {
			return err
		}
		if r.stagedUnmodified(in) {
			return nil // The rollback is complete.
		}
		// Either the user modified the new file, or the exchange failed and the staging path
		// still has the user's entry, which may be a directory.
		if atStage, err = r.lstat(in.stage); err != nil {
			return err
		}
	} else if atPath.Kind == vfs.Absent && isFileOrSymlink(atStage) {
		err := r.rename(in.stage, in.path, vfs.NoReplace)
		if classify(err) != Raced {
			return err
		}
		// The path is no longer available, so leave the entry for Sweep to reingest.
	}
	// What is left may be the user's, and must not be cleaned up with the staged files. Sweep reingests a
	// file from the kept directory. Anything else needs a name in the folder.
	if isFileOrSymlink(atStage) {
		return r.rename(in.stage, in.kept, vfs.NoReplace)
	}
	return r.putBack(in.stage, in.path)
}

// stagedUnmodified reports whether the staging path has the staged entry, unmodified and
// without writers.
func (r *recovery) stagedUnmodified(in *intent) bool {
	st, err := r.lstat(in.stage)
	if err != nil || st.Ino != in.new.Ino || !st.SameIgnoringCTime(in.new) {
		return false
	}
	if st.Kind != vfs.File {
		return true
	}
	h, err := r.fs.Open(in.stage)
	if err != nil {
		return false
	}
	defer h.Close()
	l, err := h.Lease()
	if err != nil {
		return false
	}
	defer l.Release()
	if now, err := h.Stat(); err != nil || !now.SameIgnoringCTime(in.new) {
		return false
	}
	sum, err := hashHandle(h)
	return err == nil && sum == in.content && l.Held()
}

// restoreVacated restores the old entry if the crash came between the two steps of a
// replacement without exchange. The missing path would otherwise be mistaken for a deletion by
// the user.
func (r *recovery) restoreVacated(in *intent) error {
	at, err := r.lstat(in.path)
	if err != nil {
		return err
	}
	if at.Kind != vfs.Absent || in.expect.Kind == vfs.Absent {
		return nil
	}
	if in.expect.Kind == vfs.Dir {
		err = r.fs.Mkdir(in.path, in.expect.Mode)
		if err == nil { // The umask may have cleared some bits.
			var st vfs.Stat
			if st, err = r.lstat(in.path); err == nil && st.Kind == vfs.Dir {
				err = r.chmod(in.path, st, in.expect.Mode)
			}
		}
	} else {
		st, serr := r.lstat(in.kept)
		if serr != nil || st.Kind == vfs.Absent {
			return serr // The user deleted it.
		}
		err = r.rename(in.kept, in.path, vfs.NoReplace)
	}
	if classify(err) == Raced {
		return nil
	}
	return err
}

// recoverAttrs sets the mtime of a file whose mode was already set, unless the file has changed
// since.
func (r *recovery) recoverAttrs(in *intent) error {
	st, err := r.lstat(in.path)
	if err != nil {
		return err
	}
	unchanged := st.Kind == vfs.File && st.Ino == in.expect.Ino && st.Size == in.expect.Size && st.MTime == in.expect.MTime
	halfDone := st.Mode == in.new.Mode && st.MTime != in.new.MTime
	if !unchanged || !halfDone {
		return nil
	}
	if err := failpoint.Hit("materialize/recover-mtime"); err != nil {
		return err
	}
	h, err := r.fs.Open(in.path)
	if err != nil {
		return nil // The caller's scan will see the partial update.
	}
	now, err := h.Stat()
	if err == nil && now.Same(st) {
		err = h.SetMTime(in.new.MTime)
	}
	return errors.Join(err, h.Close())
}

// recoverDirMode sets the final mode of a directory that still has its old or temporary mode.
func (r *recovery) recoverDirMode(in *intent) error {
	st, err := r.lstat(in.path)
	if err != nil {
		return err
	}
	unchanged := st.Kind == vfs.Dir && st.Ino == in.expect.Ino && st.Mode == in.expect.Mode
	if !unchanged || st.Mode == in.new.Mode {
		return nil
	}
	return r.chmod(in.path, st, in.new.Mode)
}

// loadDisplaced tracks the files in the kept directory, using the batch logs stored there.
// Stats are not trusted after a restart, so Sweep will hash these files.
func (x *Executor) loadDisplaced(fsys vfs.FS) error {
	names, err := fsys.ReadDir(keptDir)
	if err != nil {
		return err
	}
	known := map[id.Path]bool{}
	damaged := false
	for _, n := range names {
		batch, ok := strings.CutSuffix(n, batchSuffix)
		if !ok {
			continue
		}
		list, err := readIntents(fsys, keptDir.Join(n))
		if errors.Is(err, errCorruptIntents) {
			// The batch's files cannot be identified, so leave them in place.
			x.log.Error("quarantining corrupt record of displaced files; check .lockstep/kept for files you need", "file", keptDir.Join(n), "error", err)
			if err := fsys.Rename(keptDir.Join(n), keptDir.Join(batch+damagedSuffix), vfs.NoReplace); err != nil {
				return err
			}
			damaged = true
			continue
		}
		if err != nil {
			return err
		}
		live := false
		for i := range list {
			k, err := x.loadDisplacedFile(fsys, batch, &list[i])
			if err != nil {
				return err
			}
			if k != nil {
				live = true
				known[k.File] = true
			}
		}
		if !live {
			if err := fsys.Unlink(keptDir.Join(n)); err != nil {
				return err
			}
		}
	}
	if !damaged {
		if err := x.reclaimStaged(fsys, names); err != nil {
			return err
		}
	}
	for _, n := range names {
		if p := keptDir.Join(n); !strings.HasSuffix(n, batchSuffix) && !strings.HasPrefix(n, planPrefix) && !known[p] {
			x.log.Warn("ignoring unknown file in .lockstep/kept; delete it if you do not need it", "file", p)
		}
	}
	return nil
}

// loadDisplacedFile tracks the file that a logged step has displaced. It returns nil if there is none.
func (x *Executor) loadDisplacedFile(fsys vfs.FS, batch string, in *intent) (*displacedEntry, error) {
	file := in.kept
	if file == "" {
		return nil, nil
	}
	st, err := fsys.Lstat(file)
	if err == nil && st.Kind == vfs.Absent && in.displacesInPlace() {
		file = in.stage
		if st, err = fsys.Lstat(file); st.Kind == in.new.Kind && st.Ino == in.new.Ino {
			return nil, err // This is the unused staged entry.
		}
	}
	if err != nil {
		return nil, err
	}
	if !isFileOrSymlink(st) {
		return nil, nil
	}
	displaced := &displacedEntry{
		DisplacedFile: DisplacedFile{
			File: file, Path: in.path, Was: in.was, WasVersion: in.wasVer, Stat: st, Target: in.was.Target,
		},
		batch: batch,
		due:   x.now().Add(unleasedGrace),
	}
	// Count from the rename, so that frequent restarts cannot postpone the sweep forever. The ctime tells
	// when that was only if the rename has advanced it.
	ctimeShowsRename := st.Ino == in.expect.Ino && st.CTime > in.expect.CTime
	graceEnd := time.Unix(0, st.CTime).Add(unleasedGrace)
	if ctimeShowsRename && graceEnd.Before(displaced.due) {
		displaced.due = graceEnd
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.displaced[file] = displaced
	return displaced, nil
}
