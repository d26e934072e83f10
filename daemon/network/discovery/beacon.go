package discovery

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	keyDomain = "lockstep discovery key 1\x00"

	// maxSightings limits the discovered addresses per member.
	maxSightings = 4
	// sightingLifetime is how long an address is kept after its last beacon. It also limits how
	// long a member whose clock was set back is ignored.
	sightingLifetime = 3 * maxQueryInterval
	// maxVerifications limits the signature checks, and therefore the answers, per second.
	maxVerifications = 200
)

var beaconEncoding = base32.StdEncoding.WithPadding(base32.NoPadding)

// beacon says where a node listens. It is encoded in big-endian order, encrypted with AES-GCM and
// written in base32. The result must fit in a DNS name.
type beacon struct {
	Claim     claim
	Signature [ed25519.SignatureSize]byte
}

// claim is the signed part of a beacon.
type claim struct {
	Node [8]byte // prefix of the sender's ID
	Sent int64   // Unix nanoseconds; compared only with other claims of the same node
	IP   [16]byte
	Port uint16
}

// message returns the bytes to sign.
func (c claim) message() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, c) // cannot fail for a fixed-size type
	return b
}

func encodeBeacon(aead cipher.AEAD, b beacon) string {
	plain, _ := binary.Append(nil, binary.BigEndian, b) // cannot fail for a fixed-size type
	return beaconEncoding.EncodeToString(aead.Seal(nil, nil, plain, nil))
}

// decodeBeacon decrypts a beacon. It does not check the signature.
func decodeBeacon(aead cipher.AEAD, text string) (b beacon, ok bool) {
	data, err := beaconEncoding.DecodeString(text)
	if err == nil {
		data, err = aead.Open(nil, nil, data, nil)
	}
	if err == nil {
		_, err = binary.Decode(data, binary.BigEndian, &b)
	}
	return b, err == nil
}

// sighting is the latest beacon for one address of a member.
type sighting struct {
	address  netip.AddrPort
	sent     int64
	received time.Time
}

// withSighting returns a copy of list that includes s, newest first. It reports false if s is a
// duplicate, or too old to be among the newest maxSightings.
func withSighting(list []sighting, s sighting) ([]sighting, bool) {
	var newer, older []sighting
	for _, other := range list {
		switch {
		case other.sent >= s.sent && other.address == s.address:
			return nil, false
		case other.sent >= s.sent:
			newer = append(newer, other)
		case other.address != s.address:
			older = append(older, other)
		}
	}
	list = slices.Concat(newer, []sighting{s}, older)
	return list[:min(len(list), maxSightings)], len(newer) < maxSightings
}

// directory issues this node's beacons, and records those of other members in the address book.
// It is safe for concurrent use.
type directory struct {
	identity *transport.Identity
	cluster  id.Cluster
	members  func() []id.Node
	book     *addrbook.Book
	aead     cipher.AEAD
	limiter  *rate.Limiter
	meet     func(address string) // see transport.Transport.Meet

	mu        sync.Mutex // guards sightings
	sightings map[id.Node][]sighting
}

func newDirectory(o Options) (*directory, error) {
	key := sha256.Sum256(append([]byte(keyDomain), o.Cluster[:]...))
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, fmt.Errorf("create discovery cipher: %w", err)
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, fmt.Errorf("create discovery cipher: %w", err)
	}
	meet := func(string) {}
	if o.Transport != nil {
		meet = o.Transport.Meet
	}
	return &directory{
		meet: meet, identity: o.Identity, cluster: o.Cluster, members: o.Members, book: o.Book, aead: aead,
		limiter: rate.NewLimiter(maxVerifications, maxVerifications), sightings: make(map[id.Node][]sighting),
	}, nil
}

// issue returns an encoded beacon for an address of this node.
func (d *directory) issue(address netip.AddrPort, now time.Time) string {
	self := d.identity.ID()
	b := beacon{Claim: claim{Node: [8]byte(self[:]), Sent: now.UnixNano(), IP: address.Addr().As16(), Port: address.Port()}}
	copy(b.Signature[:], d.identity.Sign(transport.DomainBeacon, d.cluster, b.Claim.message()))
	return encodeBeacon(d.aead, b)
}

// accept records an encoded beacon and returns its IP address. It reports false unless the beacon
// is new and was signed by another member.
func (d *directory) accept(text string, now time.Time) (netip.Addr, bool) {
	b, ok := decodeBeacon(d.aead, text)
	if !ok {
		return netip.Addr{}, false
	}
	members := d.members()
	i := slices.IndexFunc(members, func(n id.Node) bool { return bytes.HasPrefix(n[:], b.Claim.Node[:]) })
	ip := netip.AddrFrom16(b.Claim.IP).Unmap()
	if i < 0 {
		// The sender knows the cluster's ID, and may have joined while this node was off.
		if self := d.identity.ID(); b.Claim.Node != [8]byte(self[:]) {
			d.meet(netip.AddrPortFrom(ip, b.Claim.Port).String())
		}
		return netip.Addr{}, false
	}
	node := members[i]

	d.mu.Lock()
	defer d.mu.Unlock()
	list, fresh := withSighting(d.sightings[node], sighting{netip.AddrPortFrom(ip, b.Claim.Port), b.Claim.Sent, now})
	// The rate limit comes after the cheap checks, so that junk and duplicates cannot use it up.
	if !fresh || !d.limiter.AllowN(now, 1) {
		return netip.Addr{}, false
	}
	if !transport.Verify(node, transport.DomainBeacon, d.cluster, b.Claim.message(), b.Signature[:]) {
		return netip.Addr{}, false
	}
	d.store(node, list)
	return ip, true
}

// expire forgets the addresses that have had no beacon for sightingLifetime.
func (d *directory) expire(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for node, list := range d.sightings {
		if kept := slices.DeleteFunc(list, func(s sighting) bool { return now.Sub(s.received) > sightingLifetime }); len(kept) < len(list) {
			d.store(node, kept)
		}
	}
}

// store replaces the sightings of node. The caller must hold d.mu.
func (d *directory) store(node id.Node, list []sighting) {
	if len(list) == 0 {
		delete(d.sightings, node)
	} else {
		d.sightings[node] = list
	}
	var addrs []string
	for _, s := range list {
		addrs = append(addrs, s.address.String())
	}
	_ = d.book.Set(node, addrbook.Discovered, addrs...) // only saving can fail, and these are not saved
}
