package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/s3test"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// With both laptops off, and after a crash of its own, a server does all that needs a commit.
func TestServerWorksAlone(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	r := &backupTest{t: t, ctx: ctx, s3: s3test.New(t), Cluster: startCluster(t, ctx, 3, withoutProxies)}
	server := r.Nodes[2]
	r.run(server, "up", "--server")
	waitRoles(t, ctx, server, map[string]string{"a": "learner", "b": "learner", "c": "voter"})
	for _, n := range r.Nodes {
		must(t, n.Kill())
	}
	config := filepath.Join(server.Home, "config.toml")
	settings, err := os.ReadFile(config)
	must(t, err)
	must(t, os.WriteFile(config, fmt.Appendf(settings, "\nwebdav_listen = %q\n", freeAddress(t)), 0o600))
	must(t, server.Start(ctx))

	t.Log("links and uploads")
	writeFile(t, server, "inbox/plan", []byte("plan"))
	r.run(server, "wait")
	link := linkOwner{t, ctx, server}.link("inbox", "--upload-only")
	if got := (visitor{t}).send(link.URL, "photo", "photo"); got.status >= 300 {
		t.Fatalf("upload: status %d", got.status)
	}
	waitContent(t, ctx, treePath(server, "inbox/photo"), "photo")
	r.run(server, "share", "rm", folderName, link.Name)
	visitor{t}.get(link.URL, 410)

	t.Log("guests")
	guest := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	share := &acceptedShare{t: t, ctx: ctx, owner: server, guest: guest, dir: guest.Tree + "-shared"}
	token := strings.TrimSpace(r.run(server, "share", "add", folderName, "friend", "--write"))
	r.run(guest, "share", "accept", token, share.dir)
	share.checkSyncs()

	t.Log("remotes")
	r.add(server, "created")
	r.await(server, "")

	t.Log("the laptops catch up")
	for _, laptop := range r.Nodes[:2] {
		must(t, laptop.Start(ctx))
	}
	waitSynced(t, ctx, r.Cluster, server)
}

// The only voter can still step down or go, after which the laptop commits without it.
func TestServerGivesUpItsVote(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, tc := range []struct {
		name    string
		on      int
		command string
		want    map[string]string
	}{
		{"never", 0, "machine set b vote=never", map[string]string{"a": "voter", "b": "learner"}},
		{"rm", 0, "machine rm b", map[string]string{"a": "voter"}},
		{"leave", 1, "machine leave --yes", map[string]string{"a": "voter"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 3*time.Minute)
			c := startCluster(t, ctx, 2)
			laptop := c.Nodes[0]
			lockstep(t, ctx, laptop, 0, "machine", "set", "b", "server=true")
			waitRoles(t, ctx, laptop, map[string]string{"a": "learner", "b": "voter"})
			lockstep(t, ctx, c.Nodes[tc.on], 0, strings.Fields(tc.command)...)
			waitRoles(t, ctx, laptop, tc.want)
			writeFile(t, laptop, "x", []byte("1"))
			lockstep(t, ctx, laptop, 0, "wait")
		})
	}
}

func TestServerHandsOverForMaintenance(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	server := startCluster(t, ctx, 3).Nodes[0]
	lockstep(t, ctx, server, 0, "machine", "set", "a", "server=true")
	waitRoles(t, ctx, server, map[string]string{"a": "voter", "b": "learner", "c": "learner"})
	checkFails(t, ctx, server, 1, []string{"server=false"}, "machine", "transfer-leadership")
	lockstep(t, ctx, server, 0, "machine", "set", "a", "server=false")
	waitRoles(t, ctx, server, map[string]string{"a": "voter", "b": "voter", "c": "voter"})
	lockstep(t, ctx, server, 0, "machine", "transfer-leadership")
}
