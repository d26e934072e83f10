package home

import (
	"cmp"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// Stores holds the open databases of a home directory.
type Stores struct {
	Meta    *store.Store
	Machine *meta.Machine // the replicated state machine, stored in Meta
	Local   *local.DB
	Chunks  *chunks.Store

	closers []io.Closer
}

// StoreOptions configures OpenStores. All fields but Reserve are required, and the
// callbacks must not block.
type StoreOptions struct {
	Log *slog.Logger
	// Files opens the synced files that chunk locations refer to.
	Files chunks.FileOpener
	// Reserve is the free space that packs leave on each disk.
	Reserve vfs.Reserve
	// Fatal is called when a store can be neither written nor closed.
	Fatal func(error)
	// Corrupt is called when an open store detects corruption.
	Corrupt func(*CorruptError)
	// Broken is called when the chunk store can no longer be written.
	Broken func(error)
}

// OpenStores opens or creates the stores. It returns a *CorruptError for a
// store that must be quarantined. The caller must hold the lock.
func (h Dir) OpenStores(o StoreOptions) (_ *Stores, err error) {
	s := &Stores{}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	report := func(part string) func(error) {
		return func(err error) { o.Corrupt(&CorruptError{Part: part, Err: err}) }
	}

	s.Meta, err = store.Open(h.MetaDir(), store.Options{Log: o.Log, Fatal: o.Fatal, OnCorruption: report(PartMeta)})
	if err != nil {
		return nil, wrapCorrupt(PartMeta, err)
	}
	s.closers = append(s.closers, s.Meta)
	if s.Machine, err = meta.NewMachine(s.Meta, o.Log); err != nil {
		return nil, err
	}

	if err := os.MkdirAll(h.LocalDir(), 0o700); err != nil {
		return nil, err
	}
	s.Local, err = local.Open(h.LocalDir(), local.Options{Log: o.Log, Fatal: o.Fatal, Damaged: report(PartLocal)})
	if err != nil {
		return nil, wrapCorrupt(PartLocal, err)
	}
	s.closers = append(s.closers, s.Local)
	if err := h.loadMappings(s.Local, o.Log); err != nil {
		return nil, err
	}
	if err := h.SaveMappings(s.Local); err != nil {
		return nil, err
	}

	s.Chunks, err = chunks.Open(chunks.Options{
		Dir: h.PacksDir(), Clones: h.ClonesDir(), KV: s.Local.KV(), Files: o.Files, Log: o.Log, Broken: o.Broken,
		Reserve: o.Reserve, OpenFolder: s.openFolder,
	})
	if err != nil {
		return nil, err
	}
	s.closers = append(s.closers, s.Chunks)
	return s, nil
}

// openFolder opens the root of a folder that this node syncs, and checks its marker.
func (s *Stores) openFolder(f id.Folder) (vfs.FS, error) {
	mapping, ok, err := s.Local.Folder(f)
	if err != nil {
		return nil, err
	}
	if !ok {
		return s.openRemoved(f)
	}
	ws := workspace.Workspace{ID: f, Root: mapping.Root, OpenRoot: vfs.OpenReal}
	return ws.Open()
}

// RemovedNote is the local note that holds the result of manager.Manager.Removed.
const RemovedNote = "removed"

// FormerRootNote names the local note with the root that folder f had when it was last removed from this node.
func FormerRootNote(f id.Folder) string { return "root-" + f.String() }

// openRemoved opens the former root of a folder, which keeps the packs that did not fit in the home.
func (s *Stores) openRemoved(f id.Folder) (vfs.FS, error) {
	root, err := s.Local.Note(FormerRootNote(f))
	if len(root) == 0 || !chunks.HasFolderPacks(string(root), f) { // There is no marker to check.
		return nil, cmp.Or(err, chunks.ErrAbandoned)
	}
	return vfs.OpenReal(string(root))
}

// Close closes the stores in reverse dependency order.
func (s *Stores) Close() (err error) {
	for _, c := range slices.Backward(s.closers) {
		err = errors.Join(err, c.Close())
	}
	return err
}

func wrapCorrupt(part string, err error) error {
	if IsCorrupt(err) {
		return &CorruptError{Part: part, Err: err}
	}
	return err
}
