package node

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
)

func TestInitMakesAHomeOnce(t *testing.T) {
	h := filepath.Join(t.TempDir(), "home")
	if err := Init(InitOptions{Home: h, Name: "a", Listen: "127.0.0.1:0"}); err != nil {
		t.Fatal(err)
	}
	c, err := home.Dir(h).LoadConfig()
	if err != nil {
		t.Fatal(err)
	}
	if _, port, err := net.SplitHostPort(c.Listen); err != nil || port == "0" || c.Advertise != c.Listen {
		t.Errorf("listen %q, advertise %q: want the port bound, and the same for both", c.Listen, c.Advertise)
	}
	if st, err := os.Stat(h); err != nil || st.Mode().Perm() != 0o700 {
		t.Errorf("the home's mode is %v, want 0700 (%v)", st.Mode(), err)
	}
	before, err := os.ReadFile(home.Dir(h).ConfigFile())
	if err != nil {
		t.Fatal(err)
	}
	if err := Init(InitOptions{Home: h, Name: "b", Listen: "127.0.0.1:0"}); err == nil || !strings.Contains(err.Error(), "a node is in") {
		t.Errorf("a second init: %v", err)
	}
	if after, err := os.ReadFile(home.Dir(h).ConfigFile()); err != nil || string(after) != string(before) {
		t.Errorf("a refused init changed the home: %v", err)
	}
}

// A directory with other things in it is no home, and stays as open as it was.
func TestInitLeavesOtherDirectoriesAlone(t *testing.T) {
	h := t.TempDir()
	if err := os.WriteFile(filepath.Join(h, "thesis.txt"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(h, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := Init(InitOptions{Home: h, Listen: "127.0.0.1:0"}); err == nil || !strings.Contains(err.Error(), "thesis.txt") {
		t.Errorf("init in a directory of the user's: %v", err)
	}
	if st, err := os.Stat(h); err != nil || st.Mode().Perm() != 0o755 {
		t.Errorf("its mode is %v now (%v)", st.Mode(), err)
	}
}

func TestInitRefuses(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	for name, c := range map[string]struct {
		o     InitOptions
		usage bool
		says  string
	}{
		"bad name":      {InitOptions{Name: "Big Name"}, true, "name"},
		"bad advertise": {InitOptions{Advertise: "no port"}, true, "advertise"},
		"bad listen":    {InitOptions{Listen: "127.0.0.1:99999"}, true, "99999"},
		"port in use":   {InitOptions{Listen: busy.Addr().String()}, false, "listen"},
	} {
		c.o.Home = filepath.Join(t.TempDir(), "home")
		if c.o.Listen == "" {
			c.o.Listen = "127.0.0.1:0"
		}
		err := Init(c.o)
		if err == nil || errors.Is(err, ErrUsage) != c.usage || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := home.Dir(c.o.Home).LoadConfig(); !errors.Is(err, ErrNoNode) {
			t.Errorf("%s: left a node behind: %v", name, err)
		}
	}
}

// TestNodeRuns starts a whole node, adds a folder, sees a file committed, and
// ends it; a second start finds everything again.
func TestNodeRuns(t *testing.T) {
	base, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	h, root := filepath.Join(base, "home"), filepath.Join(base, "docs")
	if err := os.Mkdir(root, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := Init(InitOptions{Home: h, Name: "a", Listen: "127.0.0.1:0"}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := control.NewClient(h)
	var hash string
	for start := range 2 {
		end := startNode(t, ctx, h)
		if start == 0 {
			if _, err := c.FolderAdd(ctx, control.FolderAddRequest{Path: control.RawPath(root)}); err != nil {
				t.Fatal(err)
			}
			for name, p := range map[string]string{"itself": root, "inside": filepath.Join(root, "x"), "above": base, "the home": h, "missing": root + "2"} {
				_ = os.MkdirAll(filepath.Join(root, "x"), 0o755)
				if _, err := c.FolderAdd(ctx, control.FolderAddRequest{Path: control.RawPath(p), Name: "other"}); err == nil {
					t.Errorf("a folder at %s (%s) was added", p, name)
				}
			}
			if err := os.WriteFile(filepath.Join(root, "f"), []byte("hello"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := c.Wait(ctx, control.WaitRequest{Timeout: time.Minute}); err != nil {
			t.Fatal(err)
		}
		st, err := c.Status(ctx, control.StatusRequest{Linearizable: true})
		if err != nil {
			t.Fatal(err)
		}
		if len(st.Folders) != 1 || st.Folders[0].Files != 1 || st.Folders[0].Bytes != 5 || !st.Cluster.HasQuorum {
			t.Errorf("start %d: %+v", start, st)
		}
		if start == 1 && st.Folders[0].HistoryHash != hash {
			t.Errorf("history hash %s after the restart, %s before", st.Folders[0].HistoryHash, hash)
		}
		hash = st.Folders[0].HistoryHash
		end()
	}
	if _, err := os.Lstat(folder.MarkerPath(root)); err != nil {
		t.Errorf("marker: %v", err)
	}
}

// TestJoinAgain: a join whose answer was lost is repeated with the same home, and
// then the cluster knows the address that the node has now.
func TestJoinAgain(t *testing.T) {
	base, h := newHome(t)
	ctx := minute(t)
	defer startNode(t, ctx, h)()
	c := control.NewClient(h)
	inv, err := c.Invite(ctx, control.InviteRequest{})
	if err != nil {
		t.Fatal(err)
	}
	b := home.Dir(filepath.Join(base, "b"))
	o := JoinOptions{Home: string(b), Token: inv.Token, Name: "b", Listen: "127.0.0.1:0"}
	if err := Join(ctx, o); err != nil {
		t.Fatal(err)
	}
	first, err := b.LoadConfig()
	if err != nil {
		t.Fatal(err)
	}
	taken, err := net.Listen("tcp", first.Listen) // so that the next port is another one
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(b.ConfigFile()); err != nil { // as if the answer had been lost
		t.Fatal(err)
	}
	err = Join(ctx, o)
	taken.Close()
	if err != nil {
		t.Fatalf("again: %v", err)
	}
	second, err := b.LoadConfig()
	if err != nil {
		t.Fatal(err)
	}
	nodes, err := c.Nodes(ctx)
	if err != nil || len(nodes) != 2 || nodes[1].Name != "b" || nodes[1].Address != second.Advertise || second.Advertise == first.Advertise {
		t.Errorf("members %+v, %v; want b at %s, not at %s", nodes, err, second.Advertise, first.Advertise)
	}
	defer startNode(t, ctx, string(b))()
	if _, err := control.NewClient(string(b)).Status(ctx, control.StatusRequest{Linearizable: true}); err != nil {
		t.Errorf("the node that joined again: %v", err)
	}

	// A home whose join was refused is as it was: it can make a cluster of its own.
	other := JoinOptions{Home: filepath.Join(base, "c"), Token: inv.Token, Name: "c", Listen: "127.0.0.1:0"}
	if err := Join(ctx, other); !errors.Is(err, join.ErrUsedToken) {
		t.Fatalf("a used token: %v", err)
	}
	if err := Init(InitOptions{Home: other.Home, Listen: "127.0.0.1:0"}); err != nil {
		t.Errorf("init after a refused join: %v", err)
	}
	// One that was cut short keeps its identity, and says so.
	if err := os.Remove(home.Dir(other.Home).ConfigFile()); err != nil {
		t.Fatal(err)
	}
	if err := Init(InitOptions{Home: other.Home, Listen: "127.0.0.1:0"}); err == nil || !strings.Contains(err.Error(), "cut short") {
		t.Errorf("init after half an init: %v", err)
	}
}

func startNode(t *testing.T, ctx context.Context, h string, made ...func(*Node)) (end func()) {
	t.Helper()
	o := RunOptions{Home: h}
	for _, f := range made {
		o.made = f
	}
	return startWith(t, ctx, o)
}

func startWith(t *testing.T, ctx context.Context, o RunOptions) (end func()) {
	t.Helper()
	rctx, stop := context.WithCancel(ctx)
	ready, done := make(chan struct{}), make(chan error, 1)
	o.Ready = func(string) { close(ready) }
	go func() { done <- Run(rctx, o) }()
	select {
	case <-ready:
	case err := <-done:
		t.Fatalf("run: %v", err)
	}
	return func() {
		stop()
		if err := <-done; err != nil {
			t.Errorf("run: %v", err)
		}
	}
}

// localStore is a local store that ends with the test.
func localStore(t testing.TB) *local.DB {
	t.Helper()
	db, err := local.Open("local", local.Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

type oneDB struct{ d *kv.DB }

func (o oneDB) Acquire() (*kv.DB, func()) { return o.d, func() {} }

func apply(t *testing.T, m *meta.Machine, index uint64, env meta.Envelope, c meta.Command) {
	t.Helper()
	body, err := meta.EncodeCommand(c)
	if err != nil {
		t.Fatal(err)
	}
	entries, err := meta.LogEntries(env, body, time.Now())
	if err != nil || len(entries) != 1 {
		t.Fatalf("%d entries, %v", len(entries), err)
	}
	if err := m.Apply(index, entries[0]); err != nil {
		t.Fatal(err)
	}
}
