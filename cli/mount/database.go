//go:build linux || darwin

package mount

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
)

// A SQLite database is saved in its last committed state, and its sidecars stay in the mount. Its *log* is
// its WAL or its journal. Whoever needs both locks takes that of the database first.

const (
	// walDelay is how soon a commit to a WAL is saved if the program does not sync it. A large database waits
	// another walDelayPerMiB, because the program cannot write while it is saved.
	walDelay, walDelayPerMiB = 2 * time.Second, 100 * time.Millisecond
	// logPatience bounds the wait for the lock of a log. A rename of the log over its database has the opposite order.
	logPatience = time.Minute
)

// noteStart updates d.start after data was written at an offset, or the size has changed.
func (d *draft) noteStart(data []byte, offset int64) {
	start := make([]byte, min(d.size, sqlite.StartSize))
	copy(start, d.firstBytes())
	if offset < int64(len(start)) {
		copy(start[offset:], data)
	}
	d.start.Store(&start)
}

// firstBytes returns nil if d is nil. It needs no lock.
func (d *draft) firstBytes() []byte {
	if d == nil {
		return nil
	}
	if start := d.start.Load(); start != nil {
		return *start
	}
	return nil
}

// databaseFor returns the file in d that a sidecar with this name would belong to, if that is held or open
// for writing. Otherwise it returns nil.
func (d *directory) databaseFor(sidecar string) *node {
	name := string(sqlite.DatabaseOf(id.Path(sidecar)))
	if name == "" {
		return nil
	}
	v := d.node.volume
	v.mu.Lock()
	defer v.mu.Unlock()
	if db := d.held[name]; db != nil {
		return db
	}
	// The name may show a newer version by now, but the sidecar goes with the one that the program has open.
	var newest *node
	for db := range v.writing {
		if db.parent != d || db.name != name || db.state.isNameless() {
			continue
		}
		if newest == nil || db.inode.StableAttr().Gen > newest.inode.StableAttr().Gen {
			newest = db
		}
	}
	return newest
}

// database is databaseFor for the name of n.
func (n *node) database() *node {
	s := n.snapshot()
	if s.parent == nil || n.inode.IsDir() {
		return nil
	}
	return s.parent.databaseFor(s.name)
}

// isSidecarAt reports whether n would be a sidecar at a place, going by a draft of the database. If there is
// none, the daemon has the database and applies the same rule.
func (n *node) isSidecarAt(parent *directory, name string) bool {
	own := n.snapshot().draft
	db := parent.databaseFor(name)
	if own == nil || db == nil {
		return false
	}
	database := db.snapshot().draft
	return database != nil && sqlite.IsSidecar(id.Path(name), own.firstBytes(), database.firstBytes())
}

// wasTakenForSidecar reports whether a file may be held only because it was still empty beside a database.
func (s snapshot) wasTakenForSidecar() bool {
	name := id.Path(s.name)
	if s.state != ignored || s.draft == nil || !sqlite.HasSidecarName(name) {
		return false
	}
	mayBeSidecar, _ := sqlite.WouldBeSidecar(name, bytes.NewReader(s.draft.firstBytes()))
	return !mayBeSidecar
}

// log returns the sidecar without which the database n is not complete, or nil.
func (n *node) log() *node {
	s := n.snapshot()
	if s.draft == nil {
		return nil
	}
	for _, suffix := range []string{sqlite.JournalSuffix, sqlite.WALSuffix} {
		name := id.Path(s.name + suffix)
		log := s.parent.heldChild(string(name))
		if log == nil {
			continue
		}
		start := log.snapshot().draft.firstBytes()
		if sqlite.IsLog(name, start) && sqlite.IsSidecar(name, start, s.draft.firstBytes()) {
			return log
		}
	}
	return nil
}

// isDatabaseInUse reports whether n cannot be parted from its log.
func (n *node) isDatabaseInUse() bool { return n.snapshot().state == edited && n.log() != nil }

// hold makes the locked n count as edited, so that no other version can take its name and meet its sidecars.
func (n *node) hold() error {
	if n.snapshot().state != saved {
		return nil
	}
	if _, err := n.ensureDraft(wholeFile); err != nil {
		return err
	}
	if err := n.markUnsaved(); err != nil {
		return err
	}
	n.volume.mu.Lock()
	defer n.volume.mu.Unlock()
	n.setState(edited)
	return nil
}

// hasLogName reports whether n is named like a WAL or a journal.
func (n *node) hasLogName() bool {
	name := n.snapshot().name
	return strings.HasSuffix(name, sqlite.WALSuffix) || strings.HasSuffix(name, sqlite.JournalSuffix)
}

// holdDatabase holds the open database whose log is n, before that is written. n must not be locked.
func (n *node) holdDatabase(request context.Context) error {
	if !n.hasLogName() {
		return nil
	}
	db := n.database()
	if db == nil || db.snapshot().state != saved {
		return nil
	}
	return db.await(request, db.hold)
}

// saveDatabase saves the database whose log is n, if there is one. n must not be locked.
func (n *node) saveDatabase(request context.Context) error {
	if !n.hasLogName() {
		return nil
	}
	db := n.database()
	if db == nil || !sqlite.HasHeader(db.snapshot().draft.firstBytes()) {
		return nil
	}
	return db.await(request, db.save)
}

// sidecarWritten saves a database if a write to n at this offset may have committed a transaction. A program
// need not sync a commit. n must not be locked.
func (n *node) sidecarWritten(request context.Context, offset int64) {
	db := n.database()
	if db == nil {
		return
	}
	if strings.HasSuffix(n.snapshot().name, sqlite.WALSuffix) {
		db.saveSoon()
	} else if offset == 0 { // A journal that is not deleted loses its header.
		if err := n.saveDatabase(request); err != nil {
			n.volume.log.Debug("cannot save a database until it is synced or closed", "error", err)
		}
	}
}

// saveSoon saves the database n after a delay, and tries again for as long as that fails.
func (n *node) saveSoon() {
	v := n.volume
	delay := walDelay + time.Duration(n.snapshot().shown.Size>>20)*walDelayPerMiB
	v.mu.Lock()
	defer v.mu.Unlock()
	if n.saveTimer != nil {
		return
	}
	n.saveTimer = time.AfterFunc(delay, func() {
		n.lock.acquirePatiently()
		defer n.lock.release()
		v.mu.Lock()
		n.saveTimer = nil
		v.mu.Unlock()
		if !sqlite.HasHeader(n.snapshot().draft.firstBytes()) {
			return
		}
		if err := n.save(); err != nil {
			v.log.Debug("cannot save a database yet", "error", err)
			n.saveSoon()
		}
	})
}

// settleDatabase settles the database whose log is n, once that is closed. Both may have been left by a
// program that was killed, or have been copied into the mount. n must not be locked.
func (n *node) settleDatabase() {
	s := n.snapshot()
	name := id.Path(s.name)
	if s.handles > 0 || !n.hasLogName() {
		return
	}
	isLog := s.state == ignored && sqlite.IsLog(name, s.draft.firstBytes())
	db := n.database()
	if db == nil && isLog {
		db, _ = s.parent.lookup(context.Background(), string(sqlite.DatabaseOf(name))) // It may come later.
	}
	if db == nil || db.snapshot().entry.Kind != api.DriveFile {
		return
	}
	db.lock.acquirePatiently()
	defer db.lock.release()
	// The log may have been deleted while this waited for the lock.
	if isLog && n.snapshot().state == ignored && db.snapshot().writers == 0 {
		if err := db.hold(); err != nil {
			n.volume.log.Warn("cannot add a log to its database", "path", s.path, "error", err)
		}
	}
	db.tidy()
}

// saveFile saves the locked file n, whose snapshot is s, under its own name.
func (n *node) saveFile(s snapshot, base *api.DriveEntry) error {
	log := n.log()
	if log == nil || s.parent.node.snapshot().state == ignored {
		return n.saveAs(s.parent, s.name, base)
	}
	inTransaction := s.writers > 0 && strings.HasSuffix(log.snapshot().name, sqlite.JournalSuffix)
	if inTransaction { // The commit before it has been saved.
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), logPatience)
	defer cancel()
	if err := log.lock.acquire(ctx); err != nil {
		return err
	}
	if n.log() != log { // It was deleted or emptied meanwhile.
		log.lock.release()
		return n.saveFile(s, base)
	}
	defer log.lock.release()
	err := n.saveCommitted(log, base)
	if api.DriveCode(err) == reason.DriveIgnored.Code() {
		return n.saveAs(s.parent, s.name, base)
	}
	if err == nil {
		n.retireWith(log)
	}
	return err
}

// saveCommitted saves the database n as its log completes it. Both must be locked. n stays held, because
// its bytes are not those that the daemon has.
func (n *node) saveCommitted(log *node, base *api.DriveEntry) error {
	v := n.volume
	s := n.snapshot()
	l := log.snapshot()
	if err := s.draft.complete(v.client, s.path); err != nil {
		return err
	}
	for _, d := range []*draft{s.draft, l.draft} {
		if err := d.open(); err != nil {
			return err
		}
	}
	data, err := sqlite.Committed(s.draft.file, l.draft.file, id.Path(l.name))
	if err != nil {
		return fmt.Errorf("read %q: %w", l.path, err)
	}
	change := api.DriveChange{
		Action: api.DriveSave, Path: api.RawPath(s.path), Base: base,
		Size: data.Size(), Mode: &s.shown.Mode, ModTime: s.shown.ModTime,
	}
	if l.shown.ModTime.After(change.ModTime) {
		change.ModTime = l.shown.ModTime
	}
	entry, err := v.change(change, data)
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if n.entry.ID == "" {
		n.passNumberTo(entry)
	}
	n.entry = entry
	s.draft.replaces = nil
	v.seen.saved(entry)
	return nil
}

// retireWith gives up the saved database n and its log, if both are closed. The name then shows the saved
// version, and the log cannot be applied to a later one. Both must be locked.
func (n *node) retireWith(log *node) {
	v := n.volume
	v.mu.Lock()
	isClosed := n.handles == 0 && log.handles == 0
	if isClosed {
		for _, retired := range []*node{n, log} {
			retired.setState(abandoned)
			go retired.parent.invalidate(retired.name) // The kernel may hold a lock that this needs.
		}
	}
	v.mu.Unlock()
	if isClosed {
		log.tidy()
	}
}

// keepLog moves the log of the locked n beside kept, where n is left to the user. In the mount, SQLite would
// apply it to the older version that the name is about to show.
func (n *node) keepLog(kept string) {
	log := n.log()
	if log == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), logPatience)
	defer cancel()
	if log.lock.acquire(ctx) != nil {
		return
	}
	defer log.lock.release()
	l := log.snapshot()
	if l.draft == nil {
		return
	}
	if err := l.draft.moveTo(kept + strings.TrimPrefix(l.name, n.snapshot().name)); err != nil {
		n.volume.log.Warn("cannot move a spool file", "error", err)
	}
	log.abandonDraft()
	go l.parent.invalidate(l.name)
}
