package discovery

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// These tests send no packets. The tests in internal/test/e2e do, inside network namespaces.

var wildcard = netip.MustParseAddrPort("[::]:7417")

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func on(name string, index int, prefixes ...string) (endpoints []endpoint) {
	for _, p := range prefixes {
		endpoints = append(endpoints, endpoint{prefix: netip.MustParsePrefix(p), name: name, index: index, multicast: true})
	}
	return endpoints
}

func ips(texts ...string) (addrs []netip.Addr) {
	for _, s := range texts {
		addrs = append(addrs, netip.MustParseAddr(s))
	}
	return addrs
}

func address(i int) netip.AddrPort { return netip.MustParseAddrPort(fmt.Sprintf("10.0.0.%d:7417", i)) }

// newNode returns the directory of a new node that knows no members.
func newNode(t testing.TB, cluster id.Cluster) *directory {
	identity, err := transport.NewIdentity()
	must(t, err)
	d, err := newDirectory(Options{Cluster: cluster, Identity: identity, Book: addrbook.New(), Members: func() []id.Node { return nil }})
	must(t, err)
	return d
}

// newPair returns the two members of cluster 1.
func newPair(t testing.TB) (a, b *directory) {
	a, b = newNode(t, id.Cluster{1}), newNode(t, id.Cluster{1})
	a.members = func() []id.Node { return []id.Node{b.identity.ID()} }
	b.members = func() []id.Node { return []id.Node{a.identity.ID()} }
	return a, b
}

func checkKnows(t *testing.T, d, other *directory, want ...string) {
	t.Helper()
	if got := d.book.Lookup(other.identity.ID()); !slices.Equal(got, want) {
		t.Errorf("addresses = %q, want %q", got, want)
	}
}

// exchange returns a query from one lan and the other's response.
func exchange(t testing.TB, from, to *lan) (query, response []byte) {
	query, err := encodeQuery(from.beacon(from.endpoints[0]))
	must(t, err)
	var m dns.Msg
	must(t, m.Unpack(query))
	response, err = (&dns.Msg{Answer: to.Records(m.Question[0])}).Pack()
	must(t, err)
	return query, response
}

func TestSelectEndpoints(t *testing.T) {
	t.Parallel()
	all := slices.Concat(
		on("docker0", 1, "172.17.0.1/16"),
		on("wg0", 2, "fd00::2/64", "10.8.0.2/24"),
		on("wlan0", 3, "fe80::1/64", "2001:db8::a/64", "2001:db8::1/64", "2001:db8::2/64", "192.168.1.5/24", "169.254.0.1/16"),
	)
	for name, c := range map[string]struct{ sources, unstable, want []netip.Addr }{
		"laptop":                    {ips("192.168.1.5", "2001:db8::a"), ips("2001:db8::a"), ips("192.168.1.5", "2001:db8::1", "10.8.0.2", "fd00::2")},
		"no default route":          {nil, nil, ips("10.8.0.2", "192.168.1.5", "fd00::2", "2001:db8::a")},
		"default route on a bridge": {ips("172.17.0.1"), nil, ips("172.17.0.1", "10.8.0.2", "192.168.1.5", "fd00::2", "2001:db8::a")},
	} {
		var got []netip.Addr
		for _, e := range selectEndpoints(all, c.sources, c.unstable) {
			got = append(got, e.prefix.Addr())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestConfiguredAddresses(t *testing.T) {
	t.Parallel()
	for _, o := range []Options{
		{Listen: wildcard, Advertise: []string{"a.example:1", "[2001:db8::1]:2"}},
		{Listen: address(1), Advertise: []string{"10.0.0.1:7417"}, Follow: true},
	} {
		d := newNode(t, id.Cluster{1})
		o.Identity, o.Book, o.Log = d.identity, d.book, slog.New(slog.DiscardHandler)
		_, err := New(o)
		must(t, err)
		checkKnows(t, d, d, o.Advertise...)
	}
}

func TestMDNSOnlyWhereListening(t *testing.T) {
	t.Parallel()
	for listen, want := range map[string]int{"[::]:1": 2, "10.0.0.1:1": 1, "127.0.0.1:1": 0, "[::1]:1": 0} {
		if l := newLAN(nil, on("eth0", 1, "10.0.0.1/24", "fd00::1/64"), netip.MustParseAddrPort(listen)); len(l.endpoints) != want {
			t.Errorf("listening on %s: mDNS uses %v, want %d endpoints", listen, l.endpoints, want)
		}
	}
}

func TestQueryInformsBothSides(t *testing.T) {
	t.Parallel()
	a, b := newPair(t)
	_, response := exchange(t, newLAN(a, on("eth0", 1, "10.0.0.1/24"), wildcard), newLAN(b, on("eth0", 1, "10.9.0.2/24", "10.0.0.2/24"), wildcard))
	a.accept(decodeAnswer(response), time.Now())
	checkKnows(t, a, b, "10.0.0.2:7417")
	checkKnows(t, b, a, "10.0.0.1:7417")
}

func TestBeaconsAreUnlinkable(t *testing.T) {
	t.Parallel()
	a, now := newNode(t, id.Cluster{1}), time.Now()
	first, second := []byte(a.issue(address(1), now)), []byte(a.issue(address(1), now))
	for i := range len(first) - 10 {
		if bytes.Contains(second, first[i:i+10]) {
			t.Fatalf("two beacons have %s in common", first[i:i+10])
		}
	}
}

func TestForgedBeacons(t *testing.T) {
	t.Parallel()
	a, b := newPair(t)
	now := time.Now()
	genuine := a.issue(address(1), now)
	removed, elsewhere := newNode(t, id.Cluster{1}), newNode(t, id.Cluster{2})
	elsewhere.identity = a.identity
	// A removed member still knows the cluster ID, so it can decrypt and encrypt.
	altered, _ := decodeBeacon(removed.aead, genuine)
	altered.Claim.Port++
	altered.Claim.Sent++
	resigned := altered
	copy(resigned.Signature[:], removed.identity.Sign(transport.DomainBeacon, id.Cluster{1}, resigned.Claim.message()))
	transplanted, _ := decodeBeacon(elsewhere.aead, elsewhere.issue(address(9), now))
	for name, text := range map[string]string{
		"empty":           "",
		"truncated":       genuine[:len(genuine)-8],
		"short plaintext": beaconEncoding.EncodeToString(removed.aead.Seal(nil, nil, []byte{1}, nil)),
		"other cluster":   elsewhere.issue(address(9), now),
		"transplanted":    encodeBeacon(removed.aead, transplanted),
		"not a member":    removed.issue(address(9), now),
		"own":             b.issue(address(9), now),
		"altered":         encodeBeacon(removed.aead, altered),
		"wrong signer":    encodeBeacon(removed.aead, resigned),
	} {
		if _, ok := b.accept(text, now); ok || len(b.sightings) > 0 {
			t.Fatalf("%s: accepted", name)
		}
	}
	b.accept(genuine, now)
	checkKnows(t, b, a, "10.0.0.1:7417")
}

func TestReplayedBeacons(t *testing.T) {
	t.Parallel()
	a, b := newPair(t)
	now := time.Now()
	var captured []string
	for i := range 10 {
		captured = append(captured, a.issue(address(i), now.Add(time.Duration(i))))
		b.accept(captured[i], now)
	}
	for i := range 2 * maxVerifications {
		if _, ok := b.accept(captured[i%len(captured)], now); ok {
			t.Fatalf("accepted replay %d", i)
		}
	}
	b.accept(a.issue(address(7), now.Add(time.Second)), now)
	b.expire(now.Add(sightingLifetime))
	checkKnows(t, b, a, "10.0.0.7:7417", "10.0.0.9:7417", "10.0.0.8:7417", "10.0.0.6:7417")

	// Once these have expired, a member is heard again even if its clock was set back.
	now = now.Add(sightingLifetime + time.Second)
	b.expire(now)
	b.accept(a.issue(address(1), time.Unix(0, 0)), now)
	checkKnows(t, b, a, "10.0.0.1:7417")
}

func TestSchedule(t *testing.T) {
	t.Parallel()
	var s schedule
	now := time.Now()
	for _, step := range []struct {
		name    string
		a, b    transport.Route
		asked   bool
		seconds int
		want    []int // the seconds at which a query is sent
	}{
		{"start", transport.Unreachable, transport.Unreachable, false, 5, []int{0, 1, 3}},
		{"all direct", transport.Direct, transport.Direct, true, 600, nil},
		{"one relayed", transport.Relayed, transport.Direct, false, 240, []int{0, 1, 3, 7, 15, 30, 59, 117, 177, 237}},
		{"asked constantly", transport.Relayed, transport.Direct, true, 15, []int{2, 7, 12}},
		{"the other lost", transport.Relayed, transport.Unreachable, false, 5, []int{0, 1, 3}},
	} {
		var got []int
		for i := range step.seconds {
			if s.due(now, map[id.Node]transport.Route{{1}: step.a, {2}: step.b}, step.asked) {
				got = append(got, i)
			}
			now = now.Add(time.Second)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("%s: queries at %v, want %v", step.name, got, step.want)
		}
		if armed := s.wake() != nil; armed != (step.want != nil) {
			t.Errorf("%s: timer armed = %v", step.name, armed)
		}
	}
}

// No variation of a captured packet is accepted or answered.
func FuzzPacket(f *testing.F) {
	a, b := newPair(f)
	l := newLAN(b, on("eth0", 1, "10.0.0.2/24"), wildcard)
	query, response := exchange(f, newLAN(a, on("eth0", 1, "10.0.0.1/24"), wildcard), l)
	f.Add(query)
	f.Add(response)
	f.Fuzz(func(t *testing.T, packet []byte) {
		if _, ok := b.accept(decodeAnswer(packet), time.Now()); ok {
			t.Error("accepted an answer")
		}
		var m dns.Msg
		if m.Unpack(packet) == nil && slices.ContainsFunc(m.Question, func(q dns.Question) bool { return l.Records(q) != nil }) {
			t.Error("answered a query")
		}
	})
}

// A machine that joined while this one was off is asked for its proof, but is not believed.
func TestUnknownSenderIsMet(t *testing.T) {
	d, newcomer, foreign := newNode(t, id.Cluster{1}), newNode(t, id.Cluster{1}), newNode(t, id.Cluster{2})
	var met []string
	d.meet = func(address string) { met = append(met, address) }
	for i, sender := range []*directory{d, newcomer, foreign} {
		if _, ok := d.accept(sender.issue(address(i), time.Now()), time.Now()); ok {
			t.Errorf("beacon %d was accepted", i)
		}
	}
	if !slices.Equal(met, []string{address(1).String()}) {
		t.Errorf("met %q", met)
	}
}
