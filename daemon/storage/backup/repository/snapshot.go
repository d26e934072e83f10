package repository

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/cdc"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/level"
)

// Info describes the node that wrote a snapshot, and its history.
type Info struct {
	Node  string            `json:"node"`  // its name
	Paths map[string]string `json:"paths"` // its root directories, by folder name
	Heads Heads             `json:"heads"`
	// Level is that of the node, or zero in old snapshots. Programs that do not support it refuse the snapshot.
	Level level.Level `json:"level,omitempty"`
}

// Snapshot describes a copy of the cluster's metadata.
type Snapshot struct {
	Info
	Created time.Time   `json:"created"`
	Chunks  []id.Digest `json:"chunks"` // the encoded rows
	// Signature is the result of Options.Sign for Digest, or empty.
	Signature []byte `json:"signature,omitempty"`
}

// Digest identifies the rows of s.
func (s Snapshot) Digest() id.Digest {
	var all []byte
	for _, chunk := range s.Chunks {
		all = append(all, chunk[:]...)
	}
	return id.Sum(all)
}

// Metadata is a consistent view of the metadata store, such as a *meta.View.
type Metadata interface{ Rows() kv.Reader }

// Snapshot flushes the buffered objects and then stores the metadata v. It reads all of v but uploads only the
// parts that have changed. Older snapshots stay until Collect deletes them, unless there are too many from one
// hour. A recovery from this snapshot brings back the versions in v whose content has been flushed, whether before
// or after this call.
func (r *Repository) Snapshot(ctx context.Context, v Metadata, info Info) error {
	return r.write(ctx, func() (err error) {
		s := Snapshot{Info: info, Created: r.now().UTC()}
		if s.Chunks, err = r.putRows(ctx, v.Rows()); err != nil {
			return err
		}
		if r.sign != nil {
			s.Signature = r.sign(s.Digest())
		}
		if err := r.uploader.flush(ctx); err != nil {
			return err
		}
		older, err := r.client.checkHeads(ctx, r.owner)
		if err != nil {
			return err
		}
		if err := r.checkForLoss(ctx); err != nil {
			return err
		}
		number := older.newest() + 1
		if _, err := r.index.follow(older.newest(), number); err != nil {
			return err
		}
		name := newSnapshotName(number, s.Created)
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
		_, surplus := append(older, listedSnapshot{number: number, created: s.Created}).thin(r.owner.RecoveredAt)
		_ = r.client.removeSnapshots(ctx, surplus) // Collect tries again and reports a failure.
		return nil
	})
}

// checkForLoss fails if objects have disappeared from a disk or an SFTP server since they were last listed. It
// lists large repositories less often. It does nothing on S3, where listing costs money.
func (r *Repository) checkForLoss(ctx context.Context) error {
	const packsPerMinute = 1000 // about hourly for a terabyte
	pause := time.Duration(len(r.index.list())/packsPerMinute) * time.Minute
	if r.client.kind == backend.S3 || r.now().Sub(r.listed).Abs() < pause {
		return nil
	}
	lost, err := r.refresh(ctx)
	if err == nil && len(lost) > 0 {
		return fmt.Errorf("check %q: %w", lost[0], ErrCorrupt)
	}
	return err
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
		least := cutter.Max // Cut only with a full chunk's worth of bytes, or cuts would depend on buffering.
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

// hasWholeSnapshot reports whether the index has both copies of all rows in the last snapshot that this node wrote.
func (r *Repository) hasWholeSnapshot(ctx context.Context) (bool, error) {
	name, _, err := r.index.db.Get([]byte(keySnapshot))
	if err != nil || len(name) == 0 {
		return false, err
	}
	d, err := r.client.readDocument(ctx, string(name)+copySuffixes[0])
	if err != nil {
		return false, err
	}
	for _, chunk := range d.Snapshot.Chunks {
		for _, kind := range []chunks.Kind{metaPrimary, metaSpare} {
			l, found, err := r.index.find(Object{kind, chunk})
			if err != nil || !found || l.Corrupt {
				return false, err
			}
		}
	}
	return true, nil
}

// Loaded is the result of LoadSnapshot.
type Loaded struct {
	Snapshot
	// Skipped names the unreadable snapshot objects that would have been preferred.
	Skipped []string
	// Outdated means that a newer snapshot was skipped, and not just another copy of this one.
	Outdated bool
	// Newest is the number of the repository's newest snapshot; see Owner.RecoveredAt.
	Newest uint64
}

// TooEarlyError means that no snapshot is as old as requested.
type TooEarlyError struct {
	// Times are those of the snapshots that exist, oldest first.
	Times []time.Time
}

func (e *TooEarlyError) Error() string { return "the backup has no snapshot from before that time" }

// LoadSnapshot writes the rows of the newest readable snapshot to the empty database db. Unless before
// is zero, it considers only older snapshots, and returns a *TooEarlyError if there are none. If none is
// readable, the error wraps ErrCorrupt; if the repository has no snapshot at all, ErrNotFound.
func (r *Repository) LoadSnapshot(ctx context.Context, db *kv.DB, before time.Time) (Loaded, error) {
	all, err := r.client.catalog(ctx)
	if err != nil {
		return Loaded{}, err
	}
	if len(all) == 0 {
		return Loaded{}, fmt.Errorf("%w: the first upload did not finish", ErrNotFound)
	}
	var names, preferred []string
	var tooNew []time.Time
	for _, s := range all {
		if before.IsZero() || s.created.Before(before) {
			names = append(names, s.objects...)
			preferred = s.objects
		} else {
			tooNew = append(tooNew, s.created)
		}
	}
	if len(names) == 0 {
		return Loaded{}, &TooEarlyError{Times: tooNew}
	}
	slices.Reverse(names)
	for i, name := range names {
		d, err := r.client.readDocument(ctx, name)
		if err == nil {
			err = r.loadRows(ctx, d.Snapshot.Chunks, db)
		}
		if err == nil {
			outdated := !slices.Contains(preferred, name)
			return Loaded{Snapshot: *d.Snapshot, Skipped: names[:i], Outdated: outdated, Newest: all.newest()}, nil
		}
		if !errors.Is(err, ErrCorrupt) {
			return Loaded{}, err
		}
		b := db.NewBatch()
		b.DeleteRange([]byte{0}, []byte{0xff})
		if err := b.Commit(false); err != nil {
			return Loaded{}, err
		}
	}
	return Loaded{}, fmt.Errorf("no copy of the metadata is readable: %w", ErrCorrupt)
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
