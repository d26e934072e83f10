package transport

import (
	"crypto/rand"
	"crypto/x509"
	"errors"
	"math/big"
	"testing"

	"github.com/lockstep-sync/lockstep/meta"
)

func identityWithRules(t *testing.T, rules int) *Identity {
	t.Helper()
	i := newTestIdentity(t)
	i.rules = rules
	var err error
	i.cert, err = i.selfSign()
	must(t, err)
	return i
}

// firstReleaseIdentity has a certificate without a rules version, as in Lockstep 0.2.0.
func firstReleaseIdentity(t *testing.T) *Identity {
	t.Helper()
	i := identityWithRules(t, 14)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, i.key.Public(), i.key)
	must(t, err)
	i.cert.Certificate = [][]byte{der}
	return i
}

func withIdentity(i *Identity) func(*Options) {
	return func(o *Options) { o.Identity = i }
}

func wantRulesError(t *testing.T, err error, want RulesError) {
	t.Helper()
	got, ok := errors.AsType[*RulesError](err)
	if !ok || *got != want || !errors.Is(err, ErrIncompatible) {
		t.Errorf("got %v, want %v", err, &want)
	}
}

// waitRefused waits until from knows the rules of to, and checks that it cannot reach it.
func waitRefused(t *testing.T, from, to *Transport) {
	t.Helper()
	eventually(t, "a refusal", func() bool { return errors.Is(from.Link(to.Self()).Err, ErrIncompatible) })
	link := from.Link(to.Self())
	wantRulesError(t, link.Err, RulesError{Local: from.identity.rules, Remote: to.identity.rules})
	if link.Route != Unreachable {
		t.Errorf("the route is %v", link.Route)
	}
	for _, p := range []purpose{purposeRaft, purposePeer} {
		if c, err := from.dial(t.Context(), to.Self(), p, onStream); err == nil {
			_ = c.Close()
			t.Errorf("opened a stream with purpose %d", p)
		}
	}
}

// Both nodes learn which of them is older, even if only one can dial.
func TestDifferentRulesAreRefused(t *testing.T) {
	t.Parallel()
	for _, dialerRules := range []int{meta.RulesVersion - 1, meta.RulesVersion + 1} {
		m := new(members)
		server := start(t, m)
		dialer := start(t, m, withIdentity(identityWithRules(t, dialerRules)), behindNAT)
		waitRefused(t, dialer, server)
		waitRefused(t, server, dialer)
		assertNoConnection(t, server)
		assertNoConnection(t, dialer)
	}
}

func TestDifferentRulesCannotJoin(t *testing.T) {
	t.Parallel()
	member := start(t, new(members))
	joiner := identityWithRules(t, meta.RulesVersion+1)
	_, err := DialKey(t.Context(), joiner, member.ListenAddr().String(), member.Self(), ProtoJoin)
	wantRulesError(t, err, RulesError{Local: meta.RulesVersion + 1, Remote: meta.RulesVersion})

	// A client that does not check is disconnected.
	joiner.rules = meta.RulesVersion
	c, err := DialKey(t.Context(), joiner, member.ListenAddr().String(), member.Self(), ProtoJoin)
	must(t, err)
	wantClosed(t, c)
	assertNoConnection(t, member)
}

// The ends of a relayed connection check each other, whatever the relay has accepted.
func TestDifferentRulesAreRefusedThroughRelay(t *testing.T) {
	t.Parallel()
	m, a, b, relay := startRelayed(t)
	newer := identityWithRules(t, meta.RulesVersion+1)
	m.set(newer.ID(), "127.0.0.1:1")
	hop, err := a.openDirect(t.Context(), relay.Self(), header{purposeRelay, b.Self()}, onStream)
	must(t, err)
	_, err = clientHandshake(t.Context(), hop, newer, b.Self(), ProtoMember)
	wantRulesError(t, err, RulesError{Local: meta.RulesVersion + 1, Remote: meta.RulesVersion})
	eventually(t, "a refusal", func() bool { return errors.Is(b.Link(newer.ID()).Err, ErrIncompatible) })
}

func TestFirstReleaseHasRules14(t *testing.T) {
	t.Parallel()
	m := new(members)
	first := start(t, m, withIdentity(firstReleaseIdentity(t)))
	same := start(t, m, withIdentity(identityWithRules(t, 14)))
	newer := start(t, m, withIdentity(identityWithRules(t, 15)))
	waitRoute(t, same, first, Direct)
	waitRefused(t, newer, first)
}
