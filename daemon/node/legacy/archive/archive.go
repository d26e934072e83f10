package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/node/legacy/format1"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/recovery"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Is reports whether the location of a backup is a file. That of a repository is a directory or a URL.
func Is(location string) bool {
	stat, err := os.Stat(location)
	return err == nil && stat.Mode().IsRegular()
}

// File is the path of an archive. It implements recovery.File.
type File string

// Check reads the whole file, and returns an error unless it is an intact archive.
func (f File) Check(ctx context.Context, progress func(done, total int64)) error {
	_, _, err := f.read(ctx, progress, visitor{
		piece:  func(piece) error { return nil },
		object: func(chunks.Kind, id.Digest, []byte) error { return nil },
	})
	return err
}

// Load copies the archive's metadata and content into the stores of a new node.
func (f File) Load(ctx context.Context, to recovery.Stores, progress func(done, total int64)) (recovery.Loaded, error) {
	loaded := recovery.Loaded{Paths: map[string]string{}}
	version, described, err := f.read(ctx, progress, visitor{
		piece: func(p piece) error { return writePiece(to.Scratch, p) },
		object: func(kind chunks.Kind, digest id.Digest, data []byte) error {
			loaded.Objects++
			loaded.Bytes += int64(len(data))
			return to.Chunks.Put(ctx, kind, digest, data)
		},
	})
	if err != nil {
		return loaded, err
	}
	loaded.Created = described.Created
	loaded.Cluster = described.Cluster
	loaded.Node = described.Node.Name
	for _, folder := range described.Folders {
		loaded.Paths[folder.Name] = folder.Path
	}
	if version == pathFormat {
		return loaded, format1.ConvertCheckpoint(ctx, to.Scratch, to.Metadata, to.Fatal)
	}
	return loaded, to.Metadata.Restore(to.Scratch)
}

func (f File) read(ctx context.Context, progress func(done, total int64), visit visitor) (version uint32, _ *info, _ error) {
	in, err := os.Open(string(f))
	if err != nil {
		return 0, nil, err
	}
	defer in.Close()
	stat, err := in.Stat()
	if err != nil {
		return 0, nil, err
	}
	visit.progress = func(done int64) error {
		progress(done, stat.Size())
		return context.Cause(ctx)
	}
	return decodeArchive(in, visit)
}

// writePiece durably writes p to its file in dir.
func writePiece(dir string, p piece) error {
	out, err := os.OpenFile(filepath.Join(dir, p.name), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("unpack the metadata: %w", err)
	}
	if _, err := out.WriteAt(p.data, p.offset); err != nil {
		return errors.Join(err, out.Close())
	}
	return errors.Join(out.Sync(), out.Close()) // The store links the file instead of copying it.
}
