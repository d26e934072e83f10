package pull

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// The journal is this version byte followed, for each operation, by its kind, entry ID, path, source
// path, and new parent, name and row. The row of an Install has the stat of the staged inode, if any.
const journalVersion = 1

var errJournal = errors.New("corrupt pull journal in the local index")

// writeJournal durably records what is about to happen. It also records that the log is committed up
// to the job's index, so that the head is never older than the disk after a restart.
func (j *Job) writeJournal(tasks []*task) error {
	record := append(make([]byte, 0, 256*len(tasks)), journalVersion)
	var row []byte
	for _, t := range tasks {
		e := t.ID()
		record = append(record, byte(t.Kind))
		record = append(record, e[:]...)
		record = fields.AppendText(record, string(t.Path))
		record = fields.AppendText(record, string(t.From))
		record = append(record, t.New.Parent[:]...)
		record = fields.AppendText(record, t.New.Name)
		row = local.AppendRow(row[:0], t.New)
		record = binary.AppendUvarint(record, uint64(len(row)))
		record = append(record, row...)
	}
	ws := j.ws
	b := ws.Local.NewBatch()
	b.SetCommitted(ws.ID, j.logIndex)
	b.SetJournal(ws.ID, record)
	if err := b.Commit(true); err != nil {
		return fmt.Errorf("write pull journal: %w", err)
	}
	return failpoint.Hit("pull/journaled")
}

// decodeJournal takes the old rows from tree.
func decodeJournal(record []byte, tree *local.Tree) (tasks []*task, err error) {
	r := fields.NewReader(record)
	if r.Byte() != journalVersion {
		return nil, errJournal
	}
	for r.Len() > 0 {
		var e entry.ID
		t := &task{Op: reconcile.Op{Kind: reconcile.OpKind(r.Byte())}, Result: stale}
		r.Copy(e[:])
		t.Path = id.Path(r.Text(r.Len()))
		t.From = id.Path(r.Text(r.Len()))
		r.Copy(t.New.Parent[:])
		t.New.Name = r.Text(id.MaxComponent)
		if t.New, err = local.DecodeRow(t.New.Location, []byte(r.Text(r.Len()))); err != nil {
			return nil, errJournal
		}
		t.replace = t.New.Stat.Kind != vfs.Absent
		t.Old = tree.Get(e)
		if t.Old.Exists() || t.Kind == reconcile.Install {
			tasks = append(tasks, t)
		}
	}
	return tasks, tree.Err()
}

// replayJournal records the operations of an interrupted job that reached the disk. If the user has
// since removed the evidence of one, the scan treats the result as a concurrent change.
func (p *Puller) replayJournal(displaced []materialize.DisplacedFile) error {
	if err := p.pruneLateWrites(displaced); err != nil {
		return err
	}
	record, err := p.ws.Local.Journal(p.ws.ID)
	if err != nil {
		return err
	}
	if len(record) == 0 {
		return nil
	}
	tree := p.ws.Local.Tree(p.ws.ID)
	tasks, err := decodeJournal(record, tree)
	if err != nil {
		return err
	}
	f, err := p.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.SyncAll(); err != nil {
		return err
	}
	done := findCompleted(f, tasks, displaced)
	ops := make([]reconcile.Op, len(done))
	for i, t := range done {
		ops[i] = t.Op
	}
	nothingQueued := func(entry.ID) reconcile.Queued { return reconcile.QueuedNothing }
	for i, fits := range reconcile.Check(tree, nothingQueued, ops) {
		if fits {
			done[i].State = materialize.Done
		}
	}
	if tree.Err() != nil {
		return tree.Err()
	}
	if err := p.removeOldNames(f, done); err != nil {
		return err
	}
	return p.record(tasks)
}

// removeOldNames completes the moves of which a power loss has kept both names. The scan would otherwise
// send the old name to the other machines as a new file.
func (p *Puller) removeOldNames(f vfs.FS, tasks []*task) error {
	reused := map[entry.Location]bool{} // The user's own hard link may have moved into the vacated name.
	for _, t := range tasks {
		reused[t.New.Location] = true
	}
	var laterMoves []*task
	for _, t := range slices.Backward(tasks) {
		if t.Kind != reconcile.Move || t.State != materialize.Done {
			continue
		}
		if t.Old.Kind == entry.Dir {
			laterMoves = append(laterMoves, t)
			continue
		}
		// Within one directory, the two names may be spellings of the only one.
		if t.Old.Parent == t.New.Parent || reused[t.Old.Location] {
			continue
		}
		from := afterMoves(t.From, laterMoves)
		oldName, _ := workspace.Lstat(f, from) // The scan reports a path that cannot be examined.
		newName, _ := workspace.Lstat(f, afterMoves(t.Path, laterMoves))
		if !oldName.IsHardLinkOf(newName) {
			continue
		}
		if err := f.Unlink(from); err != nil {
			p.ws.Log.Warn("a moved file has kept its old name too, and will be synced under both", "path", from, "error", err)
			continue
		}
		if err := f.SyncDir(from.Dir()); err != nil {
			return fmt.Errorf("remove the old name %q of a moved file: %w", from, err)
		}
	}
	return nil
}

// afterMoves returns where path is after some moves of directories, which are listed from last to first.
func afterMoves(path id.Path, moves []*task) id.Path {
	for _, m := range slices.Backward(moves) {
		if path.Below(m.From) {
			path = path.Rebase(m.From, m.Path)
		}
	}
	return path
}

// findCompleted returns the tasks whose effect is on disk, and completes their new rows.
func findCompleted(f vfs.FS, tasks []*task, displaced []materialize.DisplacedFile) (done []*task) {
	byEntry := map[entry.ID][]materialize.DisplacedFile{}
	for _, d := range displaced {
		byEntry[d.WasVersion.ID] = append(byEntry[d.WasVersion.ID], d)
	}
	var laterMoves []*task
	for _, t := range slices.Backward(tasks) {
		for _, d := range byEntry[t.Old.ID] {
			if d.WasVersion.Version == t.Old.Version && sameInode(d.Stat, t.Old.Stat) {
				t.displaced = d.File
			}
		}
		path := afterMoves(t.Path, laterMoves)
		if st, err := workspace.Lstat(f, path); err != nil || !t.recover(st) {
			continue
		}
		done = append(done, t)
		if t.Kind == reconcile.Move && t.Old.Kind == entry.Dir {
			laterMoves = append(laterMoves, t)
		}
	}
	slices.Reverse(done)
	return done
}

// sameInode compares sizes and times if the filesystem has no inode numbers.
func sameInode(a, b vfs.Stat) bool {
	switch {
	case a.Kind != b.Kind || a.Kind == vfs.Absent || a.Ino != b.Ino:
		return false
	case a.Ino != 0 || a.Kind == vfs.Dir:
		return true
	}
	return a.Size == b.Size && a.MTime == b.MTime
}

// recover reports whether t was carried out, given the stat of its path. It leaves a stat in the new
// row that does not hide what the user may have done since.
func (t *task) recover(st vfs.Stat) bool {
	switch {
	case t.Kind == reconcile.Untrack:
		return true
	case t.Kind == reconcile.Move:
		return sameInode(st, t.Old.Stat)
	case t.Kind == reconcile.Remove:
		dirIsGone := t.Old.Kind == entry.Dir && st.Kind != vfs.Dir
		return t.displaced != "" || dirIsGone
	case t.writes():
		if t.New.Kind == entry.Dir {
			t.New.Stat.Mode = t.New.Mode // It was staged with write permission.
		} else {
			t.New.Stat.Invalidate()
		}
		// Without inode numbers, the old file can look like the new one.
		mayBeOld := st.Ino == 0 && t.displaced == "" && sameInode(st, t.Old.Stat)
		return sameInode(st, t.New.Stat) && !mayBeOld
	}
	// Attributes are set one at a time.
	want, have := t.New.Attributes, reconcile.AttributesOf(st)
	t.New = t.Old
	if have.Mode == want.Mode {
		t.New.Mode = want.Mode
		t.New.Stat.Mode = st.Mode
	}
	if have.ModTime == want.ModTime {
		t.New.ModTime = want.ModTime
		t.New.Stat.MTime = st.MTime
	}
	return sameInode(st, t.Old.Stat)
}
