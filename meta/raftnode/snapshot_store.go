package raftnode

import (
	"cmp"
	"crypto/rand"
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

// snapshotStore implements raft.SnapshotStore with one directory per snapshot:
//
//	snap-INDEX-TERM-RANDOM/snapshot        the manifest
//	snap-INDEX-TERM-RANDOM/snapshot.copy   a backup, because Raft cannot start without the manifest
//	snap-INDEX-TERM-RANDOM/state/          the checkpoint, with tables hard-linked to the store
//
// It is safe for concurrent use.
type snapshotStore struct {
	fs  vfs.FS
	dir string
	log *slog.Logger
	// wanted is signalled to request a new snapshot.
	wanted chan struct{}

	// mu guards the fields below. list is sorted newest first. corruptAt is when corruption was
	// last detected, or zero.
	mu        sync.Mutex
	list      []*snapshot
	corruptAt time.Time
}

// snapshot is one complete snapshot on disk.
type snapshot struct {
	dir         string
	rawManifest []byte // the encoded manifest
	m           *manifest
	meta        *raft.SnapshotMeta
	// corrupt is true if a file failed verification. The snapshot stays listed until it is
	// replaced, because Raft needs its index to know where the log starts. It is guarded by
	// snapshotStore.mu.
	corrupt bool
}

// openSnapshots opens the snapshot store in dir and deletes incomplete and quarantined
// snapshots.
func openSnapshots(fs vfs.FS, dir string, log *slog.Logger) (*snapshotStore, error) {
	s := &snapshotStore{fs: fs, dir: dir, log: log, wanted: make(chan struct{}, 1)}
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
func (s *snapshotStore) load(name string) (*snapshot, error) {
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
	snap := &snapshot{dir: dir, rawManifest: raw, m: m, meta: meta}
	for _, f := range m.Files {
		info, err := s.fs.Stat(s.fs.PathJoin(dir, stateName, f.Name))
		switch {
		case err != nil:
		case info.Size() != f.Size:
			err = fmt.Errorf("%w: file %q has %d bytes, want %d", ErrSnapshotCorrupt, f.Name, info.Size(), f.Size)
		case f.Size <= smallFile:
			err = s.verifyFile(snap, f)
		}
		if err != nil {
			snap.corrupt = true
			s.corruptAt = time.Now()
			s.log.Error("snapshot is corrupt", "snapshot", name, "error", err)
			s.requestSnapshot()
			break
		}
	}
	return snap, nil
}

// manifest reads one of the two files that hold a snapshot's manifest.
func (s *snapshotStore) manifest(dir, name string) (raw []byte, m *manifest, err error) {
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

func (s *snapshotStore) sort() {
	slices.SortFunc(s.list, func(a, b *snapshot) int {
		return cmp.Or(cmp.Compare(b.m.Index, a.m.Index), cmp.Compare(b.m.Term, a.m.Term), cmp.Compare(b.meta.ID, a.meta.ID))
	})
}

// newest returns the newest snapshot's index, 0 if there is none.
func (s *snapshotStore) newest() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.list) == 0 {
		return 0
	}
	return s.list[0].m.Index
}

// newestCorrupt reports whether the newest snapshot is known to be corrupt.
func (s *snapshotStore) newestCorrupt() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.list) > 0 && s.list[0].corrupt
}

// lastCorruption implements Node.SnapshotCorruption.
func (s *snapshotStore) lastCorruption() (found time.Time, repaired bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.corruptAt, len(s.list) > 0 && !s.list[0].corrupt
}

// List implements raft.SnapshotStore.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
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
func (s *snapshotStore) Open(name string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	snap, err := s.verified(name)
	if err != nil {
		return nil, nil, err
	}
	meta := *snap.meta
	return &meta, &snapshotReader{tarReader: newTarReader(s.fs, snap.dir, snap.rawManifest, snap.m), snap: snap}, nil
}

// snapshotReader streams a snapshot as a tar archive. fsm.Restore bypasses the stream and uses
// the directory.
type snapshotReader struct {
	*tarReader
	snap *snapshot
}

// verified returns the named snapshot after verifying all its files. If it is corrupt, verified
// marks it and requests a new one.
func (s *snapshotStore) verified(name string) (*snapshot, error) {
	s.mu.Lock()
	i := slices.IndexFunc(s.list, func(x *snapshot) bool { return x.meta.ID == name })
	if i < 0 {
		s.mu.Unlock()
		return nil, fmt.Errorf("open snapshot %q: not found", name)
	}
	snap, bad := s.list[i], s.list[i].corrupt
	s.mu.Unlock()
	if bad {
		return nil, fmt.Errorf("open snapshot %q: %w", name, ErrSnapshotCorrupt)
	}
	if err := s.verify(snap); err != nil {
		if errors.Is(err, ErrSnapshotCorrupt) {
			s.mu.Lock()
			snap.corrupt = true
			s.corruptAt = time.Now()
			s.mu.Unlock()
			s.log.Error("snapshot is corrupt", "snapshot", name, "error", err)
			s.requestSnapshot()
		}
		return nil, fmt.Errorf("open snapshot %q: %w", name, err)
	}
	return snap, nil
}

func (s *snapshotStore) verify(snap *snapshot) error {
	for _, f := range snap.m.Files {
		if err := s.verifyFile(snap, f); err != nil {
			return err
		}
	}
	return nil
}

func (s *snapshotStore) verifyFile(snap *snapshot, f manifestFile) error {
	n, sum, err := hashFile(s.fs, s.fs.PathJoin(snap.dir, stateName, f.Name))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshotCorrupt, err)
	}
	if n != f.Size || sum != f.Digest {
		return fmt.Errorf("%w: file %q", ErrSnapshotCorrupt, f.Name)
	}
	return nil
}

// drop unlists and quarantines a corrupt snapshot.
func (s *snapshotStore) drop(name string) {
	s.mu.Lock()
	s.list = slices.DeleteFunc(s.list, func(x *snapshot) bool { return x.meta.ID == name })
	s.mu.Unlock()
	s.quarantine(name)
}

// quarantine renames a corrupt snapshot so that the next openSnapshots deletes it.
func (s *snapshotStore) quarantine(name string) {
	err := s.fs.Rename(s.fs.PathJoin(s.dir, name), s.fs.PathJoin(s.dir, quarantinePrefix+name))
	if err != nil {
		s.log.Error("failed to quarantine corrupt snapshot", "snapshot", name, "error", err)
	}
}

// add registers a completed snapshot and deletes corrupt, duplicate and surplus ones.
func (s *snapshotStore) add(snap *snapshot) {
	s.mu.Lock()
	var old []*snapshot
	for _, x := range s.list {
		if x.corrupt {
			old = append(old, x)
		}
	}
	s.list = slices.DeleteFunc(s.list, func(x *snapshot) bool { return x.corrupt })
	// The new snapshot replaces any with the same index and term, because Raft is about to open
	// it.
	s.list = slices.DeleteFunc(s.list, func(x *snapshot) bool {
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

// Create implements raft.SnapshotStore.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration,
	configurationIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	if version != 1 {
		return nil, fmt.Errorf("create snapshot: unsupported version %d", version)
	}
	var unique [4]byte
	rand.Read(unique[:])
	name := fmt.Sprintf("%s%020d-%020d-%x", snapPrefix, index, term, unique)
	temp := s.fs.PathJoin(s.dir, tempPrefix+name)
	if err := s.fs.MkdirAll(temp, 0o700); err != nil {
		return nil, fmt.Errorf("create snapshot: %w", err)
	}
	return &sink{
		s: s, name: name, temp: temp,
		m: &manifest{
			Index: index, Term: term,
			Configuration: raft.EncodeConfiguration(c), ConfigurationIndex: configurationIndex,
		},
	}, nil
}

// sink implements raft.SnapshotSink. It builds a snapshot from the leader's stream (Write) or
// from a local checkpoint (adopt). It is not safe for concurrent use.
type sink struct {
	s    *snapshotStore
	name string
	temp string
	m    *manifest

	// pipe feeds the goroutine that unpacks the stream, which reports on result.
	pipe   *io.PipeWriter
	result chan unpacked

	closed bool
	err    error
}

type unpacked struct {
	m   *manifest
	err error
}

// ID implements raft.SnapshotSink.
func (k *sink) ID() string { return k.name }

// Write unpacks the next part of a snapshot stream.
func (k *sink) Write(p []byte) (int, error) {
	if k.closed {
		return 0, errors.New("snapshot sink is closed")
	}
	if k.pipe == nil {
		r, w := io.Pipe()
		k.pipe = w
		k.result = make(chan unpacked, 1)
		go func() {
			m, err := unpack(k.s.fs, k.temp, r)
			if err == nil {
				// Discard any padding after the end of the archive.
				_, err = io.Copy(io.Discard, io.LimitReader(r, 1<<20))
			}
			r.CloseWithError(err) // If err is nil, further writes fail with io.ErrClosedPipe.
			k.result <- unpacked{m, err}
		}()
	}
	return k.pipe.Write(p)
}

// adopt moves a checkpoint directory into the snapshot and hashes its files.
func (k *sink) adopt(dir string) error {
	fs := k.s.fs
	state := fs.PathJoin(k.temp, stateName)
	if err := fs.Rename(dir, state); err != nil {
		return err
	}
	names, err := fs.List(state)
	if err != nil {
		return err
	}
	slices.Sort(names)
	for _, name := range names {
		size, sum, err := hashFile(fs, fs.PathJoin(state, name))
		if err != nil {
			return err
		}
		k.m.Files = append(k.m.Files, manifestFile{Name: name, Size: size, Digest: sum})
	}
	return nil
}

// Close completes the snapshot. If it returns nil, the snapshot is verified and durable. Later
// calls return the same result.
func (k *sink) Close() error {
	if k.closed {
		return k.err
	}
	k.closed = true
	if k.err = k.finish(); k.err != nil {
		k.err = fmt.Errorf("finish snapshot %q: %w", k.name, errors.Join(k.err, k.s.fs.RemoveAll(k.temp)))
	}
	return k.err
}

func (k *sink) finish() error {
	if k.pipe != nil {
		k.pipe.Close()
		got := <-k.result
		if got.err != nil {
			return got.err
		}
		if got.m.Index != k.m.Index || got.m.Term != k.m.Term {
			return fmt.Errorf("%w: received index %d, term %d; expected index %d, term %d",
				ErrSnapshotCorrupt, got.m.Index, got.m.Term, k.m.Index, k.m.Term)
		}
		k.m.Files = got.m.Files
	}
	raw, err := k.m.marshal()
	if err != nil {
		return err
	}
	fs := k.s.fs
	for _, name := range []string{manifestName, copyName} {
		if err := writeFile(fs, fs.PathJoin(k.temp, name), raw); err != nil {
			return err
		}
	}
	if err := syncDir(fs, k.temp); err != nil {
		return err
	}
	final := fs.PathJoin(k.s.dir, k.name)
	if err := fs.Rename(k.temp, final); err != nil {
		return err
	}
	if err := syncDir(fs, k.s.dir); err != nil {
		return err
	}
	meta, err := k.m.meta(k.name, tarSize(len(raw), k.m))
	if err != nil {
		return err
	}
	k.s.add(&snapshot{dir: final, rawManifest: raw, m: k.m, meta: meta})
	return nil
}

// Cancel discards the partial snapshot.
func (k *sink) Cancel() error {
	if k.closed {
		return nil
	}
	k.closed = true
	if k.pipe != nil {
		k.pipe.CloseWithError(errors.New("snapshot was cancelled"))
		<-k.result
	}
	return k.s.fs.RemoveAll(k.temp)
}

// writeFile writes and syncs a file.
func writeFile(fs vfs.FS, path string, b []byte) error {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(slices.Clone(b)) // vfs.File.Write may modify its argument
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
