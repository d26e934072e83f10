package relay

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/private"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Dir is the directory with a relay's key and settings. A running Server notices changes within a second.
//
// Each setting has a file of its own, so that changing one can never bring back the old value of another.
type Dir string

const (
	addressFile = "address"
	secretFile  = "secret"
	webFile     = "web"
)

// settings are what can change while a relay runs.
type settings struct {
	secret [32]byte
	web    id.Node // zero if nobody gets the web traffic
}

// Prepare creates what is missing, and records the host:port for tokens.
func (d Dir) Prepare(address string) error {
	if err := CheckAddress(address); err != nil {
		return err
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return fmt.Errorf("create the relay's directory: %w", err)
	}
	if err := private.Restrict(string(d)); err != nil {
		return fmt.Errorf("make the relay's directory private: %w", err)
	}
	identity, err := transport.NewIdentity()
	if err != nil {
		return err
	}
	err = transport.SaveIdentity(string(d), identity)
	if err != nil && !errors.Is(err, transport.ErrIdentityExists) {
		return err
	}
	_, err = d.read(secretFile)
	if errors.Is(err, fs.ErrNotExist) {
		err = d.Rotate()
	}
	if err != nil {
		return err
	}
	return d.write(addressFile, address)
}

// Relay returns what members need. The error matches fs.ErrNotExist unless Prepare has succeeded.
func (d Dir) Relay() (command.Relay, error) {
	identity, err := transport.LoadIdentity(string(d))
	if err != nil {
		return command.Relay{}, err
	}
	current, err := d.settings() // A server ignores a new secret unless it can read all settings.
	if err != nil {
		return command.Relay{}, err
	}
	address, err := d.read(addressFile)
	if err != nil {
		return command.Relay{}, err
	}
	return command.Relay{Address: address, Key: identity.ID(), Secret: current.secret}, CheckAddress(address)
}

// Rotate replaces the secret.
func (d Dir) Rotate() error {
	var secret [32]byte
	rand.Read(secret[:]) // never fails: crypto/rand aborts the process instead
	return d.write(secretFile, hex.EncodeToString(secret[:]))
}

// SetWeb names the node that gets the web traffic. Zero stands for none.
func (d Dir) SetWeb(node id.Node) error { return d.write(webFile, node.String()) }

func (d Dir) settings() (settings, error) {
	secret, err := d.readHex(secretFile)
	if err != nil {
		return settings{}, err
	}
	web, err := d.readHex(webFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return settings{}, err
	}
	return settings{secret: secret, web: web}, nil
}

// open follows no link out of the home directory. Root runs commands here, among files that the service controls.
func (d Dir) open() (*os.Root, error) {
	home, err := os.OpenRoot(filepath.Dir(string(d)))
	if err != nil {
		return nil, err
	}
	defer home.Close()
	return home.OpenRoot(filepath.Base(string(d)))
}

func (d Dir) read(name string) (string, error) {
	root, err := d.open()
	if err != nil {
		return "", fmt.Errorf("open the relay's directory: %w", err)
	}
	defer root.Close()
	data, err := atomicfile.ReadSmallIn(root, name)
	if err != nil {
		return "", fmt.Errorf("read the relay's settings: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}

func (d Dir) readHex(name string) (value [32]byte, _ error) {
	text, err := d.read(name)
	if err != nil {
		return value, err
	}
	decoded, err := hex.DecodeString(text)
	if err != nil || len(decoded) != len(value) {
		return value, fmt.Errorf("%q is damaged; delete it and restart the relay", filepath.Join(string(d), name))
	}
	return [32]byte(decoded), nil
}

func (d Dir) write(name, value string) error {
	root, err := d.open()
	if err != nil {
		return fmt.Errorf("open the relay's directory: %w", err)
	}
	defer root.Close()
	// The directory keeps others out. The file must stay readable for the relay's user when root has replaced it.
	if err := atomicfile.WriteIn(root, name, []byte(value+"\n"), 0o644); err != nil {
		return fmt.Errorf("save the relay's settings: %w", err)
	}
	return nil
}
