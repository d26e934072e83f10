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

// KeepsAll reports whether p retains every revision that was superseded age ago.
func (p Policy) KeepsAll(age time.Duration) bool {
	if p.Everything() {
		return true
	}
	all := p.spans[All]
	return all.unit != 0 && age < all.duration()
}
