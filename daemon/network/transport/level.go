package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

// A certificate states its node's level.Range as two organizational units.
const (
	// minLevelPrefix precedes the node's present level.
	minLevelPrefix = "rules "
	maxLevelPrefix = "max-level "
	// unstatedLevel is that of release 0.2.0, whose certificates have neither unit.
	unstatedLevel level.Level = 14
)

var errLevelRaised = errors.New("the connection is from before the upgrade was finished")

// LevelError reports that an authenticated node has no level in common with this one, so that they must not
// connect. The fields are their present levels. It matches ErrIncompatible.
type LevelError struct{ Local, Remote level.Level }

// RemoteIsOlder reports whether the remote node is the one to upgrade.
func (e *LevelError) RemoteIsOlder() bool { return e.Remote < e.Local }

// Error implements error.
func (e *LevelError) Error() string {
	return fmt.Sprintf("the other machine works at level %d, but this one at level %d", e.Remote, e.Local)
}

// Is makes errors.Is(err, ErrIncompatible) true.
func (e *LevelError) Is(target error) bool { return target == ErrIncompatible }

func levelUnits(r level.Range) []string {
	return []string{fmt.Sprint(minLevelPrefix, r.Min), fmt.Sprint(maxLevelPrefix, r.Max)}
}

// levelsOf returns the range that a node's certificate states.
func levelsOf(cert *x509.Certificate) (level.Range, error) {
	lowest, err := statedLevel(cert, minLevelPrefix, unstatedLevel)
	if err != nil {
		return level.Range{}, err
	}
	highest, err := statedLevel(cert, maxLevelPrefix, lowest)
	if err != nil {
		return level.Range{}, err
	}
	return level.Range{Min: lowest, Max: highest}, nil
}

// statedLevel returns the number in the first unit with the prefix, or fallback if there is no such unit.
func statedLevel(cert *x509.Certificate, prefix string, fallback level.Level) (level.Level, error) {
	for _, unit := range cert.Subject.OrganizationalUnit {
		text, found := strings.CutPrefix(unit, prefix)
		if !found {
			continue
		}
		n, err := strconv.Atoi(text)
		if err != nil {
			return 0, fmt.Errorf("%w: invalid level", ErrBadPeer)
		}
		return level.Level(n), nil
	}
	return fallback, nil
}

// commonLevel returns the level of a connection on which i has presented its certificate, or a *LevelError. Both
// ends get the same result. The handshake must be complete, because only then has the remote node proven its key.
func (i *Identity) commonLevel(cs tls.ConnectionState) (level.Level, error) {
	// Guests and relays upgrade independently of the members, and never apply the log.
	if p := Proto(cs.NegotiatedProtocol); p == ProtoGuest || p == ProtoRelay {
		return level.Floor, nil
	}
	remote, err := levelsOf(cs.PeerCertificates[0])
	if err != nil {
		return 0, err
	}
	common, ok := i.levels.Common(remote)
	if !ok {
		return 0, &LevelError{Local: i.levels.Min, Remote: remote.Min}
	}
	return common, nil
}

// AtLevel returns the same run of the same node, with a certificate that refuses nodes which cannot work at l.
// An Identity that was created or loaded is at level.Floor.
func (i *Identity) AtLevel(l level.Level) (*Identity, error) {
	if l > i.levels.Max {
		return nil, fmt.Errorf("this version of Lockstep does not support level %d", l)
	}
	next := *i
	next.levels.Min = l
	cert, err := next.selfSign()
	if err != nil {
		return nil, fmt.Errorf("create certificate: %w", err)
	}
	next.cert = cert
	return &next, nil
}

// Levels holds the level at which a node works, and the certificate that states it.
type Levels struct {
	save  func(level.Level, id.Node) error // see Options.SaveLevel
	links *linkTable

	presented atomic.Pointer[Identity]
	raiseMu   sync.Mutex // serializes takeOn
}

func newLevels(o Options, links *linkTable) *Levels {
	v := &Levels{save: o.SaveLevel, links: links}
	if v.save == nil {
		v.save = func(level.Level, id.Node) error { return nil }
	}
	v.presented.Store(o.Identity)
	return v
}

// identity returns the node's identity at its present level.
func (v *Levels) identity() *Identity { return v.presented.Load() }

// Present returns the level at which this node works. Whatever is sent after the call reaches only members
// that have durably taken on at least that level.
func (v *Levels) Present() level.Level { return v.identity().levels.Min }

// Raise makes this node work at l, unless it is there already. It calls Options.SaveLevel, and then
// disconnects from the members. Those that support l take it on as they reconnect, and pass it on in the same way.
// The others are refused from then on.
func (v *Levels) Raise(l level.Level) error { return v.takeOn(l, v.identity().ID()) }

func (v *Levels) takeOn(l level.Level, from id.Node) error {
	v.raiseMu.Lock()
	defer v.raiseMu.Unlock()
	if l <= v.Present() {
		return nil
	}
	raised, err := v.identity().AtLevel(l)
	if err != nil {
		return err
	}
	if err := v.save(l, from); err != nil {
		return fmt.Errorf("record level %d: %w", l, err)
	}
	v.presented.Store(raised)
	v.links.closeBelow(l)
	return nil
}

// closeBelow ends the sessions of lower levels than l. One that is only just starting fails at its first write.
func (t *linkTable) closeBelow(l level.Level) {
	t.update(func() {
		for _, link := range t.links {
			if link.session != nil && link.session.conn.level < l {
				link.session.close(errLevelRaised)
			}
		}
	})
}
