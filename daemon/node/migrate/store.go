package migrate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// convertStore writes the metadata store in from to a new one, and returns its applied log index.
// docs/design/formats.md lists the keys.
func convertStore(ctx context.Context, from, to string, fatal func(error)) (applied uint64, err error) {
	current, err := os.ReadFile(filepath.Join(from, "CURRENT"))
	words := strings.Fields(string(current))
	if len(words) != 4 || words[1] != "1" || !exists(filepath.Join(from, words[2])) {
		return 0, cmp.Or(err, store.ErrCorrupt)
	}
	old, err := kv.Open(filepath.Join(from, words[2]), kv.Options{NoWAL: true, Fatal: fatal})
	if err != nil {
		return 0, err
	}
	defer old.Close()
	s, err := store.Open(to, store.Options{Fatal: fatal})
	if err != nil {
		return 0, err
	}
	defer func() { err = cmp.Or(err, s.Close()) }()
	db, release := s.Acquire()
	defer release()
	if err := each(old, nil, func(k, v []byte) error { return cmp.Or(ctx.Err(), copyRow(db, k, v)) }); err != nil {
		return 0, err
	}
	machine, err := meta.NewMachine(s, nil)
	if err != nil {
		return 0, err
	}
	headers := machine.View()
	defer headers.Close()
	folders, err := headers.Folders()
	for _, f := range folders {
		c := converter{old: old, db: db, headers: headers, folder: f.ID, tree: tree{}}
		if err := c.run(ctx, machine); err != nil {
			return 0, fmt.Errorf("folder %q: %w", f.Name, err)
		}
	}
	return machine.AppliedIndex(), err
}

// copyRow copies the rows that contain no paths. Lanes start again, like the queues that feed them.
func copyRow(db *kv.DB, k, v []byte) error {
	switch k[0] {
	case 'a', 'f', 'h', 'C', 't', 'T', 'n', 's', 'i', 'w', 'L':
		return put(db, k, v)
	case 'o': // Only a node's session has lane 0 and sequence 0. It shows that the node has started.
		if bytes.Equal(k[33:], make([]byte, 24)) {
			return put(db, k, v)
		}
	case 'c':
		return rewrite(db, k, v, func(r row) { r["l"] = 1 }) // Feature levels start again.
	case 'd':
		return rewrite(db, k, v, func(r row) { delete(r, "p") }) // the path at which to resume a sweep
	}
	return nil
}

// row is a MessagePack row, by the field tags in package meta.
type row map[string]any

func (r row) number(tag string) int64 {
	n, _ := r[tag].(int64)
	return n
}

func (r row) path(tag string) id.Path {
	p, _ := r[tag].([]byte)
	return id.Path(p)
}

var msgpack = func() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{WriteExt: true}
	h.Canonical = true
	h.SignedInteger = true
	return h
}()

// rewrite stores an edited copy of the row v.
func rewrite(db *kv.DB, k, v []byte, edit func(row)) error {
	r, out := row{}, bytes.NewBuffer([]byte{1})
	if err := codec.NewDecoderBytes(bytes.TrimPrefix(v, out.Bytes()), msgpack).Decode(&r); err != nil {
		return fmt.Errorf("decode row %x: %w", k, err)
	}
	edit(r)
	return cmp.Or(codec.NewEncoder(out, msgpack).Encode(r), put(db, k, out.Bytes()))
}

func put(db *kv.DB, k, v []byte) error {
	b := db.NewBatch()
	b.Set(k, v)
	return b.Commit(false)
}

// each calls fn for the rows with a prefix until it fails.
func each(db *kv.DB, prefix []byte, fn func(k, v []byte) error) error {
	it, err := db.Iter(prefix, kv.PrefixEnd(prefix))
	if err != nil {
		return err
	}
	for err == nil && it.Next() {
		err = fn(it.Key(), it.Value())
	}
	return cmp.Or(err, it.Close())
}

func key(kind byte, f id.Folder, rest ...[]byte) []byte {
	return slices.Concat([]byte{kind}, f[:], slices.Concat(rest...))
}

func bigEndian[N ~uint64 | ~int64](n N) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
