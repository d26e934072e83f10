package gitrepo

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"io"
	"slices"
	"sort"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	indexMagic      = "\xfftOc\x00\x00\x00\x02"
	indexHeaderSize = int64(len(indexMagic) + 4*256)
	maxIndexes      = 64 // limits the open files per repository
)

// packIndex is a pack index of version 2. Its header has the magic number and 256 cumulative counts,
// and is followed by the sorted object names.
type packIndex struct {
	file    io.ReaderAt
	objects int // 0 if the header is invalid
}

func openIndex(file io.ReaderAt) packIndex {
	x, header := packIndex{file: file}, make([]byte, indexHeaderSize)
	if _, err := file.ReadAt(header, 0); err == nil && bytes.HasPrefix(header, []byte(indexMagic)) {
		x.objects = int(binary.BigEndian.Uint32(header[indexHeaderSize-4:]))
	}
	return x
}

// read fills name with that of object i.
func (x packIndex) read(i int, name []byte) bool {
	_, err := x.file.ReadAt(name, indexHeaderSize+int64(i)*int64(len(name)))
	return err == nil
}

func isPacked(indexes []packIndex, name []byte) bool {
	got := make([]byte, len(name))
	return slices.ContainsFunc(indexes, func(x packIndex) bool {
		_, found := sort.Find(x.objects, func(i int) int {
			if !x.read(i, got) {
				return -1
			}
			return bytes.Compare(name, got)
		})
		return found
	})
}

// objectName decodes a SHA-1 or SHA-256 name. It returns nil for anything else.
func objectName(text string) []byte {
	name, err := hex.DecodeString(text)
	isHash := len(name) == 20 || len(name) == 32
	if err != nil || !isHash {
		return nil
	}
	return name
}

// Packs recognizes loose objects that are also in a pack. "git gc" removes those, and they can be
// most of the files in a folder. It is not safe for concurrent use.
type Packs struct {
	fs      vfs.FS
	indexes map[id.Path][]packIndex // by objects directory
	files   []vfs.Handle
}

// NewPacks returns the packs on f. The caller must close them.
func NewPacks(f vfs.FS) *Packs { return &Packs{fs: f, indexes: map[id.Path][]packIndex{}} }

// Has reports whether p is the path of a loose object that is in a pack.
func (g *Packs) Has(p id.Path) bool {
	objects := p.Dir().Dir()
	if objects.Base() != "objects" {
		return false
	}
	if _, ok := g.indexes[objects]; !ok {
		g.indexes[objects] = g.open(objects.Join("pack"))
	}
	name := objectName(p.Dir().Base() + p.Base())
	return name != nil && isPacked(g.indexes[objects], name)
}

// open skips indexes that are unreadable or have no pack.
func (g *Packs) open(dir id.Path) (indexes []packIndex) {
	names, _ := g.fs.ReadDir(dir)
	for _, name := range names {
		stem, ok := strings.CutSuffix(name, ".pack")
		if !ok || len(indexes) == maxIndexes {
			continue
		}
		if h, err := g.fs.Open(dir.Join(stem + ".idx")); err == nil {
			indexes = append(indexes, openIndex(h))
			g.files = append(g.files, h)
		}
	}
	return indexes
}

// Close closes the index files.
func (g *Packs) Close() {
	for _, h := range g.files {
		_ = h.Close()
	}
}
