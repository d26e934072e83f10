// Package ignore matches paths against .lockstepignore files and against a node's "only"
// patterns. It does no I/O.
//
// Rules follow gitignore exactly: the matching rule is the one that git check-ignore reports.
// Nothing below an ignored directory can be included again. A rule file is case-sensitive on every
// platform, so that all nodes ignore the same paths.
//
// Built-in rules (defaults.go) ignore the working files of operating systems, sync tools and Git.
//
// [Load] reads one file, a [Set] holds all rule files of a folder, and a [Scope] matches the
// entries of one directory. See docs/how-to/ignore.md and docs/how-to/only.md for the syntax.
package ignore

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/usertext"
)

const (
	// Name is the name of a rule file. Any directory may have one.
	Name = ".lockstepignore"
	// LocalFile is the path of the rule file that applies only on this node. It can ignore more than
	// the other rules do, but not less. What it ignores is not received either; see Only.Ignoring.
	LocalFile = id.ReservedName + "/ignore"
	// MaxBytes is the maximum size of a usable rule file.
	MaxBytes = 1 << 20
	// maxLines and maxStars limit the lines per file and the runs of "*" per line. They bound
	// the memory used by rule files, which may come from peers.
	maxLines = 1 << 16
	maxStars = 64
)

// Rule is one pattern in a rule file.
type Rule struct {
	// Line is the 1-based line number, or 0 for a synthetic rule.
	Line int
	// Text is the line without trailing spaces. For an unusable file it is the reason.
	Text string

	pattern  string // without "!" and leading or trailing slash
	literal  int    // bytes of pattern before its first special character
	negated  bool   // leading "!"
	dirOnly  bool   // trailing slash
	nameOnly bool   // matches base names at any depth
	suffix   bool   // "*" followed by a literal
	unusable bool   // matches everything but the rule file itself
	only     bool   // represents exclusion by Only
	builtIn  bool   // comes from no file
	anyCase  bool   // a literal name that matches in any letter case
}

// Ignores reports whether the rule ignores its matches, that is, it is not negated.
func (r *Rule) Ignores() bool { return !r.negated }

// Unusable reports whether the rule represents an unusable rule file.
func (r *Rule) Unusable() bool { return r.unusable }

// Only reports whether the rule represents exclusion by the node's "only" patterns, which Text
// then lists.
func (r *Rule) Only() bool { return r.only }

// BuiltIn reports whether the rule is one of Lockstep's own, which are in no file.
func (r *Rule) BuiltIn() bool { return r.builtIn }

// Rules is a parsed rule file.
type Rules struct {
	rules []Rule
	// exact has the indexes of the rules that name one path, by that path, and patterns has those of all others.
	// Programs write thousands of the first kind, and trying each on every path would take quadratic time.
	exact    map[string][]int
	patterns []int
	weight   int // approximate memory use in bytes
}

// add appends a rule.
func (r *Rules) add(rule Rule) {
	index := len(r.rules)
	r.rules = append(r.rules, rule)
	namesOnePath := !rule.unusable && !rule.nameOnly && rule.literal == len(rule.pattern)
	if !namesOnePath {
		r.patterns = append(r.patterns, index)
		return
	}
	if r.exact == nil {
		r.exact = map[string][]int{}
	}
	r.exact[rule.pattern] = append(r.exact[rule.pattern], index)
}

// Decode returns the content of a rule file as UTF-8 text that has the same rules. It fails for what is not text.
func Decode(data []byte) (string, error) {
	text, err := usertext.Decode(data)
	if err != nil {
		return "", err
	}
	if strings.Contains(text, "\r") && !strings.Contains(text, "\n") {
		return "", errors.New("its lines end in carriage returns alone; save it with LF or CRLF line endings")
	}
	// A carriage return that is left at the end of a line belongs to the pattern, and Parse would drop a single one.
	return strings.ReplaceAll(text, "\r\n", "\r\r\n"), nil
}

// Load decodes and parses the untrusted content of a rule file, of up to MaxBytes. It returns Unusable
// rules if that is not text, or if matching would need too much memory.
func Load(data []byte) *Rules {
	text, err := Decode(data)
	if err != nil {
		return Unusable("the ignore file is unreadable, because " + err.Error())
	}
	if strings.Count(text, "\n") > maxLines {
		return Unusable(fmt.Sprintf("the ignore file has more than %d lines", maxLines))
	}
	out := Parse([]byte(text))
	for _, r := range out.rules {
		runs := 0
		for i := range len(r.pattern) {
			followsStar := i > 0 && r.pattern[i-1] == '*'
			if r.pattern[i] == '*' && !followsStar {
				runs++
			}
		}
		if runs > maxStars {
			return Unusable(fmt.Sprintf("the ignore file has more than %d wildcards on line %d", maxStars, r.Line))
		}
	}
	return out
}

// Check returns an error if text would be an unusable rule file, or if it has a malformed pattern,
// which would match nothing. The error names the line if one is at fault.
func Check(text []byte) error {
	if len(text) > MaxBytes {
		return fmt.Errorf("the ignore file is larger than %d bytes", MaxBytes)
	}
	rules := Load(text)
	if why := rules.Reason(); why != "" {
		return errors.New(why)
	}
	for _, r := range rules.rules {
		w := matcher{pattern: r.pattern}
		for i := 0; i < len(r.pattern); i++ {
			switch r.pattern[i] {
			case '\\':
				i++
				if i == len(r.pattern) {
					return fmt.Errorf("line %d ends with a backslash: %.80q", r.Line, r.Text)
				}
			case '[':
				var ok bool
				if i, _, ok = w.class(i, 0); !ok {
					return fmt.Errorf("line %d has an unclosed bracket or an unknown character class: %.80q", r.Line, r.Text)
				}
			}
		}
	}
	return nil
}

// Parse parses decoded rules; see Load for the content of a file. It never fails; malformed patterns match nothing.
func Parse(text []byte) *Rules {
	out := &Rules{}
	text = bytes.TrimPrefix(text, []byte("\xef\xbb\xbf"))
	for n := 1; len(text) > 0; n++ {
		line, rest, _ := bytes.Cut(text, []byte("\n"))
		text = rest
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		line = bytes.TrimSuffix(line, []byte("\r"))
		line, _, _ = bytes.Cut(line, []byte{0})
		if r, ok := parseRule(trimSpaces(string(line))); ok {
			r.Line = n
			out.add(r)
			out.weight = out.weight + 64 + len(line)
		}
	}
	return out
}

// Unusable returns rules that ignore everything except the rule file itself. This is the safe
// substitute for an unreadable file, because data sent to peers cannot be recalled.
func Unusable(reason string) *Rules {
	rules := &Rules{}
	rules.add(Rule{Text: reason, unusable: true})
	return rules
}

// Reason returns why the file is unusable, or "" if it is usable.
func (r *Rules) Reason() string {
	if r != nil && len(r.rules) == 1 && r.rules[0].unusable {
		return r.rules[0].Text
	}
	return ""
}

// Text returns a rule file that is equivalent to usable rules. It is empty if r is nil.
func (r *Rules) Text() (text []byte) {
	if r != nil {
		for _, rule := range r.rules {
			text = append(append(text, rule.Text...), "\r\n"...) // A pattern may itself end in "\r".
		}
	}
	return text
}

// Literal returns a pattern that matches the path p. A rule file is text with one pattern per line, so line
// feeds and bytes that are not text match any byte that is not printable ASCII.
func Literal(p id.Path) string {
	var pattern strings.Builder
	for rest := string(p); rest != ""; {
		c, size := utf8.DecodeRuneInString(rest)
		rest = rest[size:]
		switch {
		case c == utf8.RuneError, c == '\n':
			pattern.WriteString(strings.Repeat("[^ -~]", size))
		case c == '\r':
			pattern.WriteString("[\r]")
		case strings.ContainsRune(special, c), c == ' ' && rest == "":
			pattern.WriteString(`\` + string(c))
		default:
			pattern.WriteRune(c)
		}
	}
	return pattern.String()
}

// OnlyAddsTo reports whether r is old, which may be nil, followed by rules without exceptions. It then
// ignores all that old does.
func (r *Rules) OnlyAddsTo(old *Rules) bool {
	if r == nil || r.Reason() != "" || old.Reason() != "" {
		return false
	}
	added, hasOld := bytes.CutPrefix(r.Text(), old.Text())
	return hasOld && !bytes.HasPrefix(added, []byte("!")) && !bytes.Contains(added, []byte("\n!"))
}

// Len is the number of rules.
func (r *Rules) Len() int { return len(r.rules) }

// trimSpaces removes unescaped trailing spaces.
func trimSpaces(s string) string {
	first := -1 // start of the current run of spaces
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case ' ':
			if first < 0 {
				first = i
			}
			continue
		case '\\':
			i++
			if i == len(s) {
				return s
			}
		}
		first = -1
	}
	if first >= 0 {
		return s[:first]
	}
	return s
}

// parseRule parses one line. It returns false if the pattern is empty.
func parseRule(s string) (Rule, bool) {
	r := Rule{Text: s}
	s, r.negated = strings.CutPrefix(s, "!")
	whole := s
	s, r.dirOnly = strings.CutSuffix(s, "/")
	r.nameOnly = strings.IndexByte(s, '/') < 0
	r.literal = min(literalLen(whole), len(s))
	r.suffix = strings.HasPrefix(whole, "*") && literalLen(whole[1:]) == len(whole)-1
	r.pattern = s
	if !r.nameOnly && s[0] == '/' {
		r.pattern = s[1:]
		r.literal--
	}
	return r, r.pattern != ""
}

// literalLen returns the length of the prefix of s that has no special characters.
func literalLen(s string) int {
	if i := strings.IndexAny(s, special); i >= 0 {
		return i
	}
	return len(s)
}

const special = `*?[\`

// match reports whether the rule matches a path relative to the rule file's
// directory, the last component of which begins at base.
func (r *Rule) match(path string, base int, dir bool) bool {
	if r.unusable {
		return path != Name
	}
	if r.dirOnly && !dir {
		return false
	}
	if !r.nameOnly {
		n := r.literal
		if len(path) < n || path[:n] != r.pattern[:n] {
			return false
		}
		if n == len(r.pattern) {
			return n == len(path)
		}
		return wildmatch(r.pattern[n:], path[n:], true)
	}
	name := path[base:]
	switch {
	case r.anyCase:
		return len(name) == len(r.pattern) && strings.EqualFold(name, r.pattern)
	case r.literal == len(r.pattern):
		return name == r.pattern
	case r.suffix:
		return strings.HasSuffix(name, r.pattern[1:])
	}
	n := r.literal
	return len(name) >= n && name[:n] == r.pattern[:n] && wildmatch(r.pattern[n:], name[n:], false)
}

// last returns the last rule that matches, nil if none does.
func (r *Rules) last(path string, base int, dir bool) *Rule {
	last := -1
	for _, candidates := range [...][]int{r.exact[path], r.patterns} {
		for _, i := range slices.Backward(candidates) {
			if i < last {
				break
			}
			if r.rules[i].match(path, base, dir) {
				last = i
			}
		}
	}
	if last < 0 {
		return nil
	}
	return &r.rules[last]
}
