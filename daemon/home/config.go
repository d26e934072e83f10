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

	"github.com/lockstep-sync/lockstep/daemon/config"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// configVersion is the version of node.json.
const configVersion = 1

// config is what a home remembers of its place in the cluster: node.json.
type Config struct {
	Version int        `json:"version"`
	Cluster id.Cluster `json:"cluster"`
	Name    string     `json:"name"`
	// Listen is the address bound, with the port that the first start was given.
	Listen string `json:"listen"`
	// Advertise is what others are told to dial.
	Advertise string `json:"advertise"`
	// First: this node made the cluster, and bootstraps it at its first start.
	First bool `json:"first,omitempty"`
	// Members are those that the inviter told of: they count until the replicated
	// membership has come.
	Members []meta.NodeRecord `json:"members,omitempty"`
	// Follow: Advertise was not given by the user, so each start takes the machine's
	// address of that time.
	Follow bool `json:"follow,omitempty"`
}

// ErrNoNode is returned by Run where the home holds no node.
var ErrNoNode = errors.New("no node in this home")

func (h Dir) LoadConfig() (c Config, err error) {
	data, err := atomicfile.ReadSmall(h.ConfigFile())
	if errors.Is(err, fs.ErrNotExist) {
		return c, fmt.Errorf("%w: %s; run `lockstep init` for a new cluster or `lockstep join TOKEN`", ErrNoNode, h)
	}
	if err != nil {
		return c, fmt.Errorf("read the node's config: %w", err)
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&c); err != nil {
		return c, fmt.Errorf("read the node's config %s: %w", h.ConfigFile(), err)
	}
	if c.Version != configVersion {
		return c, fmt.Errorf("read the node's config %s: version %d is not known to this program; use the one that wrote it or a newer one", h.ConfigFile(), c.Version)
	}
	return c, nil
}

func (h Dir) SaveConfig(c Config) error {
	c.Version = configVersion
	data, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return fmt.Errorf("write the node's config: %w", err)
	}
	return atomicfile.Write(h.ConfigFile(), append(data, '\n'), 0o600)
}

// finish writes what makes the home a node's, the sample of settings before it.
func (h Dir) Finalize(c Config) error {
	if err := config.WriteSample(string(h)); err != nil {
		return err
	}
	return h.SaveConfig(c)
}

// with is the config of a start: what config.toml sets counts, and an address that
// nobody set is the machine's of now.
func (c Config) WithSettings(s config.Config) Config {
	if s.Listen != "" {
		c.Listen = s.Listen
	}
	if s.Name != "" {
		c.Name = s.Name
	}
	host, port, err := net.SplitHostPort(c.Listen)
	switch {
	case s.Advertise != "":
		c.Advertise = s.Advertise
		c.Follow = false
	case c.Follow && err == nil:
		c.Advertise = DetectAddress(host, port, c.Advertise)
	}
	return c
}

// ErrUsage is matched where what the user gave cannot be right.
var ErrUsage = errors.New("wrong usage")

// addresses checks what the user gave and binds the address once, to learn the port
// that the node keeps.
func (h Dir) NewConfig(name, listen, advertise string) (Config, error) {
	var c Config
	s, err := config.Load(string(h))
	if err != nil {
		return c, err
	}
	if name, err = agreed("name", name, s.Name); err != nil {
		return c, err
	}
	if listen, err = agreed("listen", listen, s.Listen); err != nil {
		return c, err
	}
	c.Follow = advertise == "" // what config.toml says counts as long as it says it
	if advertise, err = agreed("advertise", advertise, s.Advertise); err != nil {
		return c, err
	}
	if name == "" {
		host, err := os.Hostname()
		if err != nil {
			host = "node"
		}
		name = id.MakeName(strings.SplitN(host, ".", 2)[0], "node")
	}
	if err := id.CheckName(name); err != nil {
		return c, fmt.Errorf("%w: %w", ErrUsage, err)
	}
	if advertise != "" {
		if err := join.CheckAddress(advertise); err != nil {
			return c, fmt.Errorf("%w: --advertise: %w", ErrUsage, err)
		}
	}
	if listen == "" {
		listen = ":0"
	}
	host, port, err := net.SplitHostPort(listen)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil {
		return c, fmt.Errorf("%w: --listen %q: %w; give HOST:PORT, such as 0.0.0.0:7417", ErrUsage, listen, err)
	}
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return c, fmt.Errorf("listen on %q: %w; choose another address with --listen", listen, err)
	}
	defer l.Close()
	_, port, err = net.SplitHostPort(l.Addr().String())
	if err != nil {
		return c, fmt.Errorf("listen on %q: %w", listen, err)
	}
	c.Name, c.Listen = name, net.JoinHostPort(host, port)
	if c.Advertise = advertise; advertise == "" {
		c.Advertise = DetectAddress(host, port, "")
	}
	return c, nil
}

// agreed is what a flag or config.toml says; that they contradict each other is
// refused, for at the next start only the file would count.
func agreed(key, flag, file string) (string, error) {
	if flag != "" && file != "" && flag != file {
		return "", fmt.Errorf("%w: the %s given is %q, and config.toml says %q: change one of them", ErrUsage, key, flag, file)
	}
	if flag == "" {
		return file, nil
	}
	return flag, nil
}
