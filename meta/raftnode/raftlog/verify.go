package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// ErrCorrupt is returned by Open if the Raft log is corrupt. The node no longer knows which
// entries it acknowledged or how it voted, so it must not take part under its old identity. It
// has to rejoin with a new one.
var ErrCorrupt = errors.New("raft log is corrupt")

// The bbolt file format, as far as checkBolt needs it. bbolt trusts the file's structure and panics
// on one of its own goroutines if it is corrupt, so the file is checked before it is opened.
// Only the meta pages have checksums, and an entry's checksum cannot show that the entry is gone.
// The check therefore accepts nothing but the exact layout that bbolt and raft-boltdb write. It
// cannot notice a page number that has changed to that of another page with suitable keys.
//
//	page   id u64, flags u16, count u16, overflow u32, elements [count], data
//	branch element  position u32, key length u32, page u64
//	leaf element    flags u32 (1: a bucket), position u32, key length u32, value length u32
//	bucket value    root page u64 (0: inline page), sequence u64
//	meta   magic u32, version u32, page size u32, flags u32, root bucket [16], freelist u64,
//	       pages u64, transaction u64, FNV-1a of the preceding fields u64
//
// Integers are in native byte order. A position is relative to the start of its element. The data
// follows the elements without gaps, in their order, and the rest of the page is zero.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2
	boltHeader  = 16
	boltMeta    = 64
	boltElement = 16
	boltBranch  = 1
	boltLeaf    = 2
	// boltBucketFlag marks a leaf element whose value is a bucket.
	boltBucketFlag = 1
	// boltBucketHeader is the length of a bucket's value without its inline page.
	boltBucketHeader = 16
	// maxBoltPage is the largest accepted page size in bytes.
	maxBoltPage = 64 << 10
)

// The buckets of a raft-boltdb file.
const (
	rootBucket   = ""     // holds the other two
	entryBucket  = "logs" // holds entries by their 8-byte index
	stableBucket = "conf" // holds the stable store
)

var order = binary.NativeEndian

// boltFile holds the state of a walk over a bbolt file.
type boltFile struct {
	f        io.ReaderAt
	pageSize uint64
	pages    uint64 // number of pages in use, from the meta page
	seen     map[uint64]bool
	// stableKeys are the keys found in the stable store.
	stableKeys [][]byte
	// stray is set if a page has data that none of its elements accounts for.
	stray bool
}

// errStrayData means that elements were lost or changed, but bbolt can safely read the rest.
var errStrayData = errors.New("a page has data that does not match its elements")

// dropPageCache syncs the file and evicts it from the page cache, so that later reads return
// what is really on disk. After a failed fsync the kernel may keep serving data that was never
// written, while later fsyncs succeed.
func dropPageCache(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0) // Sync needs write access on some systems
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Sync(); err != nil {
		return err
	}
	vfs.DropFileCache(f)
	return nil
}

// checkBolt returns ErrCorrupt if the structure of the bbolt file at path is invalid, and
// otherwise the keys of its stable store. A missing or empty file is not an error.
func checkBolt(path string, log *slog.Logger) (stableKeys [][]byte, err error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil || st.Size() == 0 {
		return nil, err
	}
	stableKeys, err = walkBolt(retryReader{f, log}, st.Size())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return stableKeys, nil
}

const (
	// A read that fails with EIO is attempted readTries times, readPause apart.
	readTries = 3
	readPause = 100 * time.Millisecond
)

// retryReader retries reads that fail with EIO. A transient error must not be mistaken for
// corruption, because a corrupt log is discarded along with any commits that only this node
// has.
type retryReader struct {
	io.ReaderAt
	log *slog.Logger
}

// ReadAt implements io.ReaderAt.
func (r retryReader) ReadAt(p []byte, at int64) (n int, err error) {
	for try := 1; ; try++ {
		if n, err = r.ReaderAt.ReadAt(p, at); !errors.Is(err, syscall.EIO) || try == readTries {
			return n, err
		}
		r.log.Warn("failed to read the raft log; retrying", "error", err)
		time.Sleep(readPause)
	}
}

func walkBolt(f io.ReaderAt, size int64) (stableKeys [][]byte, err error) {
	b := boltFile{f: f, seen: make(map[uint64]bool)}
	root, err := b.meta(size)
	if err != nil {
		return nil, err
	}
	if err := b.walk(root, 0, &boltBucket{name: rootBucket}); err != nil {
		return nil, err
	}
	if b.stray {
		return nil, errStrayData
	}
	return b.stableKeys, nil
}

// meta reads both meta pages and returns the root page of the newer one. Both must be valid,
// because a corrupt one might have been the newer.
func (b *boltFile) meta(size int64) (root uint64, err error) {
	var newest uint64
	at := int64(0)
	for i := range 2 {
		m := make([]byte, boltHeader+boltMeta)
		if _, err := b.f.ReadAt(m, at); err != nil {
			return 0, fmt.Errorf("meta page %d: %w", i, err)
		}
		m = m[boltHeader:]
		sum := fnv.New64a()
		_, _ = sum.Write(m[:boltMeta-8])
		page := uint64(order.Uint32(m[8:]))
		switch {
		case order.Uint32(m) != boltMagic, order.Uint32(m[4:]) != boltVersion, order.Uint64(m[boltMeta-8:]) != sum.Sum64(),
			page < 1024 || page > maxBoltPage:
			return 0, fmt.Errorf("meta page %d does not match its checksum", i)
		}
		if tx := order.Uint64(m[48:]); i == 0 || tx > newest {
			newest = tx
			root = order.Uint64(m[16:])
			b.pageSize = page
			b.pages = order.Uint64(m[40:])
		}
		at = int64(page)
	}
	if b.pages > uint64(size)/b.pageSize {
		return 0, fmt.Errorf("file is truncated: %d bytes cannot hold %d pages", size, b.pages)
	}
	return root, nil
}

// maxBoltDepth exceeds the depth of a terabyte-sized tree.
const maxBoltDepth = 32

// walk checks a page and all its descendants.
func (b *boltFile) walk(id uint64, depth int, in *boltBucket) error {
	if id < 2 || id >= b.pages || b.seen[id] || depth > maxBoltDepth {
		return fmt.Errorf("invalid reference to page %d", id)
	}
	p := make([]byte, b.pageSize)
	if _, err := b.f.ReadAt(p, int64(id*b.pageSize)); err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	overflow := uint64(order.Uint32(p[12:]))
	if order.Uint64(p) != id || overflow >= b.pages-id {
		return fmt.Errorf("page %d has an invalid header", id)
	}
	for i := range overflow + 1 {
		if b.seen[id+i] {
			return fmt.Errorf("page %d is referenced twice", id+i)
		}
		b.seen[id+i] = true
	}
	if overflow > 0 {
		p = make([]byte, (overflow+1)*b.pageSize)
		if _, err := b.f.ReadAt(p, int64(id*b.pageSize)); err != nil {
			return fmt.Errorf("page %d: %w", id, err)
		}
	}
	if _, err := b.elements(p, depth, in); err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	return nil
}

var errElement = errors.New("element is out of bounds, out of order or of the wrong kind")

// boltBucket holds the state of the walk over one bucket's pages, which is depth first.
type boltBucket struct {
	name    string
	lastKey []byte
}

// next reports whether key is greater than the previous one. The first key of a page may also be
// equal, because it is repeated in the parent.
func (k *boltBucket) next(key []byte, first bool) bool {
	c := bytes.Compare(key, k.lastKey)
	k.lastKey = key
	if first {
		return c >= 0
	}
	return c > 0
}

// elements checks the elements of page p and walks the pages that they refer to. It returns the
// number of bytes of p that are in use.
func (b *boltFile) elements(p []byte, depth int, in *boltBucket) (used int, err error) {
	if len(p) < boltHeader {
		return 0, errElement
	}
	kind, count := order.Uint16(p[8:]), int(order.Uint16(p[10:]))
	used = boltHeader + count*boltElement
	unknownKind := kind != boltBranch && kind != boltLeaf
	emptyBranch := kind == boltBranch && count == 0
	if unknownKind || emptyBranch || used > len(p) {
		return 0, fmt.Errorf("invalid page type or element count (%d elements in %d bytes)", count, len(p))
	}
	if count == 0 && len(bytes.TrimLeft(p[used:], "\x00")) > 0 {
		b.stray = true
	}
	for i := range count {
		at := boltHeader + i*boltElement
		e := p[at:]
		pos, keyLen, valueLen := order.Uint32(e), order.Uint32(e[4:]), uint32(0)
		if kind == boltLeaf {
			pos, keyLen, valueLen = order.Uint32(e[4:]), order.Uint32(e[8:]), order.Uint32(e[12:])
		}
		end := uint64(pos) + uint64(keyLen) + uint64(valueLen)
		if end > uint64(len(e)) || int(pos) < (count-i)*boltElement {
			return 0, errElement
		}
		if at+int(pos) != used {
			b.stray = true
		}
		used = at + int(end)
		key, value := e[pos:pos+keyLen], e[pos+keyLen:end]
		if !in.next(key, i == 0) {
			return 0, errElement
		}
		if kind == boltBranch {
			err = b.walk(order.Uint64(e[8:]), depth+1, in)
		} else {
			err = b.leafElement(order.Uint32(e), key, value, depth, in)
		}
		if err != nil {
			return 0, err
		}
	}
	return used, nil
}

// leafElement checks that an element is of the kind that belongs in its bucket.
func (b *boltFile) leafElement(flags uint32, key, value []byte, depth int, in *boltBucket) error {
	switch in.name {
	case rootBucket:
		name := string(key)
		known := name == entryBucket || name == stableBucket
		if flags != boltBucketFlag || !known {
			return errElement
		}
		return b.bucket(value, depth+1, &boltBucket{name: name})
	case entryBucket:
		if flags != 0 || len(key) != 8 {
			return errElement
		}
	case stableBucket:
		if flags != 0 {
			return errElement
		}
		b.stableKeys = append(b.stableKeys, key)
	}
	return nil
}

// bucket checks a bucket's value, which has either a root page or an inline page.
func (b *boltFile) bucket(value []byte, depth int, in *boltBucket) error {
	if len(value) < boltBucketHeader {
		return errElement
	}
	root, inline := order.Uint64(value), value[boltBucketHeader:]
	if root != 0 {
		if len(inline) > 0 {
			return errElement
		}
		return b.walk(root, depth, in)
	}
	used, err := b.elements(inline, depth, in)
	if err != nil {
		return err
	}
	if used != len(inline) {
		b.stray = true
	}
	return nil
}
