package config

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/lockstep-sync/lockstep/internal/usertext"
)

// scalar holds the text of a TOML value, so that a setting can be a string or a number.
type scalar struct {
	text string
	set  bool
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *scalar) UnmarshalText(b []byte) error {
	s.text = string(b)
	s.set = true
	return nil
}

// value returns the text, or nil if the key is absent.
func (s scalar) value() any {
	if !s.set {
		return nil
	}
	return s.text
}

// Parse parses the contents of config.toml and fills in defaults. Errors include the line
// number.
func Parse(data []byte) (Config, error) {
	text, err := usertext.Decode(data)
	if err != nil {
		return Config{}, err
	}
	c := Default()
	settings := c.settings()
	document := reflect.New(documentType(settings))
	dec := toml.NewDecoder(strings.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(document.Interface()); err != nil {
		return Config{}, describeDecodeError(err)
	}
	for i, s := range settings {
		value := document.Elem().Field(i).Interface()
		if single, ok := value.(scalar); ok {
			value = single.value()
		}
		if value == nil {
			continue
		}
		if err := s.field.set(value); err != nil {
			return Config{}, fmt.Errorf("line %d: %s: %w", lineOf(text, s.key), s.key, err)
		}
	}
	return c, nil
}

// documentType returns a struct with a field for the unvalidated value of each setting. A map would not
// do, because the decoder reports unknown keys with their position only for a struct.
func documentType(settings []setting) reflect.Type {
	var fields []reflect.StructField
	for i, s := range settings {
		fieldType := reflect.TypeFor[scalar]()
		if s.field.takesList() {
			fieldType = reflect.TypeFor[any]()
		}
		tag := reflect.StructTag(`toml:"` + s.key + `"`)
		fields = append(fields, reflect.StructField{Name: "Field" + strconv.Itoa(i), Type: fieldType, Tag: tag})
	}
	return reflect.StructOf(fields)
}

// lineOf returns the number of the line that sets key.
func lineOf(text, key string) int {
	n := 0
	for line := range strings.Lines(text) {
		n++
		left, _, ok := strings.Cut(line, "=")
		if ok && strings.Trim(left, " \t\"'") == key {
			return n
		}
	}
	return n
}

// describeDecodeError turns a TOML decoder error into a one-line error with its position.
func describeDecodeError(err error) error {
	if strict, ok := errors.AsType[*toml.StrictMissingError](err); ok && len(strict.Errors) > 0 {
		e := strict.Errors[0]
		row, _ := e.Position()
		key := strings.Join(e.Key(), ".")
		if nearestKey(key) == "" { // A list of all keys would bury the remedy.
			return fmt.Errorf("line %d: unknown key %q; correct or delete that line", row, key)
		}
		return fmt.Errorf("line %d: %w", row, unknownKey(key))
	}
	if e, ok := errors.AsType[*toml.DecodeError](err); ok {
		row, col := e.Position()
		msg := strings.TrimPrefix(e.Error(), "toml: ")
		if mismatch, _, ok := strings.Cut(msg, " into struct field "); ok {
			msg = mismatch + " into a single value" // The rest would spell out the whole documentType.
		}
		if key := strings.Join(e.Key(), "."); key != "" {
			return fmt.Errorf("line %d, column %d: %s: %s", row, col, key, msg)
		}
		return fmt.Errorf("line %d, column %d: %s", row, col, msg)
	}
	return err
}

func unknownKey(key string) error {
	if best := nearestKey(key); best != "" {
		return fmt.Errorf("unknown key %q; did you mean %q?", key, best)
	}
	return fmt.Errorf("unknown key %q; valid keys are %s", key, strings.Join(Keys(), ", "))
}

// nearestKey returns the valid key most similar to key, or "" if none is close.
func nearestKey(key string) string {
	best, bestDistance := "", 4 // allow at most three edits
	for _, k := range Keys() {
		normalized := strings.NewReplacer("-", "_", ".", "_").Replace(strings.ToLower(key))
		if d := editDistance(normalized, k); d < bestDistance && d <= len(k)/2 {
			best, bestDistance = k, d
		}
	}
	return best
}

// editDistance returns the Levenshtein distance between a and b, in bytes.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		last := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := last
			if a[i] != b[j] {
				cost++
			}
			last = row[j+1]
			row[j+1] = min(cost, row[j]+1, last+1)
		}
	}
	return row[len(b)]
}
