package rules

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// nameTable tracks which names are taken while a commit's entries arrive.
type nameTable struct {
	draft    *draft
	assigned map[entry.Location]*node
	// lastNumber is the highest number used with each conflict name. Truncation can give thousands
	// of long names the same one.
	lastNumber map[entry.Location]int
}

func (t nameTable) occupant(l entry.Location) *node {
	if n := t.assigned[l]; n != nil {
		return n
	}
	if t.draft.node(l.Parent).isNew() && l.Parent != entry.Root {
		return nil // A new directory has no stored children.
	}
	if child, ok := t.draft.tree.Child(l); ok {
		if n := t.draft.node(child); n.IsLive() && t.draft.resolve(n.Location) == l {
			return n
		}
	}
	return nil
}

// rename gives n an unused conflict name.
func (t nameTable) rename(n *node) {
	numbered := func(number int) entry.Location {
		return entry.Location{Parent: n.Parent, Name: conflictName(n.Entry, t.draft.commit, number)}
	}
	for first := numbered(1); ; {
		t.lastNumber[first]++
		if l := numbered(t.lastNumber[first]); t.occupant(l) == nil {
			n.Location = l
			n.renamed = true
			t.assigned[l] = n
			return
		}
	}
}

// maxExtension is the length in bytes above which an extension counts as part of the stem.
const maxExtension = 32

var conflictMarker = regexp.MustCompile(` \(conflict [a-z0-9][a-z0-9._-]* r[0-9]+\)( [0-9]+)?`)

// OriginalName returns a name or path without its conflict markers.
func OriginalName(name string) string {
	if !strings.Contains(name, " (conflict ") { // Every received name passes through here.
		return name
	}
	return conflictMarker.ReplaceAllString(name, "")
}

// conflictName returns "STEM (conflict NODE rREVISION) NUMBER.EXT", without the number if it is 1.
// It replaces an earlier marker, and truncates the stem if the name would be too long.
func conflictName(e entry.Entry, c Commit, number int) string {
	stem := OriginalName(e.Name)
	suffix := fmt.Sprintf(" (conflict %s r%d)", c.Author, c.Revision)
	if number > 1 {
		suffix += fmt.Sprintf(" %d", number)
	}
	if ext := path.Ext(stem); e.Kind != entry.Dir && ext != stem && len(ext) > 1 && len(ext) <= maxExtension {
		stem, suffix = strings.TrimSuffix(stem, ext), suffix+ext
	}
	for stem != "" && len(stem)+len(suffix) > id.MaxComponent {
		_, size := utf8.DecodeLastRuneInString(stem)
		stem = stem[:len(stem)-size]
	}
	return stem + suffix
}
