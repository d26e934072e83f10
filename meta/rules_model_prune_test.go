package meta

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// The model of rules_model_test.go with revisions dropped on the way, those too that changes are made
// from. It is told which, and works out what goes by the rule itself: a version that no kept
// revision shows.
func TestModelPrunedProperty(t *testing.T) {
	t.Parallel()
	histories(t, 250, 25, func(w *world, d *dice) { modelled(w, d, true) })
}

// gone reports whether history does not have a version any more.
func (m *model) gone(p string, i int) bool {
	all := m.paths[p]
	if i+1 == len(all) {
		return false
	}
	return !slices.ContainsFunc(m.kept(all[i].rev, all[i+1].rev), func(kept bool) bool { return kept })
}

// kept says of each revision from one on, up to another, whether it is.
func (m *model) kept(from, to int) (out []bool) {
	for r := from; r < to; r++ {
		_, gone := m.drops.find(id.Revision(r))
		out = append(out, !gone)
	}
	return out
}

// pruned brings what machine and model have of the past together.
func (w *world) pruned(d *dice, m *model) {
	w.pruneSome(d)
	m.drops = w.prunedRanges()
	for p, all := range m.paths {
		var left []id.Revision
		for i, v := range all {
			if !m.gone(p, i) {
				left = append(left, id.Revision(v.rev))
			}
		}
		var got []id.Revision
		if err := (reader{w.db}).versions(w.folder, id.Path(p), ^id.Revision(0), 0, func(v version) (bool, error) {
			got = append(got, v.Revision)
			return true, nil
		}); err != nil {
			w.t.Fatal(err)
		}
		if slices.Reverse(got); !slices.Equal(got, left) {
			w.t.Fatalf("%s\ndropped %v: of %q there are %v, the model has %v", w.transcript.String(), m.drops, p, got, left)
		}
	}
}
