package ignore

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// onlyNothing selects as little as possible, because the root's rule file is always included.
const onlyNothing = "/" + Name

// Without returns a selection that excludes p and all below it, and selects other files as o does.
// It drops the patterns that no longer have an effect. Errors have type *OnlyError.
func (o *Only) Without(p id.Path) (*Only, error) {
	if p == "" {
		return ParseOnly(onlyNothing)
	}
	literal, err := literalPattern(p)
	if err != nil {
		return nil, err
	}
	rest := o.outside(literal)
	if len(rest.rules) > 0 && rest.Includes(p, true) {
		rest = rest.followedBy("!" + literal)
	}
	next, err := rest.parsed()
	if err != nil {
		return nil, err
	}
	if next.Includes(p, false) {
		return nil, &OnlyError{literal, "ignore rules are always synced with their directory", "name the directory instead"}
	}
	return next, nil
}

// With returns a selection that includes p and all below it. Otherwise it is like Without.
func (o *Only) With(p id.Path) (*Only, error) {
	if p == "" {
		return nil, nil
	}
	literal, err := literalPattern(p)
	if err != nil {
		return nil, err
	}
	rest := o.outside(literal)
	if !rest.IncludesAllOf(p) {
		rest = rest.followedBy(literal)
	}
	return rest.parsed()
}

// literalPattern returns the pattern that matches only p.
func literalPattern(p id.Path) (string, error) {
	if !utf8.ValidString(string(p)) {
		return "", &OnlyError{string(p), "the name is not valid UTF-8", "rename it, or name its parent directory"}
	}
	var b strings.Builder
	b.WriteByte('/')
	for i, c := range []byte(p) {
		isTrailingSpace := c == ' ' && i == len(p)-1
		if isTrailingSpace || strings.IndexByte(special, c) >= 0 {
			b.WriteByte('\\')
		}
		b.WriteByte(c)
	}
	return b.String(), nil
}

// outside returns the rules of o, except those that match only at or below a literal pattern. The
// result has no text, and may have no rules.
func (o *Only) outside(literal string) *Only {
	if o == nil {
		return new(Only).followedBy("*")
	}
	target, _ := parseRule(literal)
	rest := new(Only)
	for _, r := range o.rules {
		isBelow := !r.nameOnly && strings.HasPrefix(r.pattern, target.pattern+"/")
		hasNoEffect := r.negated && len(rest.rules) == 0
		if !isBelow && !hasNoEffect && !target.covers(&r) && r.Text != onlyNothing {
			rest.rules = append(rest.rules, r)
		}
	}
	return rest
}

func (o *Only) followedBy(pattern string) *Only {
	r, _ := parseRule(pattern)
	return &Only{rules: append(slices.Clip(o.rules), r)}
}

// parsed writes the rules of o as text, and parses that.
func (o *Only) parsed() (*Only, error) {
	if len(o.rules) == 0 {
		return ParseOnly(onlyNothing)
	}
	var patterns []string
	for _, r := range o.rules {
		patterns = append(patterns, strings.ReplaceAll(r.Text, ",", `\,`))
	}
	return ParseOnly(strings.Join(patterns, ","))
}

// IncludesAllOf reports whether the patterns of o, which must not be nil, select p and all below it.
// It may return false negatives.
func (o *Only) IncludesAllOf(p id.Path) bool {
	last := o.lastMatch(p)
	excludesPart := func(r Rule) bool { return r.negated && r.mayMatchBelow(p) }
	return o.isInclude(last) && !slices.ContainsFunc(o.rules[last+1:], excludesPart)
}

// Unmatched finds the patterns of a selection that match none of the paths shown to it.
type Unmatched struct{ rules []Rule }

// Unmatched starts a search with all patterns that are meant to name something.
func (o *Only) Unmatched() *Unmatched {
	if o == nil || o.text == onlyNothing {
		return &Unmatched{}
	}
	return &Unmatched{slices.DeleteFunc(slices.Clone(o.rules), func(r Rule) bool { return r.includesAll() })}
}

// See crosses off the patterns that match p, which must not be empty. They are not tried on its ancestors.
func (u *Unmatched) See(p id.Path) {
	u.rules = slices.DeleteFunc(u.rules, func(r Rule) bool { return r.matchAnyKind(p) })
}

// Done reports whether every pattern has matched.
func (u *Unmatched) Done() bool { return len(u.rules) == 0 }

// Patterns returns the patterns that have not matched, as they were written.
func (u *Unmatched) Patterns() (patterns []string) {
	for _, r := range u.rules {
		patterns = append(patterns, r.Text)
	}
	return patterns
}
