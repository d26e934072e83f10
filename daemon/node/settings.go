package node

import (
	"github.com/lockstep-sync/lockstep/daemon/api/wire"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
)

// Settings is the content of config.toml, with defaults filled in.
type Settings = config.Config

// LoadSettings reads config.toml from a home directory.
func LoadSettings(dir string) (Settings, error) { return config.Load(dir) }

// SampleSettings returns a config.toml that documents every key and sets none.
func SampleSettings() string { return config.Sample() }

// ParseSize parses a number of bytes in the syntax of config.toml.
func ParseSize(s string) (int64, error) { return config.ParseSize(s) }

// FormatSize formats bytes in the syntax of config.toml.
func FormatSize(n int64) string { return config.FormatSize(n) }

// Addresses returns a node's effective name and addresses, from node.json and config.toml.
func Addresses(dir string) (name, listen string, advertise []string, err error) {
	h := home.Dir(dir)
	c, err := h.LoadConfig()
	if err != nil {
		return "", "", nil, err
	}
	s, err := config.Load(dir)
	if err != nil {
		return "", "", nil, err
	}
	c = c.WithSettings(s)
	return c.Name, c.Listen, c.Advertised(), nil
}

// PathSet lists the locations of a node's files.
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
	LogFile  string `json:"log_file"`
	CrashLog string `json:"crash_log"`
}

// Paths returns the locations for a home directory. They need not exist.
func Paths(dir string) PathSet {
	h := home.Dir(dir)
	return PathSet{
		Home: dir, Config: h.SettingsFile(), Node: h.ConfigFile(), Identity: h.IdentityDir(), Socket: wire.SocketPath(dir),
		Metadata: h.MetaDir(), Raft: h.RaftDir(), Local: h.LocalDir(), Chunks: h.PacksDir(),
		LogFile: h.Path(home.LogFile), CrashLog: h.Path(home.CrashLogFile),
	}
}

// TokenIsOf reports whether token was issued by the cluster of the node in dir.
func TokenIsOf(dir, token string) (bool, error) {
	t, err := join.ParseToken(token)
	if err != nil {
		return false, err
	}
	c, err := home.Dir(dir).LoadConfig()
	return err == nil && c.Cluster == t.Cluster, err
}

// DefaultSettings returns the settings that apply without a config.toml.
func DefaultSettings() Settings { return config.Default() }
