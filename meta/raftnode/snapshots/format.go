package snapshots

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// A manifest is one line "lockstep-snapshot 1 DIGEST" and then JSON, DIGEST being
// the BLAKE3 hash of the JSON.
const (
	manifestMagic = "lockstep-snapshot 1 "
	// maxManifest is the maximum size of a manifest in bytes. Each file takes about 150.
	maxManifest = 16 << 20
	// maxSnapshotFiles is the maximum number of files in a snapshot.
	maxSnapshotFiles = 100_000
	// maxSnapshotFile is the largest file size in bytes that a ustar header can represent.
	maxSnapshotFile = 8<<30 - 1
	// maxSnapshotName limits file names so that they fit in a ustar header after statePrefix.
	maxSnapshotName = 90
)

// ErrCorrupt is returned for a snapshot that is malformed or does not match its
// checksums.
var ErrCorrupt = errors.New("snapshot is corrupt")

// manifest describes one snapshot.
type manifest struct {
	// Index and Term identify the last log entry that the snapshot covers.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Configuration is raft's encoding of the membership at ConfigurationIndex.
	Configuration      []byte         `json:"configuration"`
	ConfigurationIndex uint64         `json:"configuration_index"`
	Files              []manifestFile `json:"files"`
}

// manifestFile is one file of the checkpoint.
type manifestFile struct {
	Name   string    `json:"name"`
	Size   int64     `json:"size"`
	Digest id.Digest `json:"blake3"`
}

func (m *manifest) marshal() ([]byte, error) {
	body, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	out := append([]byte(manifestMagic), id.Sum(body).String()...)
	out = append(append(out, '\n'), body...)
	if len(out) > maxManifest {
		return nil, fmt.Errorf("snapshot manifest of %d bytes is over the limit of %d", len(out), maxManifest)
	}
	return out, m.check()
}

// parseManifest decodes and validates the output of marshal.
func parseManifest(b []byte) (*manifest, error) {
	if len(b) > maxManifest {
		return nil, fmt.Errorf("%w: manifest of %d bytes", ErrCorrupt, len(b))
	}
	rest, ok := bytes.CutPrefix(b, []byte(manifestMagic))
	sum, body, ok2 := bytes.Cut(rest, []byte("\n"))
	if !ok || !ok2 {
		return nil, fmt.Errorf("%w: unrecognized manifest format", ErrCorrupt)
	}
	if id.Sum(body).String() != string(sum) {
		return nil, fmt.Errorf("%w: manifest does not match its checksum", ErrCorrupt)
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	m := new(manifest)
	if err := d.Decode(m); err != nil {
		return nil, fmt.Errorf("%w: manifest: %w", ErrCorrupt, err)
	}
	return m, m.check()
}

// check enforces the limits that make an untrusted snapshot safe to unpack.
func (m *manifest) check() error {
	if m.Index == 0 || len(m.Files) == 0 || len(m.Files) > maxSnapshotFiles {
		return fmt.Errorf("%w: index %d, %d files", ErrCorrupt, m.Index, len(m.Files))
	}
	for i, f := range m.Files {
		if !safeName(f.Name) || f.Size < 0 || f.Size > maxSnapshotFile {
			return fmt.Errorf("%w: file %q of %d bytes", ErrCorrupt, f.Name, f.Size)
		}
		if i > 0 && f.Name <= m.Files[i-1].Name {
			return fmt.Errorf("%w: file %q out of order", ErrCorrupt, f.Name)
		}
	}
	return nil
}

// safeName reports whether name is a plain file name that cannot escape its directory on any
// platform.
func safeName(name string) bool {
	if name == "" || len(name) > maxSnapshotName || name[0] == '.' {
		return false
	}
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
	return !strings.ContainsFunc(name, func(r rune) bool { return !strings.ContainsRune(allowed, r) })
}

// meta returns the snapshot's description for raft.
func (m *manifest) meta(name string, size int64) (meta *raft.SnapshotMeta, err error) {
	defer func() {
		// raft.DecodeConfiguration panics on invalid input.
		if r := recover(); r != nil {
			meta, err = nil, fmt.Errorf("%w: configuration: %v", ErrCorrupt, r)
		}
	}()
	return &raft.SnapshotMeta{
		Version:            1,
		ID:                 name,
		Index:              m.Index,
		Term:               m.Term,
		Configuration:      raft.DecodeConfiguration(m.Configuration),
		ConfigurationIndex: m.ConfigurationIndex,
		Size:               size,
	}, nil
}

// A snapshot is sent as a ustar archive: the manifest, followed by each file as "state/NAME" in
// manifest order. The manifest comes first so that the receiver knows all sizes before it
// writes anything.
const (
	manifestName = "snapshot"
	copyName     = "snapshot.copy" // on disk only
	stateName    = "state"
	statePrefix  = stateName + "/"
	tarBlock     = 512
)

// tarSize returns the length of the stream for a manifest of n bytes.
func tarSize(n int, m *manifest) int64 {
	size := tarBlock + padded(int64(n))
	for _, f := range m.Files {
		size += tarBlock + padded(f.Size)
	}
	return size + 2*tarBlock
}

func padded(n int64) int64 { return (n + tarBlock - 1) / tarBlock * tarBlock }

// tarReader streams a snapshot's directory. It opens one file at a time.
type tarReader struct {
	fs          vfs.FS
	dir         string
	m           *manifest
	rawManifest []byte
	// next is the index of the next file to send. It is -1 for the manifest and len(m.Files)
	// for the end-of-archive marker.
	next    int
	pending io.Reader
	file    vfs.File
	err     error
}

func newTarReader(fs vfs.FS, dir string, raw []byte, m *manifest) *tarReader {
	return &tarReader{fs: fs, dir: dir, m: m, rawManifest: raw, next: -1, pending: bytes.NewReader(nil)}
}

// Read implements io.Reader.
func (t *tarReader) Read(p []byte) (int, error) {
	for t.err == nil {
		n, err := t.pending.Read(p)
		if n > 0 {
			return n, nil
		}
		if err == nil {
			continue
		}
		if !errors.Is(err, io.EOF) {
			t.err = err
			break
		}
		t.err = t.advance()
	}
	return 0, t.err
}

// advance sets pending to the next member of the archive.
func (t *tarReader) advance() error {
	t.closeFile()
	i := t.next
	t.next++
	switch {
	case i < 0:
		return t.member(manifestName, int64(len(t.rawManifest)), bytes.NewReader(t.rawManifest))
	case i < len(t.m.Files):
		f := t.m.Files[i]
		file, err := t.fs.Open(t.fs.PathJoin(t.dir, stateName, f.Name))
		if err != nil {
			return err
		}
		t.file = file
		// A truncated file is not padded, so the receiver will reject the stream.
		return t.member(statePrefix+f.Name, f.Size, io.LimitReader(file, f.Size))
	case i == len(t.m.Files):
		t.pending = bytes.NewReader(make([]byte, 2*tarBlock))
		return nil
	}
	return io.EOF
}

func (t *tarReader) member(name string, size int64, content io.Reader) error {
	var header bytes.Buffer
	err := tar.NewWriter(&header).WriteHeader(&tar.Header{
		Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o600, Format: tar.FormatUSTAR,
	})
	if err != nil {
		return err
	}
	pad := make([]byte, padded(size)-size)
	t.pending = io.MultiReader(&header, content, bytes.NewReader(pad))
	return nil
}

func (t *tarReader) closeFile() {
	if t.file != nil {
		t.file.Close()
		t.file = nil
	}
}

// Close implements io.Closer.
func (t *tarReader) Close() error {
	t.closeFile()
	return nil
}

// unpack extracts a snapshot stream into the empty directory dir, verifies each file against
// the manifest, and syncs the files. It rejects anything that the manifest does not list.
func unpack(fs vfs.FS, dir string, r io.Reader) (*manifest, error) {
	in := tar.NewReader(r)
	h, err := in.Next()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if h.Name != manifestName || h.Typeflag != tar.TypeReg || h.Size > maxManifest {
		return nil, fmt.Errorf("%w: starts with %.40q of %d bytes", ErrCorrupt, h.Name, h.Size)
	}
	raw, err := io.ReadAll(io.LimitReader(in, maxManifest+1))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	m, err := parseManifest(raw)
	if err != nil {
		return nil, err
	}
	state := fs.PathJoin(dir, stateName)
	if err := fs.MkdirAll(state, 0o700); err != nil {
		return nil, err
	}
	for _, f := range m.Files {
		h, err := in.Next()
		if err != nil {
			return nil, fmt.Errorf("%w: file %q: %w", ErrCorrupt, f.Name, err)
		}
		if h.Name != statePrefix+f.Name || h.Typeflag != tar.TypeReg || h.Size != f.Size {
			return nil, fmt.Errorf("%w: found %.120q (%d bytes), expected %q (%d bytes)", ErrCorrupt, h.Name, h.Size, f.Name, f.Size)
		}
		if err := unpackFile(fs, fs.PathJoin(state, f.Name), f, in); err != nil {
			return nil, err
		}
	}
	if _, err := in.Next(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: unexpected data after the last file", ErrCorrupt)
	}
	return m, SyncDir(fs, state)
}

func unpackFile(fs vfs.FS, path string, f manifestFile, r io.Reader) error {
	out, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	hash := blake3.New()
	// Hash first, because vfs.File.Write may modify its argument.
	n, err := io.Copy(io.MultiWriter(hash, out), io.LimitReader(r, f.Size))
	if err == nil {
		err = out.Sync()
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return fmt.Errorf("unpack snapshot file %q: %w", f.Name, err)
	}
	if n != f.Size || id.Digest(hash.Sum(nil)) != f.Digest {
		return fmt.Errorf("%w: file %q", ErrCorrupt, f.Name)
	}
	return nil
}

// hashFile returns a file's size and hash.
func hashFile(fs vfs.FS, path string) (int64, id.Digest, error) {
	in, err := fs.Open(path)
	if err != nil {
		return 0, id.Digest{}, err
	}
	defer in.Close()
	hash := blake3.New()
	n, err := io.Copy(hash, in)
	return n, id.Digest(hash.Sum(nil)), err
}

// SyncDir makes the entries of dir durable.
func SyncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
