package transport

import (
	"crypto/rand"
	"crypto/x509"
	"errors"
	"math/big"
	"net"
	"sync/atomic"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

func identityOnlyAt(t *testing.T, only level.Level) *Identity {
	t.Helper()
	i := newTestIdentity(t)
	i.levels = level.Range{Min: only, Max: only}
	var err error
	i.cert, err = i.selfSign()
	must(t, err)
	return i
}

// firstReleaseIdentity has a certificate without a rules version, as in Lockstep 0.2.0.
func firstReleaseIdentity(t *testing.T) *Identity {
	t.Helper()
	i := identityOnlyAt(t, 14)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, i.key.Public(), i.key)
	must(t, err)
	i.cert.Certificate = [][]byte{der}
	return i
}

func withIdentity(i *Identity) func(*Options) {
	return func(o *Options) { o.Identity = i }
}

func wantLevelError(t *testing.T, err error, want LevelError) {
	t.Helper()
	got, ok := errors.AsType[*LevelError](err)
	if !ok || *got != want || !errors.Is(err, ErrIncompatible) {
		t.Errorf("got %v, want %v", err, &want)
	}
}

// waitRefused waits until from knows the rules of to, and checks that it cannot reach it.
func waitRefused(t *testing.T, from, to *Transport) {
	t.Helper()
	eventually(t, "a refusal", func() bool { return errors.Is(from.Link(to.Self()).Err, ErrIncompatible) })
	link := from.Link(to.Self())
	wantLevelError(t, link.Err, LevelError{Local: from.Levels.Present(), Remote: to.Levels.Present()})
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
	for _, dialerRules := range []level.Level{level.Floor - 1, level.Latest + 1} {
		m := new(members)
		server := start(t, m)
		dialer := start(t, m, withIdentity(identityOnlyAt(t, dialerRules)), behindNAT)
		waitRefused(t, dialer, server)
		waitRefused(t, server, dialer)
		assertNoConnection(t, server)
		assertNoConnection(t, dialer)
	}
}

func TestDifferentRulesCannotJoin(t *testing.T) {
	t.Parallel()
	member := start(t, new(members))
	joiner := identityOnlyAt(t, level.Latest+1)
	_, err := DialKey(t.Context(), joiner, member.ListenAddr().String(), member.Self(), ProtoJoin)
	wantLevelError(t, err, LevelError{Local: level.Latest + 1, Remote: level.Floor})

	// A client that does not check is disconnected.
	joiner.levels.Min = level.Floor
	c, err := DialKey(t.Context(), joiner, member.ListenAddr().String(), member.Self(), ProtoJoin)
	must(t, err)
	wantClosed(t, c)
	assertNoConnection(t, member)
}

// The ends of a relayed connection check each other, whatever the relay has accepted.
func TestDifferentRulesAreRefusedThroughRelay(t *testing.T) {
	t.Parallel()
	m, a, b, relay := startRelayed(t)
	newer := identityOnlyAt(t, level.Latest+1)
	m.set(newer.ID(), "127.0.0.1:1")
	hop, err := a.openDirect(t.Context(), relay.Self(), header{purposeRelay, b.Self()}, onStream)
	must(t, err)
	_, err = clientHandshake(t.Context(), hop, newer, b.Self(), ProtoMember)
	wantLevelError(t, err, LevelError{Local: level.Latest + 1, Remote: level.Floor})
	eventually(t, "a refusal", func() bool { return errors.Is(b.Link(newer.ID()).Err, ErrIncompatible) })
}

func TestFirstReleaseHasRules14(t *testing.T) {
	t.Parallel()
	m := new(members)
	first := start(t, m, withIdentity(firstReleaseIdentity(t)))
	same := start(t, m, withIdentity(identityOnlyAt(t, 14)))
	newer := start(t, m, withIdentity(identityOnlyAt(t, 15)))
	waitRoute(t, same, first, Direct)
	waitRefused(t, newer, first)
}

func TestLevelSpreadsToMembersThatSupportIt(t *testing.T) {
	t.Parallel()
	m := new(members)
	var saved atomic.Int64
	a := start(t, m)
	b := start(t, m, behindNAT, func(o *Options) {
		o.SaveLevel = func(l level.Level, _ id.Node) error { saved.Store(int64(l)); return nil }
	})
	old := start(t, m, withIdentity(identityOnlyAt(t, level.Floor)))
	waitRoute(t, a, b, Direct)
	waitRoute(t, a, old, Direct)
	waitRoute(t, b, old, Direct)
	if a.Levels.Present() != level.Floor || saved.Load() != 0 {
		t.Fatal("connecting has raised the level")
	}
	toOld, err := a.dialMember(t.Context(), old.Self(), candidate{address: old.ListenAddr().String()}, onBulk)
	must(t, err)

	must(t, a.Levels.Raise(level.Latest))
	if _, err := toOld.Write([]byte{0}); !errors.Is(err, errLevelRaised) {
		t.Errorf("writing to an older member: %v", err)
	}
	eventually(t, "the level to spread", func() bool { return b.Levels.Present() == level.Latest })
	if got := level.Level(saved.Load()); got != level.Latest {
		t.Errorf("level %d was saved", got)
	}
	waitRefused(t, a, old)
	waitRefused(t, b, old)
	waitRoute(t, a, b, Direct)
	if len(a.Copies())+len(b.Copies()) > 0 {
		t.Error("a new certificate was taken for a copy")
	}
}

func TestLevelIsNotRaisedUnlessItIsSaved(t *testing.T) {
	t.Parallel()
	m := new(members)
	errDisk := errors.New("the disk is full")
	raised := start(t, m, withIdentity(identityOnlyAt(t, level.Latest)))
	full := start(t, m, behindNAT, func(o *Options) { o.SaveLevel = func(level.Level, id.Node) error { return errDisk } })
	eventually(t, "a failure", func() bool { return errors.Is(full.Link(raised.Self()).Err, errDisk) })
	if full.Levels.Present() != level.Floor || full.Link(raised.Self()).Route != Unreachable {
		t.Error("the node works at a level that it has not saved")
	}
}

func TestOnlyMutualMembersRaiseTheLevel(t *testing.T) {
	t.Parallel()
	m := new(members)
	node := start(t, m)
	stranger := identityOnlyAt(t, level.Latest)
	for proto, listener := range map[Proto]net.Listener{ProtoJoin: node.JoinListener(), ProtoGuest: node.GuestListener()} {
		c, err := DialKey(t.Context(), stranger, node.ListenAddr().String(), node.Self(), proto)
		must(t, err)
		s := accept(t, listener)
		exchange(t, c, s)
		_, _ = c.Close(), s.Close()
	}

	// This node has recovered on its own, which the other does not know.
	recovered := start(t, new(members), withIdentity(stranger))
	m.set(recovered.Self(), recovered.ListenAddr().String())
	eventually(t, "a refusal", func() bool { return errors.Is(node.Link(recovered.Self()).Err, ErrRefused) })
	if node.Levels.Present() != level.Floor {
		t.Errorf("the level is %d", node.Levels.Present())
	}
}
