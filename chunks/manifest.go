package chunks

import (
	"encoding/binary"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// The manifest of a file is a tree of rows. A leaf's row is a chunk and its
// length, an inner node's row a child node and the bytes below it:
//
//	node:      version u8 = 1, level u8, rows
//	level 0:   chunk ID [32], length u32
//	level 1…7: node ID [32], bytes u64
//
// Numbers are little-endian. Node boundaries are content-defined, so an insertion
// changes only one or two nodes per level. A node with at least 64 rows ends after
// a row whose ID starts with a zero byte, and no node exceeds 1024 rows. These
// rules are part of the format: equal content must give equal manifests.
const (
	nodeVersion  = 1
	nodeHeader   = 2
	leafRow      = 36
	innerRow     = 40
	minNodeRows  = 64
	maxNodeRows  = 1024
	maxNodeLevel = 7
)

// NodeRow is one row of a decoded manifest node.
type NodeRow struct {
	ID  id.Digest // a chunk at level 0, otherwise a child node
	Len int64     // number of file bytes that the row covers
}

// DecodedNode is the decoded form of a manifest node.
type DecodedNode struct {
	Level int
	Rows  []NodeRow
	Total int64 // number of file bytes that the node covers
}

// DecodeNode decodes a manifest node. Every error matches ErrCorrupt.
func DecodeNode(b []byte) (DecodedNode, error) {
	if len(b) < nodeHeader || len(b) > MaxNode {
		return DecodedNode{}, fmt.Errorf("manifest node: %w: %d bytes", ErrCorrupt, len(b))
	}
	if b[0] != nodeVersion || b[1] > maxNodeLevel {
		return DecodedNode{}, fmt.Errorf("manifest node: %w: version %d, level %d", ErrCorrupt, b[0], b[1])
	}
	n := DecodedNode{Level: int(b[1])}
	size, limit := leafRow, uint64(MaxChunk)
	if n.Level > 0 {
		size, limit = innerRow, 1<<62
	}
	count := (len(b) - nodeHeader) / size
	if count < 1 || count > maxNodeRows || nodeHeader+count*size != len(b) {
		return DecodedNode{}, fmt.Errorf("manifest node: %w: %d bytes at level %d", ErrCorrupt, len(b), n.Level)
	}
	n.Rows = make([]NodeRow, count)
	for i := range n.Rows {
		r := b[nodeHeader+i*size:]
		v := uint64(binary.LittleEndian.Uint32(r[32:]))
		if n.Level > 0 {
			v = binary.LittleEndian.Uint64(r[32:])
		}
		if v == 0 || v > limit || uint64(n.Total)+v > 1<<62 {
			return DecodedNode{}, fmt.Errorf("manifest node: %w: row %d of %d bytes", ErrCorrupt, i, v)
		}
		n.Rows[i] = NodeRow{ID: id.Digest(r[:32]), Len: int64(v)}
		n.Total += int64(v)
	}
	return n, nil
}

// A treeBuilder builds a manifest from chunks added in file order. It keeps one node per level
// in memory.
type treeBuilder struct {
	// put stores a node and returns its ID. It must not retain b.
	put    func(b []byte) (id.Digest, error)
	levels []*treeLevel
}

type treeLevel struct {
	buf   []byte
	count int
	total int64
}

// add appends a chunk.
func (t *treeBuilder) add(d id.Digest, n int) error { return t.push(0, NodeRow{d, int64(n)}) }

func (t *treeBuilder) push(level int, r NodeRow) error {
	if level == len(t.levels) {
		if level > maxNodeLevel {
			return fmt.Errorf("manifest deeper than %d levels", maxNodeLevel)
		}
		t.levels = append(t.levels, &treeLevel{buf: append(make([]byte, 0, 4<<10), nodeVersion, byte(level))})
	}
	l := t.levels[level]
	l.buf = append(l.buf, r.ID[:]...)
	if level == 0 {
		l.buf = binary.LittleEndian.AppendUint32(l.buf, uint32(r.Len))
	} else {
		l.buf = binary.LittleEndian.AppendUint64(l.buf, uint64(r.Len))
	}
	l.count++
	l.total += r.Len
	atBoundary := l.count >= minNodeRows && r.ID[0] == 0
	if atBoundary || l.count == maxNodeRows {
		return t.flush(level)
	}
	return nil
}

// flush stores the current node of a level and adds it to its parent.
func (t *treeBuilder) flush(level int) error {
	l := t.levels[level]
	d, err := t.put(l.buf)
	if err != nil {
		return err
	}
	row := NodeRow{d, l.total}
	l.buf = l.buf[:nodeHeader]
	l.count = 0
	l.total = 0
	return t.push(level+1, row)
}

// finish stores the remaining nodes and returns the root's ID. At least one chunk must have
// been added.
func (t *treeBuilder) finish() (id.Digest, error) {
	for level := 0; ; level++ {
		l := t.levels[level]
		if level == len(t.levels)-1 {
			if level > 0 && l.count == 1 {
				// Omit a root that would have only one child.
				return id.Digest(l.buf[nodeHeader : nodeHeader+32]), nil
			}
			return t.put(l.buf)
		}
		if l.count > 0 {
			if err := t.flush(level); err != nil {
				return id.Digest{}, err
			}
		}
	}
}
