// Package addrbook stores the network addresses at which nodes may be reached.
//
// Addresses are hints. They are local to each node, so changing one never needs a quorum, and a
// wrong one is harmless because every connection verifies the remote key. Each [Source] has its
// own list, so a less trusted source cannot displace the addresses from another.
package addrbook

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// MaxAddresses limits the number of addresses per node and source.
	MaxAddresses = 8
	// MaxLength limits an address in bytes. It allows for a 253-byte host name and a port.
	MaxLength = 261
)

// Source is the origin of an address. The values are part of the file format.
type Source string

const (
	// Manual addresses were set by the user.
	Manual Source = "manual"
	// Verified addresses are those at which this node has connected to the other, the latest first.
	Verified Source = "verified"
	// Announced addresses are those that a node reports for itself.
	Announced Source = "announced"
	// Mapped addresses are those that a router forwards to the local node. They are not saved.
	Mapped Source = "mapped"
	// Referred addresses come from another member or from the node's admission.
	Referred Source = "referred"
	// Discovered addresses were found on the local network. They are not saved.
	Discovered Source = "discovered"
	// Public addresses are those of the local node's web site, which shares the sync port. They are not saved.
	Public Source = "public"
	// Relayed addresses lead through the cluster's present relay; see ThroughRelay.
	Relayed Source = "relayed"
)

// sources is the order of Lookup's result.
var sources = []Source{Manual, Verified, Announced, Public, Mapped, Referred, Discovered, Relayed}

// unsaved lists the sources that are filled anew in each run.
var unsaved = []Source{Public, Mapped, Discovered}

// relayPrefix has a slash, so that an older release takes the address for an invalid host name, and dials nothing.
const relayPrefix = "relay/"

// ThroughRelay returns the address of any node that is registered with the relay at hostPort. It travels like
// every other address: in announcements, tokens and the contacts of guests.
func ThroughRelay(hostPort string) string { return relayPrefix + hostPort }

// Endpoint returns the host:port to connect to for addr.
func Endpoint(addr string) string { return strings.TrimPrefix(addr, relayPrefix) }

// IsRelayed reports whether addr is a result of ThroughRelay.
func IsRelayed(addr string) bool { return strings.HasPrefix(addr, relayPrefix) }

// Check returns an error unless addr is a host:port in printable ASCII without spaces, with a
// non-empty host and a port from 1 to 65535. It may have been passed to ThroughRelay.
func Check(addr string) error {
	if len(addr) > MaxLength {
		return fmt.Errorf("address %.40q…: longer than %d bytes", addr, MaxLength)
	}
	for _, c := range []byte(addr) {
		if c <= ' ' || c > '~' {
			return fmt.Errorf("address %q: not printable ASCII", addr)
		}
	}
	host, port, err := net.SplitHostPort(Endpoint(addr))
	if err != nil {
		return fmt.Errorf("address %q: want host:port", addr)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
		return fmt.Errorf("address %q: want host:port with a port from 1 to 65535", addr)
	}
	return nil
}

// localSuffixes end the host names that resolve only on a local network.
var localSuffixes = []string{".local", ".lan", ".home", ".home.arpa", ".internal", ".localhost"}

// IsLocalName reports whether a host name resolves only on a local network.
func IsLocalName(host string) bool {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	hasSuffix := slices.ContainsFunc(localSuffixes, func(s string) bool { return strings.HasSuffix(host, s) })
	return hasSuffix || !strings.Contains(host, ".")
}

// table is the content of a Book and, as JSON, of its file.
type table map[Source]map[id.Node][]string

// set stores the valid addresses in addrs and reports whether that changed anything.
func (t table) set(node id.Node, source Source, addrs []string) bool {
	var valid []string
	for _, a := range addrs {
		switch {
		case Check(a) != nil, slices.Contains(valid, a):
		case len(valid) < MaxAddresses:
			valid = append(valid, a)
		case IsRelayed(a): // It is listed last, but may be the only one that works.
			valid[MaxAddresses-1] = a
		}
	}
	if slices.Equal(t[source][node], valid) {
		return false
	}
	if t[source] == nil {
		t[source] = make(map[id.Node][]string)
	}
	t[source][node] = valid
	if len(valid) == 0 {
		delete(t[source], node)
	}
	return true
}

func decodeTable(data []byte) (table, error) {
	var saved table
	err := json.Unmarshal(data, &saved)
	t := table{}
	for source, nodes := range saved {
		for node, addrs := range nodes {
			t.set(node, source, addrs)
		}
	}
	return t, err
}

// Book maps nodes, including the local one, to host:port addresses. It is safe for concurrent
// use. If a method cannot save the file, it returns an error but the change still takes effect.
type Book struct {
	path   string
	saveMu sync.Mutex // serializes writes to the file

	mu      sync.Mutex // guards the fields below
	table   table
	changed chan struct{}
}

// New returns an empty Book that is not saved.
func New() *Book { return &Book{table: table{}, changed: make(chan struct{})} }

// Open returns the Book that is saved at path. A missing file counts as empty. If the file is
// unreadable, Open returns an error together with a usable Book that will replace it.
func Open(path string) (*Book, error) {
	b := New()
	b.path = path
	data, err := atomicfile.ReadSmall(path)
	if err == nil {
		b.table, err = decodeTable(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return b, fmt.Errorf("read address book %q: %w", path, err)
	}
	return b, nil
}

// Lookup returns all addresses of node without duplicates, the most reliable first, and the relayed ones last.
func (b *Book) Lookup(node id.Node) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var direct, relayed []string
	for _, source := range sources {
		for _, a := range b.table[source][node] {
			switch {
			case slices.Contains(direct, a), slices.Contains(relayed, a):
			case IsRelayed(a):
				relayed = append(relayed, a)
			default:
				direct = append(direct, a)
			}
		}
	}
	return append(direct, relayed...)
}

// Nodes returns the nodes that have an address, in any order. It may repeat them.
func (b *Book) Nodes() (nodes []id.Node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, addresses := range b.table {
		for node := range addresses {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// Best returns the first result of Lookup, or "" if there is none.
func (b *Book) Best(node id.Node) string {
	if addrs := b.Lookup(node); len(addrs) > 0 {
		return addrs[0]
	}
	return ""
}

// Get returns the addresses of node from one source.
func (b *Book) Get(node id.Node, source Source) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.table[source][node])
}

// Set replaces the addresses of node from one source. It ignores addresses that fail Check, and
// all beyond MaxAddresses, except that a relayed one takes the last place.
func (b *Book) Set(node id.Node, source Source, addrs ...string) error {
	changed := b.update(func(t table) bool { return t.set(node, source, addrs) })
	if !changed || slices.Contains(unsaved, source) {
		return nil
	}
	return b.save()
}

// Seed sets the Referred addresses of node if it has neither those nor Announced ones.
func (b *Book) Seed(node id.Node, addrs ...string) error {
	if !b.update(func(t table) bool {
		return t[Announced][node] == nil && t[Referred][node] == nil && t.set(node, Referred, addrs)
	}) {
		return nil
	}
	return b.save()
}

// Forget removes all addresses of node.
func (b *Book) Forget(node id.Node) error {
	b.update(func(t table) bool {
		for _, nodes := range t {
			delete(nodes, node)
		}
		return true
	})
	return b.save()
}

// Changed returns a channel that is closed at the next change.
func (b *Book) Changed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed
}

func (b *Book) update(edit func(table) (changed bool)) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !edit(b.table) {
		return false
	}
	close(b.changed)
	b.changed = make(chan struct{})
	return true
}

func (b *Book) save() error {
	if b.path == "" {
		return nil
	}
	b.saveMu.Lock()
	defer b.saveMu.Unlock()
	b.mu.Lock()
	saved := maps.Clone(b.table)
	for _, source := range unsaved {
		delete(saved, source)
	}
	data, err := json.MarshalIndent(saved, "", "  ")
	b.mu.Unlock()
	if err == nil {
		err = atomicfile.Write(b.path, append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("save address book: %w", err)
	}
	return nil
}
