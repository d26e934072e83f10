package transport

import (
	"errors"
	"net"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

// dialGuest returns both ends of a guest connection.
func dialGuest(t *testing.T, from *Identity, to *Transport) (*Conn, net.Conn) {
	t.Helper()
	c, err := DialKey(t.Context(), from, to.ListenAddr().String(), to.Self(), ProtoGuest)
	must(t, err)
	s := accept(t, to.GuestListener())
	t.Cleanup(func() { _, _ = c.Close(), s.Close() })
	return c, s
}

func TestGuestsMayHaveOtherRulesAndUseNothingElse(t *testing.T) {
	t.Parallel()
	member := start(t, new(members), func(o *Options) { o.IsGuest = func(id.Node) bool { return true } })
	for _, rules := range []level.Level{level.Floor - 1, level.Latest + 1} {
		c, s := dialGuest(t, identityOnlyAt(t, rules), member)
		exchange(t, c, s)
	}

	c, err := DialKey(t.Context(), newTestIdentity(t), member.ListenAddr().String(), member.Self(), ProtoMember)
	must(t, err)
	defer c.Close()
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, ErrRefused) {
		t.Errorf("a guest's member connection: %v, want ErrRefused", err)
	}
	assertNoConnection(t, member)
}

func TestStrangersDoNotDisplaceGuests(t *testing.T) {
	t.Parallel()
	guest := newTestIdentity(t)
	stranger := newTestIdentity(t)
	member := start(t, new(members), func(o *Options) { o.IsGuest = func(n id.Node) bool { return n == guest.ID() } })
	c, s := dialGuest(t, guest, member)
	first, _ := dialGuest(t, stranger, member)
	for range maxInvitees {
		dialGuest(t, stranger, member)
	}
	wantClosed(t, first)
	exchange(t, c, s)
}

func TestOtherGuestVersionIsIncompatible(t *testing.T) {
	t.Parallel()
	member := start(t, new(members))
	_, err := DialKey(t.Context(), newTestIdentity(t), member.ListenAddr().String(), member.Self(), "lockstep-guest/2")
	if !errors.Is(err, ErrIncompatible) {
		t.Errorf("got %v, want ErrIncompatible", err)
	}
}
