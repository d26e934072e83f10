package chunks

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// The index uses the keys that start with 'C' in the node's key-value store.
// Numbers are big-endian in keys, so that they sort, and little-endian in values.
const (
	// kind u8, ID -> pack u32, offset u32, stored u32, raw u32, flags u8
	prefixPack = "Cp"
	// ID, file u64, offset u64 -> length u32
	prefixLocation = "Cl"
	// file u64, offset u64 -> ID, length u32
	prefixFile = "Cf"
	// pack u32 -> offset u64 up to which the pack has been indexed
	prefixWatermark = "Ck"
	// kind u8, ID -> length u32, followed by the byte 1 if given up
	prefixLost = "Cd"
	// pack u32 -> empty; the pack is scheduled for removal
	prefixCondemned = "Cx"
	// file u64 -> content hash, manifest ID, size u64 of a fully indexed clone
	prefixClone = "Cc"

	// keyNextPack stores a u32 greater than the number of every collected pack.
	keyNextPack = "Cn"
	// keyUnknownLoss exists if corruption was found while the index was being
	// rebuilt, so that the list of lost objects may be incomplete.
	keyUnknownLoss = "Cu"
	// keyFormat stores formatIndex as one byte.
	keyFormat = "Cv"

	formatIndex = 1
)

// A key identifies an object.
type key struct {
	kind Kind
	id   id.Digest
}

// A packEntry describes the record of an object in a pack.
type packEntry struct {
	pack   uint32
	off    uint32
	stored uint32
	raw    uint32
	flags  uint8
}

func (p packEntry) zstd() bool { return p.flags&pack.FlagZstd != 0 }

var errMalformedRow = errors.New("index row is malformed")

const packEntryLen = 17

func packKey(k key) []byte { return appendPackKey(make([]byte, 0, 35), k) }

func appendPackKey(b []byte, k key) []byte {
	b = append(b, prefixPack...)
	b = append(b, byte(k.kind))
	return append(b, k.id[:]...)
}

func (p packEntry) encode() []byte {
	b := make([]byte, 0, packEntryLen)
	b = binary.LittleEndian.AppendUint32(b, p.pack)
	b = binary.LittleEndian.AppendUint32(b, p.off)
	b = binary.LittleEndian.AppendUint32(b, p.stored)
	b = binary.LittleEndian.AppendUint32(b, p.raw)
	return append(b, p.flags)
}

// decodePackEntry decodes the value of a pack row and checks its lengths against the limit for
// kind k.
func decodePackEntry(k Kind, b []byte) (packEntry, error) {
	if len(b) != packEntryLen {
		return packEntry{}, fmt.Errorf("%w: pack row of %d bytes", errMalformedRow, len(b))
	}
	p := packEntry{
		pack:   binary.LittleEndian.Uint32(b),
		off:    binary.LittleEndian.Uint32(b[4:]),
		stored: binary.LittleEndian.Uint32(b[8:]),
		raw:    binary.LittleEndian.Uint32(b[12:]),
		flags:  b[16],
	}
	if p.raw == 0 || int64(p.raw) > int64(k.MaxLen()) || p.stored > p.raw {
		return packEntry{}, fmt.Errorf("%w: %d bytes stored as %d", errMalformedRow, p.raw, p.stored)
	}
	return p, nil
}

// decodePackRow decodes the key and value of a pack row.
func decodePackRow(row, v []byte) (key, packEntry, error) {
	if len(row) != len(prefixPack)+1+32 || string(row[:len(prefixPack)]) != prefixPack {
		return key{}, packEntry{}, fmt.Errorf("%w: key of %d bytes", errMalformedRow, len(row))
	}
	k := key{Kind(row[2]), id.Digest(row[3:])}
	p, err := decodePackEntry(k.kind, v)
	return k, p, err
}

func appendLocationPrefix(b []byte, d id.Digest) []byte {
	return append(append(b, prefixLocation...), d[:]...)
}

// scratch has reusable buffers that keep lookups from allocating.
type scratch struct {
	key, end, value []byte
}

var scratches = sync.Pool{New: func() any {
	return &scratch{key: make([]byte, 0, 64), end: make([]byte, 0, 64), value: make([]byte, 0, 64)}
}}

// locations returns an iterator over the locations of chunk d in files numbered from or higher.
// It must be closed before c is reused.
func (c *scratch) locations(db *kv.DB, d id.Digest, from uint64) (*kv.Iter, error) {
	c.key = appendLocationPrefix(c.key[:0], d)
	// No file has the number MaxUint64, so this bound excludes nothing.
	c.end = binary.BigEndian.AppendUint64(append(c.end[:0], c.key...), math.MaxUint64)
	c.key = binary.BigEndian.AppendUint64(c.key, from)
	return db.Iter(c.key, c.end)
}

func locationKey(d id.Digest, file uint64, off int64) []byte {
	b := make([]byte, 0, 50)
	b = append(b, prefixLocation...)
	b = append(b, d[:]...)
	b = binary.BigEndian.AppendUint64(b, file)
	return binary.BigEndian.AppendUint64(b, uint64(off))
}

func filePrefix(file uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(prefixFile), file)
}

func fileKey(file uint64, off int64) []byte {
	return binary.BigEndian.AppendUint64(filePrefix(file), uint64(off))
}

func fileValue(r Row) []byte {
	b := make([]byte, 0, 36)
	b = append(b, r.ID[:]...)
	return binary.LittleEndian.AppendUint32(b, uint32(r.Len))
}

func lengthValue(n int) []byte { return binary.LittleEndian.AppendUint32(nil, uint32(n)) }

// decodeLocation decodes a prefixLocation row.
func decodeLocation(k, v []byte) (file uint64, r Row, err error) {
	if len(k) != 50 || len(v) != 4 {
		return 0, Row{}, fmt.Errorf("%w: location of %d and %d bytes", errMalformedRow, len(k), len(v))
	}
	file = binary.BigEndian.Uint64(k[34:])
	r = Row{
		ID: id.Digest(k[2:34]), Offset: int64(binary.BigEndian.Uint64(k[42:])),
		Len: int(binary.LittleEndian.Uint32(v)),
	}
	return file, r, r.checkBounds()
}

// decodeFileRow decodes a prefixFile row.
func decodeFileRow(k, v []byte) (r Row, err error) {
	if len(k) != 18 || len(v) != 36 {
		return Row{}, fmt.Errorf("%w: file row of %d and %d bytes", errMalformedRow, len(k), len(v))
	}
	r = Row{
		ID: id.Digest(v[:32]), Offset: int64(binary.BigEndian.Uint64(k[10:])),
		Len: int(binary.LittleEndian.Uint32(v[32:])),
	}
	return r, r.checkBounds()
}

// checkBounds fails if r cannot describe a chunk.
func (r Row) checkBounds() error {
	if r.Len < 1 || r.Len > MaxChunk || r.Offset < 0 {
		return fmt.Errorf("%w: chunk of %d bytes at %d", errMalformedRow, r.Len, r.Offset)
	}
	return nil
}

func watermarkKey(n uint32) []byte { return binary.BigEndian.AppendUint32([]byte(prefixWatermark), n) }

func condemnedKey(n uint32) []byte { return binary.BigEndian.AppendUint32([]byte(prefixCondemned), n) }

func watermarkValue(end int64) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(end)) }

func lostKey(k key) []byte { return append([]byte(prefixLost+string(rune(k.kind))), k.id[:]...) }

// givenUp reports whether the value of a prefixLost row has the trailing given-up flag.
func givenUp(row []byte) bool { return len(row) == 5 }

func cloneKey(n uint64) []byte { return binary.BigEndian.AppendUint64([]byte(prefixClone), n) }

func cloneValue(f File) []byte {
	b := append(append([]byte(nil), f.Content[:]...), f.Manifest[:]...)
	return binary.LittleEndian.AppendUint64(b, uint64(f.Size))
}

func decodeClone(v []byte) (f File, ok bool, err error) {
	if len(v) != 72 {
		return f, false, fmt.Errorf("%w: clone of %d bytes", errMalformedRow, len(v))
	}
	f = File{Content: id.Digest(v[:32]), Manifest: id.Digest(v[32:64]), Size: int64(binary.LittleEndian.Uint64(v[64:]))}
	return f, true, nil
}
