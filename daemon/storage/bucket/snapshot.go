package bucket

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/cdc"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

const snapshotDir = "snapshots/"

var (
	// snapshotName captures the name of a snapshot and its sequence number.
	snapshotName = regexp.MustCompile(`^(snapshots/(\d{16})-\w+)\.[ab]$`)
	// copySuffixes distinguish the two objects of a snapshot.
	copySuffixes = []string{".a", ".b"}
)

// Info describes the node that wrote a snapshot, and its history.
type Info struct {
	Node  string            `json:"node"`  // its name
	Paths map[string]string `json:"paths"` // its root directories, by folder name
	Heads Heads             `json:"heads"`
}

// Snapshot describes a copy of the cluster's metadata.
type Snapshot struct {
	Info
	Created time.Time   `json:"created"`
	Chunks  []id.Digest `json:"chunks"` // the encoded rows
}

// Metadata is a consistent view of the metadata store, such as a *meta.View.
type Metadata interface{ Rows() kv.Reader }

// snapshotNames lists the snapshot objects, newest first.
func (c *client) snapshotNames(ctx context.Context) (names []string, err error) {
	all, err := c.list(ctx, snapshotDir)
	for name := range all {
		if snapshotName.MatchString(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	slices.Reverse(names)
	return names, err
}

// removeOlder deletes all objects in names except those of the first snapshot.
func (c *client) removeOlder(ctx context.Context, names []string) error {
	for _, name := range names {
		if snapshotName.FindStringSubmatch(name)[1] != snapshotName.FindStringSubmatch(names[0])[1] {
			if err := c.remove(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// Snapshot flushes the buffered objects and then stores v. It reads all of v but uploads only the
// parts that have changed. It keeps the previous snapshot and tries to delete older ones. A recovery
// brings back those versions in v whose content has been flushed, before or after this call.
func (r *Repository) Snapshot(ctx context.Context, v Metadata, info Info) error {
	return r.write(ctx, func() (err error) {
		s := Snapshot{Info: info, Created: time.Now().UTC()}
		if s.Chunks, err = r.putRows(ctx, v.Rows()); err != nil {
			return err
		}
		if err := r.uploader.flush(ctx); err != nil {
			return err
		}
		older, err := r.client.checkHeads(ctx, r.owner)
		if err != nil {
			return err
		}
		var last uint64
		if len(older) > 0 {
			last, _ = strconv.ParseUint(snapshotName.FindStringSubmatch(older[0])[2], 10, 64)
		}
		name := fmt.Sprintf("%s%016d-%s", snapshotDir, last+1, rand.Text())
		for _, suffix := range copySuffixes {
			if err := errors.Join(failpoint.Hit("bucket/snapshot"), r.client.checkOwner(ctx)); err != nil {
				return err
			}
			if err := r.client.writeDocument(ctx, document{Object: name + suffix, Owner: r.owner, Snapshot: &s}); err != nil {
				return fmt.Errorf("upload a snapshot: %w", err)
			}
		}
		if err := r.index.set(keySnapshot, name, false); err != nil {
			return err
		}
		_ = r.client.removeOlder(ctx, older) // Collect tries again and reports a failure.
		return nil
	})
}

// putRows encodes all rows in key order and stores the result as content-defined chunks. Unlike the
// store's files, which compactions rewrite, this encoding changes only where rows do.
func (r *Repository) putRows(ctx context.Context, rows kv.Reader) (ids []id.Digest, err error) {
	it, err := rows.Iter(nil, nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	var buf bytes.Buffer
	cutter := cdc.For(0)
	for more := true; more && ctx.Err() == nil; {
		if more = it.Next(); more {
			for _, field := range [][]byte{it.Key(), it.Value()} {
				buf.Write(binary.AppendUvarint(buf.AvailableBuffer(), uint64(len(field))))
				buf.Write(field)
			}
		}
		least := cutter.Max // A cut in fewer bytes could depend on where the buffer ends.
		if !more {
			least = 1
		}
		for buf.Len() >= least {
			data := buf.Next(cutter.Cut(buf.Bytes()))
			d := id.Sum(data)
			for _, kind := range []chunks.Kind{metaPrimary, metaSpare} {
				if err := r.uploader.put(ctx, Object{kind, d}, data, false); err != nil {
					return nil, err
				}
			}
			ids = append(ids, d)
		}
	}
	return ids, context.Cause(ctx)
}

// decodeRows passes the complete rows in b to set and returns the remainder.
func decodeRows(b []byte, set func(key, value []byte)) []byte {
	for {
		var row [2][]byte
		rest := b
		for i := range row {
			length, n := binary.Uvarint(rest)
			if n <= 0 || length > uint64(len(rest)-n) {
				return b
			}
			row[i] = rest[n:][:length]
			rest = rest[n:][length:]
		}
		set(row[0], row[1])
		b = rest
	}
}

// checkSnapshot returns the unreadable objects of the last snapshot that this node wrote.
func (r *Repository) checkSnapshot(ctx context.Context) (lost []string, err error) {
	name, _, err := r.index.db.Get([]byte(keySnapshot))
	if err != nil || len(name) == 0 {
		return nil, err
	}
	for _, suffix := range copySuffixes {
		if _, err := r.client.readDocument(ctx, string(name)+suffix); errors.Is(err, ErrCorrupt) {
			lost = append(lost, string(name)+suffix)
		} else if err != nil {
			return nil, err
		}
	}
	if len(lost) > 0 {
		err = r.index.set(keySnapshot, "", true)
	}
	return lost, err
}

// LoadSnapshot writes the rows of the newest readable snapshot to the empty database db. It also
// returns the names of the snapshot objects that it had to skip. If it skipped all of them, the
// error wraps ErrCorrupt; if there are none, ErrNotFound.
func (r *Repository) LoadSnapshot(ctx context.Context, db *kv.DB) (s Snapshot, skipped []string, err error) {
	names, err := r.client.snapshotNames(ctx)
	if err != nil {
		return s, nil, err
	}
	if len(names) == 0 {
		return s, nil, fmt.Errorf("%w: the first upload did not finish", ErrNotFound)
	}
	for i, name := range names {
		d, err := r.client.readDocument(ctx, name)
		if err == nil {
			s, err = *d.Snapshot, r.loadRows(ctx, d.Snapshot.Chunks, db)
		}
		if !errors.Is(err, ErrCorrupt) {
			return s, names[:i], err
		}
		b := db.NewBatch()
		b.DeleteRange([]byte{0}, []byte{0xff})
		if err := b.Commit(false); err != nil {
			return s, nil, err
		}
	}
	return Snapshot{}, names, fmt.Errorf("no copy of the metadata is readable: %w", ErrCorrupt)
}

func (r *Repository) loadRows(ctx context.Context, ids []id.Digest, db *kv.DB) error {
	var rest []byte
	for ids := range slices.Chunk(ids, 64) {
		parts := make([][]byte, len(ids))
		for kind := metaPrimary; slices.ContainsFunc(parts, func(b []byte) bool { return b == nil }); kind++ {
			if kind > metaSpare {
				return ErrCorrupt
			}
			want := make([]Object, len(ids))
			for i, d := range ids {
				want[i] = Object{kind, d}
			}
			if _, err := r.Get(ctx, want, func(i int, data []byte) error {
				parts[i] = bytes.Clone(data)
				return nil
			}); err != nil {
				return err
			}
		}
		for _, part := range parts {
			b := db.NewBatch()
			rest = decodeRows(append(rest, part...), b.Set)
			if err := b.Commit(false); err != nil {
				return err
			}
		}
	}
	if len(rest) > 0 {
		return ErrCorrupt
	}
	return nil
}
