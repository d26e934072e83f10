// Package selfsigned makes the certificates with which browsers on the local network are served.
package selfsigned

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"strings"
	"time"
)

const (
	// Lifetime stays below the 825 days that Apple documents as its limit.
	Lifetime = 820 * 24 * time.Hour
	// margin allows for clocks that are wrong.
	margin = 24 * time.Hour
)

// New returns a new key and its certificate for addresses, together as PEM. It fails if an address is malformed.
func New(addresses []net.IP, now time.Time) ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("create a key: %w", err)
	}
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode a key: %w", err)
	}
	// It is not an authority, so a device that is told to trust it trusts nothing else.
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Lockstep"}, IPAddresses: addresses, BasicConstraintsValid: true,
		NotBefore: now.Add(-margin), NotAfter: now.Add(Lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create a certificate: %w", err)
	}
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER})
	return append(keyPEM, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...), nil
}

// IsCurrent reports whether a certificate is far enough from its end to be kept.
func IsCurrent(c *x509.Certificate, now time.Time) bool { return now.Add(margin).Before(c.NotAfter) }

// Fingerprint returns the SHA-256 hash of a certificate, as browsers show it.
func Fingerprint(c *x509.Certificate) string {
	return strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(c.Raw)), " ", ":")
}
