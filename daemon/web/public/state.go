package public

import (
	"crypto/ecdsa"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/caddyserver/certmagic"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/selfsigned"
)

// stateFile has the keys too, so that one atomic write changes the site.
const stateFile = "site.json"

// state is what survives a restart. A mode keeps its part while it is not in use, because authorities limit
// repeated certificates, and phones remember a self-signed one.
type state struct {
	Mode       string   `json:"mode"`
	Internet   internet `json:"internet,omitzero"`
	SelfSigned *keyPair `json:"self_signed,omitempty"`
}

// internet is a site with a certificate from an authority.
type internet struct {
	Host      string    `json:"host"`
	Authority authority `json:"authority"`
	// Terms is the URL of the terms that the user has accepted.
	Terms string `json:"terms,omitempty"`
	// Issuer is the authority's name in CAA records, and Account the URL of this machine's account there.
	Issuer  string `json:"issuer,omitempty"`
	Account string `json:"account,omitempty"`
	Relayed bool   `json:"relayed,omitempty"`
	// MapPort lets the router be asked for port 443 although port mapping is off.
	MapPort bool `json:"map_port,omitempty"`

	Certificate *keyPair `json:"certificate"`
	// Renews is the time of the next attempt. It is saved so that restarts do not use up the authority's limits.
	Renews   time.Time      `json:"renews"`
	Failures int            `json:"failures,omitempty"`
	Failure  *reason.Reason `json:"failure,omitempty"`
}

// caa returns a record as in RFC 8657, or "" if there can be none.
func (i internet) caa() string {
	if i.Issuer == "" || i.Account == "" || isAddress(i.Host) {
		return ""
	}
	return fmt.Sprintf("%s. CAA 0 issue %+q", i.Host, i.Issuer+"; accounturi="+i.Account)
}

// certificate returns what visitors get, or nil if the site is off.
func (s state) certificate() *keyPair {
	switch s.Mode {
	case api.PublicInternet:
		return s.Internet.Certificate
	case api.PublicLAN:
		return s.SelfSigned
	}
	return nil
}

// loadState returns a site that is off if there is no file, or an error.
func loadState(dir string) (state, error) {
	path := filepath.Join(dir, stateFile)
	off := state{Mode: api.PublicOff}
	saved := off
	if err := home.ReadJSON(path, &saved); err != nil {
		return off, err
	}
	if saved.Mode != api.PublicOff && saved.certificate() == nil {
		return off, fmt.Errorf("read %q: it has no certificate", path)
	}
	return saved, nil
}

func (s state) save(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return home.WriteJSON(filepath.Join(dir, stateFile), s)
}

// keyPair is a certificate chain with its key. It is not modified.
type keyPair struct {
	tls.Certificate
	pem string
}

func newKeyPair(chainPEM []byte, key *ecdsa.PrivateKey) (*keyPair, error) {
	keyPEM, err := certmagic.PEMEncodePrivateKey(key)
	if err != nil {
		return nil, err
	}
	pair := new(keyPair)
	if err := pair.UnmarshalText(append(keyPEM, chainPEM...)); err != nil {
		return nil, fmt.Errorf("read the new certificate: %w", err)
	}
	return pair, nil
}

func (k *keyPair) MarshalText() ([]byte, error) { return []byte(k.pem), nil }

func (k *keyPair) UnmarshalText(text []byte) (err error) {
	k.pem = string(text)
	k.Certificate, err = tls.X509KeyPair(text, text)
	return err
}

func (k *keyPair) lifetime() time.Duration { return k.Leaf.NotAfter.Sub(k.Leaf.NotBefore) }

func fingerprint(pair *tls.Certificate) string {
	return selfsigned.Fingerprint(pair.Leaf)
}
