//go:build linux || darwin

package mount

import (
	"context"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

// trashing is the move of an entry of the folder, and all below it, into the trash.
type trashing struct {
	// source is locked throughout. The nodes below it are locked one at a time, so that programs can go on
	// reading them, and renames among them cannot deadlock with this one.
	source *node
	// items has each directory before its entries, and so begins with source.
	items []trashItem
}

// trashItem is one entry of the folder that is being moved to the trash.
type trashItem struct {
	node  *node
	entry api.DriveEntry
	// place is where the disk will have it.
	place string
}

// moveToTrash renames what the daemon has to a place in the trash. The folder keeps it until the disk has all of it.
func (r renaming) moveToTrash(place string) error {
	n := r.source
	v := n.volume
	t := &trashing{source: n}
	if err := t.list(trashItem{node: n, entry: n.snapshot().entry, place: place}); err != nil {
		return err
	}
	// Counting as open keeps a node's draft.
	t.addHandles(1)
	defer func() {
		t.addHandles(-1)
		_ = t.each(trashItem.tidy) // It never fails.
	}()
	if err := t.each(trashItem.download); err != nil {
		return err
	}
	if r.target != nil {
		r.target.drop() // It occupies the place.
	}
	if err := t.storeAndRemove(); err != nil {
		_ = t.each(trashItem.takeBack) // It never fails.
		clearPlace(place)
		return err
	}
	v.mu.Lock()
	n.moveTo(r.parent, r.name, ignored)
	v.mu.Unlock()
	return t.each(trashItem.hold)
}

// list adds item and what the daemon has below it.
func (t *trashing) list(item trashItem) error {
	t.items = append(t.items, item)
	if item.entry.Kind != api.DriveDirectory {
		return nil
	}
	dir := item.node.dir
	if dir == nil { // A held file hides the daemon's directory, which must not be deleted unseen.
		return syscall.EBUSY
	}
	var after api.RawPath
	for more := true; more; {
		page, err := dir.fetchPage(context.Background(), dir.node.snapshot(), after, pageSize)
		if err != nil {
			return err
		}
		for _, entry := range page.Entries {
			name := string(entry.Name)
			dir.node.volume.mu.Lock()
			child := dir.childFor(name, entry)
			dir.node.volume.mu.Unlock()
			if err := t.list(trashItem{node: child, entry: entry, place: filepath.Join(item.place, name)}); err != nil {
				return err
			}
			after = entry.Name
		}
		more = page.More && len(page.Entries) > 0
	}
	return nil
}

func (t *trashing) addHandles(count int32) {
	v := t.source.volume
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, item := range t.items {
		item.node.handles += count
	}
}

// each calls step for the items, with the item's node locked, until it fails.
func (t *trashing) each(step func(trashItem) error) error {
	for _, item := range t.items {
		isBelow := item.node != t.source
		if isBelow {
			item.node.lock.acquirePatiently()
		}
		err := step(item)
		if isBelow {
			item.node.lock.release()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// storeAndRemove puts the downloaded items in their places, and then deletes them from the folder.
func (t *trashing) storeAndRemove() error {
	if err := t.each(trashItem.store); err != nil {
		return err
	}
	if err := t.syncDirectories(); err != nil {
		return err
	}
	// Downloading takes a while, and what has arrived since must not be deleted unseen.
	now := &trashing{source: t.source}
	if err := now.list(t.items[0]); err != nil {
		return err
	}
	isSame := func(a, b trashItem) bool { return a.place == b.place && sameContent(a.entry, b.entry) }
	if !slices.EqualFunc(t.items, now.items, isSame) {
		return syscall.EBUSY
	}
	err := t.items[0].remove()
	if api.DriveCode(err) != reason.DriveTooMany.Code() {
		return err
	}
	for _, item := range slices.Backward(t.items) {
		if err := item.remove(); err != nil {
			return err
		}
	}
	return nil
}

// syncDirectories makes the names of the stored items durable.
func (t *trashing) syncDirectories() error {
	var directories []string
	for _, item := range t.items {
		if item.entry.Kind == api.DriveDirectory {
			directories = append(directories, item.place)
		}
	}
	top := filepath.Dir(filepath.Clean(t.source.volume.trashDir))
	for dir := filepath.Dir(t.items[0].place); dir != top; dir = filepath.Dir(dir) {
		directories = append(directories, dir)
	}
	for _, dir := range directories {
		if err := atomicfile.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}

// download gives a file a complete and durable draft.
func (i trashItem) download() error {
	n := i.node
	if n.inode.Mode() != syscall.S_IFREG {
		return nil
	}
	d, err := n.ensureDraft(wholeFile)
	if err != nil {
		return err
	}
	n.setAside()
	if err := d.complete(n.volume.client, n.snapshot().path); err != nil {
		return err
	}
	if err := d.sync(); err != nil {
		return err
	}
	return d.close() // A directory can have more files than a process has descriptors.
}

func (i trashItem) store() error { return i.node.snapshot().storeAt(i.place) }

// takeBack undoes store.
func (i trashItem) takeBack() error {
	n := i.node
	if s := n.snapshot(); s.state != edited {
		n.setAside()
	} else if err := n.markUnsaved(); err != nil {
		n.volume.log.Warn("cannot move a spool file", "error", err)
	}
	return nil
}

// remove deletes the item from the folder, with all that is below it.
func (i trashItem) remove() error {
	n := i.node
	at := api.RawPath(n.snapshot().path)
	change := api.DriveChange{Action: api.DriveRemove, Path: at, Base: &i.entry, Recursive: true}
	_, err := n.volume.change(change, nil)
	if api.DriveCode(err) == reason.DriveNotFound.Code() {
		return nil
	}
	return err
}

// hold records that the item is only in the trash.
func (i trashItem) hold() error {
	n := i.node
	v := n.volume
	v.mu.Lock()
	defer v.mu.Unlock()
	if n.state.isNameless() {
		return nil
	}
	if v.directories[n.entry.ID] == n {
		delete(v.directories, n.entry.ID)
	}
	n.entry.ID = ""
	n.setState(ignored)
	return nil
}

func (i trashItem) tidy() error {
	i.node.tidy()
	return nil
}
