package retention

import "time"

// Covers reports whether p retains every revision that other does, whatever the history.
func (p Policy) Covers(other Policy) bool {
	if p.Everything() {
		return true
	}
	if other.Everything() || p.last < other.last {
		return false
	}
	for r, s := range other.spans {
		if s.unit != 0 && !p.coversRule(Rule(r), s) {
			return false
		}
	}
	return true
}

// coversRule reports whether p has r, or a rule with shorter periods, for at least as long as s.
func (p Policy) coversRule(r Rule, s span) bool {
	for finer := All; finer <= r; finer++ {
		if finer == Weekly && r != Weekly {
			continue // Months and years do not end with a week.
		}
		own := p.spans[finer]
		if own.unit == forever {
			return true
		}
		if s.unit != forever && own.duration() >= s.duration() {
			return true
		}
	}
	return false
}

// Superseded describes a revision other than the head.
type Superseded struct {
	// Saved and NextSaved are the times at which it and the next revision were saved.
	Saved, NextSaved time.Time
	// Age is the time since the next revision was committed.
	Age time.Duration
	// Newer counts the later revisions that are not pruned.
	Newer uint64
}

// Keeps reports whether a rule of p retains x. Unlike Plan it does not need the whole history, and
// so it misses a revision that stands in for the pruned last one of its period.
func (p Policy) Keeps(x Superseded) bool {
	if p.Everything() || x.Newer < uint64(p.last) {
		return true
	}
	for rule := range numRules {
		s := p.spans[rule]
		inSpan := s.unit == forever || x.Age < s.duration()
		if s.unit == 0 || !inSpan {
			continue
		}
		if rule == All || bucket(rule, x.Saved.UnixNano()) != bucket(rule, x.NextSaved.UnixNano()) {
			return true
		}
	}
	return false
}
