// Package snapshots stores Raft snapshots of the metadata, and sends and receives them as tar archives.
//
// A snapshot is a checkpoint of the metadata store, with a manifest of BLAKE3 hashes. It is built in a
// temporary directory, and gets its name only once it is verified and durable. All files are verified
// again before it is restored or sent. If one is corrupt, the [Store] asks for a new snapshot.
package snapshots

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

const (
	// retainSnapshots is the number of snapshots retained. The older one is a fallback if the
	// newer is corrupt.
	retainSnapshots = 2

	snapPrefix       = "snap-"
	tempPrefix       = "tmp-"
	quarantinePrefix = "damaged-"

	// smallFile is the size in bytes up to which snapshot files are verified at startup. Larger
	// files are tables shared with the store, which verifies them as it reads.
	smallFile = 1 << 20
)

// Store implements raft.SnapshotStore with one directory per snapshot:
//
//	snap-INDEX-TERM-RANDOM/snapshot        the manifest
//	snap-INDEX-TERM-RANDOM/snapshot.copy   a backup, because Raft cannot start without the manifest
//	snap-INDEX-TERM-RANDOM/state/          the checkpoint, with tables hard-linked to the store
//
// It is safe for concurrent use.
type Store struct {
	fs  vfs.FS
	dir string
	log *slog.Logger
	// wanted is signalled to request a new snapshot.
	wanted chan struct{}

	// mu guards the fields below. list is sorted newest first. corruptAt is when corruption was
	// last detected, or zero.
	mu        sync.Mutex
	list      []*Snapshot
	corruptAt time.Time
}

// Snapshot is one complete snapshot on disk.
type Snapshot struct {
	fs          vfs.FS
	dir         string
	rawManifest []byte // the encoded manifest
	m           *manifest
	meta        *raft.SnapshotMeta
	// corrupt is true if a file failed verification. The snapshot stays listed until it is
	// replaced, because Raft needs its index to know where the log starts. It is guarded by
	// Store.mu.
	corrupt bool
}

// Index returns the index of the last log entry that the snapshot covers.
func (s *Snapshot) Index() uint64 { return s.m.Index }

// Term returns the term of the last log entry that the snapshot covers.
func (s *Snapshot) Term() uint64 { return s.m.Term }

// StateDir returns the directory of the checkpoint, which must not be modified.
func (s *Snapshot) StateDir() string { return s.fs.PathJoin(s.dir, stateName) }

// Open opens the snapshot store in dir and deletes incomplete and quarantined
// snapshots.
func Open(fs vfs.FS, dir string, log *slog.Logger) (*Store, error) {
	s := &Store{fs: fs, dir: dir, log: log, wanted: make(chan struct{}, 1)}
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open snapshots %q: %w", dir, err)
	}
	names, err := fs.List(dir)
	if err != nil {
		return nil, fmt.Errorf("open snapshots %q: %w", dir, err)
	}
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		switch {
		case strings.HasPrefix(name, tempPrefix), strings.HasPrefix(name, quarantinePrefix):
			if err := fs.RemoveAll(path); err != nil {
				return nil, fmt.Errorf("remove leftover snapshot: %w", err)
			}
		case strings.HasPrefix(name, snapPrefix):
			snap, err := s.load(name)
			if err != nil {
				s.log.Error("snapshot cannot be used", "snapshot", name, "error", err)
				s.corruptAt = time.Now()
				s.quarantine(name)
				continue
			}
			s.list = append(s.list, snap)
		}
	}
	s.sort()
	return s, nil
}

// load reads a snapshot's manifest and checks the sizes of all files and the contents of small
// ones. If a file is bad, the snapshot is returned marked as corrupt.
func (s *Store) load(name string) (*Snapshot, error) {
	dir := s.fs.PathJoin(s.dir, name)
	raw, m, err := s.manifest(dir, manifestName)
	if err != nil {
		s.log.Error("snapshot manifest is unreadable; trying its backup copy", "snapshot", name, "error", err)
		if raw, m, err = s.manifest(dir, copyName); err != nil {
			return nil, err
		}
	}
	meta, err := m.meta(name, tarSize(len(raw), m))
	if err != nil {
		return nil, err
	}
	snap := &Snapshot{fs: s.fs, dir: dir, rawManifest: raw, m: m, meta: meta}
	for _, f := range m.Files {
		info, err := s.fs.Stat(s.fs.PathJoin(dir, stateName, f.Name))
		switch {
		case err != nil:
		case info.Size() != f.Size:
			err = fmt.Errorf("%w: file %q has %d bytes, want %d", ErrCorrupt, f.Name, info.Size(), f.Size)
		case f.Size <= smallFile:
			err = s.verifyFile(snap, f)
		}
		if err != nil {
			snap.corrupt = true
			s.corruptAt = time.Now()
			s.log.Error("snapshot is corrupt", "snapshot", name, "error", err)
			s.Request()
			break
		}
	}
	return snap, nil
}

// manifest reads one of the two files that hold a snapshot's manifest.
func (s *Store) manifest(dir, name string) (raw []byte, m *manifest, err error) {
	f, err := s.fs.Open(s.fs.PathJoin(dir, name))
	if err != nil {
		return nil, nil, err
	}
	raw, err = io.ReadAll(io.LimitReader(f, maxManifest+1))
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, nil, err
	}
	m, err = parseManifest(raw)
	return raw, m, err
}

func (s *Store) sort() {
	slices.SortFunc(s.list, func(a, b *Snapshot) int {
		return cmp.Or(cmp.Compare(b.m.Index, a.m.Index), cmp.Compare(b.m.Term, a.m.Term), cmp.Compare(b.meta.ID, a.meta.ID))
	})
}

// Newest returns the newest snapshot's index, 0 if there is none.
func (s *Store) Newest() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.list) == 0 {
		return 0
	}
	return s.list[0].m.Index
}

// NewestCorrupt reports whether the newest snapshot is known to be corrupt.
func (s *Store) NewestCorrupt() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.list) > 0 && s.list[0].corrupt
}

// Request asks for a new snapshot by signalling Wanted. It never blocks.
func (s *Store) Request() {
	select {
	case s.wanted <- struct{}{}:
	default:
	}
}

// Wanted returns a channel that is signalled by Request, and when a snapshot turns out to be corrupt.
func (s *Store) Wanted() <-chan struct{} { return s.wanted }

// LastCorruption returns when a corrupt snapshot was last detected, or the zero time if none has been
// since Open. repaired reports whether the newest snapshot is believed to be intact.
func (s *Store) LastCorruption() (found time.Time, repaired bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.corruptAt, len(s.list) > 0 && !s.list[0].corrupt
}

// List implements raft.SnapshotStore.
func (s *Store) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*raft.SnapshotMeta
	for _, snap := range s.list {
		meta := *snap.meta
		out = append(out, &meta)
	}
	return out, nil
}

// Open implements raft.SnapshotStore. It verifies every file first, so a corrupt snapshot is
// never restored or sent.
func (s *Store) Open(name string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	snap, err := s.Verified(name)
	if err != nil {
		return nil, nil, err
	}
	meta := *snap.meta
	return &meta, &snapshotReader{tarReader: newTarReader(s.fs, snap.dir, snap.rawManifest, snap.m), snap: snap}, nil
}

// snapshotReader streams a snapshot as a tar archive. Restoring bypasses the stream; see Behind.
type snapshotReader struct {
	*tarReader
	snap *Snapshot
}

// Behind returns the verified snapshot that a reader from Store.Open would stream, so that it can be
// restored from its directory instead. Raft may have wrapped the reader.
func Behind(rc io.ReadCloser) (*Snapshot, error) {
	if w, ok := rc.(raft.ReadCloserWrapper); ok {
		rc = w.WrappedReadCloser()
	}
	r, ok := rc.(*snapshotReader)
	if !ok {
		return nil, errForeign
	}
	return r.snap, nil
}

// Verified returns the named snapshot after verifying all its files. If it is corrupt, Verified
// marks it and requests a new one.
func (s *Store) Verified(name string) (*Snapshot, error) {
	s.mu.Lock()
	i := slices.IndexFunc(s.list, func(x *Snapshot) bool { return x.meta.ID == name })
	if i < 0 {
		s.mu.Unlock()
		return nil, fmt.Errorf("open snapshot %q: not found", name)
	}
	snap, bad := s.list[i], s.list[i].corrupt
	s.mu.Unlock()
	if bad {
		return nil, fmt.Errorf("open snapshot %q: %w", name, ErrCorrupt)
	}
	if err := s.verify(snap); err != nil {
		if errors.Is(err, ErrCorrupt) {
			s.mu.Lock()
			snap.corrupt = true
			s.corruptAt = time.Now()
			s.mu.Unlock()
			s.log.Error("snapshot is corrupt", "snapshot", name, "error", err)
			s.Request()
		}
		return nil, fmt.Errorf("open snapshot %q: %w", name, err)
	}
	return snap, nil
}

func (s *Store) verify(snap *Snapshot) error {
	for _, f := range snap.m.Files {
		if err := s.verifyFile(snap, f); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) verifyFile(snap *Snapshot, f manifestFile) error {
	n, sum, err := hashFile(s.fs, s.fs.PathJoin(snap.dir, stateName, f.Name))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if n != f.Size || sum != f.Digest {
		return fmt.Errorf("%w: file %q", ErrCorrupt, f.Name)
	}
	return nil
}

// Drop unlists and quarantines a corrupt snapshot.
func (s *Store) Drop(name string) {
	s.mu.Lock()
	s.list = slices.DeleteFunc(s.list, func(x *Snapshot) bool { return x.meta.ID == name })
	s.mu.Unlock()
	s.quarantine(name)
}

// quarantine renames a corrupt snapshot so that the next Open deletes it.
func (s *Store) quarantine(name string) {
	err := s.fs.Rename(s.fs.PathJoin(s.dir, name), s.fs.PathJoin(s.dir, quarantinePrefix+name))
	if err != nil {
		s.log.Error("failed to quarantine corrupt snapshot", "snapshot", name, "error", err)
	}
}

// add registers a completed snapshot and deletes corrupt, duplicate and surplus ones.
func (s *Store) add(snap *Snapshot) {
	s.mu.Lock()
	var old []*Snapshot
	for _, x := range s.list {
		if x.corrupt {
			old = append(old, x)
		}
	}
	s.list = slices.DeleteFunc(s.list, func(x *Snapshot) bool { return x.corrupt })
	// The new snapshot replaces any with the same index and term, because Raft is about to open
	// it.
	s.list = slices.DeleteFunc(s.list, func(x *Snapshot) bool {
		same := x.m.Index == snap.m.Index && x.m.Term == snap.m.Term
		if same {
			old = append(old, x)
		}
		return same
	})
	s.list = append(s.list, snap)
	s.sort()
	if len(s.list) > retainSnapshots {
		old = append(old, s.list[retainSnapshots:]...)
		s.list = slices.Clone(s.list[:retainSnapshots])
	}
	s.mu.Unlock()
	for _, o := range old {
		if err := s.fs.RemoveAll(o.dir); err != nil {
			s.log.Error("failed to remove old snapshot", "snapshot", o.meta.ID, "error", err)
		}
	}
}
