package deleteguard

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"sort"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// gitPacks recognizes loose Git objects that are also in a pack. "git gc" removes those, and they can
// be most of the files in a folder.
type gitPacks struct {
	fs      vfs.FS
	indexes map[id.Path][]gitIndex // by objects directory
}

// gitIndex is a pack index of version 2. Its header has the magic number and 256 cumulative counts,
// and is followed by the sorted object names.
type gitIndex struct {
	file    vfs.Handle
	objects int
}

const (
	gitMagic      = "\xfftOc\x00\x00\x00\x02"
	gitHeaderSize = int64(len(gitMagic) + 4*256)
	maxGitIndexes = 64 // limits the open files per repository
)

func newGitPacks(f vfs.FS) gitPacks { return gitPacks{f, map[id.Path][]gitIndex{}} }

// has reports whether p is the path of a loose object that is in a pack.
func (g gitPacks) has(p id.Path) bool {
	objects := p.Dir().Dir()
	if objects.Base() != "objects" {
		return false
	}
	name, err := hex.DecodeString(p.Dir().Base() + p.Base())
	if err != nil || len(name) != 20 && len(name) != 32 { // SHA-1 or SHA-256
		return false
	}
	if _, ok := g.indexes[objects]; !ok {
		g.indexes[objects] = g.open(objects.Join("pack"))
	}
	return slices.ContainsFunc(g.indexes[objects], func(x gitIndex) bool { return x.has(name) })
}

// open skips indexes that are unreadable or have no pack.
func (g gitPacks) open(dir id.Path) (indexes []gitIndex) {
	names, _ := g.fs.ReadDir(dir)
	for _, name := range names {
		stem, ok := strings.CutSuffix(name, ".pack")
		if !ok || len(indexes) == maxGitIndexes {
			continue
		}
		h, err := g.fs.Open(dir.Join(stem + ".idx"))
		if err != nil {
			continue
		}
		x, header := gitIndex{file: h}, make([]byte, gitHeaderSize)
		if _, err := h.ReadAt(header, 0); err == nil && bytes.HasPrefix(header, []byte(gitMagic)) {
			x.objects = int(binary.BigEndian.Uint32(header[gitHeaderSize-4:]))
		}
		indexes = append(indexes, x)
	}
	return indexes
}

func (x gitIndex) has(name []byte) bool {
	got := make([]byte, len(name))
	_, found := sort.Find(x.objects, func(i int) int {
		if _, err := x.file.ReadAt(got, gitHeaderSize+int64(i)*int64(len(name))); err != nil {
			return -1
		}
		return bytes.Compare(name, got)
	})
	return found
}

func (g gitPacks) close() {
	for _, indexes := range g.indexes {
		for _, x := range indexes {
			_ = x.file.Close()
		}
	}
}
