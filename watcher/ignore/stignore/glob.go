package stignore

import (
	"errors"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

const (
	// maxGlobs limits the patterns that one rule may become.
	maxGlobs = 1024
	// maxExactAny is the number of "?" in a pattern up to which each is spelled out for every length
	// of a character. Syncthing's "?" matches a character, and Lockstep's a byte.
	maxExactAny = 3
	// nonASCII matches one byte of a longer character.
	nonASCII = "[![:print:][:cntrl:]]"
)

var (
	errTooMany = errors.New("it has too many alternatives")
	errClass   = errors.New("brackets must be closed, and hold either one range or a list of characters")

	// longCharacters matches any character that is not ASCII.
	longCharacters = []string{strings.Repeat(nonASCII, 2), strings.Repeat(nonASCII, 3), strings.Repeat(nonASCII, 4)}
)

// Globs returns Lockstep patterns that together match at least what a pattern in Syncthing's syntax does. It fails if
// the pattern is malformed, or would need too many.
func Globs(pattern string, foldCase bool) ([]string, error) {
	return translateGlob(pattern, foldCase, false)
}

// translateGlob returns Lockstep patterns that together match what a Syncthing pattern does. If that
// is impossible, they match less for a negated rule, and otherwise more.
func translateGlob(pattern string, foldCase, negated bool) ([]string, error) {
	var globs []string
	// Syncthing treats the composed and decomposed forms of a name as one.
	for _, form := range []norm.Form{norm.NFC, norm.NFD} {
		s := scanner{
			text:     []rune(norm.NFC.String(pattern)),
			form:     form,
			foldCase: foldCase,
			negated:  negated,
			manyAny:  strings.Count(pattern, "?") > maxExactAny,
		}
		found, err := s.sequence(false)
		if err != nil {
			return nil, err
		}
		for _, glob := range found {
			hasEmptyName := slices.Contains(strings.Split(glob, "/"), "")
			if !hasEmptyName && !slices.Contains(globs, glob) {
				globs = append(globs, glob)
			}
		}
	}
	return globs, nil
}

// scanner reads a Syncthing pattern. Its methods consume a part, and return the alternatives for it.
type scanner struct {
	text     []rune
	at       int
	form     norm.Form
	foldCase bool
	negated  bool
	manyAny  bool // there are more than maxExactAny question marks
}

// peek returns the character at an offset from the current position, or 0 if there is none.
func (s *scanner) peek(offset int) rune {
	if i := s.at + offset; i >= 0 && i < len(s.text) {
		return s.text[i]
	}
	return 0
}

// skip consumes c if it is next.
func (s *scanner) skip(c rune) bool {
	if s.peek(0) != c {
		return false
	}
	s.at++
	return true
}

// next consumes one character, which may be escaped. It returns 0 at the end.
func (s *scanner) next() rune {
	s.skip('\\')
	s.at++
	return s.peek(-1)
}

// sequence reads to the end of the pattern, or of one alternative in braces.
func (s *scanner) sequence(inBraces bool) ([]string, error) {
	globs := []string{""}
	for s.peek(0) != 0 {
		endsAlternative := s.peek(0) == ',' || s.peek(0) == '}'
		if inBraces && endsAlternative {
			break
		}
		parts, err := s.element()
		if err != nil {
			return nil, err
		}
		if len(globs)*len(parts) > maxGlobs {
			return nil, errTooMany
		}
		globs = product(globs, parts)
	}
	return globs, nil
}

// product returns each head followed by each tail.
func product(heads, tails []string) []string {
	var out []string
	for _, head := range heads {
		for _, tail := range tails {
			out = append(out, head+tail)
		}
	}
	return out
}

func (s *scanner) element() ([]string, error) {
	switch {
	case s.skip('{'):
		return s.braces()
	case s.skip('['):
		return s.class()
	case s.skip('*'):
		return s.stars(), nil
	case s.skip('?'):
		return s.anyCharacter(), nil
	}
	c := s.next()
	if c == 0 {
		return nil, errors.New("it ends with an escape character")
	}
	return s.literal(c), nil
}

func (s *scanner) braces() ([]string, error) {
	var globs []string
	for {
		more, err := s.sequence(true)
		if err != nil {
			return nil, err
		}
		globs = append(globs, more...)
		if s.skip('}') {
			return globs, nil
		}
		if !s.skip(',') {
			return nil, errors.New("a brace is not closed")
		}
	}
}

// stars reads the rest of a run of stars. Syncthing's "**" matches slashes anywhere, and Lockstep's
// only as a whole name.
func (s *scanner) stars() []string {
	followsSlash := s.peek(-2) == '/'
	if s.peek(0) != '*' {
		return []string{"*"}
	}
	for s.peek(0) == '*' {
		s.at++
	}
	switch {
	case followsSlash && s.peek(0) == 0:
		return []string{"**"}
	case followsSlash && s.peek(0) == '/' && !s.negated:
		return []string{"**"} // Syncthing's "a/**/b" matches "a/b" in some places.
	}
	return []string{"*", "*/**/*"}
}

func (s *scanner) anyCharacter() []string {
	if s.negated {
		return []string{"[[:print:]]"}
	}
	if !s.manyAny {
		return append([]string{"?"}, longCharacters...)
	}
	run := "?"
	for s.skip('?') {
		run += "?"
	}
	return []string{run, "*" + nonASCII + "*"}
}

// cases returns the characters that match c.
func (s *scanner) cases(c rune) []rune {
	if !s.foldCase {
		return []rune{c}
	}
	all := []rune{unicode.ToLower(c), unicode.ToUpper(c)}
	if !slices.Contains(all, c) {
		all = append(all, c)
	}
	return slices.Compact(all)
}

func (s *scanner) literal(c rune) []string {
	globs := []string{""}
	for _, part := range s.form.String(string(c)) {
		globs = product(globs, oneOf(s.cases(part)))
	}
	return globs
}

// oneOf returns patterns for the cases of one character.
func oneOf(cases []rune) []string {
	first := cases[0]
	if strings.ContainsRune(`*?[\`, first) {
		return []string{`\` + string(first)}
	}
	size := utf8.RuneLen(first)
	if len(cases) == 2 && utf8.RuneLen(cases[1]) == size {
		return []string{strings.Repeat("["+string(cases)+"]", size)} // Brackets match one byte.
	}
	var globs []string
	for _, c := range cases {
		globs = append(globs, string(c))
	}
	return globs
}

// class reads the rest of a character class. Unlike Lockstep's, it can match a slash.
func (s *scanner) class() ([]string, error) {
	inverted := s.skip('!')
	listed, err := s.classMembers()
	if err != nil {
		return nil, err
	}
	members := map[rune]bool{}
	for _, c := range listed {
		for _, variant := range s.cases(c) {
			members[variant] = true
		}
	}
	var globs []string
	if ascii := asciiClass(func(c rune) bool { return members[c] != inverted }); ascii != "" {
		globs = append(globs, ascii)
	}
	if members['/'] != inverted && !s.negated {
		globs = append(globs, "/")
	}
	if inverted && !s.negated {
		globs = append(globs, "[[:cntrl:]]")
		globs = append(globs, longCharacters...)
	}
	for _, c := range listed {
		if !inverted && !isPrintableASCII(c) {
			globs = append(globs, s.literal(c)...)
		}
	}
	return globs, nil
}

// classMembers reads a range or a list, and the closing bracket.
func (s *scanner) classMembers() ([]rune, error) {
	var members []rune
	if s.peek(1) == '-' {
		low, high := s.peek(0), s.peek(2)
		if high-low > maxGlobs {
			return nil, errTooMany
		}
		for c := low; c <= high; c++ {
			members = append(members, c)
		}
		s.at += 3
	} else {
		for s.peek(0) != ']' && s.peek(0) != 0 {
			members = append(members, s.next())
		}
	}
	if !s.skip(']') || len(members) == 0 {
		return nil, errClass
	}
	return members, nil
}

func isPrintableASCII(c rune) bool { return c >= ' ' && c <= '~' }

// asciiClass returns a class of the printable ASCII characters in a set, or "" if there are none.
// It leaves out the slash.
func asciiClass(inSet func(rune) bool) string {
	has := func(c rune) bool { return isPrintableASCII(c) && c != '/' && inSet(c) }
	quote := func(c rune) string {
		if strings.ContainsRune(`!^-[]\`, c) {
			return `\` + string(c)
		}
		return string(c)
	}
	var class strings.Builder
	for c := ' '; c <= '~'; c++ {
		switch {
		case !has(c):
		case !has(c - 1):
			class.WriteString(quote(c))
		case !has(c + 1):
			class.WriteString("-" + quote(c))
		}
	}
	if class.Len() == 0 {
		return ""
	}
	return "[" + class.String() + "]"
}
