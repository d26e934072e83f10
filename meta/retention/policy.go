// Package retention parses retention policies and decides which revisions they prune. It does
// no I/O. Package gc reads the history and proposes the result.
//
// Plans are stable: pruning repeatedly, at any times, removes nothing that a single plan over
// the full history would retain. The rules are:
//
//   - A revision's age counts from when it was superseded, so "all=30d" can restore every state
//     of the last 30 days.
//   - The last revision of each period is retained, since it is the state at the end of that
//     period.
//   - Periods use UTC, because members in different time zones must choose the same revisions.
//   - A month is 31 days and a year is 366, so the start of a rule's span never moves
//     backwards.
//   - "last=N" counts remaining revisions, not revision numbers.
//
// Timestamps do not show that a clock was behind. Package gc therefore supplies [History.Known].
// Planning takes 9 bytes of memory per revision.
package retention

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/meta"
)

// Option is the replicated folder option that stores the policy. If it is unset, all revisions
// are retained.
const Option = meta.OptionRetention

// Everything is the text of the policy that retains all revisions.
const Everything = "all"

// Default is the policy of a new folder.
const Default = "all=30d,daily=1y,monthly=all"

// Rule identifies a time-based retention rule.
type Rule uint8

// Rules in canonical order. All retains every revision; the others retain the last revision of
// each period.
const (
	All Rule = iota
	Hourly
	Daily
	Weekly
	Monthly
	Yearly
	numRules
)

var ruleNames = [numRules]string{"all", "hourly", "daily", "weekly", "monthly", "yearly"}

const ruleLast = "last"

// String returns the rule's key in a policy.
func (r Rule) String() string { return ruleNames[r] }

// span is the length of time that a rule covers.
type span struct {
	n    int64
	unit byte // a name from units, forever, or 0 if the rule is unset
}

const forever = 'a'

// units lists the time units of a policy. Months and years have their maximum length, which
// errs toward retaining more.
var units = []struct {
	name   byte
	length time.Duration
}{{'h', time.Hour}, {'d', 24 * time.Hour}, {'w', 7 * 24 * time.Hour}, {'m', 31 * 24 * time.Hour}, {'y', 366 * 24 * time.Hour}}

// maxSpan keeps spans well within the range of time.Duration.
const maxSpan = 100 * 366 * 24 * time.Hour

func (s span) duration() time.Duration {
	for _, u := range units {
		if u.name == s.unit {
			return time.Duration(s.n) * u.length
		}
	}
	return 0
}

func (s span) String() string {
	if s.unit == forever {
		return Everything
	}
	return strconv.FormatInt(s.n, 10) + string(rune(s.unit))
}

// Policy is a set of retention rules. The zero value retains everything.
type Policy struct {
	spans [numRules]span
	last  int // number of newest revisions to retain regardless of age
}

// Everything reports whether the policy retains all revisions.
func (p Policy) Everything() bool { return p == Policy{} }

// SyntaxError describes an invalid policy. Hint tells the user how to fix it.
type SyntaxError struct{ Reason, Hint string }

func (e *SyntaxError) Error() string { return e.Reason }

// Parse parses "all", which retains everything, or a comma-separated list of rules such as
// "all=30d,daily=3m,yearly=all,last=100".
//
// all=TIME retains every revision that was the head within TIME. hourly, daily, weekly, monthly
// and yearly retain the last revision of each period for TIME. last=N retains the newest N
// revisions. TIME is a number followed by h, d, w, m (months) or y, or "all" for no limit.
// Errors have type *SyntaxError.
func Parse(text string) (Policy, error) {
	var p Policy
	if strings.TrimSpace(text) == Everything {
		return p, nil
	}
	seen := make(map[string]bool)
	for _, part := range strings.Split(text, ",") {
		key, value, ok := strings.Cut(strings.TrimSpace(part), "=")
		if !ok || value == "" {
			return Policy{}, &SyntaxError{fmt.Sprintf("invalid rule %q", part), "use rules such as all=30d,daily=1y, or \"all\" to keep everything"}
		}
		if seen[key] {
			return Policy{}, &SyntaxError{key + " is given twice", "give each rule once"}
		}
		seen[key] = true
		if err := p.set(key, value); err != nil {
			return Policy{}, err
		}
	}
	if p.spans[All].unit == forever {
		return Policy{}, nil // the other rules are redundant
	}
	return p, nil
}

func (p *Policy) set(key, value string) error {
	if key == ruleLast {
		n, err := strconv.ParseUint(value, 10, 31)
		if err != nil || n == 0 {
			return &SyntaxError{fmt.Sprintf("last=%s: expected a positive number of revisions", value), "for example, use last=100"}
		}
		p.last = int(n)
		return nil
	}
	for r, name := range ruleNames {
		if name != key {
			continue
		}
		s, err := parseSpan(value)
		if err != nil {
			return &SyntaxError{fmt.Sprintf("%s=%s: %v", key, value, err),
				fmt.Sprintf("use a number followed by h, d, w, m (months) or y, such as %s=30d, or %s=all for no limit", key, key)}
		}
		p.spans[r] = s
		return nil
	}
	return &SyntaxError{fmt.Sprintf("unknown rule %q", key), "valid rules are " + strings.Join(ruleNames[:], ", ") + " and " + ruleLast}
}

func parseSpan(text string) (span, error) {
	if text == Everything {
		return span{unit: forever}, nil
	}
	unit := text[len(text)-1]
	if '0' <= unit && unit <= '9' {
		return span{}, errors.New("missing time unit")
	}
	n, err := strconv.ParseUint(text[:len(text)-1], 10, 31)
	if err != nil || n == 0 {
		return span{}, errors.New("invalid duration")
	}
	for _, u := range units {
		if u.name == unit {
			if int64(n) > int64(maxSpan/u.length) {
				return span{}, errors.New("duration exceeds 100 years")
			}
			return span{int64(n), unit}, nil
		}
	}
	return span{}, errors.New("invalid duration")
}

// String returns the policy in canonical form, which Parse accepts.
func (p Policy) String() string {
	if p.Everything() {
		return Everything
	}
	var parts []string
	for r := range numRules {
		if p.spans[r].unit != 0 {
			parts = append(parts, p.rule(r))
		}
	}
	if p.last > 0 {
		parts = append(parts, p.lastRule())
	}
	return strings.Join(parts, ",")
}

func (p Policy) rule(r Rule) string { return r.String() + "=" + p.spans[r].String() }

func (p Policy) lastRule() string { return ruleLast + "=" + strconv.Itoa(p.last) }
