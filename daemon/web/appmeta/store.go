// Package appmeta keeps what people's apps ask about files, and history does not record: the SHA-1 of a file's content,
// and the [Properties] that an app has given to a file.
//
// Both are in this machine's local store, and are written without a flush. A checksum is either one that an upload was
// verified against, or is computed from content that is on this machine. Properties cannot be computed again, so callers
// must cope without them. [Store.Run] deletes both once history no longer has their file.
package appmeta

import (
	"context"
	"crypto/sha1"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// The first bytes of the keys. Each is followed by a folder, and then by a content hash or an entry ID.
const (
	keyChecksum   = "Xs"
	keyProperties = "Xp"
)

func keyOf(kind string, f id.Folder, name []byte) []byte {
	return slices.Concat([]byte(kind), f[:], name)
}

// Checksum is the SHA-1 of a file's content.
type Checksum [sha1.Size]byte

// Properties belong to an entry, so they outlast edits and renames. A zero field is one that no app has set.
type Properties struct {
	// Created is when the file was created on the app's device, in Unix seconds.
	Created int64 `json:"created,omitempty"`
	// LivePhoto is the number by which apps know the other half of a Live Photo: its video, or its photo.
	LivePhoto int64 `json:"live_photo,omitempty"`
}

// Options holds the dependencies of a Store. All are required.
type Options struct {
	Self    id.Node
	Machine *meta.StateMachine
	Chunks  *chunks.Store
	// Local is the machine's local store.
	Local *kv.DB
	Log   *slog.Logger
}

// Store has the checksums and properties of all folders. It is safe for concurrent use.
type Store struct{ opts Options }

// New returns a Store. It does no I/O.
func New(o Options) *Store { return &Store{opts: o} }

// Checksum returns that of some content in a folder, if it is known.
func (s *Store) Checksum(f id.Folder, content chunks.File) (_ Checksum, isKnown bool) {
	if content.Size == 0 {
		return sha1.Sum(nil), true
	}
	value, _, _ := s.opts.Local.Get(keyOf(keyChecksum, f, content.Content[:])) // Failures of the store are reported elsewhere.
	if len(value) != sha1.Size {
		return Checksum{}, false
	}
	return Checksum(value), true
}

// SetChecksum stores the checksum of content that is in a folder's history. The caller must have computed it. With a
// wrong one, apps would reject every download of that content.
func (s *Store) SetChecksum(f id.Folder, content id.Digest, sum Checksum) error {
	return s.set(keyOf(keyChecksum, f, content[:]), sum[:])
}

// Compute reads some content, and stores and returns its checksum. It fails unless all of it is on this machine.
func (s *Store) Compute(ctx context.Context, f id.Folder, content chunks.File) (Checksum, error) {
	checksum, hash := sha1.New(), blake3.New()
	if err := copyContent(ctx, io.MultiWriter(checksum, hash), s.opts.Chunks.For(f), content); err != nil {
		return Checksum{}, err
	}
	// A guest can claim any hash for its file, and so could give other files a wrong checksum.
	if id.Digest(hash.Sum(nil)) != content.Content {
		return Checksum{}, fmt.Errorf("content %s: %w", content.Content.Short(), chunks.ErrCorrupt)
	}
	sum := Checksum(checksum.Sum(nil))
	return sum, s.SetChecksum(f, content.Content, sum)
}

func copyContent(ctx context.Context, to io.Writer, store *chunks.Store, content chunks.File) error {
	// Look for all chunks first, or a file that is still arriving would be read again and again.
	for piece, err := range store.Assemble(ctx, content, nil) {
		if err != nil {
			return err
		}
		if !piece.Local {
			return chunks.ErrMissing
		}
	}
	reader := store.Reader()
	defer reader.Close() // read-only
	var data []byte
	for row, err := range store.Rows(ctx, content, nil) {
		if err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if data, err = reader.Get(ctx, row.ID, chunks.Chunk, data[:0]); err != nil {
			return err
		}
		if _, err := to.Write(data); err != nil {
			return err
		}
	}
	return nil
}

// Properties returns those of an entry.
func (s *Store) Properties(f id.Folder, i entry.ID) (p Properties) {
	value, exists, _ := s.opts.Local.Get(keyOf(keyProperties, f, i[:])) // Failures of the store are reported elsewhere.
	if !exists || json.Unmarshal(value, &p) != nil {
		return Properties{}
	}
	return p
}

// SetProperties replaces those of an entry that is in a folder's history.
func (s *Store) SetProperties(f id.Folder, i entry.ID, p Properties) error {
	value, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return s.set(keyOf(keyProperties, f, i[:]), value)
}

func (s *Store) set(key, value []byte) error {
	b := s.opts.Local.NewBatch()
	b.Set(key, value)
	return b.Commit(false)
}
