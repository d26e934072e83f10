package snapshots

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// Create implements raft.SnapshotStore.
func (s *Store) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration,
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
	s    *Store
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
				ErrCorrupt, got.m.Index, got.m.Term, k.m.Index, k.m.Term)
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
	if err := SyncDir(fs, k.temp); err != nil {
		return err
	}
	final := fs.PathJoin(k.s.dir, k.name)
	if err := fs.Rename(k.temp, final); err != nil {
		return err
	}
	if err := SyncDir(fs, k.s.dir); err != nil {
		return err
	}
	meta, err := k.m.meta(k.name, tarSize(len(raw), k.m))
	if err != nil {
		return err
	}
	k.s.add(&Snapshot{fs: fs, dir: final, rawManifest: raw, m: k.m, meta: meta})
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
