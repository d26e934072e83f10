package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

const (
	// A file of uploadSize bytes takes a few seconds under uploadLimit.
	uploadSize  = 8 << 20
	uploadLimit = `limit_up = "2 MiB/s"`
	// shareFaultTimeout is how long one of these tests may take.
	shareFaultTimeout = 8 * time.Minute
)

// faultyShare is a writable share of three members, with a record of the files that must survive.
type faultyShare struct {
	acceptedShare
	members *harness.Cluster
	// saved has the hash of each file that the guest has written. None is written twice.
	saved map[string][32]byte
}

// newFaultyShare makes the test parallel and extended. settings is the guest's config.toml.
func newFaultyShare(t *testing.T, settings string) *faultyShare {
	t.Helper()
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, shareFaultTimeout)
	members := startCluster(t, ctx, 3)
	owner := members.Nodes[0]
	guest, err := newCluster(t, func(o *harness.Options) { o.Settings = settings }).Add(ctx, "guest")
	must(t, err)
	token := strings.TrimSpace(lockstep(t, ctx, owner, 0, "share", "add", folderName, "friend", "--write").Stdout)
	lockstep(t, ctx, guest, 0, "share", "accept", token, guest.Tree)
	s := &faultyShare{
		acceptedShare: acceptedShare{t: t, ctx: ctx, owner: owner, guest: guest, name: folderName, dir: guest.Tree},
		members:       members, saved: map[string][32]byte{},
	}
	s.waitAcknowledged()
	return s
}

// save moves a complete new file into the guest's folder, and returns its name.
func (s *faultyShare) save(size int) string {
	s.t.Helper()
	s.edits++
	name := fmt.Sprintf("file%d", s.edits)
	content := randomBytes(byte(s.edits), size)
	staged := filepath.Join(filepath.Dir(s.dir), name)
	must(s.t, os.WriteFile(staged, content, 0o644))
	must(s.t, os.Rename(staged, filepath.Join(s.dir, name)))
	s.saved[name] = harness.Sum(content)
	return name
}

// waitAcknowledged repeats `wait` on the guest until it succeeds. It fails while the owner is out of reach.
func (s *faultyShare) waitAcknowledged() {
	s.t.Helper()
	must(s.t, harness.Until(s.ctx, "the guest's saves to be acknowledged", func() error {
		r, err := s.guest.Run(s.ctx, "wait", folderName, "--timeout", "1m")
		if err == nil && r.Code != 0 {
			return errors.New(r.Stderr)
		}
		return err
	}))
}

func (s *faultyShare) membersExcept(n *harness.Node) []*harness.Node {
	return slices.DeleteFunc(slices.Clone(s.members.Nodes), func(m *harness.Node) bool { return m == n })
}

// steerTo leaves the guest only one member to talk to, until the cluster is healed.
func (s *faultyShare) steerTo(member *harness.Node) {
	s.t.Helper()
	for _, other := range s.membersExcept(member) {
		must(s.t, s.members.RefuseOutsiders(other))
	}
	s.waitAcknowledged()
}

// receiver returns a member that has a part of an upload, but less than half of uploadSize, or nil.
func (s *faultyShare) receiver() *harness.Node {
	for _, n := range s.members.Nodes {
		spools, err := filepath.Glob(filepath.Join(home.Dir(n.Home).ScratchDir(), "uploads", "*"))
		must(s.t, err)
		for _, spool := range spools {
			info, err := os.Stat(spool)
			if err == nil && info.Size() >= 64<<10 && info.Size() < uploadSize/2 {
				return n
			}
		}
	}
	return nil
}

// heldUpload is an upload that cannot end, because the share's process is suspended.
type heldUpload struct {
	name     string
	receiver *harness.Node
	sender   *os.Process
}

// holdUpload has a small save acknowledged, and then suspends the guest in the first half of a large one.
// If it misses that, it tries again with another file.
func (s *faultyShare) holdUpload() heldUpload {
	s.t.Helper()
	for {
		s.save(1000)
		s.waitAcknowledged()
		sender := s.killableProcess()
		name := s.save(uploadSize)
		eventually(s.t, s.ctx, "the upload to begin", func() bool { return s.receiver() != nil || s.has(s.owner, name) })
		must(s.t, sender.Signal(syscall.SIGSTOP))
		s.waitSuspended(sender)
		if receiver := s.receiver(); receiver != nil {
			return heldUpload{name: name, receiver: receiver, sender: sender}
		}
		s.t.Logf("missed the upload of %s", name)
		must(s.t, sender.Signal(syscall.SIGCONT))
	}
}

// killableProcess returns the share's process, and kills it after the test: while suspended, it would outlive its daemon.
func (s *faultyShare) killableProcess() *os.Process {
	p := s.process()
	s.t.Cleanup(func() { _ = p.Kill() })
	return p
}

func (s *faultyShare) waitSuspended(p *os.Process) {
	s.t.Helper()
	eventually(s.t, s.ctx, "the share's process to be suspended", func() bool {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid))
		must(s.t, err)
		return strings.Contains(string(status), "T (stopped)")
	})
}

// killGuest kills the guest's daemon and the share's process.
func (s *faultyShare) killGuest(share *os.Process) {
	s.t.Helper()
	must(s.t, s.guest.Kill())
	_ = share.Kill() // The system may have ended it with its parent.
	must(s.t, harness.Until(s.ctx, "the share's process to end", s.checkStopped))
}

// has reports whether one of the guest's files is in n's tree. It fails the test if the content is wrong.
func (s *faultyShare) has(n *harness.Node, name string) bool {
	s.t.Helper()
	content, err := os.ReadFile(treePath(n, name))
	if errors.Is(err, os.ErrNotExist) {
		return false
	}
	must(s.t, err)
	if harness.Sum(content) != s.saved[name] {
		s.t.Fatalf("%s has the wrong content on %s", name, n.Name)
	}
	return true
}

func (s *faultyShare) waitFile(name string, nodes ...*harness.Node) {
	s.t.Helper()
	for _, n := range nodes {
		eventually(s.t, s.ctx, name+" to reach "+n.Name, func() bool { return s.has(n, name) })
	}
}

// checkNothingLost checks that all machines have exactly the guest's files, and that each was committed once.
func (s *faultyShare) checkNothingLost() {
	s.t.Helper()
	s.waitAcknowledged()
	everyone := append([]*harness.Node{s.guest}, s.members.Nodes...)
	for name := range s.saved {
		s.waitFile(name, everyone...)
	}
	for _, n := range s.members.Nodes {
		lockstep(s.t, s.ctx, n, 0, "wait", folderName)
	}
	waitIdle(s.t, s.ctx, s.members)
	for _, n := range everyone {
		if extra := snapshot(s.t, n).Find(func(name string, e harness.Entry) bool { return e.Sum != s.saved[name] }); len(extra) > 0 {
			s.t.Errorf("%s also has %q", n.Name, extra)
		}
	}
	for name := range s.saved {
		s.checkCommittedOnce(name)
	}
}

// checkCommittedOnce checks that a file has one version, by the guest, which can be read from history.
func (s *faultyShare) checkCommittedOnce(name string) {
	s.t.Helper()
	all := versions(s.t, s.ctx, s.owner, name)
	if len(all) != 1 || all[0].Node != "friend" {
		s.t.Fatalf("%s should have one version, by the guest: %+v", name, all)
	}
	content := lockstep(s.t, s.ctx, s.owner, 0, "history", "cat", fmt.Sprintf("%s:%s@%d", folderName, name, all[0].Revision)).Stdout
	if harness.Sum([]byte(content)) != s.saved[name] {
		s.t.Errorf("history has the wrong content for %s", name)
	}
}

func TestGuestDiesDuringAnUpload(t *testing.T) {
	s := newFaultyShare(t, uploadLimit)

	t.Log("The share's process dies, and the daemon restarts it.")
	upload := s.holdUpload()
	must(t, upload.sender.Kill())
	s.waitFile(upload.name, s.members.Nodes...)

	t.Log("The whole machine dies, and then finds only another member.")
	upload = s.holdUpload()
	s.killGuest(upload.sender)
	must(t, s.members.RefuseOutsiders(upload.receiver))
	must(t, s.guest.Start(s.ctx))
	s.waitFile(upload.name, s.members.Nodes...)
	s.members.Heal()
	s.checkNothingLost()
}

// The members must have the save without the guest's help. The guest has not recorded the answer, so it repeats the save.
func TestEveryoneDiesAsAGuestsSaveIsAcknowledged(t *testing.T) {
	s := newFaultyShare(t, "")
	must(t, s.guest.Stop(s.ctx))
	must(t, s.guest.Start(s.ctx, "LOCKSTEP_FAILPOINTS=share/acknowledged=stop"))
	s.waitAcknowledged()
	sender := s.killableProcess()
	name := s.save(uploadSize)
	s.waitSuspended(sender)
	for _, n := range s.members.Nodes {
		must(t, n.Kill())
	}
	s.killGuest(sender)

	for _, n := range s.members.Nodes {
		must(t, n.Start(s.ctx))
	}
	s.waitFile(name, s.members.Nodes...)
	must(t, s.guest.Start(s.ctx))
	s.checkNothingLost()
}

// The member that dies stays down until the others have the file, so they must finish the upload.
func TestMemberDiesDuringAGuestsUpload(t *testing.T) {
	const leader, follower = 0, 1
	s := newFaultyShare(t, uploadLimit)
	for _, c := range []struct {
		story            string
		receiver, victim int
	}{
		{"The follower that receives the upload dies.", follower, follower},
		{"The leader dies while it receives the upload.", leader, leader},
		{"The leader dies while a follower receives the upload.", follower, leader},
	} {
		t.Log(c.story)
		first := waitLeader(t, s.ctx, s.members)
		roles := []*harness.Node{leader: first, follower: s.membersExcept(first)[0]}
		s.steerTo(roles[c.receiver])
		upload := s.holdUpload()
		if upload.receiver != roles[c.receiver] {
			t.Fatalf("%s receives the upload instead of %s", upload.receiver.Name, roles[c.receiver].Name)
		}
		s.members.Heal()
		victim := upload.receiver
		if c.victim != c.receiver {
			victim = waitLeader(t, s.ctx, s.members) // A busy machine may have caused an election.
		}
		must(t, victim.Kill())
		must(t, upload.sender.Signal(syscall.SIGCONT))
		s.waitFile(upload.name, s.membersExcept(victim)...)
		must(t, victim.Start(s.ctx))
		must(t, s.members.WaitVoters(s.ctx, 3))
	}
	s.checkNothingLost()
}

// A member dies with the save in its queue, and the guest repeats it through another. The first one's copy must change nothing.
func TestGuestsSaveIsQueuedByTwoMembers(t *testing.T) {
	s := newFaultyShare(t, "")
	carrier := s.members.Nodes[2]
	must(t, carrier.Stop(s.ctx))
	must(t, carrier.Start(s.ctx, "LOCKSTEP_FAILPOINTS=share/proposed=kill"))
	s.steerTo(carrier)
	s.save(1 << 20)
	must(t, waitExit(s.ctx, carrier))
	must(t, carrier.Kill())
	s.members.Heal()
	s.save(1000) // The queue must move on.
	s.waitAcknowledged()

	must(t, carrier.Start(s.ctx))
	s.checkNothingLost()
}

// At this rate, the large files would take longer than the test may.
func TestRevokingDuringTransfers(t *testing.T) {
	const rate = 32 << 10
	const size = 2 * rate * int(shareFaultTimeout/time.Second)
	s := newFaultyShare(t, fmt.Sprintf("limit_up = %d\nlimit_down = %d\n", rate, rate))
	acknowledged := s.save(1000)
	s.waitAcknowledged()

	unsent := s.save(size)
	var receiver *harness.Node
	eventually(t, s.ctx, "the upload to begin", func() bool {
		receiver = s.receiver()
		return receiver != nil
	})
	writeFile(t, s.owner, "download", randomBytes(0, size))
	s.waitGuest("the download to begin", func(f api.FolderStatus) bool { return f.PendingFiles > 0 })

	lockstep(t, s.ctx, s.membersExcept(receiver)[0], 0, "share", "rm", folderName, "friend")
	s.waitGuest("the guest to stop", isRevoked)
	eventually(t, s.ctx, "the member to drop the upload", func() bool { return s.receiver() == nil })

	// Neither a restart nor a faster link changes anything.
	must(t, s.guest.Stop(s.ctx))
	must(t, os.WriteFile(filepath.Join(s.guest.Home, "config.toml"), nil, 0o600))
	must(t, s.guest.Start(s.ctx))
	s.waitGuest("the guest to remember why it has stopped", isRevoked)
	for _, args := range [][]string{{"wait", folderName, "--timeout", "1m"}, {"status", "--check"}} {
		r, err := s.guest.Run(s.ctx, args...)
		must(t, err)
		if r.Code == 0 {
			t.Errorf("%q succeeds with an unsent save:\n%s", args, r.Stdout)
		}
	}

	if tree := snapshot(t, s.guest); len(tree) != 2 || !s.has(s.guest, acknowledged) || !s.has(s.guest, unsent) {
		t.Errorf("the guest should have just its own two files: %v", tree)
	}
	s.waitFile(acknowledged, s.members.Nodes...)
	s.checkCommittedOnce(acknowledged)
	waitIdle(t, s.ctx, s.members)
	for _, n := range s.members.Nodes {
		if s.has(n, unsent) {
			t.Errorf("%s has the save that was cut off", n.Name)
		}
	}
}

func isRevoked(f api.FolderStatus) bool {
	return f.Share != nil && f.Share.Cause != nil && f.Share.Cause.Code == reason.OwnerRevoked.Code()
}

// waitGuest waits until the guest's status of the folder satisfies ok.
func (s *faultyShare) waitGuest(what string, ok func(api.FolderStatus) bool) {
	s.t.Helper()
	must(s.t, harness.Until(s.ctx, what, func() error {
		f, err := s.guest.Folder(s.ctx, folderName)
		if err == nil && !ok(f) {
			return fmt.Errorf("the folder is %+v, and its share %+v", f, f.Share)
		}
		return err
	}))
}
