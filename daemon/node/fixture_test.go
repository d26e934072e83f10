package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// newHome initializes a node in h, a subdirectory of the temporary directory base.
func newHome(t *testing.T) (base, h string) {
	t.Helper()
	base, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	h = filepath.Join(base, "home")
	if err := Init(InitOptions{Home: h, Name: "a", Listen: testutil.PrivateLoopback()}); err != nil {
		t.Fatal(err)
	}
	return base, h
}

func testContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func mkdir(t *testing.T, parts ...string) string {
	t.Helper()
	dir := filepath.Join(parts...)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// startNode runs the node in h and returns once it is ready.
func startNode(t *testing.T, ctx context.Context, h string, beforeRun ...func(*node)) (stop func()) {
	t.Helper()
	o := RunOptions{Home: h}
	for _, f := range beforeRun {
		o.beforeRun = f
	}
	return startWith(t, ctx, o)
}

func startWith(t *testing.T, ctx context.Context, o RunOptions) (stop func()) {
	t.Helper()
	rctx, cancel := context.WithCancel(ctx)
	ready, done := make(chan struct{}), make(chan error, 1)
	o.Ready = func(string) { close(ready) }
	go func() { done <- Run(rctx, o) }()
	select {
	case <-ready:
	case err := <-done:
		t.Fatalf("run: %v", err)
	}
	return func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("run: %v", err)
		}
	}
}

// startWithFolder starts a node that syncs an empty folder named docs.
func startWithFolder(t *testing.T) (h, root string, ctx context.Context, c *api.Client, stop func()) {
	t.Helper()
	base, h := newHome(t)
	root, ctx = mkdir(t, base, "docs"), testContext(t)
	c = api.NewClient(h)
	stop = startNode(t, ctx, h)
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(root)}); err != nil {
		t.Fatal(err)
	}
	return h, root, ctx, c, stop
}

// commitEach writes each text to file in turn and waits for it to be committed.
func commitEach(t *testing.T, ctx context.Context, c *api.Client, file string, texts ...[]byte) {
	t.Helper()
	for _, text := range texts {
		if err := os.WriteFile(file, text, 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := api.OpWait.Call(ctx, c, api.WaitRequest{Timeout: time.Minute}); err != nil {
			t.Fatal(err)
		}
	}
}

func number(r uint64) api.Rev {
	return api.Rev{Kind: api.RevNumber, Number: r, Text: fmt.Sprint(r)}
}

func docs(path string) api.Target {
	return api.Target{Folder: "docs", Rel: api.RawPath(path)}
}

// voterCluster runs three complete nodes in this process. All are voters, and the first is the
// leader.
func voterCluster(b testing.TB, configure ...func(*node)) []*node {
	b.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	dir := b.TempDir()
	var nodes []*node
	var results []chan error
	b.Cleanup(func() {
		cancel()
		for _, e := range results {
			if err := <-e; err != nil {
				b.Error(err)
			}
		}
	})
	for i := range 3 {
		h := filepath.Join(dir, fmt.Sprint(i))
		var err error
		if i == 0 {
			err = Init(InitOptions{Home: h, Name: "n0", Listen: testutil.PrivateLoopback()})
		} else {
			var inv api.Invite
			if inv, err = api.OpInvite.Call(ctx, nodes[0].api(), api.InviteRequest{Role: "auto"}); err == nil {
				err = Join(ctx, JoinOptions{Home: h, Token: inv.Token, Name: fmt.Sprint("n", i), Listen: testutil.PrivateLoopback()})
			}
		}
		if err != nil {
			b.Fatal(err)
		}
		created, ready, result := make(chan *node, 1), make(chan string, 1), make(chan error, 1)
		beforeRun := func(n *node) {
			for _, f := range configure {
				f(n)
			}
			select {
			case created <- n:
			default: // The node has restarted.
			}
		}
		o := RunOptions{Home: h, beforeRun: beforeRun, Ready: func(a string) { ready <- a }}
		go func() { result <- Run(ctx, o) }()
		select {
		case <-ready:
		case err := <-result:
			b.Fatal(err)
		}
		results, nodes = append(results, result), append(nodes, <-created)
	}
	waitUntil(b, "three voters", func() bool { return len(nodes[0].quorum.Voters()) == 3 })
	return nodes
}

// waitUntil polls until ok returns true.
func waitUntil(b testing.TB, what string, ok func() bool) {
	b.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for timeout := time.After(time.Minute); !ok(); {
		select {
		case <-tick.C:
		case <-timeout:
			b.Fatalf("timed out: %s", what)
		}
	}
}

// sharedByTwo starts three voters, of which a and b sync the folder "docs". root is its root on
// a.
func sharedByTwo(t *testing.T, ctx context.Context) (a, b *node, root string) {
	t.Helper()
	nodes := voterCluster(t)
	a, b = nodes[0], nodes[1]
	var roots []string
	for _, s := range []*node{a, b} {
		root, err := filepath.EvalSymlinks(t.TempDir())
		if err == nil {
			_, err = api.OpFolderAdd.Call(ctx, s.api(), api.FolderAddRequest{Path: api.RawPath(root), Name: "docs"})
		}
		if err != nil {
			t.Fatal(err)
		}
		roots = append(roots, root)
	}
	return a, b, roots[0]
}
