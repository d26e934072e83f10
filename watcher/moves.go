package watcher

import (
	"maps"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/settle"
)

// dirPaths remembers where each directory inode was last seen. It only gives hints, which are
// checked against the index and the disk. It is safe for concurrent use.
type dirPaths struct {
	mu    sync.Mutex
	paths map[uint64]id.Path
}

func (d *dirPaths) put(p id.Path, st vfs.Stat) {
	if st.Kind != vfs.Dir || st.Ino == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.paths == nil {
		d.paths = make(map[uint64]id.Path)
	}
	d.paths[st.Ino] = p
}

func (d *dirPaths) get(ino uint64) id.Path {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.paths[ino]
}

func (d *dirPaths) clear() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.paths = nil
}

// indexedAt reports whether the index has the directory st at p. An index error counts as no,
// which leads to a scan that reports the error.
func (w *Watcher) indexedAt(p id.Path, st vfs.Stat) bool {
	known, ok, err := w.opts.Index.Lookup(p)
	return err == nil && ok && known.Kind == vfs.Dir && known.Ino == st.Ino
}

// movedFrom returns the former path of the indexed directory that is now at p, or "" if there
// is none. If recorded is true, the index already has it at p.
func (w *Watcher) movedFrom(f vfs.FS, p id.Path, st vfs.Stat) (from id.Path, recorded bool) {
	from = w.dirs.get(st.Ino)
	if from == "" || from == p || p == "" {
		return "", false
	}
	if recorded = !w.indexedAt(from, st); recorded && !w.indexedAt(p, st) {
		return "", false
	}
	if there, err := f.Lstat(from); err == nil && there.Ino == st.Ino { // Inode numbers are not unique here.
		return "", false
	}
	return from, recorded
}

// move is a renamed directory that has not been scanned at its new path. Scanning it before the
// index reflects the rename would report all of its contents as new.
type move struct {
	from, to id.Path
	ino      uint64
	origin   uint64    // number of the scan that found it, or else of the latest scan
	deadline time.Time // if not zero, when to scan even though the new path is still dirty
}

// addMove schedules the report of both paths of m.
func (l *loop) addMove(m *move) {
	now := time.Now()
	l.machine.Found(m.from, now)
	l.machine.Found(m.to, now)
	if old := l.moves[m.to]; old != nil {
		m.origin = min(m.origin, old.origin)
		if old.from == m.from {
			m.deadline = old.deadline
		} else {
			l.scanMove(old, old.from)
		}
	}
	l.moves[m.to] = m
	l.renamed[m.from] = m.to
	moved := make(map[id.Path]writer)
	for p, w := range l.writers {
		if p.Within(m.from) {
			moved[p.Rebase(m.from, m.to)] = writer{stat: w.stat}
		}
	}
	maps.Copy(l.writers, moved)
}

// redirectEvents repeats, for the new paths, the events that came from inside a moved directory and
// still carry its old name. The scan would find those changes too, but takes seconds in a large tree.
func (l *loop) redirectEvents(f vfs.FS, events []event) {
	if len(l.renamed) == 0 {
		return
	}
	refreshed := make(map[id.Path]bool)
	for _, e := range events {
		old, _ := l.table.rel(e.name)
		from := old.Dir()
		for from != "" && l.renamed[from] == "" {
			from = from.Dir()
		}
		if from == "" || e.op == opRemove || l.table.has(old.Dir()) {
			continue
		}
		p := old.Rebase(from, l.renamed[from])
		if !refreshed[p.Dir()] {
			l.w.Refresh(f, p) // The scan has not loaded the ignore rules yet.
			refreshed[p.Dir()] = true
		}
		l.handleEvent(f, event{l.table.path(p), opWrite}, false)
	}
}

// scanAcknowledgedMoves starts the scans of the moves that the consumer has processed.
func (l *loop) scanAcknowledgedMoves(now time.Time) {
	for to, m := range l.moves {
		expired := !m.deadline.IsZero() && !now.Before(m.deadline)
		if l.isDirty(to) && !expired {
			continue
		}
		delete(l.moves, to)
		l.scanMove(m, m.to)
		l.scanMove(m, m.from) // Another directory may have taken the old name.
	}
}

// scanMove scans dir in the background, without holding batches open.
func (l *loop) scanMove(m *move, dir id.Path) {
	l.scans++
	s := &scan{under: dir, number: l.scans, move: m, release: func() {}}
	s.done = func(scanResult) {
		delete(l.moveScans, s)
		for i := range l.flushes {
			if f := &l.flushes[i]; m.origin <= f.scan {
				f.mark = l.machine.Mark()
			}
		}
	}
	l.moveScans[s] = struct{}{}
	l.pool.start(s)
}

// hasUnscannedMove reports whether a move found up to the given scan has yet to be scanned.
func (l *loop) hasUnscannedMove(upTo uint64) bool {
	for _, m := range l.moves {
		if m.origin <= upTo {
			return true
		}
	}
	for s := range l.moveScans {
		if s.move.origin <= upTo {
			return true
		}
	}
	return false
}

// withMoveSources adds the old path of each moved directory in batch, even if it has not settled.
func (b *builder) withMoveSources(batch []settle.Settled) []settle.Settled {
	var sources []settle.Settled
	for _, s := range batch {
		m := b.l.moves[s.Path]
		if m == nil {
			continue
		}
		st, err := b.f.Lstat(m.from)
		if err != nil {
			continue
		}
		if st.Kind == vfs.Absent || st.Kind == vfs.Dir {
			s.Path = m.from
			s.Stat = st
			s.Blocked = ""
			s.MissingSince = time.Time{} // It need not wait for a target.
			sources = append(sources, s)
		}
	}
	return append(sources, batch...)
}

// mayBeInMovedDir reports whether a missing entry could turn up in a moved directory that has
// not been scanned, because no path in this batch has its inode.
func (b *builder) mayBeInMovedDir(prev vfs.Stat) bool {
	if !b.l.hasUnscannedMove(b.l.scans) {
		return false
	}
	if b.inodes == nil {
		b.inodes = make(map[uint64]bool, len(b.changes))
		for _, d := range b.changes {
			b.inodes[d.Stat.Ino] = true
		}
	}
	return !b.inodes[prev.Ino]
}
