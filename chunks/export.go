package chunks

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// An Export is a snapshot of the packs of a running store. Later writes and
// garbage collections do not affect it. It is not safe for concurrent use.
type Export struct {
	packs   *packSet
	index   *index
	pins    *pinSet
	writer  *writer
	objects *objectReader

	dir  string            // contains hard links to the packs
	ends map[uint32]int64  // length of each pack at the time of Freeze
	gaps map[uint32][]span // corrupt ranges found by Records
}

// A span is a half-open range of offsets in a pack.
type span [2]int64

// Freeze adds the current content of the packs to the export. It may be called more than once.
// Packs only grow or are deleted whole, so a hard link and a length capture each one. If hard
// links are unavailable, Records fails when a pack has been collected in the meantime.
func (x *Export) Freeze(ctx context.Context) error {
	if err := x.writer.sync(ctx); err != nil {
		return err
	}
	defer x.writer.appender.block()() // so that no record is half written
	numbers, err := x.packs.list(x.index)
	if err != nil {
		return fmt.Errorf("freeze packs: %w", err)
	}
	for _, n := range numbers {
		if err := x.freezePack(n); err != nil {
			return fmt.Errorf("freeze pack %q: %w", packName(n), err)
		}
	}
	return nil
}

func (x *Export) freezePack(n uint32) error {
	name := x.packs.path(n)
	if _, virtual := x.packs.fs.packFS.(virtualFS); !virtual && x.packs.fs.link(n).folder == mainDir {
		if err := os.Link(name, filepath.Join(x.dir, packName(n))); errors.Is(err, fs.ErrNotExist) {
			return nil // just collected, and so not needed
		}
	}
	f, err := x.packs.fs.OpenRead(name)
	if errors.Is(err, errDetached) {
		return nil // Missing reports its objects.
	}
	if err != nil {
		return err
	}
	size, err := f.Size()
	x.ends[n] = size
	return errors.Join(err, f.Close())
}

// Size returns the number of bytes that Records will read.
func (x *Export) Size() (n int64) {
	for _, end := range x.ends {
		n += end
	}
	return n
}

// Records calls emit with every intact record in its stored form. The slice is valid until emit
// returns. Corrupt records are skipped; Missing reports them.
func (x *Export) Records(ctx context.Context, emit func(record []byte) error) error {
	numbers := make([]uint32, 0, len(x.ends))
	for n := range x.ends {
		numbers = append(numbers, n)
	}
	slices.Sort(numbers)
	var buf []byte
	for _, n := range numbers {
		err := x.scan(n, func(r pack.Found) error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			buf = slices.Grow(buf[:0], int(r.Len()))[:pack.RecordHeaderLen]
			r.Put(buf)
			buf = append(buf, r.Payload...)
			return emit(buf)
		})
		if err != nil {
			return fmt.Errorf("read pack %q: %w", packName(n), err)
		}
	}
	return nil
}

func (x *Export) scan(n uint32, fn func(pack.Found) error) error {
	f, err := x.open(n)
	if err != nil {
		return err
	}
	end, size := int64(pack.HeaderLen), x.ends[n]
	_, err = pack.Scan(f, end, size, maxLen, func(r pack.Found) error {
		if r.Resync && verifyRecord(key{Kind(r.Kind), r.ID}, r) != nil {
			return nil
		}
		x.addGap(n, end, r.Offset)
		end = r.Offset + r.Len()
		return fn(r)
	})
	x.addGap(n, end, size)
	return errors.Join(err, f.Close())
}

func (x *Export) open(n uint32) (packFile, error) {
	f, err := x.packs.fs.OpenRead(filepath.Join(x.dir, packName(n)))
	if errors.Is(err, fs.ErrNotExist) {
		return x.packs.openRead(n)
	}
	return f, err
}

func (x *Export) addGap(n uint32, from, to int64) {
	if from < to {
		x.gaps[n] = append(x.gaps[n], span{from, to})
	}
}

// includes reports whether Records emitted the object.
func (x *Export) includes(k key) (bool, error) {
	if n, ok := zeroChunks()[k.id]; ok && k.kind == Chunk && n > 0 {
		return true, nil // zero chunks are implicit
	}
	p, ok, err := x.pins.lookup(k)
	if err != nil || !ok {
		return false, err
	}
	if int64(p.off)+pack.RecordHeaderLen+int64(p.stored) > x.ends[p.pack] {
		return false, nil
	}
	return !slices.ContainsFunc(x.gaps[p.pack], func(g span) bool { return int64(p.off) >= g[0] && int64(p.off) < g[1] }), nil
}

// Missing calls report for each object of f that Records did not emit, because it is not in a
// pack, is corrupt or was stored after Freeze. The length of a manifest node is reported as 0.
// fetch is used as in Store.Rows.
func (x *Export) Missing(ctx context.Context, f File, fetch Fetch, report func(k Kind, d id.Digest, length int) error) error {
	one := func(k Kind, d id.Digest, length int) error {
		if ok, err := x.includes(key{k, d}); ok || err != nil {
			return err
		}
		return report(k, d, length)
	}
	for r, err := range x.objects.walk(ctx, f, fetch, func(d id.Digest) error { return one(Node, d, 0) }) {
		if err == nil {
			err = one(Chunk, r.ID, r.Len)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// AppendRecord appends a pack record for object d with the given content to b. Store.Import
// accepts the result.
func AppendRecord(b []byte, k Kind, d id.Digest, data []byte) []byte {
	t := batch{buf: b}
	t.add(key{k, d}, data, nil)
	return t.buf
}

// eachRecord verifies the concatenated records in b and calls fn for each.
func eachRecord(b []byte, fn func(k key, r pack.Record, whole []byte) error) (n int, err error) {
	var buf []byte
	for ; len(b) > 0; n++ {
		r, err := pack.ParseRecord(b, maxLen)
		if err != nil || int64(len(b)) < r.Len() {
			return n, fmt.Errorf("object %d: %w: invalid record", n, ErrCorrupt)
		}
		whole := b[:r.Len()]
		b = b[r.Len():]
		k := key{Kind(r.Kind), r.ID}
		payload := whole[pack.RecordHeaderLen:]
		if err := r.CheckPayload(payload); err != nil {
			return n, fmt.Errorf("%s %s: %w: %w", k.kind, k.id.Short(), ErrCorrupt, err)
		}
		data, err := Decode(k.kind, k.id, payload, r.Zstd(), int(r.Raw), buf)
		if err != nil {
			return n, err
		}
		if r.Zstd() { // otherwise data aliases b
			buf = data
		}
		if err := fn(k, r, whole); err != nil {
			return n, err
		}
	}
	return n, nil
}

// CheckRecords verifies and counts records like Store.Import, without storing them.
func CheckRecords(b []byte) (n int, err error) {
	return eachRecord(b, func(key, pack.Record, []byte) error { return nil })
}
