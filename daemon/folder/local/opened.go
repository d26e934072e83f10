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

// openedName is a file that counts how often the store was opened. Each of the last two opens also has
// a key, which is durable before the file. A store without the newer key has lost its log, and one
// without the older key has lost a table to a truncated manifest. Pebble reports neither.
const openedName = "opened"

func openedKey(n uint64) []byte { return miscKey(fmt.Sprintf("opened/%d", n%2)) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// countOpen increments the count. It returns kv.ErrCorrupt if the store has lost durable writes.
func (d *DB) countOpen(fs vfs.FS, dir string) error {
	count, err := readOpened(fs, fs.PathJoin(dir, openedName))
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
	lacksNewer := last < count
	lacksOlder := last > 0 && before != last-1
	if lacksNewer || lacksOlder {
		return fmt.Errorf("%w: the index was opened %d times, but has records of opens %d and %d", kv.ErrCorrupt, count, before, last)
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

// readOpened returns the count in the file, or 0 if the file is missing or corrupt.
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

// writeOpened replaces the file. The rename need not be durable, because a lower count is harmless.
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
