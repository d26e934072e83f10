package ignore

import "strings"

// result is the outcome of a partial match.
type result int8

const (
	noMatch result = iota
	match
	abortAll      // no later position in the text can match
	abortStarStar // only an enclosing "**" can still match
)

// memoizeAfter is the number of recursive calls after which results are cached. Only
// pathological patterns reach it, and the cache keeps them from taking exponential time.
const memoizeAfter = 256

// matcher holds the state of one match. It closely follows Git's wildmatch.c, so the two agree
// even on malformed patterns.
type matcher struct {
	pattern, text string
	path          bool // a slash is matched by "**" only
	calls         int
	memo          map[uint64]result
}

// wildmatch reports whether the whole text matches the pattern.
func wildmatch(pattern, text string, path bool) bool {
	w := matcher{pattern: pattern, text: text, path: path}
	return w.memoMatch(0, 0) == match
}

// at returns byte i of the pattern, or 0 past its end. Patterns never contain NUL.
func (w *matcher) at(i int) byte {
	if i < len(w.pattern) {
		return w.pattern[i]
	}
	return 0
}

// memoMatch is match with memoization. The two offsets suffice as a key, because a subpattern
// either follows a slash or does not start with "*".
func (w *matcher) memoMatch(p, t int) result {
	w.calls++
	if w.calls < memoizeAfter {
		return w.match(p, t)
	}
	key := uint64(p)<<32 | uint64(t)
	if r, ok := w.memo[key]; ok {
		return r
	}
	r := w.match(p, t)
	if w.memo == nil {
		w.memo = make(map[uint64]result)
	}
	w.memo[key] = r
	return r
}

// match matches pattern[p:] against text[t:].
func (w *matcher) match(p, t int) result {
	start := p
	for ; p < len(w.pattern); p, t = p+1, t+1 {
		c := w.pattern[p]
		if t >= len(w.text) && c != '*' {
			return abortAll
		}
		switch c {
		case '\\':
			p++
			if w.at(p) != w.text[t] {
				return noMatch
			}
		case '?':
			if w.path && w.text[t] == '/' {
				return noMatch
			}
		case '*':
			var r result
			var resume bool
			if p, t, r, resume = w.star(start, p, t); !resume {
				return r
			}
		case '[':
			end, in, ok := w.class(p, w.text[t])
			if !ok {
				return abortAll
			}
			isSeparator := w.path && w.text[t] == '/'
			if !in || isSeparator {
				return noMatch
			}
			p = end
		default:
			if c != w.text[t] {
				return noMatch
			}
		}
	}
	if t < len(w.text) {
		return noMatch
	}
	return match
}

// star matches the "*" at p. If resume is true, np and nt point at slashes and matching
// continues after them. Otherwise r is the final result.
func (w *matcher) star(start, p, t int) (np, nt int, r result, resume bool) {
	before := p - 1
	slashes := !w.path // whether the star matches slashes
	p++
	if w.at(p) == '*' {
		for w.at(p) == '*' {
			p++
		}
		startsName := before < start || w.pattern[before] == '/'
		if w.path && startsName && w.endsName(p) {
			// "**/" also matches zero directories.
			if w.at(p) == '/' && w.memoMatch(p+1, t) == match {
				return 0, 0, match, false
			}
			slashes = true
		}
	}
	switch rest := w.text[min(t, len(w.text)):]; {
	case p >= len(w.pattern):
		if !slashes && strings.IndexByte(rest, '/') >= 0 {
			return 0, 0, abortStarStar, false
		}
		return 0, 0, match, false
	case !slashes && w.pattern[p] == '/':
		i := strings.IndexByte(rest, '/')
		if i < 0 {
			return 0, 0, abortAll, false
		}
		return p, t + i, noMatch, true
	}
	return 0, 0, w.tryAll(p, t, slashes), false
}

// endsName reports whether the pattern ends at p or has a slash there, which may be escaped.
func (w *matcher) endsName(p int) bool {
	if w.at(p) == '\\' {
		return w.at(p+1) == '/'
	}
	return w.at(p) == 0 || w.at(p) == '/'
}

// tryAll tries the pattern that follows a star at each possible text offset.
func (w *matcher) tryAll(p, t int, slashes bool) result {
	c := w.pattern[p]
	literal := strings.IndexByte(special, c) < 0
	for ; t < len(w.text); t++ {
		if literal {
			for t < len(w.text) && w.text[t] != c {
				if !slashes && w.text[t] == '/' {
					break
				}
				t++
			}
			if t == len(w.text) || w.text[t] != c {
				if slashes {
					return abortAll
				}
				return abortStarStar
			}
		}
		if r := w.memoMatch(p, t); r != noMatch {
			if !slashes || r != abortStarStar {
				return r
			}
		} else if !slashes && w.text[t] == '/' {
			return abortStarStar
		}
	}
	return abortAll
}

// class reports whether c is in the bracket expression at p, and returns the offset of the
// closing bracket. ok is false if the expression is malformed.
func (w *matcher) class(p int, c byte) (end int, in, ok bool) {
	p++
	negated := w.at(p) == '!' || w.at(p) == '^'
	if negated {
		p++
	}
	var prev byte // the start of a range, 0 where none can start
	for first := true; first || w.at(p) != ']'; first, p = false, p+1 {
		b := w.at(p)
		switch {
		case b == 0:
			return 0, false, false
		case b == '\\':
			p++
			if b = w.at(p); b == 0 {
				return 0, false, false
			}
			in = in || b == c
		case b == '-' && prev != 0 && w.at(p+1) != 0 && w.at(p+1) != ']':
			p++
			if b = w.at(p); b == '\\' {
				p++
				if b = w.at(p); b == 0 {
					return 0, false, false
				}
			}
			if prev <= c && c <= b {
				in = true
			}
			b = 0
		case b == '[' && w.at(p+1) == ':':
			close := strings.IndexByte(w.pattern[p+2:], ']')
			if close < 0 {
				return 0, false, false
			}
			name, named := strings.CutSuffix(w.pattern[p+2:p+2+close], ":")
			if !named { // Not a named class, so "[" is literal.
				in = in || c == '['
				break
			}
			is, known := inNamedClass(name, c)
			if !known {
				return 0, false, false
			}
			in = in || is
			p += 2 + close
			b = 0
		default:
			in = in || b == c
		}
		prev = b
	}
	return p, in != negated, true
}

// inNamedClass reports whether c is in a POSIX character class, using Git's ASCII definitions.
func inNamedClass(name string, c byte) (in, known bool) {
	lower := 'a' <= c && c <= 'z'
	upper := 'A' <= c && c <= 'Z'
	digit := '0' <= c && c <= '9'
	space := c == ' ' || c == '\t' || c == '\n' || c == '\r'
	print := 0x20 <= c && c <= 0x7e
	alnum := lower || upper || digit
	switch name {
	case "alnum":
		return alnum, true
	case "alpha":
		return lower || upper, true
	case "blank":
		return c == ' ' || c == '\t', true
	case "cntrl":
		return c < 0x20 || c == 0x7f, true
	case "digit":
		return digit, true
	case "graph":
		return print && !space, true
	case "lower":
		return lower, true
	case "print":
		return print, true
	case "punct":
		return print && !space && !alnum, true
	case "space":
		return space, true
	case "upper":
		return upper, true
	case "xdigit":
		return strings.IndexByte("0123456789abcdefABCDEF", c) >= 0, true
	}
	return false, false
}
