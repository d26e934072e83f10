package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/usertext"
)

// Change is a valid new value for one key.
type Change struct {
	key string
	// assignment is the line that sets the value. It is empty for the default.
	assignment string
}

// Unset returns the change that gives key its default. It also removes a misspelled key.
func Unset(key string) Change { return Change{key: key} }

// Set returns the change that gives key a value. Only a list may have several words.
func Set(key string, words ...string) (Change, error) {
	changed := Default()
	s, err := changed.find(key)
	if err != nil {
		return Change{}, err
	}
	value, literal, err := s.fromWords(words)
	if err != nil {
		return Change{}, fmt.Errorf("%s: %w", key, err)
	}
	if err := s.field.set(value); err != nil {
		return Change{}, fmt.Errorf("%s: %w", key, err)
	}
	described, err := changed.Value(key)
	if err != nil {
		return Change{}, err
	}
	// A default is never written, so that going back to it suits every release.
	if described.IsDefault {
		return Unset(key), nil
	}
	return Change{key: key, assignment: key + " = " + literal}, nil
}

// bareValue matches the booleans and numbers that need no quotes.
var bareValue = regexp.MustCompile(`^(true|false|0|[1-9][0-9]*)$`)

// fromWords returns the value that words stand for, and its spelling in TOML.
func (s setting) fromWords(words []string) (value any, literal string, err error) {
	var list []any
	var quoted []string
	for _, word := range words {
		if !utf8.ValidString(word) {
			return nil, "", fmt.Errorf("%q is not valid UTF-8", word)
		}
		list = append(list, word)
		quoted = append(quoted, quote(word))
	}
	_, isText := s.defaultValue.(string)
	switch {
	case s.field.takesList():
		return list, "[" + strings.Join(quoted, ", ") + "]", nil
	case len(words) != 1:
		return nil, "", errors.New("give one value, in quotes if it has spaces")
	case !isText && bareValue.MatchString(words[0]):
		return words[0], words[0], nil
	}
	return words[0], quoted[0], nil
}

// quote returns text as a TOML string. Go's own quoting has escapes that TOML lacks.
func quote(text string) string {
	var out strings.Builder
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			fmt.Fprintf(&out, `\%c`, r)
		case unicode.IsControl(r), r == utf8.RuneError:
			fmt.Fprintf(&out, `\u%04x`, r)
		default:
			out.WriteRune(r)
		}
	}
	return `"` + out.String() + `"`
}

// Edit applies all changes to the config.toml in home, or none. It keeps the file's comments, layout and mode, and
// writes through a symbolic link. It tolerates wrong values of other keys, so that several can be repaired in turn.
func Edit(home string, changes ...Change) error {
	path := Path(home)
	mode := fs.FileMode(0o600)
	before := []byte(Sample())
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return fmt.Errorf("change config: %w", err)
		}
		info, err := os.Stat(path)
		if err != nil {
			return fmt.Errorf("change config: %w", err)
		}
		mode = info.Mode().Perm()
		if before, err = readFile(path); err != nil {
			return err
		}
	}
	before = usertext.ToUTF8(before)
	text := before
	for _, change := range changes {
		var err error
		if text, err = change.apply(text); err != nil {
			return fmt.Errorf("change config %s: %w", path, err)
		}
	}
	if bytes.Equal(text, before) {
		return nil
	}
	return atomicfile.Write(path, text, mode)
}

// apply returns a copy of text with the change.
func (c Change) apply(text []byte) ([]byte, error) {
	found, ok := assignments(text, c.key)
	if !ok {
		// The fault may be this very value, as when its quotes were forgotten.
		line := regexp.MustCompile(`(?m)^([ \t]*` + regexp.QuoteMeta(c.key) + `[ \t]*=)[^#\r\n]*?([ \t]*(#|\r?$))`)
		text = line.ReplaceAll(text, []byte(`${1} ""${2}`))
		if found, ok = assignments(text, c.key); !ok {
			_, err := Parse(text)
			return nil, fmt.Errorf("%w; correct that line in an editor", err)
		}
	}
	s, unknown := new(Config).find(c.key)
	switch {
	case len(found) > 0:
	case unknown != nil:
		return nil, unknown
	case c.assignment == "":
		return text, nil
	default:
		return insert(text, c.assignment, s.sampleLine()), nil
	}
	// Go backwards, so that the earlier ranges stay valid.
	for i, r := range slices.Backward(found) {
		start, end := r.Offset, r.Offset+r.Length
		replacement := c.assignment
		switch {
		case unknown != nil || i > 0: // misspelled or repeated
			replacement = "#" + strings.ReplaceAll(string(text[start:end]), "\n", "\n#")
		case c.assignment == "" && s.hidden: // The sample has no line for it.
			if bytes.HasPrefix(text[end:], []byte("\n")) {
				end++
			}
		case c.assignment == "":
			replacement = s.sampleLine()
		}
		text = slices.Concat(text[:start], []byte(replacement), text[end:])
	}
	return text, nil
}

// assignments returns where text sets key. ok is false unless text is TOML without tables.
func assignments(text []byte, key string) (found []unstable.Range, ok bool) {
	var parser unstable.Parser
	parser.Reset(text)
	for parser.NextExpression() {
		expression := parser.Expression()
		if expression.Kind != unstable.KeyValue {
			return nil, false
		}
		var parts []string
		for part := expression.Key(); part.Next(); {
			parts = append(parts, string(part.Node().Data))
		}
		// The decoder ignores case too.
		if strings.EqualFold(strings.Join(parts, "."), key) {
			found = append(found, expression.Raw)
		}
	}
	return found, parser.Error() == nil
}

// insert puts assignment in place of the comment sampleLine, which is below its explanation, or else at the end.
func insert(text []byte, assignment, sampleLine string) []byte {
	// Only the parser can tell a comment from a line of a long string.
	parser := unstable.Parser{KeepComments: true}
	parser.Reset(text)
	for parser.NextExpression() {
		expression := parser.Expression()
		rest, isSample := strings.CutPrefix(string(expression.Data), sampleLine)
		rest, _, _ = strings.Cut(rest, "#")
		if expression.Kind == unstable.Comment && isSample && strings.Trim(rest, " \t\r") == "" {
			start := int(expression.Raw.Offset)
			return slices.Concat(text[:start], []byte(assignment), text[start+len(sampleLine):])
		}
	}
	newline := "\n"
	if bytes.Contains(text, []byte("\r\n")) {
		newline = "\r\n"
	}
	if len(text) > 0 && !bytes.HasSuffix(text, []byte("\n")) {
		assignment = newline + assignment
	}
	return slices.Concat(text, []byte(assignment+newline))
}
