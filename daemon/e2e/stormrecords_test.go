package e2e

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// conflictRecord is an unscripted conflict together with the versions involved.
type record struct {
	control.Conflict
	// won and lost are the committed versions. They are nil for a deletion, or if the path has
	// since been renamed.
	won, lost *control.PathState
	// bases lists the versions that either change may have been based on.
	had []*control.PathState
}

// record looks up the versions involved in k.
func (h *stormHistory) record(k control.Conflict) record {
	r := record{Conflict: k}
	if k.CopyPath == "" || withoutCopies(k.CopyPath) == withoutCopies(k.Path) { // Otherwise the path has since been renamed.
		r.won, r.lost = h.made[k.WinnerRevision][k.Path], h.made[k.LoserRevision][k.CopyPath]
	}
	if k.BaseRevision == 0 {
		return r
	}
	r.had = slices.Collect(maps.Values(h.made[k.BaseRevision])) // The file may have had another path then.
	for rev := k.BaseRevision + 1; rev <= max(k.WinnerRevision, k.LoserRevision); rev++ {
		if x := h.made[rev][k.Path]; x != nil {
			r.had = append(r.had, x)
		}
	}
	return r
}

// sumOf returns the hash of a version's content or symlink target.
func sumOf(x *control.PathState) (sum [32]byte) {
	if x.Target != "" {
		return harness.Sum([]byte(x.Target))
	}
	_, _ = hex.Decode(sum[:], []byte(x.Content)) // empty for a directory
	return sum
}

// maxRenameHops is how many renames to follow when explaining a conflict. It can be small,
// because content hashes alone explain about 98% of conflicts.
const nearBy = 2

// unexplained returns why the writers' operations cannot have caused r, or "" if they can.
// Unique contents identify the nodes involved regardless of renames. For directories, and files
// that a daemon was replacing at the time, it falls back to the operations on the path.
func (j *stormJournal) unexplained(r record) string {
	near := j.deeds(r.Path, nearBy)
	j.mu.Lock()
	defer j.mu.Unlock()
	did := func(node string, what deed, to ...*control.PathState) bool {
		return near[node]&what != 0 || slices.ContainsFunc(to, func(x *control.PathState) bool {
			return x != nil && j.handled[madeBy{node, sumOf(x)}]&what != 0
		})
	}
	switch {
	case r.Kind != "kind" && (r.BaseRevision == 0) != (r.Kind == "create/create"):
		return "the kind is inconsistent with the base revision"
	case r.Kind == "edit/edit" && !did(r.LoserNode, anything, r.had...):
		return r.LoserNode + " never changed the base version"
	case r.Kind == "edit/delete" && !did(r.LoserNode, renamed|removed, r.had...):
		return r.LoserNode + " neither removed nor renamed it"
	case r.Kind == "rename/rename" && !(did(r.WinnerNode, renamed, r.had...) && did(r.LoserNode, renamed, r.had...)):
		return "one of the nodes never renamed the file"
	}
	one, two := r.WinnerNode, r.LoserNode
	if r.won != nil && r.lost != nil {
		switch same := r.won.Kind == r.lost.Kind; {
		case same == (r.Kind == "kind"):
			return fmt.Sprintf("the versions are a %s and a %s", r.won.Kind, r.lost.Kind)
		case same && sumOf(r.won) == sumOf(r.lost):
			return "the versions are identical"
		}
		a, b := j.authors[sumOf(r.won)], j.authors[sumOf(r.lost)]
		switch { // A node commits another node's content only after a rename or chmod.
		case a != "" && a != r.WinnerNode && !did(r.WinnerNode, renamed|shaped, r.won):
			return r.WinnerNode + " only pulled the winning version"
		case b != "" && b != r.LoserNode && !did(r.LoserNode, renamed|shaped, r.lost):
			return r.LoserNode + " only pulled the losing version"
		case a != "" && b != "":
			one, two = a, b
		}
	}
	for node := range j.runs {
		if one != two || node != one && did(node, anything, r.won, r.lost) {
			return ""
		}
	}
	return "both versions were written by " + one + " and no other node touched them"
}

func TestStormRecordsAreExplained(t *testing.T) {
	t.Parallel()
	j := newStormJournal(func(string) time.Duration { return 0 })
	for _, n := range []string{"a", "b", "c"} {
		j.up(n)
	}
	file := func(node, path, content string) *control.PathState {
		j.wrote(node, path, harness.Sum([]byte(content)), len(content))
		return &control.PathState{Kind: "file", Content: hexSum([]byte(content))}
	}
	base, a, a2, b := file("c", "old", "base"), file("a", "f", "a's"), file("a", "g", "a's too"), file("b", "f", "b's")
	j.touches("b", wrote, sumOf(base))
	j.touches("a", removed, sumOf(base))
	for _, x := range []struct {
		kind, winner, loser, path string
		base                      uint64
		won, lost                 *control.PathState
		ok                        bool
	}{
		{"edit/edit", "a", "b", "f", 1, a, b, true},
		{"edit/edit", "a", "b", "f", 0, a, b, false},  // no base revision
		{"edit/edit", "a", "b", "f", 1, a, a, false},  // identical versions
		{"edit/edit", "a", "a", "g", 1, a, a2, false}, // a node conflicts with itself
		{"edit/edit", "a", "c", "g", 1, a, b, false},  // c never touched the file
		{"create/create", "a", "b", "f", 0, a, b, true},
		{"create/create", "a", "c", "f", 0, a, b, false}, // c only pulled b's version
		{"create/create", "c", "b", "f", 0, a, b, false},
		{"create/create", "a", "a", "g", 0, a, a2, false},
		{"kind", "a", "b", "f", 0, a, b, false},
		{"kind", "a", "b", "f", 0, a, &control.PathState{Kind: "directory"}, true},
		{"edit/delete", "b", "a", "f", 1, b, nil, true},
		{"edit/delete", "a", "b", "f", 1, a, nil, false}, // b did not delete the file
		{"rename/rename", "a", "b", "f", 1, a, nil, false},
	} {
		r := record{won: x.won, lost: x.lost, Conflict: control.Conflict{Path: x.path, Kind: x.kind, WinnerNode: x.winner, LoserNode: x.loser, BaseRevision: x.base}}
		if x.base != 0 {
			r.had = []*control.PathState{base}
		}
		if why := j.unexplained(r); (why == "") != x.ok {
			t.Errorf("%s of %s and %s at %s: %q", x.kind, x.winner, x.loser, x.path, why)
		}
	}
}
