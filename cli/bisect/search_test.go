package bisect

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"
)

// With random pruned and untestable revisions, the suspects include the first bad revision and
// all but the last were skipped. Without skips, the search takes at most log2(n) steps.
func TestSearchRandom(t *testing.T) {
	t.Parallel()
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 1))
		revs := []uint64{3}
		for range 1 + rng.IntN(40) {
			revs = append(revs, revs[len(revs)-1]+1+uint64(rng.IntN(3)/2))
		}
		first := 1 + rng.IntN(len(revs)-1)
		skips := rng.IntN(2) * rng.IntN(5)
		s := New(revs)
		tries := 0
		var left []uint64
		for {
			rev, ok := s.Next()
			if !ok {
				break
			}
			if tries++; tries > len(revs) {
				t.Fatalf("seed %d: %d tries", seed, tries)
			}
			i := slices.Index(revs, rev)
			switch {
			case i > 0 && rng.IntN(10) < skips:
				left = append(left, rev)
				s.Record(rev, Skip)
			case i < first:
				s.Record(rev, Good)
			default:
				s.Record(rev, Bad)
			}
		}
		got := s.Suspects()
		if !slices.Contains(got, revs[first]) {
			t.Fatalf("seed %d: %d is not among %d", seed, revs[first], got)
		}
		for _, r := range got[:len(got)-1] {
			if !slices.Contains(left, r) {
				t.Fatalf("seed %d: %d was never skipped", seed, r)
			}
		}
		if skips == 0 && tries > bits.Len(uint(len(revs)-2)) {
			t.Fatalf("seed %d: %d tries for %d revisions", seed, tries, len(revs))
		}
		if want := got[len(got)-1] - s.revs[s.good] - uint64(len(got)); s.Pruned() != want {
			t.Fatalf("seed %d: %d dropped, want %d", seed, s.Pruned(), want)
		}
	}
}

// The search tests only a few revisions from a long untestable range.
func TestSearchAvoidsUntestableRange(t *testing.T) {
	t.Parallel()
	revs := make([]uint64, 1000)
	for i := range revs {
		revs[i] = uint64(i + 1)
	}
	s := New(revs)
	skips := 0
	for {
		rev, ok := s.Next()
		if !ok {
			break
		}
		switch {
		case rev > 400 && rev < 600:
			skips++
			s.Record(rev, Skip)
		case rev < 700:
			s.Record(rev, Good)
		default:
			s.Record(rev, Bad)
		}
	}
	if got := s.Suspects(); len(got) != 1 || got[0] != 700 || skips > 3 {
		t.Errorf("suspects %d after %d skips", got, skips)
	}
}

func TestVerdictForExit(t *testing.T) {
	t.Parallel()
	for exit, want := range map[int]Verdict{0: Good, 1: Bad, 124: Bad, 125: Skip, 126: Bad, 127: Bad, 128: "", 255: "", -1: ""} {
		if v, ok := VerdictForExit(exit); v != want || ok != (want != "") {
			t.Errorf("%d is %q, %v", exit, v, ok)
		}
	}
}
