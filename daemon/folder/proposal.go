package folder

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/trace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// commitLen is how many of the found paths, at least one, may go into one commit, if
// each is one change: half of the limit at most, for moves name two paths.
func (e *Engine) commitLen(all []*found) int {
	weight := 0
	for i, fd := range all {
		weight += meta.Change{Path: fd.path, Entry: fd.disk.Entry}.Weight()
		if i > 0 && weight > e.commitMax/2 {
			return i
		}
	}
	return len(all)
}

// proposal is a commit being built: changes, and the rows that go with them. One whose
// deletions are too many for one commit is sent in pieces: see flush.
type proposal struct {
	tx      txn
	rows    *local.Batch
	changes struct{ dirs, moves, deletes, puts []meta.Change }
	later   []latePut // they come last, and with them their rows
	room    int       // for so many of them
	gone    []*found  // what may delete, decided after all else
	changed []id.Path // to be looked at again once what was read of them is recorded
	since   []*found  // the same, of what was read since an earlier batch
	pauses  pauses
	away    []id.Path        // directories that were gone from their paths
	handled map[id.Path]bool // deleted by a move or with a subtree
	early   bool             // a file comes again: what was written after it comes with it
	adopted bool
	message string // for history
	allowed bool   // deletions go though others are held
	again   int    // how often it was refused before, first under the number
	first   id.Sequence

	weight    int // of changes but puts
	putWeight int // of later
}

// latePut is a put with the row that its commit records.
type latePut struct {
	change meta.Change
	row    local.Row
	old    *local.Row
}

func (p *proposal) count(c meta.Change) { p.weight += c.Weight() }

func (p *proposal) put(c meta.Change, r local.Row, old *local.Row) {
	if p.later == nil { // growing by and by would copy megabytes
		p.later = make([]latePut, 0, p.room)
	}
	p.later = append(p.later, latePut{c, r, old})
	p.putWeight += c.Weight()
}

// tooLarge reports whether the commit cannot take so much more.
func (e *Engine) tooLarge(p *proposal, weight int) bool {
	return p.weight > 0 && p.weight+weight > e.commitMax
}

// list returns the changes in the order in which the state machine judges them:
// new directories (and those that took a file's place) before what is in them or moves into them, moves before the deletion of
// where they came from, deletions (deepest first) before what takes the place.
func (p *proposal) list() []meta.Change {
	return slices.Concat(p.changes.dirs, p.changes.moves, p.changes.deletes, p.changes.puts)
}

// proposeAll decides on the paths found, or the first of them, and makes one commit
// of the changes, or several where there are too many for one. It returns the paths that are left.
func (e *Engine) proposeAll(f vfs.FS, all []*found) (rest []*found, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	n, early, err := e.proposeLocked(f, all, "")
	if err != nil {
		return nil, err
	}
	rest = all[n:]
	if !early {
		return rest, nil
	}
	return slices.DeleteFunc(rest, func(fd *found) bool { // all were written after the file that comes again
		waits := fd.waits()
		if waits {
			e.watch.Recheck(fd.path)
		}
		return waits
	}), nil
}

// proposeLocked decides on the first n paths. Early says that one of them comes again. A message,
// which history keeps, lets deletions go that are held. mu is held.
func (e *Engine) proposeLocked(f vfs.FS, all []*found, message string) (n int, early bool, err error) {
	s, err := e.snap()
	if err != nil {
		return 0, false, err
	}
	defer s.Close()
	p := &proposal{handled: make(map[id.Path]bool), message: message, allowed: message != ""}
	e.begin(p)
	defer func() {
		p.tx.Abort()
		if p.rows != nil {
			p.rows.Discard()
		}
	}()
	if all, err = e.proposeMoves(s, f, p, all[:e.commitLen(all)]); err != nil {
		return 0, false, err
	}
	near := vfs.NewDirCache(f)
	defer near.Close()
	for _, fd := range all {
		if fd.disk.Stat.Kind != vfs.Absent {
			p.room++
		}
	}
	for _, fd := range all {
		if p.handled[fd.path] {
			continue
		}
		if p.early && fd.waits() {
			e.watch.Recheck(fd.path)
			continue
		}
		if err := e.proposeOne(s, f, near, p, fd); err != nil {
			return 0, false, err
		}
	}
	for _, fd := range p.gone {
		if p.handled[fd.path] {
			continue
		}
		if p.early && fd.waits() {
			e.watch.Recheck(fd.path)
			continue
		}
		if err := e.proposeRemoval(s, f, p, fd); err != nil {
			return 0, false, err
		}
	}
	if err := e.finish(p, all); err != nil {
		return 0, false, err
	}
	e.watch.Changed(p.changed...)
	for _, fd := range p.since {
		e.watch.ChangedSince(fd.turn, fd.path)
	}
	e.pause(p.pauses)
	e.findReturned(f, p.away...)
	return len(all), p.early, nil
}

// begin takes the lane's next place for the proposal.
func (e *Engine) begin(p *proposal) { p.tx, p.rows = e.o.Lane.Begin(), e.o.Local.NewBatch() }

// proposeMoves recognises renamed files, before anything else: that takes paths off the
// deletions. It returns the paths that the proposal is to have: fewer if the moves alone
// fill their half of a commit. mu is held.
func (e *Engine) proposeMoves(s *snap, f vfs.FS, p *proposal, all []*found) ([]*found, error) {
	if e.o.Mode == ModeReceive {
		return all, nil
	}
	rs, err := e.findRenames(s, f, p, all)
	if err != nil {
		return nil, err
	}
	for i, fd := range all {
		if r := rs.to[fd.path]; r != nil && !r.done {
			if p.weight > 0 && p.weight+rs.weight(r) > e.commitMax/2 {
				return all[:i], nil
			}
			e.proposeRename(p, &rs, r)
		}
		if p.weight > e.commitMax/2 {
			return all[:i+1], nil
		}
	}
	return all, nil
}

// flush sends what the proposal has but puts, and goes on with another commit. The order
// of list holds across the pieces, so what a kill leaves is in order too: what was not
// queued is still recorded, and found missing again. mu is held.
func (e *Engine) flush(p *proposal) error {
	if err := e.send(p, nil); err != nil {
		return err
	}
	if err := failpoint.Hit("folder/piece"); err != nil {
		return err
	}
	p.changes.dirs, p.changes.moves, p.changes.deletes = nil, nil, nil
	p.weight = 0
	e.begin(p)
	return nil
}

// proposeDelete adds a deletion to the proposal, in a further commit where this one is full.
// mu is held.
func (e *Engine) proposeDelete(p *proposal, c meta.Change) error {
	if e.tooLarge(p, c.Weight()) {
		if err := e.flush(p); err != nil {
			return err
		}
	}
	p.changes.deletes = append(p.changes.deletes, c)
	p.count(c)
	return nil
}

// finish sends the proposal, or its last piece. mu is held.
func (e *Engine) finish(p *proposal, all []*found) error {
	if e.tooLarge(p, p.putWeight) {
		if err := e.flush(p); err != nil {
			return err
		}
	}
	p.changes.puts = slices.Grow(p.changes.puts, len(p.later))
	for _, l := range p.later {
		l.row.Base = meta.Base{Own: p.tx.Sequence()}
		p.changes.puts = append(p.changes.puts, l.change)
		e.putRow(p.rows, l.change.Path, l.row, l.old)
	}
	return e.send(p, all)
}

// send makes the commit durable in the queue, with its rows, and hands it on.
// mu is held.
func (e *Engine) send(p *proposal, all []*found) error {
	changes := p.list()
	if len(changes) == 0 {
		rows := p.rows
		p.rows = nil
		if rows.Empty() {
			rows.Discard()
			return nil
		}
		e.lookAgain()
		return rows.Commit(false)
	}
	if e.o.Mode == ModeReceive && p.again == 0 {
		return fmt.Errorf("propose %d changes: this node is receive-only", len(changes)) // never: all keep to it
	}
	cmd := meta.CommitCmd{
		Folder: e.o.ID, Origin: meta.OriginEdit, Message: p.message, Changes: changes,
		Acked: e.acked(p.tx.Sequence()), Seen: e.sure.Base(),
	}
	rows := p.rows
	p.rows = nil
	if err := failpoint.Hit("folder/queueing"); err != nil {
		rows.Discard()
		return err
	}
	now := time.Now()
	if err := p.tx.Commit(rows, cmd); err != nil {
		return fmt.Errorf("queue %d changes: %w", len(changes), err)
	}
	e.underWay(p.tx.Sequence(), flight{hash: p.tx.Hash(), changes: touches(changes), at: now, before: p.again > 0, again: p.again, first: p.first})
	for _, fd := range all {
		e.trace.MarkAt(fd.path, trace.Queued, now)
	}
	e.st.touch()
	return nil
}

// acked is the newest own sequence whose outcome nobody here needs any more: all before the
// oldest that is under way or that the base of a row, or of a displaced file, names. mu is held.
func (e *Engine) acked(next id.Sequence) id.Sequence {
	low := next
	for seq := range e.flight {
		low = min(low, seq)
	}
	for seq := range e.awaited {
		low = min(low, seq)
	}
	if seq := e.exec.OldestOwn(); seq != 0 {
		low = min(low, seq)
	}
	for _, t := range e.tornLately {
		if own := t.WasVersion.Own; own != 0 {
			low = min(low, own)
		}
	}
	l := e.st.oldestLineage(func(p id.Path, seq id.Sequence) bool {
		r, ok, err := e.o.Local.Get(e.o.ID, p)
		return err != nil || ok && r.Base.Own == seq
	})
	if l != 0 {
		low = min(low, l)
	}
	return low - 1
}

// txn is a place in the lane: see propose.Tx.
type txn interface {
	Sequence() id.Sequence
	Hash() id.Digest
	Commit(b *local.Batch, cmd meta.Command) error
	Abort()
}
