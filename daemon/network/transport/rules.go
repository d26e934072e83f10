package transport

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// rulesPrefix precedes the rules version in the organizational unit of a certificate's subject.
	rulesPrefix = "rules "
	// unstatedRules is the rules version of Lockstep 0.2.0, whose certificates do not state one.
	unstatedRules = 14
)

// RulesError reports that an authenticated node has another [meta.RulesVersion]. The two nodes would
// derive different histories from one log, so they must not connect. It matches ErrIncompatible.
type RulesError struct{ Local, Remote int }

// RemoteIsOlder reports whether the remote node is the one to upgrade.
func (e *RulesError) RemoteIsOlder() bool { return e.Remote < e.Local }

// Error implements error.
func (e *RulesError) Error() string {
	return fmt.Sprintf("the other machine has rules version %d, but this one has %d", e.Remote, e.Local)
}

// Is makes errors.Is(err, ErrIncompatible) true.
func (e *RulesError) Is(target error) bool { return target == ErrIncompatible }

// localRules returns the rules version of this program. A failpoint lets it pose as a later release.
func localRules() int {
	if failpoint.Hit("transport/newer-rules") != nil {
		return meta.RulesVersion + 1
	}
	return meta.RulesVersion
}

// rulesOf returns the rules version that a node's certificate states.
func rulesOf(cert *x509.Certificate) (int, error) {
	for _, unit := range cert.Subject.OrganizationalUnit {
		text, found := strings.CutPrefix(unit, rulesPrefix)
		if !found {
			continue
		}
		rules, err := strconv.Atoi(text)
		if err != nil {
			return 0, fmt.Errorf("%w: invalid rules version", ErrBadPeer)
		}
		return rules, nil
	}
	return unstatedRules, nil
}

// checkRules returns a *RulesError if the remote node has other rules than i. The handshake must
// be complete. Only then has the remote node proven its key, and seen the certificate of this one.
// Guests never apply the log, so their rules do not matter.
func (i *Identity) checkRules(cs tls.ConnectionState) error {
	if Proto(cs.NegotiatedProtocol) == ProtoGuest {
		return nil
	}
	remote, err := rulesOf(cs.PeerCertificates[0])
	if err != nil {
		return err
	}
	if remote != i.rules {
		return &RulesError{Local: i.rules, Remote: remote}
	}
	return nil
}
