package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// loseOwner stops an owner whose backup lacks a file that it has confirmed to its guest.
func loseOwner(t *testing.T) (r *backupTest, s *acceptedShare, key, address string) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	r = &backupTest{t: t, s3: s3test.New(t), ctx: testContext(t, 4*time.Minute)}
	guest := startCluster(t, r.ctx, 1, withoutProxies).Nodes[0]
	s = acceptFrom(t, r.ctx, guest, guest.Tree+"-shared")
	writeFile(t, s.owner, "plan", []byte("plan"))
	r.run(s.owner, "wait")
	key = r.add(s.owner, "created")
	r.await(s.owner, "")
	must(t, os.WriteFile(filepath.Join(s.dir, "photo"), []byte("photo"), 0o644))
	r.run(guest, "wait", s.name)
	st, err := api.OpStatus.Call(r.ctx, s.owner.Client(), api.StatusRequest{})
	must(t, err)
	must(t, s.owner.Kill())
	return r, s, key, st.Node.Address
}

func (s *acceptedShare) checkSentAgain(successor *harness.Node) {
	s.t.Helper()
	must(s.t, harness.Until(s.ctx, "the guest to be in sync", func() error {
		_, err := api.OpWait.Call(s.ctx, s.guest.Client(), api.WaitRequest{Timeout: 30 * time.Second})
		return err
	}))
	lockstep(s.t, s.ctx, successor, 0, "wait")
	checkListing(s.t, s.dir, "photo=photo plan=plan")
	checkListing(s.t, successor.Tree, "photo=photo plan=plan")
}

func TestBackupRecoveryKeepsGuests(t *testing.T) {
	r, s, key, address := loseOwner(t)
	successor := r.recoverNode(key, 0, nil, "--listen", address)
	must(t, successor.Start(r.ctx))
	r.run(successor, "share", "set", folderName, "friend", "--resume")
	s.checkSentAgain(successor)
}

func TestBackupRecoveryElsewhereKeepsGuestsFiles(t *testing.T) {
	r, s, key, _ := loseOwner(t)
	successor := r.recoverNode(key, 0, nil)
	must(t, successor.Start(r.ctx))

	t.Log("the former machine does not let the guest believe that it is in sync")
	must(t, s.owner.Start(r.ctx))
	r.await(s.owner, reason.BackupTakenOver.Code())
	if _, err := api.OpWait.Call(r.ctx, s.guest.Client(), api.WaitRequest{Timeout: 10 * time.Second}); err == nil {
		t.Error("the guest is in sync with a superseded machine")
	}

	r.run(successor, "share", "rm", folderName, "friend")
	token := strings.TrimSpace(r.run(successor, "share", "add", folderName, "friend", "--write"))
	r.run(s.guest, "folder", "rm", s.name, "--force")
	r.run(s.guest, "share", "accept", token, s.dir, "--yes")
	s.checkSentAgain(successor)
}
