package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// acceptedShare is the test folder of owner, shared with a machine of another cluster.
type acceptedShare struct {
	t            *testing.T
	ctx          context.Context
	owner, guest *harness.Node
	// name and dir are the folder's name and directory at the guest.
	name, dir string
	edits     int
}

// acceptFrom has guest accept a writable share from a new cluster.
func acceptFrom(t *testing.T, ctx context.Context, guest *harness.Node, dir string, flags ...string) *acceptedShare {
	t.Helper()
	owner := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	token := strings.TrimSpace(lockstep(t, ctx, owner, 0, "share", "add", folderName, "friend", "--write").Stdout)
	out := lockstep(t, ctx, guest, 0, append([]string{"share", "accept", token, dir, "--json"}, flags...)...)
	res := decode[api.ShareAcceptResult](t, out.Stdout)
	return &acceptedShare{t: t, ctx: ctx, owner: owner, guest: guest, name: res.Name, dir: dir}
}

// checkSyncs sends a new file in each direction.
func (s *acceptedShare) checkSyncs() {
	s.t.Helper()
	s.edits++
	down := fmt.Sprintf("down%d", s.edits)
	up := fmt.Sprintf("up%d", s.edits)
	writeFile(s.t, s.owner, down, []byte(down))
	must(s.t, os.WriteFile(filepath.Join(s.dir, up), []byte(up), 0o644))
	must(s.t, harness.Until(s.ctx, "both files", func() error {
		_, downErr := os.Stat(filepath.Join(s.dir, down))
		_, upErr := os.Stat(treePath(s.owner, up))
		return errors.Join(downErr, upErr)
	}))
	lockstep(s.t, s.ctx, s.guest, 0, "wait")
}

func (s *acceptedShare) home() home.Dir {
	s.t.Helper()
	homes, err := filepath.Glob(filepath.Join(s.guest.Home, home.SharesDir, "*"))
	if err != nil || len(homes) != 1 {
		s.t.Fatalf("homes of shares: %v, %v", homes, err)
	}
	return home.Dir(homes[0])
}

// process returns the process of the share.
func (s *acceptedShare) process() *os.Process {
	s.t.Helper()
	st, err := api.OpStatus.Call(s.ctx, api.NewClient(string(s.home())), api.StatusRequest{})
	must(s.t, err)
	if st.Node.PID == s.guest.PID() {
		s.t.Fatal("the share runs in the daemon's process")
	}
	p, err := os.FindProcess(st.Node.PID)
	must(s.t, err)
	return p
}

func (s *acceptedShare) checkStopped() error {
	locked, err := s.home().Locked()
	if locked {
		return errors.New("the share's process is running")
	}
	return err
}

func TestAcceptBesideAFolderOfTheSameName(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	guest := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	s := acceptFrom(t, ctx, guest, guest.Tree+"-shared")
	if s.name != "docs-a" {
		t.Fatalf("the share is called %q", s.name)
	}
	writeFile(t, guest, "private", []byte("private"))
	s.checkSyncs()

	for _, target := range []string{"docs-a:down1", filepath.Join(s.dir, "down1")} {
		if got := lockstep(t, ctx, guest, 0, "history", "cat", target+"@head").Stdout; got != "down1" {
			t.Errorf("cat %s: %q", target, got)
		}
	}
	lockstep(t, ctx, guest, 0, "history", "cat", "docs:private@head")
	lockstep(t, ctx, guest, 0, "status", "--check")
	lockstep(t, ctx, guest, 0, "history", "verify")
	lockstep(t, ctx, guest, 0, "history", "gc")
	for _, args := range [][]string{{"status"}, {"status", "--space"}, {"folder", "ls"}, {"share", "ls"}} {
		if out := lockstep(t, ctx, guest, 0, args...).Stdout; !strings.Contains(out, "docs-a") {
			t.Errorf("%q lacks the share:\n%s", args, out)
		}
	}
	must(t, harness.Until(ctx, "the share's events", func() error {
		if out := lockstep(t, ctx, guest, 0, "service", "events", "--since", "0", "--no-follow").Stdout; !strings.Contains(out, "docs-a") {
			return errors.New(out)
		}
		return nil
	}))
	checkFails(t, ctx, guest, 1, []string{"only the owner"}, "history", "tag", "mine", "docs-a")
	checkFails(t, ctx, guest, 1, []string{"already the synced folder"}, "folder", "add", s.dir, "--name", "again")

	lockstep(t, ctx, guest, 0, "folder", "rm", "docs-a")
	lockstep(t, ctx, guest, 0, "folder", "add", s.dir, "--name", "docs-a")
	lockstep(t, ctx, guest, 0, "wait")
	lockstep(t, ctx, guest, 0, "history", "cat", "docs-a:down1@head")
}

func TestAcceptOnAFreshMachine(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	guest, err := newCluster(t, withoutProxies).NewNode("b")
	must(t, err)
	guest.Home = filepath.Join(guest.Home, strings.Repeat("deep", 30)) // too long for a socket
	t.Cleanup(func() { _, _ = guest.Run(context.WithoutCancel(ctx), "stop") })
	s := acceptFrom(t, ctx, guest, guest.Tree, "--listen", "127.0.0.1:0")
	s.checkSyncs()
	lockstep(t, ctx, guest, 0, "stop")
	must(t, s.checkStopped())
}

func TestShareOutlivesItsProcessesAndTheCluster(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	guest := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	s := acceptFrom(t, ctx, guest, guest.Tree+"-shared")
	s.checkSyncs()

	must(t, s.process().Kill())
	s.checkSyncs()
	if log := guest.Tail(1000); !strings.Contains(log, "share=docs-a") {
		t.Errorf("the log does not mention the share:\n%s", log)
	}

	must(t, guest.Kill())
	must(t, harness.Until(ctx, "the share's process to follow the daemon", s.checkStopped))
	must(t, guest.Start(ctx))
	s.checkSyncs()

	before := s.process().Pid
	lockstep(t, ctx, guest, 0, "machine", "leave", "--yes", "--force")
	s.checkSyncs()
	other := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	lockstep(t, ctx, guest, 0, "machine", "join", strings.TrimSpace(lockstep(t, ctx, other, 0, "invite").Stdout), "--yes")
	s.checkSyncs()
	if after := s.process().Pid; after != before {
		t.Errorf("process %d was replaced by %d", before, after)
	}
	must(t, guest.Stop(ctx))
	must(t, s.checkStopped())
}
