package node

import (
	conf "github.com/lockstep-sync/lockstep/daemon/config"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/join"
)

// Settings are what a home's config.toml says, and the defaults.
type Settings = conf.Config

// LoadSettings reads a home's config.toml; the error names the line.
func LoadSettings(home string) (Settings, error) { return conf.Load(home) }

// SampleSettings is a config.toml that explains every key and sets none.
func SampleSettings() string { return conf.Sample() }

// FormatRate shows a limit as config.toml takes it.
func FormatRate(n int64) string { return conf.FormatRate(n) }

// Addresses are where a home's node listens and what the others are told to dial,
// by node.json and config.toml together.
func Addresses(dir string) (name, listen, advertise string, err error) {
	h := home.Dir(dir)
	c, err := h.LoadConfig()
	if err != nil {
		return "", "", "", err
	}
	s, err := conf.Load(dir)
	if err != nil {
		return "", "", "", err
	}
	c = c.WithSettings(s)
	return c.Name, c.Listen, c.Advertise, nil
}

// PathSet is where everything of a node is.
type PathSet struct {
	Home     string `json:"home"`
	Config   string `json:"config"`
	Node     string `json:"node"`
	Identity string `json:"identity"`
	Socket   string `json:"socket"`
	Metadata string `json:"metadata"`
	Raft     string `json:"raft"`
	Local    string `json:"local"`
	Chunks   string `json:"chunks"`
}

// Paths returns where everything of the node in a home is, whether it is there or not.
func Paths(dir string) PathSet {
	h := home.Dir(dir)
	return PathSet{
		Home: dir, Config: h.SettingsFile(), Node: h.ConfigFile(), Identity: h.IdentityDir(), Socket: control.SocketPath(dir),
		Metadata: h.MetaDir(), Raft: h.RaftDir(), Local: h.LocalDir(), Chunks: h.PacksDir(),
	}
}

// TokenIsOf reports whether a token is one of the cluster that a home's node is in.
func TokenIsOf(dir, token string) (bool, error) {
	t, err := join.ParseToken(token)
	if err != nil {
		return false, err
	}
	c, err := home.Dir(dir).LoadConfig()
	return err == nil && c.Cluster == t.Cluster, err
}

// DefaultSettings are those of a home without a config.toml.
func DefaultSettings() Settings { return conf.Default() }
