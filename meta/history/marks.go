package history

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// MarkKey returns the key of the empty row that marks an entry to which a person has given a protected name.
// A mark holds for all revisions, and is never removed.
func MarkKey(f id.Folder, i entry.ID) []byte { return slices.Concat([]byte{keyMark}, f[:], i[:]) }

// IsMarked reports whether the entry i has a mark. See MarkKey.
func (t *Tree) IsMarked(i entry.ID) bool {
	_, ok := t.seek(&t.marks, t.marks.key(i), prefixLen+idLen)
	return ok
}

// HasMarks reports whether any entry of the folder has a mark.
func (t *Tree) HasMarks() bool {
	_, ok := t.seek(&t.marks, t.marks.buf, prefixLen)
	return ok
}
