// Package bisect finds the first bad revision in a range by binary search, allowing for
// revisions that cannot be tested. It does no I/O.
package bisect

import (
	"math/bits"
)

// Verdict is the result of testing one revision.
type Verdict string

// The possible verdicts. Their values appear in the output of `bisect --json`.
const (
	Good Verdict = "good"
	Bad  Verdict = "bad"
	Skip Verdict = "skip" // the revision cannot be tested
)

// Search is a binary search for the first bad revision. The caller tests the revision that
// Next returns and passes the verdict to Record. It is not safe for concurrent use.
type Search struct {
	revs      []uint64 // in ascending order
	good, bad int      // indexes of the newest good and the oldest bad revision
	skip      map[int]bool
}

// New starts a search over revs, which must hold at least two revisions in ascending
// order. The first is assumed to be good and the last to be bad.
func New(revs []uint64) *Search {
	return &Search{revs: revs, bad: len(revs) - 1, skip: make(map[int]bool)}
}

// Bounds returns the newest revision known to be good and the oldest known to be bad.
func (s *Search) Bounds() (good, bad uint64) { return s.revs[s.good], s.revs[s.bad] }

// Remaining returns the number of untested revisions between the bounds.
func (s *Search) Remaining() int { return len(s.candidates()) }

// candidates returns the indexes between good and bad that have not been skipped.
func (s *Search) candidates() (list []int) {
	for i := s.good + 1; i < s.bad; i++ {
		if !s.skip[i] {
			list = append(list, i)
		}
	}
	return list
}

// Next returns the revision to test, or false if the search is over.
func (s *Search) Next() (rev uint64, ok bool) {
	list := s.candidates()
	if len(list) == 0 {
		return 0, false
	}
	return s.revs[list[s.pick(len(list))]], true
}

// pick chooses among n candidates. It starts in the middle and moves to 1/4, 3/4, 1/8 and so on
// after each skip (the van der Corput sequence), because untestable revisions tend to be
// consecutive.
func (s *Search) pick(n int) int {
	near := uint32(1)
	for i := range s.skip {
		if i > s.good && i < s.bad {
			near++
		}
	}
	return int(uint64(bits.Reverse32(near)) * uint64(n) >> 32)
}

// Record records the verdict for a revision returned by Next.
func (s *Search) Record(rev uint64, v Verdict) {
	for i := s.good + 1; i < s.bad; i++ {
		if s.revs[i] != rev {
			continue
		}
		switch v {
		case Good:
			s.good = i
		case Bad:
			s.bad = i
		default:
			s.skip[i] = true
		}
		return
	}
}

// Suspects returns the candidates for the first bad revision, in ascending order. A finished
// search has more than one only if revisions were skipped.
func (s *Search) Suspects() []uint64 { return s.revs[s.good+1 : s.bad+1] }

// Pruned counts the revision numbers within the bounds that are absent from the list. Their
// changes appear as part of the next listed revision.
func (s *Search) Pruned() uint64 {
	return s.revs[s.bad] - s.revs[s.good] - uint64(s.bad-s.good)
}

// VerdictForExit interprets an exit code as `git bisect run` does. If ok is false, the search must be
// aborted.
func VerdictForExit(exit int) (v Verdict, ok bool) {
	switch {
	case exit == 0:
		return Good, true
	case exit == 125:
		return Skip, true
	case exit > 0 && exit <= 127:
		return Bad, true
	}
	return "", false
}
