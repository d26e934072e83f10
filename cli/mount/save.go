//go:build linux || darwin

package mount

import (
	"context"
	"io"
	"path"
	"sync"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
)

// detach waits for work, unless the request is interrupted. The work then goes on, because a change that
// is given up halfway would leave the mount unsure of what the daemon has.
func detach(request context.Context, work func() error) error {
	ctx, cancel := withGrace(request)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- work() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// await is like detach, and locks n for the work.
func (n *node) await(request context.Context, work func() error) error {
	if err := n.lock.acquire(request); err != nil {
		return err
	}
	return detach(request, func() error {
		defer n.lock.release()
		return work()
	})
}

// change sends a change, with data if it is a save. If the answer is lost, it sends it again, and
// recognizes that the first attempt has worked.
func (v *volume) change(change api.DriveChange, data io.ReaderAt) (result api.DriveEntry, err error) {
	change.Folder = v.folder
	change.FromMount = true
	mayBeDone := false
	err = v.call(context.Background(), string(change.Path), func(ctx context.Context) error {
		if mayBeDone {
			result, err = api.OpDriveStat.Call(ctx, v.service, api.DriveStatRequest{DriveTree: v.tree, Path: change.Path})
			if !isAnswer(err) {
				return err
			}
			if showsChange(change, result, err) {
				return nil
			}
		}
		body := &progressReader{r: io.NewSectionReader(data, 0, change.Size)}
		ctx, cancel := ctxutil.WithIdleTimeout(ctx, stallLimit, body.hasAdvanced)
		defer cancel()
		result, err = api.OpDriveChange.Call(ctx, v.service, change, body)
		if api.CodeOf(err) != api.CodeNotRunning {
			mayBeDone = true
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return err
	})
	return result, err
}

// checkWritable fails if the folder is read-only here, so that a program learns of that before it writes.
func (v *volume) checkWritable(request context.Context) error {
	if v.readOnly {
		return syscall.EROFS
	}
	if v.accepting.Load() {
		return nil
	}
	// The root has no attributes, so this changes nothing.
	probe := api.DriveChange{Folder: v.folder, Action: api.DriveSetAttributes}
	err := v.call(request, "", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, stallLimit)
		defer cancel()
		_, err := api.OpDriveChange.Call(ctx, v.service, probe, nil)
		return err
	})
	v.accepting.Store(err == nil)
	return err
}

// showsChange reports whether the result of a stat of the change's path is what the change would leave.
func showsChange(change api.DriveChange, found api.DriveEntry, statErr error) bool {
	if statErr != nil {
		return change.Action == api.DriveRemove && api.DriveCode(statErr) == reason.DriveNotFound.Code()
	}
	isNew := change.Base == nil || change.Base.Version != found.Version
	switch change.Action {
	case api.DriveSave:
		return isNew && found.Size == change.Size && found.ModTime.Equal(change.ModTime)
	case api.DriveMakeDirectory:
		return found.Kind == api.DriveDirectory
	case api.DriveMakeSymlink:
		return found.Target == change.Target
	default:
		return false
	}
}

// progressReader notices whether an upload advances.
type progressReader struct {
	r *io.SectionReader

	mu sync.Mutex // guards the fields below
	// sent counts the bytes that have been read, and noticed those that hasAdvanced knows of.
	sent, noticed int64
	// storedBy is set once all data is sent. The daemon shows no progress while it stores that.
	storedBy time.Time
}

func (p *progressReader) Read(dest []byte) (int, error) {
	n, err := p.r.Read(dest)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent += int64(n)
	if p.sent == p.r.Size() {
		p.storedBy = time.Now().Add(time.Duration(p.sent/slowestStore) * time.Second)
	}
	return n, err
}

// hasAdvanced reports whether data was sent since the last call, or the daemon may still be storing it.
func (p *progressReader) hasAdvanced() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	advanced := p.sent > p.noticed
	p.noticed = p.sent
	return advanced || time.Now().Before(p.storedBy)
}

// setState also holds n, or stops holding it. volume.mu must be held.
func (n *node) setState(state nodeState) {
	n.state = state
	n.parent.changes++
	if state == saved || state.isNameless() {
		n.parent.stopHolding(n)
	} else {
		n.parent.hold(n)
	}
}

// moveTo gives n a place and a state. volume.mu must be held.
func (n *node) moveTo(parent *directory, name string, state nodeState) {
	n.setState(removed)
	n.parent = parent
	n.name = name
	n.setState(state)
}

// passNumberTo gives the inode number of n to the entry that takes its place. volume.mu must be held.
func (n *node) passNumberTo(entry api.DriveEntry) {
	n.volume.numbers.remove(n.entry.ID)
	n.volume.numbers.put(entry.ID, n.inode.StableAttr().Ino)
}

// adopt records that the daemon has n as entry. volume.mu must be held.
func (n *node) adopt(entry api.DriveEntry) {
	v := n.volume
	if entry.Kind == api.DriveDirectory {
		v.directories[entry.ID] = n
	}
	n.entry = entry
	if n.draft != nil {
		n.draft.shown = entry
		n.draft.replaces = nil
	}
	n.setState(saved)
}

// save gives the daemon the changes to the locked n, if there are any.
func (n *node) save() error {
	defer n.setAside()
	for {
		s := n.snapshot()
		if s.state != edited && !s.wasTakenForSidecar() {
			return nil
		}
		base := s.entry
		if base.ID == "" {
			base = api.DriveEntry{}
		} else if s.draft.replaces != nil {
			base = *s.draft.replaces
		}
		err := n.saveFile(s, &base)
		if err == nil || n.snapshot().path == s.path {
			return err
		}
		// A directory above it was renamed during the upload.
	}
}

// saveAs gives the daemon the whole of the locked n, and moves n to that place. If the folder ignores the
// place, n is held there instead. base is as in api.DriveChange.
func (n *node) saveAs(parent *directory, name string, base *api.DriveEntry) error {
	v := n.volume
	s := n.snapshot()
	dir := parent.node.snapshot()
	target := api.RawPath(path.Join(dir.path, name))
	change := api.DriveChange{Path: target, Mode: &s.shown.Mode, ModTime: s.shown.ModTime}
	var data io.ReaderAt
	switch s.entry.Kind {
	case api.DriveDirectory:
		change.Action = api.DriveMakeDirectory
	case api.DriveSymlink:
		change.Action = api.DriveMakeSymlink
		change.Target = s.entry.Target
		change.Mode = nil
	default:
		// An incomplete draft has zeros in its gaps, which must never be saved as content.
		if err := s.draft.complete(v.client, s.path); err != nil {
			return err
		}
		if err := s.draft.open(); err != nil {
			return err
		}
		change.Action = api.DriveSave
		change.Base = base
		change.Size = s.draft.size
		data = s.draft.file
	}

	// The daemon applies the ignore rules, except where it lacks the means: it does not have an ignored
	// directory, and it may not yet have the database that makes n a sidecar.
	var entry api.DriveEntry
	var err error
	knownIgnored := dir.state == ignored || n.isSidecarAt(parent, name)
	if !knownIgnored {
		entry, err = v.change(change, data)
	}
	isIgnored := knownIgnored || api.DriveCode(err) == reason.DriveIgnored.Code()
	if err != nil && !isIgnored {
		return err
	}
	if isIgnored && sqlite.HasSidecarName(id.Path(name)) { // It may have synced before it became a sidecar.
		if err := n.removeFromFolder(); err != nil {
			return err
		}
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	if isIgnored {
		n.entry.ID = "" // The daemon has no entry at the new place.
		n.moveTo(parent, name, ignored)
		return nil
	}
	n.moveTo(parent, name, saved)
	if n.entry.ID == "" { // Otherwise another ID is that of a conflict copy, and the original keeps the number.
		n.passNumberTo(entry)
	}
	n.adopt(entry)
	v.seen.saved(entry)
	if string(entry.Name) != name { // It became a conflict copy, so the name must show the other version.
		go parent.invalidate(name) // The kernel may hold a lock that this needs.
	}
	return nil
}

// saveAttributes gives the locked and saved n the mode and time of wanted.
func (n *node) saveAttributes(s snapshot, wanted api.DriveEntry) error {
	v := n.volume
	change := api.DriveChange{Action: api.DriveSetAttributes, Path: api.RawPath(s.path), Base: &s.entry}
	if wanted.Mode != s.entry.Mode {
		change.Mode = &wanted.Mode
	}
	if !wanted.ModTime.Equal(s.shown.ModTime) {
		change.ModTime = wanted.ModTime
	}
	if change.Mode == nil && change.ModTime.IsZero() {
		return nil
	}
	entry, err := v.change(change, nil)
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if sameContent(n.entry, entry) {
		n.adopt(entry)
	}
	return nil
}

// settle does what is due once nobody writes to the locked n. It saves the changes, or else keeps them
// for the user, and frees what is no longer needed.
func (n *node) settle() error {
	if s := n.snapshot(); s.draft == nil || s.writers > 0 {
		n.setAside() // A rename may have changed its state.
		return nil
	}
	saveErr := n.save()
	if saveErr != nil && n.snapshot().draft.isIncomplete() {
		return saveErr // completeLater tries again.
	}
	if saveErr != nil {
		// With no writer left, no later close or sync would try again.
		n.keep(saveErr)
	}
	n.freeUnusedDraft()
	return saveErr
}

// freeUnusedDraft frees as much of the draft of the locked n as is no longer needed, once n is not open.
func (n *node) freeUnusedDraft() {
	v := n.volume
	v.mu.Lock()
	d := n.draft
	isOpen := n.handles > 0
	// The daemon lacks the content of an ignored file, and of a database that still waits for its sidecar.
	isOnlyCopy := n.state == ignored || n.state == edited
	if !isOpen && !isOnlyCopy {
		n.draft = nil
		delete(v.drafts, n)
	}
	v.mu.Unlock()
	if d == nil || isOpen {
		return
	}
	if s := n.snapshot(); s.state == saved && sqlite.HasHeader(d.firstBytes()) {
		// A database is held even for a reader, and the kernel has not seen what arrived meanwhile.
		go s.parent.invalidate(s.name)
	}
	free := d.discard
	if isOnlyCopy {
		free = d.close // A mount can hold more files than a process has descriptors.
	}
	if err := free(); err != nil {
		v.log.Warn("cannot free a spool file", "error", err)
	}
}

// saveHeld saves what is held below d, as far as the folder's rules allow.
func (d *directory) saveHeld() {
	for _, child := range d.heldChildren() {
		child.lock.acquirePatiently()
		if s := child.snapshot(); s.state == ignored && s.parent == d {
			if child.log() != nil { // Its own bytes lack commits, so it is saved like any database with a log.
				child.stopIgnoring()
			} else if err := child.saveAs(d, s.name, &api.DriveEntry{}); err != nil {
				d.node.volume.report(failureReason(s.path, err))
				child.stopIgnoring()
			}
		}
		child.tidy()
		isSaved := child.snapshot().state == saved
		child.lock.release()
		if isSaved && child.dir != nil {
			child.dir.saveHeld()
		}
	}
}

// tidy is settle for a caller that has nothing to tell a program. settle has reported any failure.
func (n *node) tidy() {
	if err := n.settle(); err != nil {
		n.volume.log.Debug("cannot save a file", "error", err)
	}
}
