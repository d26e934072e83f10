package gateway

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/usertext"
)

// certificate is a key pair that follows its files, so that renewing it needs no restart.
// It is safe for concurrent use.
type certificate struct {
	certFile, keyFile string
	log               *slog.Logger

	mu   sync.Mutex
	pair *tls.Certificate
	// loaded identifies the files that pair came from, and refused those that were last complained about.
	loaded, refused [2]fileStamp
}

// fileStamp changes when a file does. It is zero for a missing one.
type fileStamp struct{ size, modified int64 }

func stampOf(path string) fileStamp {
	info, err := os.Stat(path)
	if err != nil {
		return fileStamp{}
	}
	return fileStamp{size: info.Size(), modified: info.ModTime().UnixNano()}
}

func openCertificate(certFile, keyFile string, log *slog.Logger) (*certificate, error) {
	if certFile == "" || keyFile == "" {
		return nil, errors.New("only one of the certificate and its key is set")
	}
	c := &certificate{certFile: certFile, keyFile: keyFile, log: log}
	if err := c.load(c.stamps()); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *certificate) stamps() [2]fileStamp {
	return [2]fileStamp{stampOf(c.certFile), stampOf(c.keyFile)}
}

// LoadKeyPair is like tls.LoadX509KeyPair, but also reads files with a byte-order mark or in UTF-16.
func LoadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	chain, err := os.ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := os.ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(usertext.ToUTF8(chain), usertext.ToUTF8(key))
}

func (c *certificate) load(stamps [2]fileStamp) error {
	pair, err := LoadKeyPair(c.certFile, c.keyFile)
	if err != nil {
		return err
	}
	c.pair = &pair
	c.loaded = stamps
	return nil
}

// current returns the newest pair that was valid. In the middle of a renewal, that is the previous one.
func (c *certificate) current() *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	stamps := c.stamps()
	if stamps == c.loaded {
		return c.pair
	}
	if err := c.load(stamps); err != nil && stamps != c.refused {
		c.refused = stamps
		c.log.Warn("keeping the previous certificate for WebDAV", "error", err)
	}
	return c.pair
}

// hostName returns preferred if the certificate is valid for it, and otherwise a name for which it is.
func (c *certificate) hostName(preferred string) string {
	leaf := c.current().Leaf
	if leaf.VerifyHostname(preferred) == nil {
		return preferred
	}
	for _, name := range leaf.DNSNames {
		if !strings.HasPrefix(name, "*") {
			return name
		}
	}
	if len(leaf.IPAddresses) > 0 {
		return leaf.IPAddresses[0].String()
	}
	if name, err := os.Hostname(); err == nil {
		return name
	}
	return preferred
}
