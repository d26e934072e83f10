package e2e

import (
	"bytes"
	"crypto/rand"
	"io/fs"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/daemon/network/relay"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
)

// tappedAddress is where a relay listens behind a wiretap. Nobody else can connect to it.
const tappedAddress = "127.0.0.1:8443"

// wiretap takes a relay's port, and records all that the relay can read. Connections of nodes have a layer of TLS
// that ends at the relay, so a packet capture would show nothing even if they carried plain text. The tap removes
// that layer with the relay's key, and restores it with the node's.
type wiretap struct {
	*twoHomes
	relayKey *transport.Identity

	mu      sync.Mutex
	streams map[net.Conn][]byte // by source
}

func (w *twoHomes) tapRelay() *wiretap {
	key, err := transport.LoadIdentity(filepath.Join(w.relay.Home, home.RelayDir))
	must(w.t, err)
	tap := &wiretap{twoHomes: w, relayKey: key, streams: make(map[net.Conn][]byte)}
	listener := w.listen(w.relay.namespace, "0.0.0.0:443")
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			go tap.serve(c)
		}
	}()
	return tap
}

func (tap *wiretap) serve(raw net.Conn) {
	defer raw.Close()
	hello, outside, err := clienthello.Peek(raw, time.Minute)
	if err != nil {
		return
	}
	var inside net.Conn
	if slices.Contains(hello.Protocols, string(transport.ProtoRelay)) {
		outside, inside, err = tap.intercept(outside)
	} else {
		inside, err = tap.dial(tap.ctx, tap.relay.namespace, tappedAddress)
	}
	if err != nil {
		return
	}
	go tap.pass(inside, outside)
	tap.pass(outside, inside)
}

// intercept poses as the relay to a node, and as that node to the relay.
func (tap *wiretap) intercept(raw net.Conn) (outside, inside net.Conn, _ error) {
	caller, err := transport.AcceptKey(tap.ctx, raw, tap.relayKey, transport.ProtoRelay)
	if err != nil {
		return nil, nil, err
	}
	for _, h := range []netHost{tap.nas, tap.laptop} {
		key, err := transport.LoadIdentity(home.Dir(h.Home).IdentityDir())
		if err != nil || key.ID() != caller.Node() {
			continue
		}
		err = within(tap.relay.namespace, func() (err error) {
			inside, err = transport.DialKey(tap.ctx, key, tappedAddress, tap.relayKey.ID(), transport.ProtoRelay)
			return err
		})
		return caller, inside, err
	}
	return nil, nil, transport.ErrNotMember
}

// pass records and copies one direction.
func (tap *wiretap) pass(to, from net.Conn) {
	defer to.Close()
	buffer := make([]byte, 32<<10)
	for {
		n, readErr := from.Read(buffer)
		tap.mu.Lock()
		tap.streams[from] = append(tap.streams[from], buffer[:n]...)
		tap.mu.Unlock()
		_, writeErr := to.Write(buffer[:n])
		if readErr != nil || writeErr != nil {
			return
		}
	}
}

func (tap *wiretap) recording() (all []byte) {
	tap.mu.Lock()
	defer tap.mu.Unlock()
	for _, stream := range tap.streams {
		all = append(all, stream...)
	}
	return all
}

// everythingOn returns the names and contents of a machine's files, including its log.
func everythingOn(t *testing.T, h netHost) (all []byte) {
	must(t, filepath.WalkDir(filepath.Dir(h.Home), func(name string, entry fs.DirEntry, err error) error {
		all = append(all, name...)
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(name)
		all = append(all, content...)
		return err
	}))
	return all
}

func TestRelaySeesNoNamesOrContent(t *testing.T) {
	w := newTwoHomes(t)
	ca := w.startAuthority(usualLifetime)
	token := w.relay.serve("--listen", tappedAddress, "--advertise", w.relay.address+":443")
	tap := w.tapRelay()
	w.pair(token)
	w.relay.publish(w.nas, ca)
	friend := w.household("friend").add("friend")
	w.addGuest(friend, w.nas)

	canaries := map[string]string{"the name of a machine": w.laptop.Name, "the name of a guest": friend.Name}
	machines := []netHost{w.nas, w.laptop, friend}
	for i, author := range machines {
		// Random bytes, because compression would hide text too.
		name, content := rand.Text(), string(randomBytes(byte(i), syncSize))
		canaries["a file name from "+author.Name] = name
		canaries["content from "+author.Name] = content[1000:1032]
		writeFile(t, author.Node, name, []byte(content))
		for _, h := range machines {
			waitContent(t, w.ctx, treePath(h.Node, name), content)
		}
	}
	name, text := rand.Text()+".txt", rand.Text()
	url := w.linkTo(w.laptop, name, text)
	canaries["the name of a linked file"] = name
	canaries["the content of a linked file"] = text
	canaries["the secret of a link"] = path.Base(url)
	if page := w.waitPage(w.webClient(friend.namespace, ca.root), url); !strings.Contains(page, text) {
		t.Fatalf("the link shows %s", page)
	}

	traffic, disk := tap.recording(), everythingOn(t, w.relay.netHost)
	for what, canary := range canaries {
		if bytes.Contains(traffic, []byte(canary)) {
			t.Errorf("the relay's traffic has %s", what)
		}
		if bytes.Contains(disk, []byte(canary)) {
			t.Errorf("the relay's disk has %s", what)
		}
	}

	// The same search finds what the relay is meant to see. Its secret travels only inside its own TLS.
	access, err := relay.ParseToken(token)
	must(t, err)
	for _, visible := range []string{siteName, string(transport.ProtoGuest), string(access.Secret[:])} {
		if !bytes.Contains(traffic, []byte(visible)) {
			t.Errorf("the recording lacks %q", visible)
		}
	}
	// Each file went to two machines, and passed the tap on its way in and out.
	if least := len(machines) * 4 * syncSize; len(traffic) < least {
		t.Errorf("recorded %d bytes, want at least %d", len(traffic), least)
	}
	if !bytes.Contains(disk, []byte(w.status(w.nas).Node.ID)) {
		t.Error("the relay's settings were not found on its disk")
	}
}
