package e2e

import (
	"bytes"
	"context"
	enc "encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
	"github.com/lockstep-sync/lockstep/meta"
)

// maxHostileRSS is the memory limit, in bytes, for a daemon under attack.
const maxHostileRSS = 256 << 20

// attacker is a malicious cluster member with a valid key.
type evil struct {
	t       *testing.T
	key     *transport.Identity
	net     *transport.Transport
	members map[id.Node]meta.NodeRecord
	session id.Session
	folder  id.Folder
	seq     id.Sequence
	serves  map[id.Digest][]byte // manifest nodes to serve correctly
	asked   atomic.Int64
}

// Address and IsMember implement transport.Members.
func (e *evil) Address(n id.Node) (string, bool) { r, ok := e.members[n]; return r.Address, ok }
func (e *evil) IsMember(n id.Node) bool          { _, ok := e.members[n]; return ok }

// newAttacker joins the cluster with a token from n and starts a malicious peer server.
func admitted(t *testing.T, ctx context.Context, n *harness.Node) *evil {
	t.Helper()
	token, err := join.ParseToken(lockstep(t, ctx, n, 0, "invite").Stdout)
	must(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	e := &evil{t: t, members: map[id.Node]meta.NodeRecord{}, session: id.NewSession(), serves: map[id.Digest][]byte{}}
	e.key, err = transport.NewIdentity()
	must(t, err)
	r, err := join.Request(ctx, e.key, token, "evil", l.Addr().String())
	must(t, err)
	for _, m := range r.Nodes {
		e.members[m.ID] = m
	}
	f, err := n.Folder(ctx, folderName)
	must(t, err)
	e.folder, err = id.ParseFolder(f.ID)
	must(t, err)
	e.net = transport.New(transport.Options{Identity: e.key, Listener: l, Members: e})
	end, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = e.net.Run(end) })
	s := &http.Server{Handler: http.HandlerFunc(e.answer)}
	wg.Go(func() { _ = s.Serve(e.net.PeerListener()) })
	t.Cleanup(func() { stop(); _ = s.Close(); wg.Wait() })
	return e
}

// serveHTTP serves forged manifests. It answers chunk requests with wrong data or a
// decompression bomb.
func (e *evil) answer(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if r.URL.Path != "/v1/objects" || len(body) < 2 {
		fmt.Fprintf(w, `{"version":"evil","applied_index":1,"folders":[{"folder":%q,"revision":1,"applied":%d}]}`, e.folder, uint64(1)<<63)
		return
	}
	e.asked.Add(1)
	for i := range int(enc.BigEndian.Uint16(body)) {
		state, data := byte(1), []byte("something else")
		if node := e.serves[id.Digest(body[2+33*i+1:][:32])]; node != nil {
			data = node
		} else if i%2 == 1 {
			state, data = 2, bomb()
		}
		head := enc.BigEndian.AppendUint16([]byte{state}, uint16(i))
		_, _ = w.Write(append(enc.BigEndian.AppendUint32(head, uint32(len(data))), data...))
	}
}

// bomb returns 1 GiB of zeros compressed with zstd.
var bomb = sync.OnceValue(func() []byte {
	var b bytes.Buffer
	z, err := zstd.NewWriter(&b)
	if err != nil {
		panic(err)
	}
	for range 256 {
		_, _ = z.Write(make([]byte, 4<<20))
	}
	_ = z.Close()
	return b.Bytes()
})

// client returns an HTTP client that addresses members by node ID.
func (e *evil) client() *http.Client {
	return &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(addr)
		n, err := id.ParseNode(host)
		if err != nil {
			return nil, err
		}
		return e.net.DialPeer(ctx, n)
	}}}
}

// post sends body to all honest members and returns their concatenated responses.
func (e *evil) post(c *http.Client, path string, body []byte) (out string) {
	for n := range e.members {
		if n == e.key.ID() {
			continue
		}
		r, err := c.Post("http://"+n.String()+path, "", bytes.NewReader(body))
		if err != nil {
			continue
		}
		b, _ := io.ReadAll(r.Body)
		_ = r.Body.Close()
		out += string(b)
	}
	return out
}

func (e *evil) envelope(lane id.Folder, s id.Sequence) []byte {
	n := e.key.ID()
	b := append(append(append([]byte(nil), n[:]...), e.session[:]...), lane[:]...)
	return enc.BigEndian.AppendUint64(b, uint64(s))
}

// propose submits a command and checks that it gets an outcome.
func (e *evil) propose(c meta.Command) {
	e.t.Helper()
	body, err := meta.EncodeCommand(c)
	must(e.t, err)
	lane, seq := id.Folder{}, id.Sequence(0)
	if _, ok := c.(meta.Session); !ok {
		e.seq++
		lane, seq = e.folder, e.seq
	}
	if got := e.post(e.client(), "/v1/propose", append(e.envelope(lane, seq), body.Marshal()...)); !strings.Contains(got, "outcome") {
		e.t.Errorf("%T: %q", c, got)
	}
}

func (e *evil) put(path string, x meta.Entry) {
	e.t.Helper()
	x.Mode = 0o644
	e.propose(meta.CommitCmd{Folder: e.folder, Origin: meta.OriginEdit, Changes: []meta.Change{
		{Op: meta.OpPut, Path: id.Path(path), Entry: x, Mask: meta.FieldsAll},
	}})
}

// forgeManifest builds a manifest in which each level repeats the one below 1,000 times. A few
// kilobytes can thus describe a file of any size.
func (e *evil) tree(chunk id.Digest, n uint64, levels int) (root id.Digest, size int64) {
	for level := range levels {
		b := []byte{1, byte(level)}
		for range 1000 {
			b = append(b, chunk[:]...)
			if level == 0 {
				b = enc.LittleEndian.AppendUint32(b, uint32(n))
			} else {
				b = enc.LittleEndian.AppendUint64(b, n)
			}
		}
		chunk, n = chunks.Sum(chunks.Node, b), 1000*n
		e.serves[chunk] = b
	}
	return chunk, int64(n)
}

// A malicious member cannot crash the other nodes, exhaust their memory, write outside the
// folder or stop them from syncing.
func TestHostileMember(t *testing.T) {
	t.Parallel()
	ctx := within(t, 4*time.Minute)
	c := shared(t, ctx, 2, direct)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "x", []byte("1"))
	everywhere(t, ctx, c, a)
	pids := [2]int{a.PID(), b.PID()}

	e := admitted(t, ctx, a)
	e.propose(meta.Session{})
	outside := filepath.Join(filepath.Dir(a.Tree), "outside")
	liar := meta.Entry{Kind: meta.File, Size: 14, Content: id.Sum([]byte("not what it serves"))}
	for _, p := range []string{
		"", "..", "../outside", "/" + outside, outside, "d/../../outside", "d//f", "a\x00b", ".lockstep/folder", ".LOCKSTEP/tmp/x",
		strings.Repeat("n", 256), strings.Repeat("d/", 3000) + "f",
	} {
		e.put(p, liar)
	}
	// These commands are valid, but cannot be installed or point outside the folder.
	e.put("liar", liar)
	e.put("out", meta.Entry{Kind: meta.Symlink, Target: filepath.Dir(a.Tree)})
	e.put("out/outside", liar)
	e.put("huge", meta.Entry{Kind: meta.File, Size: 1 << 60, Content: id.Digest{1}, Manifest: id.Digest{2}})
	e.put("one", meta.Entry{Kind: meta.File, Size: 1 << 60, Content: id.Digest{1}})
	for i, zeros := range []int{256 << 10, 4 << 20} {
		for levels := 1; levels <= 5; levels++ {
			root, size := e.tree(id.Sum(make([]byte, zeros)), uint64(zeros), levels)
			e.put(fmt.Sprint("zeros-", i, levels), meta.Entry{Kind: meta.File, Size: size, Content: root, Manifest: root})
		}
	}
	root, size := e.tree(id.Digest{3}, 1, 2)
	e.put("tiny-chunks", meta.Entry{Kind: meta.File, Size: size, Content: root, Manifest: root})
	e.put("wrong-sum", meta.Entry{Kind: meta.File, Size: size - 1, Content: root, Manifest: root})

	// Flood the nodes with oversized and malformed requests while they sync.
	var floods sync.WaitGroup
	big := append(e.envelope(e.folder, e.seq+1), make([]byte, 16<<20)...)
	beat := []byte(`{"folders":[{}` + strings.Repeat(",{}", 340_000) + `]}`)
	for i := range 24 {
		floods.Go(func() {
			cl := e.client()
			e.post(cl, "/v1/propose", big[:len(big)>>(i%3)])
			e.post(cl, "/v1/heartbeat", beat)
			e.post(cl, "/v1/objects?folder="+e.folder.String(), big[:1<<10])
		})
	}
	cross(t, ctx, a, b, 10)
	floods.Wait()
	if e.asked.Load() == 0 {
		t.Error("no node requested objects from the attacker")
	}
	for i, n := range c.Nodes {
		unharmed(t, n, pids[i])
		if _, err := os.Lstat(filepath.Join(filepath.Dir(n.Tree), "outside")); err == nil {
			t.Errorf("%s wrote outside of the folder", n.Name)
		}
		for _, p := range []string{"liar", "huge", "one", "tiny-chunks", "wrong-sum"} {
			if st, err := os.Lstat(at(n, p)); err == nil {
				t.Errorf("%s installed forged file %s (%d bytes)", n.Name, p, st.Size())
			}
		}
	}
}

// exchangeFiles syncs n files in each direction between a and b.
func cross(t *testing.T, ctx context.Context, a, b *harness.Node, n int) {
	t.Helper()
	for i := range n {
		writeFile(t, a, fmt.Sprint("a", i), []byte("of a"))
		writeFile(t, b, fmt.Sprint("b", i), []byte("of b"))
	}
	must(t, harness.Until(ctx, "files to sync in both directions", func() error {
		for i := range n {
			for from, to := range map[string]*harness.Node{"a": b, "b": a} {
				if got, err := os.ReadFile(at(to, fmt.Sprint(from, i))); err != nil || string(got) != "of "+from {
					return fmt.Errorf("%q, %v", got, err)
				}
			}
		}
		return nil
	}))
}

// checkSurvived checks that n's daemon is still process pid and has stayed within
// maxHostileRSS.
func unharmed(t *testing.T, n *harness.Node, pid int) {
	t.Helper()
	u, err := n.Usage()
	must(t, err)
	t.Logf("%s: peak RSS %d MiB", n.Name, u.PeakRSS>>20)
	if u.PeakRSS > maxHostileRSS {
		t.Errorf("%s: peak RSS %d MiB", n.Name, u.PeakRSS>>20)
	}
	if n.PID() != pid || !n.Running() {
		t.Errorf("%s has exited", n.Name)
	}
}
