package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	enc "encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// maxHostileRSS is the memory limit, in bytes, for a daemon under attack.
const maxHostileRSS = 256 << 20

// attacker is a malicious cluster member with a valid key.
type attacker struct {
	t         *testing.T
	key       *transport.Identity
	net       *transport.Transport
	members   map[id.Node]command.NodeRecord
	session   id.Session
	folder    id.Folder
	seq       id.Sequence
	manifests map[id.Digest][]byte // manifest nodes to serve correctly
	requests  atomic.Int64
}

// Nodes and IsMember implement transport.Members.
func (e *attacker) Nodes() []id.Node        { return slices.Collect(maps.Keys(e.members)) }
func (e *attacker) IsMember(n id.Node) bool { _, ok := e.members[n]; return ok }

// newAttacker joins the cluster with a token from n and starts a malicious peer server.
func newAttacker(t *testing.T, ctx context.Context, n *harness.Node) *attacker {
	t.Helper()
	token, err := join.ParseToken(lockstep(t, ctx, n, 0, "invite").Stdout)
	must(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	e := &attacker{
		t: t, members: map[id.Node]command.NodeRecord{}, session: id.NewSession(), manifests: map[id.Digest][]byte{},
	}
	e.key, err = transport.NewIdentity()
	must(t, err)
	r, err := join.Request(ctx, e.key, token, "evil", l.Addr().String())
	must(t, err)
	book := addrbook.New()
	for _, m := range r.Nodes {
		must(t, book.Seed(m.ID, m.Address))
		e.members[m.ID] = m
	}
	f, err := n.Folder(ctx, folderName)
	must(t, err)
	e.folder, err = id.ParseFolder(f.ID)
	must(t, err)
	e.net = transport.New(transport.Options{Identity: e.key, Listener: l, Members: e, Addresses: book})
	end, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = e.net.Run(end) })
	s := &http.Server{Handler: http.HandlerFunc(e.serveHTTP)}
	wg.Go(func() { _ = s.Serve(e.net.PeerListener()) })
	t.Cleanup(func() { stop(); _ = s.Close(); wg.Wait() })
	return e
}

// serveHTTP serves forged manifests. It answers chunk requests with wrong data or a
// decompression bomb.
func (e *attacker) serveHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if r.URL.Path != "/v1/objects" || len(body) < 2 {
		fmt.Fprintf(w, `{"version":"evil","applied_index":1,"folders":[{"folder":%q,"revision":1,"applied":%d}]}`, e.folder, uint64(1)<<63)
		return
	}
	e.requests.Add(1)
	for i := range int(enc.BigEndian.Uint16(body)) {
		state, data := byte(1), []byte("something else")
		if node := e.manifests[id.Digest(body[2+33*i+1:][:32])]; node != nil {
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
func (e *attacker) client() *http.Client {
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
func (e *attacker) post(c *http.Client, path string, body []byte) (out string) {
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

func (e *attacker) envelope(lane id.Folder, s id.Sequence) []byte {
	n := e.key.ID()
	b := append(append(append([]byte(nil), n[:]...), e.session[:]...), lane[:]...)
	return enc.BigEndian.AppendUint64(b, uint64(s))
}

// propose submits a command and checks that it gets an outcome.
func (e *attacker) propose(c command.Command) {
	e.t.Helper()
	body, err := command.Encode(c)
	must(e.t, err)
	lane, seq := id.Folder{}, id.Sequence(0)
	if _, ok := c.(command.Session); !ok {
		e.seq++
		lane, seq = e.folder, e.seq
	}
	if got := e.post(e.client(), "/v1/propose", append(e.envelope(lane, seq), body.Marshal()...)); !strings.Contains(got, "outcome") {
		e.t.Errorf("%T: %q", c, got)
	}
}

// put proposes an entry in the folder's root, and returns its ID.
func (e *attacker) put(name string, x entry.Entry) entry.ID {
	e.t.Helper()
	return e.putIn(entry.Root, name, x)
}

func (e *attacker) putIn(dir entry.ID, name string, x entry.Entry) entry.ID {
	e.t.Helper()
	x.Mode = 0o644
	c := createChange(dir, name, x)
	e.propose(command.CommitCmd{Folder: e.folder, Origin: command.OriginEdit, Changes: []entry.Change{c}})
	return c.ID
}

func randomID() (b [16]byte) {
	_, _ = rand.Read(b[:])
	return b
}

func createChange(dir entry.ID, name string, x entry.Entry) entry.Change {
	return entry.Change{ID: randomID(), Version: randomID(), New: x.At(entry.Location{Parent: dir, Name: name})}
}

// moveChange moves the entry that c has put in place.
func moveChange(c entry.Change, dir entry.ID, name string) entry.Change {
	c.Base, c.Version, c.Old = c.Version, randomID(), c.New
	c.New.Location = entry.Location{Parent: dir, Name: name}
	return c
}

// deleteChanges deletes the entries that the changes have put in place.
func deleteChanges(changes []entry.Change) (all []entry.Change) {
	for _, c := range changes {
		all = append(all, entry.Change{ID: c.ID, Version: randomID(), Base: c.Version, Old: c.New})
	}
	return all
}

// mkdirAll creates every directory of a path, and returns the change for the last.
func (e *attacker) mkdirAll(ctx context.Context, path string) (last entry.Change) {
	e.t.Helper()
	var all []entry.Change
	for name := range strings.SplitSeq(path, "/") {
		last = createChange(last.ID, name, entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o755}})
		all = append(all, last)
	}
	e.commit(ctx, all...)
	return last
}

// commit proposes changes until they are applied.
func (e *attacker) commit(ctx context.Context, changes ...entry.Change) {
	e.t.Helper()
	e.proposeUntil(ctx, e.nextCommit(changes), appliedKey)
}

// forgeManifest builds a manifest in which each level repeats the one below 1,000 times. A few
// kilobytes can thus describe a file of any size.
func (e *attacker) forgeManifest(chunk id.Digest, n uint64, levels int) (root id.Digest, size int64) {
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
		e.manifests[chunk] = b
	}
	return chunk, int64(n)
}

// A malicious member cannot crash the other nodes, exhaust their memory, write outside the
// folder or stop them from syncing.
func TestHostileMember(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 2, withoutProxies)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "x", []byte("1"))
	waitSynced(t, ctx, c, a)
	pids := [2]int{a.PID(), b.PID()}

	e := newAttacker(t, ctx, a)
	e.propose(command.Session{})
	outside := filepath.Join(filepath.Dir(a.Tree), "outside")
	forged := entry.Entry{Kind: entry.File, Content: entry.Content{Size: 14, Hash: id.Sum([]byte("not what it serves"))}}
	for _, p := range []string{
		"", "..", "../outside", "/" + outside, outside, "d/../../outside", "d//f", "a\x00b", ".lockstep", ".lockstep/folder", ".LOCKSTEP/tmp/x",
		strings.Repeat("n", 256), strings.Repeat("d/", 3000) + "f",
	} {
		e.put(p, forged)
	}
	// These commands are valid, but cannot be installed or point outside the folder.
	e.put("liar", forged)
	out := e.put("out", entry.Entry{Kind: entry.Symlink, Content: entry.Content{Target: filepath.Dir(a.Tree)}})
	e.putIn(out, "outside", forged)
	e.putIn(out, "outside", entry.Entry{Kind: entry.Dir})
	e.put("huge", entry.Entry{Kind: entry.File, Content: entry.Content{Size: 1 << 60, Hash: id.Digest{1}, Manifest: id.Digest{2}}})
	e.put("one", entry.Entry{Kind: entry.File, Content: entry.Content{Size: 1 << 60, Hash: id.Digest{1}}})
	for i, zeros := range []int{256 << 10, 4 << 20} {
		for levels := 1; levels <= 5; levels++ {
			root, size := e.forgeManifest(id.Sum(make([]byte, zeros)), uint64(zeros), levels)
			e.put(fmt.Sprint("zeros-", i, levels), entry.Entry{Kind: entry.File, Content: entry.Content{Size: size, Hash: root, Manifest: root}})
		}
	}
	root, size := e.forgeManifest(id.Digest{3}, 1, 2)
	e.put("tiny-chunks", entry.Entry{Kind: entry.File, Content: entry.Content{Size: size, Hash: root, Manifest: root}})
	e.put("wrong-sum", entry.Entry{Kind: entry.File, Content: entry.Content{Size: size - 1, Hash: root, Manifest: root}})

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
	exchangeFiles(t, ctx, a, b, 10)
	floods.Wait()
	if e.requests.Load() == 0 {
		t.Error("no node requested objects from the attacker")
	}
	for i, n := range c.Nodes {
		checkSurvived(t, n, pids[i])
		if _, err := os.Lstat(filepath.Join(filepath.Dir(n.Tree), "outside")); err == nil {
			t.Errorf("%s wrote outside of the folder", n.Name)
		}
		for _, p := range []string{"liar", "huge", "one", "tiny-chunks", "wrong-sum"} {
			if st, err := os.Lstat(treePath(n, p)); err == nil {
				t.Errorf("%s installed forged file %s (%d bytes)", n.Name, p, st.Size())
			}
		}
	}
}

// exchangeFiles syncs n files in each direction between a and b.
func exchangeFiles(t *testing.T, ctx context.Context, a, b *harness.Node, n int) {
	t.Helper()
	for i := range n {
		writeFile(t, a, fmt.Sprint("a", i), []byte("of a"))
		writeFile(t, b, fmt.Sprint("b", i), []byte("of b"))
	}
	must(t, harness.Until(ctx, "files to sync in both directions", func() error {
		for i := range n {
			for from, to := range map[string]*harness.Node{"a": b, "b": a} {
				if got, err := os.ReadFile(treePath(to, fmt.Sprint(from, i))); err != nil || string(got) != "of "+from {
					return fmt.Errorf("%q, %v", got, err)
				}
			}
		}
		return nil
	}))
}

// checkSurvived checks that n's daemon is still process pid and has stayed within
// maxHostileRSS.
func checkSurvived(t *testing.T, n *harness.Node, pid int) {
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

// maxChanges creates as many copies of x as fit in one commit. Their names are zero-padded
// numbers, starting at from.
func maxChanges(dir entry.ID, length, from int, x entry.Entry) (all []entry.Change) {
	for i := range command.MaxChanges {
		all = append(all, createChange(dir, fmt.Sprintf("%0*d", length, from+i), x))
	}
	return all
}

// nextCommit encodes changes as the attacker's next proposal. It does not acknowledge earlier
// outcomes.
func (e *attacker) nextCommit(changes []entry.Change) []byte {
	e.t.Helper()
	return e.nextProposal(command.CommitCmd{Folder: e.folder, Origin: command.OriginEdit, Changes: changes})
}

// nextProposal is like nextCommit but takes any folder command.
func (e *attacker) nextProposal(c command.Command) []byte {
	e.t.Helper()
	body, err := command.Encode(c)
	must(e.t, err)
	e.seq++
	return append(e.envelope(e.folder, e.seq), body.Marshal()...)
}

// These msgpack keys identify the response to an applied proposal and to a rejected one.
const appliedKey, rejectedKey = "\xa8sequence", "\xa6reason"

// proposeUntil resends a proposal until the response contains want, since applying it may
// outlast a request.
func (e *attacker) proposeUntil(ctx context.Context, proposal []byte, want string) {
	e.t.Helper()
	cl := e.client()
	cl.Timeout = 2 * time.Minute
	defer cl.CloseIdleConnections()
	must(e.t, harness.Until(ctx, "the expected response", func() error {
		if got := e.post(cl, "/v1/propose", proposal); !strings.Contains(got, want) || want != rejectedKey && strings.Contains(got, rejectedKey) {
			return fmt.Errorf("%.300q", got)
		}
		return nil
	}))
}

// Maximum-size commits, even if they conflict on every path and are replayed, neither exhaust
// memory nor stop syncing.
func TestHostileMaxSizeCommits(t *testing.T) {
	testutil.SkipUnlessLong(t)
	file := entry.Entry{
		Kind:       entry.File,
		Content:    entry.Content{Hash: id.Sum(nil)},
		Attributes: entry.Attributes{Mode: 0o644},
	}
	link := entry.Entry{Kind: entry.Symlink, Content: entry.Content{Target: "x"}}
	deep := "f" + strings.Repeat("/"+strings.Repeat("d", 250), 14)
	for _, shape := range []struct {
		name, dir       string
		length, commits int
	}{
		{"short names", "f", 6, 1},
		{"long names", "f", 200, 1},
		{"names that collide when truncated", "f", 250, 1},
		{"long paths", deep, 6, 1},
		{"240,000 files", "f", 6, 12},
	} {
		t.Run(shape.name, func(t *testing.T) {
			ctx := testContext(t, 20*time.Minute)
			c := startCluster(t, ctx, 2, withoutProxies)
			a, b := c.Nodes[0], c.Nodes[1]
			writeFile(t, a, "x", []byte("1"))
			waitSynced(t, ctx, c, a)
			pids := [2]int{a.PID(), b.PID()}
			check := func(after string) {
				t.Helper()
				t.Log(after)
				for i, n := range c.Nodes {
					checkSurvived(t, n, pids[i])
				}
			}
			e := newAttacker(t, ctx, a)
			e.propose(command.Session{})
			dir := e.mkdirAll(ctx, shape.dir).ID
			var changes []entry.Change
			for _, x := range []entry.Entry{file, link} {
				for i := range shape.commits {
					changes = maxChanges(dir, shape.length, i*command.MaxChanges, x)
					e.commit(ctx, changes...)
				}
				check("created each " + x.Kind.String())
			}
			last := e.nextCommit(deleteChanges(changes))
			for range 30 {
				e.proposeUntil(ctx, last, appliedKey)
			}
			check("repeated")
			exchangeFiles(t, ctx, a, b, 10)
			waitIdle(t, ctx, c)
			check("synced")
			must(t, b.Kill())
			must(t, b.Start(ctx))
			pids[1] = b.PID()
			waitIdle(t, ctx, c)
			check("restarted")
		})
	}
}

// Small proposals that expand greatly inside the state machine must not exhaust memory.
func TestHostileAmplification(t *testing.T) {
	testutil.SkipUnlessLong(t)
	link := entry.Entry{Kind: entry.Symlink, Content: entry.Content{Target: "x"}}
	for name, attack := range map[string]func(context.Context, *attacker){
		"outcomes that are never acknowledged": func(ctx context.Context, e *attacker) {
			for range 30 {
				e.commit(ctx, deleteChanges(maxChanges(entry.Root, 6, 0, link))...)
			}
		},
		"directory deleted and moved repeatedly": func(ctx context.Context, e *attacker) {
			dir := e.mkdirAll(ctx, "f")
			e.commit(ctx, maxChanges(dir.ID, 6, 0, link)...)
			for i := range 100 {
				dir = moveChange(dir, entry.Root, fmt.Sprint("f", i%2))
				e.commit(ctx, dir)
				e.commit(ctx, deleteChanges([]entry.Change{dir})...)
			}
		},
		"deep paths": func(ctx context.Context, e *attacker) {
			e.mkdirAll(ctx, "f"+strings.Repeat("/a", 2000))
		},
		"short names that become long": func(ctx context.Context, e *attacker) {
			dir := e.mkdirAll(ctx, "f")
			e.commit(ctx, maxChanges(dir.ID, 6, 0, link)...)
			e.commit(ctx, moveChange(dir, e.mkdirAll(ctx, "g"+strings.Repeat("/"+strings.Repeat("d", 250), 15)).ID, "f"))
		},
		"giant names": func(ctx context.Context, e *attacker) {
			for range 10 {
				e.proposeUntil(ctx, e.nextProposal(command.TagCmd{
					Folder: e.folder, Name: strings.Repeat("\x00", command.MaxCommand-100),
				}), rejectedKey)
			}
			e.mkdirAll(ctx, "new")
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := testContext(t, 20*time.Minute)
			c := startCluster(t, ctx, 2, withoutProxies)
			a, b := c.Nodes[0], c.Nodes[1]
			writeFile(t, a, "x", []byte("1"))
			for i := range 100 {
				writeFile(t, a, fmt.Sprint("d/", i), []byte("1"))
			}
			waitSynced(t, ctx, c, a)
			pids := [2]int{a.PID(), b.PID()}
			e := newAttacker(t, ctx, a)
			e.propose(command.Session{})
			attack(ctx, e)
			exchangeFiles(t, ctx, a, b, 10)
			waitIdle(t, ctx, c)
			for i, n := range c.Nodes {
				checkSurvived(t, n, pids[i])
			}
		})
	}
}

// A non-member floods the port, stalls handshakes, sends garbage and tries guessed or stolen
// tokens. Members keep syncing, and a valid token still works.
func TestHostileNonMember(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 2, withoutProxies)
	a, b := c.Nodes[0], c.Nodes[1]
	pids := [2]int{a.PID(), b.PID()}
	token, err := join.ParseToken(lockstep(t, ctx, a, 0, "invite", "--ttl", "1ms").Stdout)
	must(t, err)
	addr := token.Addresses[0]

	// Hold open 600 connections that send nothing, a partial TLS hello or plain HTTP.
	var open []net.Conn
	defer func() {
		for _, c := range open {
			_ = c.Close()
		}
	}()
	for i := range 600 {
		s, err := net.Dial("tcp", addr)
		must(t, err)
		open = append(open, s)
		_, _ = s.Write([][]byte{nil, []byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03half"), []byte("GET / HTTP/1.1\r\n\r\n")}[i%3])
	}
	key, err := transport.NewIdentity()
	must(t, err)
	s, err := transport.DialKey(ctx, key, addr, token.Inviter, transport.ProtoMember)
	if err == nil { // A rejection may surface only on the first read.
		_, err = s.Read(make([]byte, 1))
		_ = s.Close()
	}
	if !errors.Is(err, transport.ErrRefused) {
		t.Errorf("connect as a member: %v", err)
	}
	if s, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true}); err == nil {
		if _, err := s.Read(make([]byte, 1)); err == nil {
			t.Error("the daemon answered a client without a certificate")
		}
		_ = s.Close()
	}
	var guesses sync.WaitGroup
	for range 8 {
		guesses.Go(func() {
			for range 10 {
				guess := token
				guess.Secret = join.NewSecret()
				if _, err := join.Request(ctx, key, guess, "guess", "127.0.0.1:1"); !errors.Is(err, join.ErrUnknownToken) && !errors.Is(err, join.ErrUnreachable) {
					t.Errorf("a guessed token: %v", err)
				}
			}
		})
	}
	exchangeFiles(t, ctx, a, b, 5)
	guesses.Wait()
	if _, err := join.Request(ctx, key, token, "late", "127.0.0.1:1"); !errors.Is(err, join.ErrExpiredToken) {
		t.Errorf("an expired token: %v", err)
	}
	used, err := join.ParseToken(lockstep(t, ctx, a, 0, "invite", "--role", "learner").Stdout)
	must(t, err)
	friend, err := transport.NewIdentity()
	must(t, err)
	if _, err := join.Request(ctx, friend, used, "friend", "127.0.0.1:1"); err != nil {
		t.Errorf("a good token: %v", err)
	}
	if _, err := join.Request(ctx, key, used, "thief", "127.0.0.1:1"); !errors.Is(err, join.ErrUsedToken) {
		t.Errorf("a used token: %v", err)
	}
	for i, n := range c.Nodes {
		checkSurvived(t, n, pids[i])
		if fds, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.PID())); err == nil && len(fds) > 400 {
			t.Errorf("%s has %d files open", n.Name, len(fds))
		}
	}
}
