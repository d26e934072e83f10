package folder

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// TestPortions: in whatever order paths come, and however often, the portions together are all of them, once and in
// their order. None is over its room, but for a single path.
func TestPortions(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		var all, got []id.Path
		for _, p := range rapid.SliceOf(rapid.StringMatching(`[ab]{1,3}(/[ab]{1,200})?`)).Draw(r, "paths") {
			all = append(all, id.Path(p))
		}
		x := portion{room: rapid.IntRange(1, 2000).Draw(r, "room")}
		for more := true; more; {
			for _, p := range rapid.Permutation(all).Draw(r, "order") {
				if x.add(p); x.weight > x.room && len(x.set) > 1 {
					r.Fatalf("%d paths weigh %d", len(x.set), x.weight)
				}
			}
			var paths []id.Path
			paths, more = x.take()
			got = append(got, paths...)
		}
		if slices.Sort(all); !slices.Equal(got, slices.Compact(all)) {
			r.Fatalf("got %q", got)
		}
	})
}
