package folder

import (
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// portionWeight bounds the paths that the follower holds at a time, in bytes: 300,000 of 40 bytes. One small
// command can concern any number. More are brought portion by portion, in their order, as they are page by page.
const portionWeight = 40 << 20

// portion collects the first paths after one, as many as its room holds. The zero value but for room is the first.
type portion struct {
	room  int
	after id.Path
	// last is where it ends, "" as long as no path was left out.
	last   id.Path
	set    map[id.Path]struct{}
	weight int
}

// pathWeight is about what the follower holds for a path.
func pathWeight(p id.Path) int { return 96 + len(p) }

// wants reports whether p belongs to the portion, as far as is known.
func (x *portion) wants(p id.Path) bool {
	return (x.after == "" || p > x.after) && (x.last == "" || p <= x.last)
}

// add takes a path, if it is wanted.
func (x *portion) add(p id.Path) {
	if _, has := x.set[p]; has || !x.wants(p) {
		return
	}
	if x.set == nil {
		x.set = make(map[id.Path]struct{})
	}
	x.set[p] = struct{}{}
	if x.weight += pathWeight(p); x.weight <= x.room {
		return
	}
	all := slices.Sorted(maps.Keys(x.set))
	n := len(all) - 1
	for ; n > 0 && x.weight > x.room-x.room/4; n-- { // a fourth, so that this is seldom
		delete(x.set, all[n])
		x.weight -= pathWeight(all[n])
	}
	x.last = all[n]
}

// take returns the paths in their order, and whether there may be more: then x is the next portion, and empty.
func (x *portion) take() (paths []id.Path, more bool) {
	paths = slices.AppendSeq(make([]id.Path, 0, len(x.set)), maps.Keys(x.set))
	slices.Sort(paths)
	*x = portion{room: x.room, after: x.last}
	return paths, x.after != ""
}
