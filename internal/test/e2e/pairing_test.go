package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func (u *user) write(t *testing.T, path, text string) {
	t.Helper()
	path = filepath.Join(u.dir, path)
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, []byte(text), 0o644))
}

// waitTexts waits until the files in dir have exactly the given contents, in sorted order.
func (u *user) waitTexts(t *testing.T, ctx context.Context, dir string, want ...string) {
	t.Helper()
	must(t, harness.Until(ctx, "the files in "+dir, func() error {
		paths, _ := filepath.Glob(filepath.Join(u.dir, dir, "*"))
		var got []string
		for _, p := range paths {
			if b, err := os.ReadFile(p); err == nil {
				got = append(got, string(b))
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("contents are %q, want %q", got, want)
		}
		return nil
	}))
}

// expect runs a command line and checks its exit code and a part of its output.
func (u *user) expect(t *testing.T, ctx context.Context, code int, line, want string) {
	t.Helper()
	if out, errs := u.run(t, ctx, code, line); !strings.Contains(out+errs, want) {
		t.Errorf("%s: output does not contain %q:\n%s%s", line, want, out, errs)
	}
}

// separateMachines is two users who have both run `lockstep up notes`.
type separateMachines struct {
	desk, laptop *user
	joinLine     string // as printed on desk
	stopLaptop   func()
}

func startSeparately(t *testing.T, ctx context.Context) (m separateMachines) {
	t.Helper()
	m.desk, m.laptop = newUser(t, "a"), newUser(t, "b")
	m.desk.write(t, "notes/both", "desk's")
	m.desk.write(t, "notes/desk", "only desk")
	m.laptop.write(t, "notes/both", "draft")
	m.laptop.write(t, "notes/laptop", "only laptop")
	m.laptop.write(t, "photos/cat", "cat")
	out, _ := m.desk.start(t, ctx, "lockstep up notes --node-name desk --listen 127.0.0.1:0")
	m.joinLine = waitLine(t, ctx, out, "lockstep up --join ")
	out, m.stopLaptop = m.laptop.start(t, ctx, "lockstep up notes --node-name laptop --listen 127.0.0.1:0")
	waitLine(t, ctx, out, "notes: in sync")
	m.laptop.write(t, "notes/both", "laptop's")
	m.laptop.run(t, ctx, 0, "lockstep folder add photos")
	m.laptop.run(t, ctx, 0, "lockstep folder set photos mode=send")
	m.laptop.run(t, ctx, 0, "lockstep wait notes")
	m.desk.run(t, ctx, 0, "lockstep wait notes")
	return m
}

// checkMerged checks the contents of notes, the laptop's other folder and its earlier history.
func (m separateMachines) checkMerged(t *testing.T, ctx context.Context, notes ...string) {
	t.Helper()
	m.desk.waitTexts(t, ctx, "notes", notes...)
	m.laptop.waitTexts(t, ctx, "notes", notes...)
	m.desk.run(t, ctx, 0, "lockstep up photos")
	m.desk.waitTexts(t, ctx, "photos", "cat")
	m.laptop.expect(t, ctx, 0, "lockstep folder set photos", "send")
	if out, _ := m.desk.run(t, ctx, 0, "lockstep machine ls"); strings.Contains(out, "laptop-2") {
		t.Errorf("the laptop joined twice:\n%s", out)
	}
	const previous = "lockstep --home .local/share/lockstep/previous-* "
	out, _ := m.laptop.start(t, ctx, previous+"up")
	waitLine(t, ctx, out, "folders not on this machine: notes, photos")
	m.laptop.expect(t, ctx, 0, previous+"history cat notes:both@1", "draft")
}

// The join command that one machine printed also works on a machine that already runs `up`.
func TestJoinAfterUp(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	m := startSeparately(t, ctx)
	ownToken, _ := m.laptop.run(t, ctx, 0, "lockstep invite")
	expired, _ := m.desk.run(t, ctx, 0, "lockstep invite --ttl 1ns")
	m.laptop.expect(t, ctx, 1, "lockstep up --join "+expired, "expired")
	m.laptop.expect(t, ctx, 1, m.joinLine+"-elsewhere", `already has a folder "notes"`)
	m.laptop.expect(t, ctx, 0, "lockstep history cat notes:both@1", "draft")
	m.laptop.run(t, ctx, 1, "test -e .local/share/lockstep/joining")

	m.laptop.expect(t, ctx, 0, m.joinLine, "/previous-")
	m.laptop.expect(t, ctx, 0, m.joinLine, "already joined")
	m.desk.expect(t, ctx, 1, "lockstep machine join "+ownToken, "another cluster, with laptop")
	m.checkMerged(t, ctx, "desk's", "laptop's", "only desk", "only laptop")
}

// Joining with a stopped node survives a crash at every step, and honors --prefer.
func TestJoinAfterUpCrashes(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	m := startSeparately(t, ctx)
	m.stopLaptop()
	line := m.joinLine + " --prefer mine"
	m.laptop.run(t, ctx, -1, "env LOCKSTEP_FAILPOINTS=join/admitted=kill "+line)
	for range 9 { // five parts leave the home directory and four arrive
		m.laptop.run(t, ctx, -1, "env LOCKSTEP_FAILPOINTS=join/moved=kill "+line)
	}
	m.laptop.run(t, ctx, 0, "mv photos unmounted")
	out, _ := m.laptop.start(t, ctx, line)
	waitLine(t, ctx, out, "notes: in sync")
	m.laptop.expect(t, ctx, 5, "lockstep status --check", "not mounted")
	m.laptop.run(t, ctx, 0, "mv unmounted photos")
	m.checkMerged(t, ctx, "laptop's", "only desk", "only laptop")
}

func newToken(t *testing.T, ctx context.Context, n *harness.Node) string {
	t.Helper()
	return strings.TrimSpace(lockstep(t, ctx, n, 0, "invite").Stdout)
}

func checkMemberNames(t *testing.T, ctx context.Context, n *harness.Node, want ...string) {
	t.Helper()
	members, err := api.OpNodes.Call(ctx, n.Client(), api.NodesRequest{})
	must(t, err)
	var got []string
	for _, m := range members {
		got = append(got, m.Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("members = %v, want %v", got, want)
	}
}

// A token works while its inviter cannot be reached, and failed attempts leave no members behind.
func TestJoinRetriesThroughAnotherMember(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	var lines []string
	for range 3 {
		lines = append(lines, "lockstep machine join --name laptop --listen 127.0.0.1:0 "+newToken(t, ctx, c.Nodes[1]))
	}
	must(t, c.Nodes[1].Stop(ctx))
	u := newUser(t, "c")
	u.run(t, ctx, -1, "env LOCKSTEP_FAILPOINTS=join/admitted=kill "+lines[0]+" --home abandoned")
	u.run(t, ctx, 1, "env LOCKSTEP_FAILPOINTS=join/admitted=error "+lines[1])
	u.run(t, ctx, 0, lines[2])
	u.run(t, ctx, 1, lines[2]+" --home thief")
	checkMemberNames(t, ctx, c.Nodes[0], "a", "b", "laptop")
}

// sleepThroughJoin returns a cluster in which b stopped, with a queued edit, before c joined and
// became the leader.
func sleepThroughJoin(t *testing.T, ctx context.Context) (all *harness.Cluster, a, b, c *harness.Node) {
	t.Helper()
	all = startCluster(t, ctx, 2)
	a, b = all.Nodes[0], all.Nodes[1]
	lockstep(t, ctx, a, 0, "machine", "set", "b", "vote=never")
	must(t, a.Stop(ctx))
	written := time.Now()
	writeFile(t, b, "queued", []byte("from b"))
	waitQueued(t, b, "queued", written)
	must(t, b.Stop(ctx))
	must(t, a.Start(ctx))
	c, err := all.Add(ctx, "c")
	must(t, err)
	addFolder(t, ctx, c)
	lockstep(t, ctx, c, 0, "machine", "set", "a", "vote=never")
	waitRoles(t, ctx, a, map[string]string{"a": "learner", "b": "learner", "c": "voter"})
	writeFile(t, c, "new", []byte("from c"))
	return all, a, b, c
}

func checkCaughtUp(t *testing.T, ctx context.Context, all *harness.Cluster, b, c *harness.Node) {
	t.Helper()
	must(t, all.WaitEqual(ctx, b, c))
	if tree := snapshot(t, c); len(tree) != 2 {
		t.Errorf("files = %v, want new and queued", tree)
	}
}

func TestSleeperAcceptsNewLeader(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	all, _, b, c := sleepThroughJoin(t, ctx)
	must(t, b.Start(ctx))
	checkCaughtUp(t, ctx, all, b, c)
}

// A fresh invite reconnects a node after all the members that it knew were replaced.
func TestReturnWithInvite(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, state := range []string{"running", "stopped", "rejoining", "removed"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 2*time.Minute)
			all, a, b, c := sleepThroughJoin(t, ctx)
			lockstep(t, ctx, c, 0, "machine", "rm", "a", "--force")
			must(t, a.Stop(ctx))
			want := api.JoinReconnected
			switch state {
			case "rejoining":
				_, err := rejoin.Begin(home.Dir(b.Home), "its Raft log was corrupt")
				must(t, err)
			case "removed":
				lockstep(t, ctx, c, 0, "machine", "rm", "b", "--force")
				want = api.JoinNewMember
			}
			if state != "stopped" {
				must(t, b.Start(ctx))
			}
			out := lockstep(t, ctx, b, 0, "machine", "join", newToken(t, ctx, c), "--json").Stdout
			if got := decode[struct{ Join api.JoinResult }](t, out); got.Join.Outcome != want {
				t.Errorf("join printed %s, want outcome %q", out, want)
			}
			if state == "stopped" {
				must(t, b.Start(ctx))
			}
			checkCaughtUp(t, ctx, all, b, c)
			checkMemberNames(t, ctx, c, "b", "c")
		})
	}
}

// A rejoining node that cannot dial any member says so, and accepts an address.
func TestRejoinAtManualAddress(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2, func(o *harness.Options) { o.Direct = true })
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, c.Stop(ctx))
	moved := freeAddress(t)
	must(t, os.WriteFile(home.Dir(a.Home).SettingsFile(), fmt.Appendf(nil, "listen = %q\n", moved), 0o600))
	_, err := rejoin.Begin(home.Dir(b.Home), "its Raft log was corrupt")
	must(t, errors.Join(err, a.Start(ctx), b.Start(ctx)))
	waitNotice(t, ctx, b, "lockstep machine set NAME address=")
	lockstep(t, ctx, b, 0, "machine", "set", "a", "address="+moved)
	writeFile(t, a, "file", []byte("text"))
	must(t, c.WaitEqual(ctx))
}

// A join removes no local files. Folders that it cannot merge are reported until the user
// completes or removes them.
func TestJoinPendingFolders(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	m := startSeparately(t, ctx)
	for _, u := range []*user{m.desk, m.laptop} {
		u.write(t, "notes/deleted", "deleted")
		u.write(t, "notes/edited", "v1")
		for i := range manager.PlanLimit + 1 {
			u.write(t, fmt.Sprint("work/", i), u.dir)
		}
		u.run(t, ctx, 0, "lockstep folder add work")
		u.run(t, ctx, 0, "lockstep wait")
	}
	m.desk.run(t, ctx, 0, "lockstep history tag old notes")
	m.desk.run(t, ctx, 0, "rm notes/deleted")
	m.desk.write(t, "notes/edited", "v2")
	m.desk.run(t, ctx, 0, "lockstep wait")
	m.laptop.write(t, "inbox/mail", "mail")
	m.laptop.run(t, ctx, 0, "lockstep folder add inbox")
	m.laptop.run(t, ctx, 0, "lockstep folder set inbox mode=receive")
	m.laptop.run(t, ctx, 0, "mv photos moved")

	m.laptop.expect(t, ctx, 0, m.joinLine, "receive-only")
	m.laptop.run(t, ctx, 0, "lockstep wait notes")
	m.laptop.expect(t, ctx, 0, "ls notes", "deleted")
	m.laptop.expect(t, ctx, 1, "lockstep wait", "has not synced")
	m.laptop.expect(t, ctx, 1, "lockstep wait work", "--prefer")
	m.desk.expect(t, ctx, 1, "lockstep wait work --all", "halted")

	m.laptop.run(t, ctx, 0, "lockstep folder add work --prefer mine")
	m.laptop.run(t, ctx, 0, "lockstep folder add moved")
	m.laptop.run(t, ctx, 0, "lockstep folder rm inbox")
	m.laptop.run(t, ctx, 0, "lockstep folder add inbox")
	m.laptop.run(t, ctx, 0, "lockstep wait --all")
	m.desk.run(t, ctx, 0, "lockstep wait work --all")
	m.desk.waitTexts(t, ctx, "notes", "deleted", "desk's", "laptop's", "only desk", "only laptop", "v2")
	m.laptop.expect(t, ctx, 0, "lockstep history cat notes:edited@old", "v1") // an outdated copy is updated, as in any join
	m.laptop.expect(t, ctx, 0, "lockstep folder set photos", "send")
	m.laptop.expect(t, ctx, 0, "lockstep history cat inbox:mail@head", "mail")
}
