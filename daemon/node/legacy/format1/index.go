package format1

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// syncedPath is a row of the old synced tree. It says what a path had when it was last in sync.
type syncedPath struct {
	entry.Entry // without a location
	path        id.Path
	// base is a revision at which the path had the entry. It is 0 if the entry is from the node's own proposal.
	base id.Revision
	stat vfs.Stat
	// isUnpacked is true if the file is the node's only copy of its content.
	isUnpacked bool
}

// decodeSyncedPath decodes a row of the old synced tree. name is the key without its kind and folder.
func decodeSyncedPath(name string, value []byte) (syncedPath, error) {
	const version = 1
	const hasManifest, hasContent, unpacked, hasEpoch = 2, 4, 8, 16
	dir, base, _ := strings.Cut(name, "\x00")
	x := syncedPath{path: id.Path(dir).Join(base)}
	d := fields.NewReader(value)
	format := d.Byte()
	flags := d.Byte()
	x.isUnpacked = flags&unpacked != 0
	d.Uvarint() // the sequence number of the node's own proposal
	x.base = id.Revision(d.Uvarint())
	d.Copy(make([]byte, 8)) // the start of that revision's hash
	x.Kind = entry.Kind(d.Byte())
	x.Mode = uint32(d.Uvarint())
	x.ModTime = filetime.Unix(0, d.Varint())
	x.Size = d.Varint()
	if flags&hasContent != 0 {
		d.Copy(x.Hash[:])
	}
	if flags&hasManifest != 0 {
		d.Copy(x.Manifest[:])
	}
	x.Target = d.Text(id.MaxPath)
	x.stat.Kind = vfs.Kind(d.Byte())
	x.stat.Mode = uint32(d.Uvarint())
	x.stat.Size = d.Varint()
	x.stat.MTime = filetime.Unix(0, d.Varint())
	x.stat.CTime = d.Varint()
	x.stat.Ino = d.Uvarint()
	x.stat.Dev = d.Uvarint()
	d.Uvarint() // the file's number in the chunk index, which is rebuilt
	if flags&hasEpoch != 0 {
		d.Uvarint()
	}
	if format != version || !d.Done() {
		return x, fmt.Errorf("read the record of %q: %w", x.path, meta.ErrCorrupt)
	}
	return x, nil
}

// isTrusted reports whether a difference between x and the disk is the user's change. The old program gave a
// negative size to what a power loss may have taken.
func (x syncedPath) isTrusted() bool {
	return x.Exists() && reconcile.KindOf(x.stat) == x.Kind && x.stat.Size >= 0
}

// indexer converts the synced tree of one folder. The daemon then finds the changes that were made since the old
// program stopped, as after any restart.
//
// A path gets a row only if history has its content, because the daemon may replace a file that matches its row. Any
// other path counts as new, and at worst becomes a conflict copy.
type indexer struct {
	*folderState
	folder  *meta.FolderView // with the queued saves
	history *history.Tree
	head    id.Revision
	// queued is the result of the queued saves, or nil if there were none.
	queued *disk
}

// writeTo adds the rows to db.
func (in *indexer) writeTo(db *local.DB) error {
	const batchRows = 5000
	emptied := isEmptied(in.Root)
	dirs := map[id.Path]entry.ID{"": entry.Root}
	hasRow := map[entry.ID]bool{}
	for paths := range slices.Chunk(in.paths, batchRows) {
		b := db.NewBatch()
		for _, x := range paths {
			parent, hasParent := dirs[x.path.Dir()]
			if !hasParent || !x.isTrusted() {
				continue
			}
			if emptied && !exists(filepath.Join(in.Root, string(x.path))) {
				continue // It is installed again.
			}
			v, err := in.versionOf(x)
			if err != nil {
				b.Discard()
				return err
			}
			if !v.Exists() || hasRow[v.ID] {
				continue
			}
			hasRow[v.ID] = true
			if x.Kind == entry.Dir {
				dirs[x.path] = v.ID
			}
			r := local.Row{ID: v.ID, Version: v.Version, Entry: x.At(entry.Location{Parent: parent, Name: x.path.Base()}), Stat: x.stat}
			b.Update(in.ID, reconcile.Update{Path: x.path, New: r})
		}
		if err := b.Commit(false); err != nil {
			return err
		}
	}
	return in.history.Err()
}

// versionOf returns the version in history that x came from, or zero if there is none.
func (in *indexer) versionOf(x syncedPath) (entry.Version, error) {
	if v := in.withContent(in.queuedEntry(x.path), x); v.Exists() {
		return v, nil
	}
	current, _, err := in.folder.At(x.path, in.head)
	if err != nil {
		return entry.Version{}, err
	}
	// The old program kept a row's base when another entry with the same value took its path.
	if current.Entry.Kind == x.Kind && current.Entry.Content == x.Content {
		return in.withContent(current.ID, x), nil
	}
	base, _, err := in.folder.At(x.path, x.base)
	if err != nil {
		return entry.Version{}, err
	}
	if v := in.withContent(base.ID, x); v.Exists() {
		return v, nil
	}
	return in.withContent(current.ID, x), nil
}

// queuedEntry returns the entry in which the last queued save of p has ended up, or zero if p had none.
func (in *indexer) queuedEntry(p id.Path) entry.ID {
	if in.queued == nil || !in.queued.isChanged[in.queued.files[p].ID] {
		return entry.ID{}
	}
	saved := in.queued.files[p]
	if alias, ok := in.history.Alias(saved.Version); ok { // It has become a conflict copy, for example.
		return alias.ID
	}
	return saved.ID
}

// withContent returns the newest version of the entry e that has the kind and content of x, or zero.
func (in *indexer) withContent(e entry.ID, x syncedPath) entry.Version {
	for r := range in.history.Records(e, in.head) {
		hasContent := r.IsLive() || r.State == entry.Hidden
		if hasContent && !r.Purged && r.Kind == x.Kind && r.Content == x.Content {
			return r.Version
		}
	}
	return entry.Version{}
}

// isEmptied reports whether a folder's directory has only hidden files left, as after "rm -r *". Someone who does that
// before an upgrade may expect a fresh download, and not the deletion of every file on the other machines.
//
// A directory that is not mounted does not count. It lacks the reserved directory, so the daemon waits for it.
func isEmptied(root string) bool {
	names, _ := os.ReadDir(root) // The daemon reports a directory that it cannot read.
	isVisible := func(e fs.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") }
	return exists(filepath.Join(root, id.ReservedName)) && !slices.ContainsFunc(names, isVisible)
}

// createLocal creates a local store in dir with the folders and their synced trees. m must have the queued saves.
func (l *localState) createLocal(dir string, m *converted, queued map[id.Folder]*disk, fatal func(error)) (err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	db, err := local.Open(dir, local.Options{Fatal: fatal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	view := m.machine.View()
	defer view.Close()
	for _, f := range l.folders {
		folder := view.In(f.ID)
		head, err := folder.Head()
		if err != nil {
			return err
		}
		in := indexer{folderState: f, folder: folder, history: folder.Entries(), head: head.Revision, queued: queued[f.ID]}
		if err := in.writeTo(db); err != nil {
			return fmt.Errorf("convert the index of %q: %w", f.Root, err)
		}
		b := db.NewBatch()
		b.SetFolder(local.Folder{
			ID: f.ID, Root: f.Root, Moved: f.Moved, PreviousOnly: f.PreviousOnly, NeedsReindex: f.NeedsReindex, NeedsLocations: true,
		})
		b.SetSettings(f.ID, f.settings)
		if err := b.Commit(true); err != nil {
			return err
		}
	}
	return nil
}
