package chunks

import "testing"

func TestLiveSetRecordsOnlyCandidates(t *testing.T) {
	t.Parallel()
	const candidates, all = 100, 100_000
	// Without the spare capacity, so that the marks would fill the filter.
	s := liveSet{candidates: newBloomFilter(candidates), marked: newBloomFilter(100 * candidates)}
	for i := range candidates {
		s.candidates.add(benchKey(i))
	}
	for i := candidates / 2; i < all; i++ {
		s.add(benchKey(i))
	}
	for i := range all {
		if got := s.has(benchKey(i)); got != (i >= candidates/2) {
			t.Fatalf("object %d is live: %v", i, got)
		}
	}
}
