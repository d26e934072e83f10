package format1

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// converted is a metadata store in both formats.
type converted struct {
	old, db *kv.DB
	machine *meta.StateMachine // of db
}

// ConvertCheckpoint fills the empty store s from the checkpoint of format 1 in dir, which it may modify.
func ConvertCheckpoint(ctx context.Context, dir string, s *store.Store, fatal func(error)) error {
	old, err := kv.Open(dir, kv.Options{NoWAL: true, Fatal: fatal})
	if err != nil {
		return err
	}
	err = convertRows(ctx, old, s, nil)
	return errors.Join(err, old.Close())
}

// convertStore writes the metadata store in the directory from to a new one. It then calls finish, unless that is nil.
func convertStore(ctx context.Context, from, to string, fatal func(error), finish func(*converted) error) error {
	current, err := os.ReadFile(filepath.Join(from, "CURRENT"))
	if err != nil {
		return err
	}
	words := strings.Fields(string(current))
	if len(words) != 4 || words[1] != "1" {
		return fmt.Errorf("read %q: %w", from, store.ErrCorrupt)
	}
	return withCopy(filepath.Join(from, words[2]), to+".copy", kv.Options{NoWAL: true, Fatal: fatal}, func(old *kv.DB) error {
		s, err := store.Open(to, store.Options{Fatal: fatal})
		if err != nil {
			return err
		}
		err = convertRows(ctx, old, s, finish)
		return errors.Join(err, s.Close())
	})
}

// withCopy calls use with a temporary copy, in the directory scratch, of the database in dir. Opening the original
// would rewrite it.
func withCopy(dir, scratch string, o kv.Options, use func(*kv.DB) error) (err error) {
	names, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		return &DamagedError{fmt.Errorf("%q is empty", dir)}
	}
	if err := os.MkdirAll(scratch, 0o700); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fileops.RemoveAll(scratch)) }()
	if err := store.CopyDir(kv.RealFS(), dir, scratch); err != nil {
		return fmt.Errorf("copy %q: %w", dir, err)
	}
	db, err := kv.Open(scratch, o)
	if err != nil {
		return fmt.Errorf("open %q: %w", dir, err)
	}
	err = use(db)
	return errors.Join(err, db.Close())
}

// convertRows fills the empty store s from old. It then calls finish, unless that is nil.
func convertRows(ctx context.Context, old *kv.DB, s *store.Store, finish func(*converted) error) error {
	db, release := s.Acquire()
	defer release()
	err := each(old, nil, func(k, v []byte) error {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		return copyRow(db, k, v)
	})
	if err != nil {
		return err
	}
	machine, err := meta.NewStateMachine(s, nil)
	if err != nil {
		return err
	}
	m := &converted{old: old, db: db, machine: machine}
	headers := machine.View()
	defer headers.Close()
	folders, err := headers.Folders()
	if err != nil {
		return err
	}
	for _, f := range folders {
		c := converter{converted: m, headers: headers.In(f.ID), folder: f.ID, tree: tree{}}
		if err := c.run(ctx); err != nil {
			return fmt.Errorf("convert folder %q: %w", f.Name, err)
		}
	}
	if finish == nil {
		return nil
	}
	return finish(m)
}

// copyRow copies the rows that contain no paths. Lanes start again, like the queues that feed them.
// docs/design/formats.md lists the keys.
func copyRow(db *kv.DB, k, v []byte) error {
	switch k[0] {
	case 'a', 'f', 'h', 'C', 't', 'T', 'n', 's', 'i', 'w', 'L':
		return put(db, k, v)
	case 'o': // Only a node's session has lane 0 and sequence 0. It shows that the node has started.
		if len(k) == 1+32+24 && bytes.HasSuffix(k, make([]byte, 24)) {
			return put(db, k, v)
		}
	case 'c':
		return rewrite(db, k, v, func(r row) { r["l"] = 1 }) // The feature level of format 1 has no meaning now.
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

// rowVersion is the first byte of a row.
const rowVersion = "\x01"

func decodeMap(v []byte) (row, error) {
	r := row{}
	err := codec.NewDecoderBytes(bytes.TrimPrefix(v, []byte(rowVersion)), msgpack).Decode(&r)
	if err == nil && r == nil {
		return nil, meta.ErrCorrupt
	}
	return r, err
}

// rewrite stores an edited copy of the row v.
func rewrite(db *kv.DB, k, v []byte, edit func(row)) error {
	r, err := decodeMap(v)
	if err != nil {
		return fmt.Errorf("decode row %x: %w", k, err)
	}
	edit(r)
	out := bytes.NewBufferString(rowVersion)
	if err := codec.NewEncoder(out, msgpack).Encode(r); err != nil {
		return fmt.Errorf("encode row %x: %w", k, err)
	}
	return put(db, k, out.Bytes())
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
	return errors.Join(err, it.Close())
}

func key(kind byte, f id.Folder, rest ...[]byte) []byte {
	return slices.Concat([]byte{kind}, f[:], slices.Concat(rest...))
}

func bigEndian[N ~uint64 | ~int64](n N) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
