//go:build unix

package node

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// canaries maps byte strings that are unlike any others to what they stand for.
type canaries map[string]string

// name returns a new name.
func (c canaries) name(what string) string {
	name := strings.ToLower(rand.Text())
	c[name] = "the name of " + what
	return name
}

// content returns new content, which compresses well. Its hash is a canary too.
func (c canaries) content(what string) string {
	word := rand.Text()
	content := strings.Repeat(word, 100)
	hash := id.Sum([]byte(content))
	c[word+word] = "the content of " + what
	c[string(hash[:])] = "the hash of " + what
	return content
}

// in returns what the canaries in data stand for. It also searches every zstd frame in data.
func (c canaries) in(t *testing.T, data []byte) (found []string) {
	t.Helper()
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()
	var expanded bytes.Buffer
	for rest := data; ; rest = rest[1:] {
		start := bytes.Index(rest, []byte("\x28\xb5\x2f\xfd"))
		if start < 0 {
			break
		}
		rest = rest[start:]
		if decoder.Reset(bytes.NewReader(rest)) == nil {
			_, _ = expanded.ReadFrom(decoder) // It fails at whatever follows the frame.
		}
	}
	for canary, what := range c {
		if bytes.Contains(data, []byte(canary)) || bytes.Contains(expanded.Bytes(), []byte(canary)) {
			found = append(found, what)
		}
	}
	slices.Sort(found)
	return found
}

// wantNone checks that data has no canary.
func (c canaries) wantNone(t *testing.T, where string, data []byte) {
	t.Helper()
	if found := c.in(t, data); len(found) > 0 {
		t.Errorf("%s has %q", where, found)
	}
}

// wantAll checks that data has every canary, which shows that a search of it means something.
func (c canaries) wantAll(t *testing.T, where string, data []byte) {
	t.Helper()
	if found := c.in(t, data); len(found) != len(c) {
		t.Errorf("of %d canaries, %s has only %q", len(c), where, found)
	}
}

// everythingIn returns the paths and contents of all files below dir.
func everythingIn(t *testing.T, dir string) (all []byte) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		all = append(all, path...)
		if err == nil && d.Type().IsRegular() {
			var data []byte
			data, err = os.ReadFile(path)
			all = append(all, data...)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// recording collects streams of bytes. It is safe for concurrent use.
type recording struct {
	mu      sync.Mutex
	streams []*bytes.Buffer
}

type recordedStream struct {
	mu   *sync.Mutex
	data *bytes.Buffer
}

func (s recordedStream) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.data.Write(b)
}

func (r *recording) newStream() io.Writer {
	r.mu.Lock()
	defer r.mu.Unlock()
	data := new(bytes.Buffer)
	r.streams = append(r.streams, data)
	return recordedStream{&r.mu, data}
}

func (r *recording) all() (all []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, data := range r.streams {
		all = append(all, data.Bytes()...)
	}
	return all
}

// listenForGuests calls serve with the decrypted connections to a new key, until the test ends.
func listenForGuests(t *testing.T, serve func(net.Listener)) protocol.Contact {
	t.Helper()
	key, keyErr := transport.NewIdentity()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(keyErr, err); err != nil {
		t.Fatal(err)
	}
	anyone := func(id.Node) bool { return true }
	tr := transport.New(transport.Options{Identity: key, Listener: listener, Members: noPeers{}, IsGuest: anyone})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = tr.Run(t.Context()) })
	running.Go(func() { serve(tr.GuestListener()) })
	return protocol.Contact{Key: key.ID(), Addresses: []string{listener.Addr().String()}}
}

// wiretap relays the guest protocol, and records it as it is inside TLS.
type wiretap struct {
	protocol.Contact
	fromGuest, fromOwner recording
}

// newWiretap returns a tap that calls the owner with the given key.
func newWiretap(t *testing.T, key *transport.Identity, owner protocol.Contact) *wiretap {
	w := new(wiretap)
	w.Contact = listenForGuests(t, func(listener net.Listener) {
		var copying sync.WaitGroup
		defer copying.Wait()
		relay := func(to, from net.Conn, r *recording) {
			defer context.AfterFunc(t.Context(), func() { _ = from.Close() })()
			_, _ = io.Copy(to, io.TeeReader(from, r.newStream()))
			_ = to.Close()
		}
		context.AfterFunc(t.Context(), func() { _ = listener.Close() })
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := transport.DialKey(t.Context(), key, owner.Addresses[0], owner.Key, transport.ProtoGuest)
			if err != nil {
				_ = near.Close()
				continue
			}
			copying.Go(func() { relay(far, near, &w.fromGuest) })
			copying.Go(func() { relay(near, far, &w.fromOwner) })
		}
	})
	return w
}

func newEntryID() entry.ID { return entry.ID(id.NewSession()) }

func newVersionID() entry.VersionID { return entry.VersionID(id.NewSession()) }

func fileValue(parent entry.ID, name, content string) protocol.Value {
	return protocol.Value{Kind: entry.File, Parent: parent, Name: name, Size: int64(len(content)), Hash: id.Sum([]byte(content))}
}

func dirValue(parent entry.ID, name string) protocol.Value {
	return protocol.Value{Kind: entry.Dir, Parent: parent, Name: name}
}

func linkValue(name, target string) protocol.Value {
	return protocol.Value{Kind: entry.Symlink, Name: name, Target: target}
}

func awaitFile(t *testing.T, root, name, content string) {
	t.Helper()
	waitUntil(t, filepath.Join(root, name)+" to arrive", func() bool {
		got, _ := os.ReadFile(filepath.Join(root, name))
		return string(got) == content
	})
}

func wantNoFile(t *testing.T, root string, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := os.Lstat(filepath.Join(root, name)); err == nil {
			t.Errorf("%s exists", filepath.Join(root, name))
		}
	}
}

func wantNotExecutable(t *testing.T, root, name string) {
	t.Helper()
	if info, err := os.Stat(filepath.Join(root, name)); err != nil || info.Mode()&0o111 != 0 {
		t.Errorf("%s is missing or executable: %v", filepath.Join(root, name), err)
	}
}
