package ignore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// MaxOnly is the maximum length in bytes of the input to ParseOnly.
const MaxOnly = 8192

// Only selects the paths of a folder that a node syncs. A nil Only includes everything.
//
// All ancestors of an included path are included, so a tree walk can skip excluded directories.
type Only struct {
	text     string
	rules    []Rule
	excluded Rule // synthetic rule returned for excluded paths
	// ignored has rules whose matches are left out too. If there are any, rules may be empty.
	ignored []*Rules
}

// OnlyError describes an invalid pattern and how to correct it.
type OnlyError struct{ Pattern, Why, Hint string }

// Error implements error.
func (e *OnlyError) Error() string { return fmt.Sprintf("invalid pattern %q: %s", e.Pattern, e.Why) }

// ParseOnly parses comma-separated gitignore patterns. A pattern includes the subtrees that it
// matches, or excludes them if it starts with "!". Surrounding spaces are trimmed, and "\," is
// a literal comma. The result is nil if everything is included. Errors have type *OnlyError.
func ParseOnly(text string) (*Only, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	if len(text) > MaxOnly {
		return nil, &OnlyError{text[:20] + "...", fmt.Sprintf("the pattern list is longer than %d bytes", MaxOnly), "name directories rather than files"}
	}
	o := &Only{text: text}
	for _, s := range splitPatterns(text) {
		r, err := parseOnlyRule(s)
		if err != nil {
			return nil, err
		}
		o.rules = append(o.rules, r)
	}
	for i := range o.rules {
		if err := o.checkRule(i); err != nil {
			return nil, err
		}
	}
	if last := o.rules[len(o.rules)-1]; last.includesAll() {
		return nil, nil
	}
	o.excluded = Rule{Text: "only=" + text, only: true}
	return o, nil
}

// splitPatterns splits text at unescaped commas.
func splitPatterns(text string) (out []string) {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && i+1 < len(text):
			i++
			if text[i] != ',' {
				b.WriteByte(c)
			}
			b.WriteByte(text[i])
		case c == ',':
			out = append(out, b.String())
			b.Reset()
		default:
			b.WriteByte(c)
		}
	}
	return append(out, b.String())
}

func parseOnlyRule(s string) (Rule, error) {
	s = trimSpaces(strings.TrimLeft(s, " "))
	bad := func(why, hint string) (Rule, error) { return Rule{}, &OnlyError{s, why, hint} }
	if s == "" || s == "!" {
		return bad("it is empty", `separate patterns with a single comma; write \, for a comma in a name`)
	}
	r, ok := parseRule(s)
	if dir, all := strings.CutSuffix(r.pattern, "/**"); all && !r.negated && dir != "" {
		r, ok = parseRule("/" + dir) // Include the directory itself.
		r.Text = s
	}
	if !ok || strings.IndexByte(s, 0) >= 0 {
		return bad("it matches nothing", "the folder root is always included; use * to include everything in it")
	}
	if wrong := syntaxError(r.pattern); wrong != "" {
		return bad(wrong, `write \[ or \\ to match the character literally`)
	}
	if !r.nameOnly {
		for c := range strings.SplitSeq(r.pattern, "/") {
			if c == "" || c == "." || c == ".." {
				return bad("a path cannot contain an empty name, . or ..", "write paths relative to the folder root, such as docs/2026")
			}
		}
	}
	if first, _, _ := strings.Cut(r.pattern, "/"); first == id.ReservedName {
		return bad("the name "+id.ReservedName+" is reserved for Lockstep", "remove this pattern")
	}
	return r, nil
}

// syntaxError describes the syntax error in pattern, or returns "" if it is valid.
func syntaxError(pattern string) string {
	w := matcher{pattern: pattern}
	for i := 0; i < len(pattern); i++ {
		switch pattern[i] {
		case '\\':
			i++
			if i == len(pattern) {
				return "it ends with a backslash"
			}
		case '[':
			end, _, ok := w.class(i, 'a')
			if !ok {
				return "it has an unclosed or invalid [...] expression"
			}
			i = end
		}
	}
	return ""
}

// checkRule refuses a pattern that has no effect.
func (o *Only) checkRule(i int) error {
	r := &o.rules[i]
	if r.negated {
		for _, before := range o.rules[:i] {
			if !before.negated {
				return nil
			}
		}
		return &OnlyError{r.Text, "it excludes paths that no earlier pattern includes", "start with * to include everything else: *," + r.Text}
	}
	for _, later := range o.rules[i+1:] {
		if later.negated && later.covers(r) {
			return &OnlyError{r.Text, fmt.Sprintf("the later pattern %q excludes everything it matches", later.Text), "the last matching pattern wins, so put the exclusion first"}
		}
	}
	return nil
}

// includesAll reports whether r includes every path.
func (r *Rule) includesAll() bool { return !r.negated && strings.Trim(r.pattern, "*") == "" }

// covers reports whether r matches everything that other does. It may return false negatives.
func (r *Rule) covers(other *Rule) bool {
	identical := r.pattern == other.pattern && r.nameOnly == other.nameOnly
	if identical || strings.Trim(r.pattern, "*") == "" {
		return true
	}
	if other.nameOnly || strings.ContainsAny(other.pattern, special) {
		return false
	}
	for p := id.Path(other.pattern); p != ""; p = p.Dir() {
		if r.matchAnyKind(p) {
			return true
		}
	}
	return false
}

// matchAnyKind matches p regardless of its kind, so the selection is stable when a file
// replaces a directory.
func (r *Rule) matchAnyKind(p id.Path) bool {
	return r.match(string(p), len(p)-len(p.Base()), true)
}

// String returns the patterns as they were written, "" for nil.
func (o *Only) String() string {
	if o == nil {
		return ""
	}
	return o.text
}

// lastMatch returns the index of the last rule that matches p or an ancestor, or -1.
func (o *Only) lastMatch(p id.Path) int {
	last := -1
	for ; p != ""; p = p.Dir() {
		for i := len(o.rules) - 1; i > last; i-- {
			if o.rules[i].matchAnyKind(p) {
				last = i
				break
			}
		}
	}
	return last
}

// isInclude reports whether a result of lastMatch includes the path.
func (o *Only) isInclude(rule int) bool { return rule >= 0 && !o.rules[rule].negated }

// Includes reports whether p is selected. The last pattern that matches p or an ancestor
// decides. Directories that may contain selected paths are also included, as are the rule files
// of included directories.
func (o *Only) Includes(p id.Path, dir bool) bool {
	if o == nil || p == "" {
		return true
	}
	for _, rules := range o.ignored {
		if rules.leavesOut(p, dir) {
			return false
		}
	}
	if len(o.rules) == 0 {
		return true
	}
	last := o.lastMatch(p)
	switch {
	case o.isInclude(last):
		return true
	case dir:
		return o.mayIncludeBelow(p, last)
	}
	return p.Base() == Name && o.Includes(p.Dir(), true)
}

// Ignoring returns a selection that also leaves out what the rules of a LocalFile ignore. It returns o
// if local is nil or empty. The result has the same String as o.
func (o *Only) Ignoring(local *Rules) *Only {
	if local == nil || local.Len() == 0 {
		return o
	}
	var narrower Only
	if o != nil {
		narrower = *o
	}
	narrower.ignored = append(slices.Clip(narrower.ignored), local)
	return &narrower
}

// WithoutPatterns returns the selection that leaves out only what was passed to Ignoring.
func (o *Only) WithoutPatterns() *Only {
	if o == nil || len(o.ignored) == 0 {
		return nil
	}
	return &Only{ignored: o.ignored}
}

// leavesOut reports whether r ignores p or an ancestor. A rule file goes with its directory, because
// a node needs all shared rules.
func (r *Rules) leavesOut(p id.Path, dir bool) bool {
	if !dir && p.Base() == Name {
		return r.leavesOut(p.Dir(), true)
	}
	for ; p != ""; p = p.Dir() {
		if rule := r.last(string(p), len(p)-len(p.Base()), dir); rule != nil && rule.Ignores() {
			return true
		}
		dir = true
	}
	return false
}

// mayIncludeBelow reports whether a rule after index last could include a descendant of dir.
func (o *Only) mayIncludeBelow(dir id.Path, last int) bool {
	for i := last + 1; i < len(o.rules); i++ {
		if r := &o.rules[i]; !r.negated && r.mayMatchBelow(dir) {
			return true
		}
	}
	return false
}

// mayMatchBelow reports whether r, which does not match dir, could match a descendant. It may
// return false positives.
func (r *Rule) mayMatchBelow(dir id.Path) bool {
	if r.nameOnly || dir == "" {
		return true
	}
	pattern, names := r.pattern, string(dir)
	for names != "" {
		part, rest, more := strings.Cut(pattern, "/")
		name, below, _ := strings.Cut(names, "/")
		switch n := literalLen(part); {
		case strings.HasPrefix(part[n:], "**"):
			// Git strips the literal prefix first, so "**" spans directories even after one.
			return strings.HasPrefix(name, part[:n])
		case syntaxError(part) != "":
			return true // a slash in brackets, or after a backslash
		case !more || !wildmatch(part, name, true):
			return false
		}
		pattern, names = rest, below
	}
	return true
}
