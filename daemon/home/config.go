package home

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// unnumberedFormat is the format version of the homes from before there were levels.
const unnumberedFormat = 2

// storedConfig is the form of Config on disk.
type storedConfig struct {
	Version int `json:"version"`
	Config
}

// Config is the content of node.json, which records how the node was set up.
type Config struct {
	// Level is the level at which the node works. It is stored as the format version. It is at least level.Floor.
	Level   level.Level `json:"-"`
	Cluster id.Cluster  `json:"cluster"`
	Name    string      `json:"name"`
	// Title is the name that NewConfig was given. Finalize stores it in TitleFile.
	Title string `json:"-"`
	// Listen is the address to bind. A requested port 0 is replaced by a real port at setup.
	Listen string `json:"listen"`
	// AutoPort is true if the user did not choose the port. The node then moves to another port if
	// its own is in use.
	AutoPort bool `json:"auto_port,omitempty"`
	// Advertise is the primary address that peers dial.
	Advertise string `json:"advertise"`
	// AlsoAdvertise holds the remaining addresses if the user chose several.
	AlsoAdvertise []string `json:"also_advertise,omitempty"`
	// First is true if this node created the cluster and must bootstrap it.
	First bool `json:"first,omitempty"`
	// Members is the member list received from the inviter. It is used until the replicated
	// membership arrives.
	Members []command.NodeRecord `json:"members,omitempty"`
	// Follow is true if the user did not choose Advertise, which then tracks the machine's
	// current address.
	Follow bool `json:"follow,omitempty"`
	// LeftTo is set while a node that has left its cluster is moved to this entry of the home directory.
	LeftTo string `json:"left_to,omitempty"`
}

// Advertised returns Advertise followed by AlsoAdvertise.
func (c Config) Advertised() []string { return append([]string{c.Advertise}, c.AlsoAdvertise...) }

// ErrNoNode means that the home directory has not been initialized.
var ErrNoNode = errors.New("home directory is not initialized")

// ErrOldFormat means that the home directory is from before version 0.2.0, and must be converted first.
var ErrOldFormat = errors.New("home directory is from before Lockstep 0.2.0")

// ErrNewFormat means that the home directory has a level that this program does not support.
var ErrNewFormat = errors.New("home directory needs a newer version of Lockstep")

// CheckFormat returns an error that wraps ErrOldFormat or ErrNewFormat if this program must leave h alone.
func (h Dir) CheckFormat() error {
	_, err := h.LoadConfig()
	if errors.Is(err, ErrOldFormat) || errors.Is(err, ErrNewFormat) {
		return err
	}
	return nil
}

// LoadConfig reads node.json. It returns ErrNoNode if the file does not exist.
func (h Dir) LoadConfig() (Config, error) {
	stored, err := h.loadStored()
	return stored.Config, err
}

// raiseToFloor records level.Floor in a home of a lower level, so that the releases which could not read what this
// program writes refuse the home. The caller must hold the lock.
func (h Dir) raiseToFloor() error {
	stored, err := h.loadStored()
	if err != nil || stored.Version == int(stored.Level) {
		return nil // Whoever needs the configuration reports that it cannot be read.
	}
	if err := h.SaveConfig(stored.Config); err != nil {
		return fmt.Errorf("upgrade the home directory: %w", err)
	}
	return nil
}

func (h Dir) loadStored() (c storedConfig, err error) {
	data, err := atomicfile.ReadSmall(h.ConfigFile())
	if errors.Is(err, fs.ErrNotExist) {
		return c, api.Failf("%w: %s", ErrNoNode, h).
			WithActions(action.TerminalAdvice("run `lockstep up` to create a cluster or `lockstep up --join TOKEN` to join one"))
	}
	if err != nil {
		return c, fmt.Errorf("read machine configuration: %w", err)
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	var stored storedConfig
	err = d.Decode(&stored) // An unknown key does not keep it from reading the version.
	l, supported := level.OfFormat(stored.Version, unnumberedFormat)
	switch {
	case stored.Version > unnumberedFormat && !supported:
		return c, api.Failf("%w: %s", ErrNewFormat, h).
			WithHint(AdviceTooNew)
	case err != nil:
		return c, fmt.Errorf("read machine configuration %s: %w", h.ConfigFile(), err)
	case stored.Version == 0:
		return c, fmt.Errorf("read machine configuration %s: the format version is missing", h.ConfigFile())
	case !supported:
		return c, api.Failf("%w: %s", ErrOldFormat, h).WithActions(ConvertAction)
	}
	stored.Level = l
	return stored, nil
}

// configMu serializes UpdateConfig. Other processes are kept out by the home directory's lock.
var configMu sync.Mutex

// UpdateConfig changes node.json atomically and durably. It is safe for concurrent use.
func (h Dir) UpdateConfig(change func(*Config)) error {
	configMu.Lock()
	defer configMu.Unlock()
	c, err := h.LoadConfig()
	if err != nil {
		return err
	}
	change(&c)
	return h.SaveConfig(c)
}

// SaveConfig writes node.json atomically. While the node runs, use UpdateConfig.
func (h Dir) SaveConfig(c Config) error {
	data, err := json.MarshalIndent(storedConfig{Version: int(max(c.Level, level.Floor)), Config: c}, "", "  ")
	if err != nil {
		return fmt.Errorf("encode machine configuration: %w", err)
	}
	return atomicfile.Write(h.ConfigFile(), append(data, '\n'), 0o600)
}

// Finalize writes a sample config.toml and then node.json, which marks the directory as
// initialized.
func (h Dir) Finalize(c Config) error {
	if err := config.WriteSample(string(h)); err != nil {
		return err
	}
	if err := h.SaveTitle(c.Title); err != nil {
		return err
	}
	return h.SaveConfig(c)
}

// WithSettings returns the effective configuration. Values from config.toml take precedence,
// and an advertised address that the user did not choose is detected again.
func (c Config) WithSettings(s config.Config) Config {
	if s.Listen != "" {
		c.Listen = s.Listen
		c.AutoPort = false
	}
	if s.Name != "" {
		c.Name = spelling.MachineName(s.Name)
	}
	host, port, err := net.SplitHostPort(c.Listen)
	switch {
	case s.Advertise != "":
		addrs := strings.Split(s.Advertise, ",")
		c.Advertise = addrs[0]
		c.AlsoAdvertise = addrs[1:]
		c.Follow = false
	case c.Follow && err == nil:
		c.Advertise = DetectAddress(host, port, c.Advertise)
		c.AlsoAdvertise = nil
	}
	return c
}

// ErrUsage is wrapped by errors about invalid options.
var ErrUsage = errors.New("invalid usage")

// NewConfig validates the options for a new node and fills in defaults. It briefly binds the
// listen address to choose a port. The advertised addresses are separated by commas.
func (h Dir) NewConfig(name, listen, advertise string) (Config, error) {
	var c Config
	s, err := config.Load(string(h))
	if err != nil {
		return c, err
	}
	c.Title = name
	if name, err = mergeOption("name", spelling.MachineName(name), spelling.MachineName(s.Name)); err != nil {
		return c, err
	}
	if listen, err = mergeOption("listen", listen, s.Listen); err != nil {
		return c, err
	}
	c.Follow = advertise == "" // detection resumes if the config.toml key is removed
	if advertise, err = mergeOption("advertise", advertise, s.Advertise); err != nil {
		return c, err
	}
	if name == "" {
		host, err := os.Hostname()
		if err != nil {
			host = "node"
		}
		name = id.MakeName(strings.SplitN(host, ".", 2)[0], "node")
	}
	if err := spelling.CheckPlain(name); err != nil {
		return c, fmt.Errorf("%w: %w", ErrUsage, err)
	}
	advertised, err := config.ParseAdvertise(advertise)
	if err != nil {
		return c, api.Usagef("%w: the address to advertise: %w", ErrUsage, err)
	}
	if listen == "" {
		listen = ":" + defaultPort
		c.AutoPort = true
	}
	host, port, err := net.SplitHostPort(listen)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil {
		return c, api.Usagef("%w: the address to listen on, %q: %w; use HOST:PORT, such as 0.0.0.0:7417", ErrUsage, listen, err)
	}
	if port == "0" {
		// The system may give the same port to any other program while the daemon is not running.
		c.AutoPort = true
	}
	l, bound, err := bind(listen, c.AutoPort)
	if err != nil {
		return c, api.Failf("listen on %q: %w", listen, err).WithActions(action.TerminalAdvice("choose another address with --listen"))
	}
	defer l.Close()
	c.Name = name
	c.Listen = net.JoinHostPort(host, bound)
	if len(advertised) == 0 {
		c.Advertise = DetectAddress(host, bound, "")
	} else {
		c.Advertise = advertised[0]
		c.AlsoAdvertise = advertised[1:]
	}
	return c, nil
}

// mergeOption returns the value from a flag or from config.toml. It rejects different values,
// because the file would override the flag at the next start.
func mergeOption(key, flag, file string) (string, error) {
	if flag != "" && file != "" && flag != file {
		return "", fmt.Errorf("%w: --%s is %q, but config.toml sets it to %q; change one of them", ErrUsage, key, flag, file)
	}
	if flag == "" {
		return file, nil
	}
	return flag, nil
}

// ConvertAction is what to do about ErrOldFormat.
var ConvertAction = action.Shell("lockstep up").If("to convert it and keep its history")

// AdviceTooNew says what to do about ErrNewFormat.
const AdviceTooNew = "install the version that last used it, or a later one; nothing was changed"
