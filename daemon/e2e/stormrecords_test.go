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

// record is a conflict record outside of the model's files, and what history has of it.
type record struct {
	control.Conflict
	// won and lost are the two sides as they were committed; nil for a deletion, and where
	// the record has followed a rename since.
	won, lost *control.PathState
	// had is what the path was from the base on: who deleted or edited it had one of these.
	had []*control.PathState
}

// record looks up the versions that k is about.
func (h *stormHistory) record(k control.Conflict) record {
	r := record{Conflict: k}
	if k.CopyPath == "" || withoutCopies(k.CopyPath) == withoutCopies(k.Path) { // else the path was renamed since
		r.won, r.lost = h.made[k.WinnerRevision][k.Path], h.made[k.LoserRevision][k.CopyPath]
	}
	if k.BaseRevision == 0 {
		return r
	}
	r.had = slices.Collect(maps.Values(h.made[k.BaseRevision])) // its path may have been another
	for rev := k.BaseRevision + 1; rev <= max(k.WinnerRevision, k.LoserRevision); rev++ {
		if x := h.made[rev][k.Path]; x != nil {
			r.had = append(r.had, x)
		}
	}
	return r
}

// sumOf tells a version's content, or a link's target.
func sumOf(x *control.PathState) (sum [32]byte) {
	if x.Target != "" {
		return harness.Sum([]byte(x.Target))
	}
	_, _ = hex.Decode(sum[:], []byte(x.Content)) // none for a directory
	return sum
}

// nearBy is how many renames away a deed still counts. Of 1,110 records contents explained
// 1,087, and what was done at the path itself the others.
const nearBy = 2

// unexplained says why the writers' deeds cannot have made a conflict record; "" if they can.
// Contents are unique, so they tell who was there wherever renames have brought them. Where
// they say nothing (of directories, and of what a daemon was just replacing) it counts what was
// done at the path, or at a name that it had near to that.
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
		return "its kind does not fit its base"
	case r.Kind == "edit/edit" && !did(r.LoserNode, anything, r.had...):
		return r.LoserNode + " never changed what it was made from"
	case r.Kind == "edit/delete" && !did(r.LoserNode, renamed|removed, r.had...):
		return r.LoserNode + " neither removed nor renamed it"
	case r.Kind == "rename/rename" && !(did(r.WinnerNode, renamed, r.had...) && did(r.LoserNode, renamed, r.had...)):
		return "one of the two never renamed it"
	}
	one, two := r.WinnerNode, r.LoserNode
	if r.won != nil && r.lost != nil {
		switch same := r.won.Kind == r.lost.Kind; {
		case same == (r.Kind == "kind"):
			return fmt.Sprintf("its sides are a %s and a %s", r.won.Kind, r.lost.Kind)
		case same && sumOf(r.won) == sumOf(r.lost):
			return "its sides are the same"
		}
		a, b := j.authors[sumOf(r.won)], j.authors[sumOf(r.lost)]
		switch { // a node commits another's content where its user renamed it, or set its mode
		case a != "" && a != r.WinnerNode && !did(r.WinnerNode, renamed|shaped, r.won):
			return r.WinnerNode + " only received what won"
		case b != "" && b != r.LoserNode && !did(r.LoserNode, renamed|shaped, r.lost):
			return r.LoserNode + " only received what lost"
		case a != "" && b != "":
			one, two = a, b
		}
	}
	for node := range j.runs {
		if one != two || node != one && did(node, anything, r.won, r.lost) {
			return ""
		}
	}
	return "both sides are by " + one + ", and nobody else had a hand in them"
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
		{"edit/edit", "a", "b", "f", 0, a, b, false},  // of no base
		{"edit/edit", "a", "b", "f", 1, a, a, false},  // the same on both sides
		{"edit/edit", "a", "a", "g", 1, a, a2, false}, // with oneself
		{"edit/edit", "a", "c", "g", 1, a, b, false},  // by who never touched it
		{"create/create", "a", "b", "f", 0, a, b, true},
		{"create/create", "a", "c", "f", 0, a, b, false}, // c had it from b
		{"create/create", "c", "b", "f", 0, a, b, false},
		{"create/create", "a", "a", "g", 0, a, a2, false},
		{"kind", "a", "b", "f", 0, a, b, false},
		{"kind", "a", "b", "f", 0, a, &control.PathState{Kind: "directory"}, true},
		{"edit/delete", "b", "a", "f", 1, b, nil, true},
		{"edit/delete", "a", "b", "f", 1, a, nil, false}, // b only wrote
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
