package local

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lockstep-sync/lockstep/internal/kv"
)

// openedName is a file beside the store's own that counts its openings, as rows of the store do: the last two openings
// have one each. The row is durable before the file. So a store that lacks the newest has lost its log, and one that
// lacks the one before has lost a table, to a manifest that is cut short or damaged at its end: it opens without it,
// and nothing else would show that.
const openedName = "opened"

func openedKey(n uint64) []byte { return miscKey(fmt.Sprintf("opened/%d", n%2)) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// countOpening returns kv.ErrDamaged where the store is older than it was.
func (d *DB) countOpening(fs vfs.FS, dir string) error {
	told, err := readOpened(fs, fs.PathJoin(dir, openedName))
	if err != nil {
		return err
	}
	var rows [2]uint64
	for i := range rows {
		v, _, err := d.kv.Get(openedKey(uint64(i)))
		if err != nil {
			return err
		}
		if len(v) == 8 {
			rows[i] = binary.BigEndian.Uint64(v)
		}
	}
	last, before := max(rows[0], rows[1]), min(rows[0], rows[1])
	if last < told || last > 0 && before != last-1 {
		return fmt.Errorf("%w: the index was opened %d times, but has records of opens %d and %d", kv.ErrCorrupt, told, before, last)
	}
	b := d.kv.NewBatch()
	b.Set(openedKey(last+1), binary.BigEndian.AppendUint64(nil, last+1))
	if err := b.Commit(true); err != nil {
		return err
	}
	return writeOpened(fs, dir, last+1)
}

func formatOpened(n uint64) string {
	s := fmt.Sprintf("%d ", n)
	return fmt.Sprintf("%s%08x\n", s, crc32.Checksum([]byte(s), castagnoli))
}

// readOpened returns the count in the file, 0 where there is none, or a damaged one: then the store is believed.
func readOpened(fs vfs.FS, path string) (n uint64, err error) {
	f, err := fs.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	data, err := io.ReadAll(io.LimitReader(f, 64))
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, err
	}
	if _, err := fmt.Sscan(string(data), &n); err != nil || formatOpened(n) != string(data) {
		return 0, nil
	}
	return n, nil
}

// writeOpened replaces the file. It is durable with its directory's next sync: until then the old count is lower.
func writeOpened(fs vfs.FS, dir string, n uint64) error {
	path := fs.PathJoin(dir, openedName)
	f, err := fs.Create(path+".tmp", vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(formatOpened(n)))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return fs.Rename(path+".tmp", path)
}
