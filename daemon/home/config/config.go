// Package config reads and edits config.toml, the user-editable settings of a node.
//
// The daemon reads the file at startup, and a few settings again on request. Its values override those
// saved in node.json. Parsing is strict: an unknown key, an invalid value or an unreadable file is an
// error, so a typo can never silently disable a setting. A sample that documents every key is
// installed in each new home directory.
//
// Each setting is declared once, in settings.go. The parser, the defaults, the sample and the
// listing of the values all follow from that.
package config

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/fileops"
)

// FileName is the name of the file in a node's home directory.
const FileName = "config.toml"

// UIOff is the value of Config.UIListen that disables the web UI.
const UIOff = "off"

// UINetwork is the value of Config.UIListen that serves the web UI to the local network, over HTTPS.
const UINetwork = "network"

// maxFileSize is the size limit of config.toml in bytes.
const maxFileSize = 1 << 20

// Default returns the settings of a node without a config.toml.
func Default() Config {
	var c Config
	for _, s := range c.settings() {
		if err := s.field.set(s.defaultValue); err != nil {
			panic(fmt.Sprintf("config: the default of %s: %v", s.key, err))
		}
	}
	return c
}

// Keys returns the keys that are not hidden, in the sample's order.
func Keys() []string {
	var keys []string
	for _, s := range new(Config).settings() {
		if !s.hidden {
			keys = append(keys, s.key)
		}
	}
	return keys
}

// Sample returns a config.toml that explains every key that is not hidden, and sets none.
func Sample() string {
	var out strings.Builder
	out.WriteString(sampleHeader)
	for _, s := range new(Config).settings() {
		if s.hidden {
			continue
		}
		if s.effect != "" {
			out.WriteString(strings.ReplaceAll(s.effect, "\n", "\n# ") + "\n")
		}
		out.WriteString(s.sampleLine() + "\n")
	}
	return out.String()
}

// sampleLine returns the comment that shows the default.
func (s setting) sampleLine() string {
	value := fmt.Sprint(s.defaultValue)
	if _, isText := s.defaultValue.(string); isText {
		value = quote(value)
	}
	return fmt.Sprintf("#%s = %s", s.key, value)
}

// find returns the setting with the given key, bound to its field of c.
func (c *Config) find(key string) (setting, error) {
	for _, s := range c.settings() {
		if s.key == key {
			return s, nil
		}
	}
	return setting{}, unknownKey(key)
}

// ForShare returns the settings of the node of an accepted share, on a machine that has the settings c.
// That node takes its limits from the daemon that runs it, and leaves to that daemon all that serves or
// announces anything.
func (c Config) ForShare() Config {
	share := Config{UIListen: UIOff}
	own := c.settings()
	for i, s := range share.settings() {
		if s.forShares {
			s.field.copyFrom(own[i].field)
		}
	}
	return share
}

// Value is the value of one setting, prepared for display.
type Value struct {
	Key string
	// Text is the value for people. It is empty if the node chooses the value.
	Text      string
	IsDefault bool
	// Hidden is true for a key that `public on` manages. Lists for people leave it out.
	Hidden bool
	// AtOnce is true if a change needs no restart.
	AtOnce bool
	// JSONKey and JSON are the name and the value for programs. Durations are in seconds.
	JSONKey string
	JSON    any
}

// Values returns all settings, in the sample's order.
func (c Config) Values() []Value {
	defaults := Default()
	defaultSettings := defaults.settings()
	var all []Value
	for i, s := range c.settings() {
		value := s.field.describe(s.key)
		value.IsDefault = s.field.equals(defaultSettings[i].field)
		value.Hidden = s.hidden
		value.AtOnce = s.atOnce
		all = append(all, value)
	}
	return all
}

// Value returns one setting. It fails if there is no such key.
func (c Config) Value(key string) (Value, error) {
	for _, value := range c.Values() {
		if value.Key == key {
			return value, nil
		}
	}
	return Value{}, unknownKey(key)
}

// Path returns the path of config.toml in the given home directory.
func Path(home string) string { return filepath.Join(home, FileName) }

// Load reads config.toml from home. It returns the defaults if the file does not exist. Parse
// errors include the path and line number.
func Load(home string) (Config, error) {
	path := Path(home)
	text, err := readFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Default(), nil
	}
	if err != nil {
		return Config{}, err
	}
	c, err := Parse(text)
	if err != nil {
		return Config{}, fmt.Errorf("read config %s: %w", path, err)
	}
	return c, nil
}

func readFile(path string) ([]byte, error) {
	f, err := fileops.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read config: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if err != nil {
		return nil, fmt.Errorf("read config: %w", err)
	}
	if len(text) > maxFileSize {
		return nil, fmt.Errorf("read config %s: the file is longer than %d bytes", path, maxFileSize)
	}
	return text, nil
}

// WriteSample writes the sample config.toml to home, unless the file already exists.
func WriteSample(home string) error {
	path := Path(home)
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := atomicfile.Write(path, []byte(Sample()), 0o600); err != nil {
		return fmt.Errorf("write sample config: %w", err)
	}
	return nil
}
