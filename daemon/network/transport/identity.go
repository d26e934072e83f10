package transport

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/big"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

const (
	// KeyFile is the private key's name in the identity directory: PKCS #8 in PEM,
	// mode 0600.
	KeyFile = "key.pem"
	// maxKeyFile limits how many bytes of the file are read. A valid one has 119.
	maxKeyFile = 4 << 10

	pemPrivateKey = "PRIVATE KEY"
)

var (
	// ErrIdentityExists is returned by SaveIdentity, which never overwrites a key.
	ErrIdentityExists = errors.New("an identity already exists")
	// ErrKeyExposed is returned by LoadIdentity when users other than the owner
	// may read or write the private key.
	ErrKeyExposed = errors.New("the private key is accessible to other users")
)

// Identity is a node's key pair. The public key is the node's ID. Each Identity that is loaded from
// one key is a separate run of that node.
type Identity struct {
	node   id.Node
	key    ed25519.PrivateKey
	levels level.Range // as stated in cert
	run    runID
	cert   tls.Certificate
}

// NewIdentity generates a key pair.
func NewIdentity() (*Identity, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate key: %w", err)
	}
	return newIdentity(key)
}

func newIdentity(key ed25519.PrivateKey) (*Identity, error) {
	i := &Identity{key: key, levels: level.Range{Min: level.Floor, Max: level.Max()}, run: runID(mathrand.Uint64())}
	copy(i.node[:], key.Public().(ed25519.PublicKey))
	cert, err := i.selfSign()
	if err != nil {
		return nil, fmt.Errorf("create certificate: %w", err)
	}
	i.cert = cert
	return i, nil
}

// selfSign creates a certificate for the key. It runs at every start, so only the key is stored.
// The validity period is very wide so that a wrong clock cannot lock a node out.
func (i *Identity) selfSign() (tls.Certificate, error) {
	template := &x509.Certificate{
		SerialNumber: new(big.Int).SetUint64(uint64(i.run)),
		Subject: pkix.Name{
			CommonName:         "lockstep " + i.node.Short(),
			OrganizationalUnit: levelUnits(i.levels),
		},
		NotBefore:   time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:    time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, i.key.Public(), i.key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: i.key}, nil
}

// ID returns the node's ID: its public key.
func (i *Identity) ID() id.Node { return i.node }

// Key returns the private key, for command.CommitCmd.Signed. The caller must not modify it.
func (i *Identity) Key() ed25519.PrivateKey { return i.key }

// SaveIdentity durably writes i's private key to dir, creating dir with mode 0700 if needed. It
// returns ErrIdentityExists if dir already contains a key.
func SaveIdentity(dir string, i *Identity) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create identity directory: %w", err)
	}
	path := filepath.Join(dir, KeyFile)
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("save identity %q: %w", path, ErrIdentityExists)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("save identity %q: %w", path, err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(i.key)
	if err != nil {
		return fmt.Errorf("encode private key: %w", err)
	}
	data := pem.EncodeToMemory(&pem.Block{Type: pemPrivateKey, Bytes: der})
	if err := atomicfile.Write(path, data, 0o600); err != nil {
		return fmt.Errorf("save identity %q: %w", path, err)
	}
	return nil
}

// LoadIdentity reads the private key in dir. The error matches fs.ErrNotExist if there is no
// key, and ErrKeyExposed if other users can access it.
func LoadIdentity(dir string) (*Identity, error) {
	path := filepath.Join(dir, KeyFile)
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("load identity: %w", err)
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("load identity: %w", err)
	}
	if runtime.GOOS != "windows" && st.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("load identity %q: %w (mode %04o); change its mode to 0600", path, ErrKeyExposed, st.Mode().Perm())
	}
	data, err := io.ReadAll(io.LimitReader(f, maxKeyFile))
	if err != nil {
		return nil, fmt.Errorf("load identity %q: %w", path, err)
	}
	i, err := parseIdentity(data)
	if err != nil {
		return nil, fmt.Errorf("load identity %q: %w", path, err)
	}
	return i, nil
}

func parseIdentity(data []byte) (*Identity, error) {
	block, _ := pem.Decode(data)
	if block == nil || block.Type != pemPrivateKey {
		return nil, errors.New("not a PEM-encoded private key")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	ed, ok := key.(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("key is a %T, want Ed25519", key)
	}
	return newIdentity(ed)
}
