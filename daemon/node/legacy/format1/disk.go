package format1

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// disk follows a folder's files through the queued commits, to turn changes of paths into changes of entries. Each
// keeps its base, so that the state machine detects conflicts with revisions that the author had not installed yet.
type disk struct {
	folder  *meta.FolderView // as it was before the first queued commit
	history *history.Tree
	files   map[id.Path]entry.Version
	// isChanged is true for the entries whose version in files is from the queue.
	isChanged map[entry.ID]bool
	changes   map[entry.ID]entry.Change // of the commit that is being converted
}

func openDisk(folder *meta.FolderView) (*disk, error) {
	d := &disk{folder: folder, history: folder.Entries(), files: map[id.Path]entry.Version{}, isChanged: map[entry.ID]bool{}}
	head, err := folder.Head()
	if err != nil {
		return nil, err
	}
	err = folder.Tree("", head.Revision, func(x meta.Version) error {
		d.files[x.Path] = d.history.Head(x.ID)
		return nil
	})
	return d, err
}

// convert returns the changes of the next commit.
func (d *disk) convert(commit pathCommit) (changes []entry.Change, _ error) {
	d.changes = map[entry.ID]entry.Change{}
	for _, x := range commit.Changes {
		if err := d.apply(x, max(commit.Seen, x.Revision)); err != nil {
			return nil, err
		}
	}
	for _, c := range d.changes {
		if c.Old != c.New {
			changes = append(changes, c)
		}
	}
	return changes, d.history.Err()
}

// apply records x. seen is the revision that the author had of what is below its path.
func (d *disk) apply(x pathChange, seen id.Revision) error {
	target := id.Path(x.Path)
	source := target
	if x.Op == opMove {
		source = id.Path(x.From)
	}
	if err := errors.Join(source.Check(), target.Check()); err != nil {
		return err
	}
	old, err := d.baseOf(source, x)
	if err != nil {
		return err
	}
	switch x.Op {
	case opPut:
		if old.Exists() && old.Kind != x.Kind { // An entry keeps its kind.
			d.remove(target, old, seen, true)
			old = entry.Version{}
		}
		d.files[target] = d.change(old, x.value().At(d.locate(target)))
	case opDelete:
		if old.Exists() {
			d.remove(target, old, seen, x.Mask == 0)
		}
	case opMove:
		if old.Exists() {
			d.move(source, target, old, seen)
		}
	default:
		return fmt.Errorf("%w: operation %d", meta.ErrCorrupt, x.Op)
	}
	return nil
}

// baseOf returns the version at p that x was made from. It is zero if the author knew of none.
func (d *disk) baseOf(p id.Path, x pathChange) (entry.Version, error) {
	current := d.files[p]
	if x.Own != 0 || d.isChanged[current.ID] {
		return current, nil
	}
	base, found, err := d.folder.At(p, x.Revision)
	if err != nil || !found || !base.Entry.Exists() {
		return entry.Version{}, err
	}
	return d.history.At(base.ID, x.Revision).Version, nil
}

// locate returns the location of p. It creates the parent directories again if another node has removed them.
func (d *disk) locate(p id.Path) entry.Location {
	dir := p.Dir()
	if dir != "" && d.files[dir].Kind != entry.Dir {
		value := entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o700, ModTime: entry.TimeOf(time.Now())}}
		d.files[dir] = d.change(entry.Version{}, value.At(d.locate(dir)))
	}
	return entry.Location{Parent: d.files[dir].ID, Name: p.Base()}
}

// takeBelow removes what is below the directory dir from d.files, and returns the versions that the author had of it.
func (d *disk) takeBelow(dir id.Path, seen id.Revision) map[id.Path]entry.Version {
	taken := map[id.Path]entry.Version{}
	for p, v := range d.files {
		if !p.Below(dir) {
			continue
		}
		delete(d.files, p)
		if seen != 0 && !d.isChanged[v.ID] {
			v = d.history.At(v.ID, seen).Version
		}
		if v.IsLive() {
			taken[p] = v
		}
	}
	return taken
}

func (d *disk) remove(p id.Path, old entry.Version, seen id.Revision, withDescendants bool) {
	if old.Kind == entry.Dir && withDescendants {
		for _, v := range d.takeBelow(p, seen) {
			d.change(v, entry.Entry{})
		}
	}
	d.change(old, entry.Entry{})
	delete(d.files, p)
}

func (d *disk) move(from, to id.Path, old entry.Version, seen id.Revision) {
	moved := map[id.Path]entry.Version{}
	if old.Kind == entry.Dir {
		for p, v := range d.takeBelow(from, seen) {
			moved[p.Rebase(from, to)] = v
		}
	}
	delete(d.files, from)
	moved[to] = d.change(old, old.At(d.locate(to)))
	maps.Copy(d.files, moved)
}

// change records that old gets a new value, and returns the new version. If old is zero, it creates an entry.
func (d *disk) change(old entry.Version, value entry.Entry) entry.Version {
	if !old.Exists() {
		_, _ = rand.Read(old.ID[:]) // It never fails.
	}
	c, isRepeated := d.changes[old.ID]
	if !isRepeated { // A commit has at most one change per entry.
		c = entry.Change{ID: old.ID, Base: old.Version, Old: old.Entry, Saved: entry.TimeOf(time.Now())}
		_, _ = rand.Read(c.Version[:])
	}
	c.New = value
	d.changes[old.ID] = c
	d.isChanged[old.ID] = true
	next := entry.Version{ID: old.ID, Version: c.Version, State: entry.Live, Entry: value}
	if entry.OnlyDirTime(c.Old, c.New) { // Such a change creates no version that a later one could name.
		next.Version = c.Base
	}
	return next
}
