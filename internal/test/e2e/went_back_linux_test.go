package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// timeTravel is a household whose server is restored from a snapshot. The server is the first node.
type timeTravel struct {
	t   *testing.T
	ctx context.Context
	*harness.Cluster
	server *harness.Node
	phone  *api.ShareInvitation
	// want has the content that each file must have in the end, and saved has every version that was acknowledged.
	want  map[string]string
	saved map[string][]string
}

func newTimeTravel(t *testing.T, laptops int) *timeTravel {
	t.Helper()
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	h := &timeTravel{t: t, ctx: ctx, Cluster: newCluster(t, withoutProxies), want: map[string]string{}, saved: map[string][]string{}}
	var err error
	h.server, err = h.Add(ctx, "nas")
	must(t, err)
	h.run(h.server, "machine", "set", "nas", "server=true")
	h.run(h.server, "config", "set", "webdav_listen", freeAddress(t))
	h.restart(h.server)
	addFolder(t, ctx, h.server)
	for i := range laptops {
		h.addLaptop(fmt.Sprint("laptop", i+1))
	}
	h.phone = h.addLogin("phone")
	h.save(h.server, "notes", "yesterday")
	return h
}

func (h *timeTravel) run(n *harness.Node, args ...string) string {
	h.t.Helper()
	return lockstep(h.t, h.ctx, n, 0, args...).Stdout
}

func (h *timeTravel) addLaptop(name string) *harness.Node {
	h.t.Helper()
	laptop, err := h.Add(h.ctx, name)
	must(h.t, err)
	addFolder(h.t, h.ctx, laptop)
	return laptop
}

func (h *timeTravel) stop(nodes ...*harness.Node) {
	h.t.Helper()
	for _, n := range nodes {
		must(h.t, n.Stop(h.ctx))
	}
}

func (h *timeTravel) start(nodes ...*harness.Node) {
	h.t.Helper()
	for _, n := range nodes {
		must(h.t, n.Start(h.ctx))
	}
}

func (h *timeTravel) restart(n *harness.Node) {
	h.t.Helper()
	h.stop(n)
	h.start(n)
}

func (h *timeTravel) addLogin(name string) *api.ShareInvitation {
	h.t.Helper()
	login, err := api.OpShareAdd.Call(h.ctx, h.server.Client(), api.ShareAddRequest{Folder: folderName, Name: name, WebDAV: true, Write: true})
	must(h.t, err)
	return &login
}

func (h *timeTravel) acknowledge(name, content string) {
	h.want[name] = content
	h.saved[name] = append(h.saved[name], content)
}

// save writes a file on n, and waits until all running machines have it.
func (h *timeTravel) save(n *harness.Node, name, content string) {
	h.t.Helper()
	writeFile(h.t, n, name, []byte(content))
	h.run(n, "wait", "--all", "--copies", "1", "--timeout", "60s")
	h.acknowledge(name, content)
}

// upload has a login store a file. Like a phone, it tries again until the server answers.
func (h *timeTravel) upload(login *api.ShareInvitation, name, content string) {
	h.t.Helper()
	must(h.t, harness.Until(h.ctx, login.Name+" to upload "+name, func() error {
		status, err := requestAs(h.ctx, login, http.MethodPut, name, []byte(content))
		if err == nil && status >= 300 {
			err = fmt.Errorf("status %d", status)
		}
		return err
	}))
	h.acknowledge(name, content)
}

func (h *timeTravel) checkRefused(login *api.ShareInvitation) {
	h.t.Helper()
	status, err := requestAs(h.ctx, login, http.MethodGet, "notes", nil)
	if err != nil || status != http.StatusUnauthorized {
		h.t.Errorf("the revoked login %s gets status %d, error %v", login.Name, status, err)
	}
}

// snapshot copies the server's home and folder. The returned function puts the copy back, and leaves the server off.
func (h *timeTravel) snapshot() (restore func()) {
	h.t.Helper()
	disk := filepath.Dir(h.server.Home)
	h.stop(h.server)
	copyDir(h.t, disk, disk+".snapshot")
	h.start(h.server)
	return func() {
		h.t.Helper()
		h.stop(h.server)
		must(h.t, os.RemoveAll(disk))
		copyDir(h.t, disk+".snapshot", disk)
	}
}

// awaitFiles waits until the machines are in sync with exactly the wanted files.
func (h *timeTravel) awaitFiles(nodes ...*harness.Node) {
	h.t.Helper()
	for _, n := range nodes {
		must(h.t, harness.Until(h.ctx, "all files on "+n.Name, func() error {
			for name, want := range h.want {
				if got, err := os.ReadFile(treePath(n, name)); err != nil || string(got) != want {
					return fmt.Errorf("%s is %q, want %q; read error: %v", name, got, want, err)
				}
			}
			return nil
		}))
	}
	for _, n := range nodes {
		untilStatus(h.t, h.ctx, n, "sync without problems", func(st api.Status) bool {
			return len(st.Folders) > 0 && st.Folders[0].InSync && len(st.Problems) == 0
		})
		if got := snapshot(h.t, n); len(got) != len(h.want) {
			h.t.Errorf("%s has the files %v, want %v", n.Name, contents(h.t, n), h.want)
		}
	}
}

// checkHealed checks that the household is as if nothing had happened, although nobody has run a command.
func (h *timeTravel) checkHealed() {
	h.t.Helper()
	h.awaitFiles(h.Nodes...)
	h.upload(h.phone, "afterwards", "afterwards")
	h.awaitFiles(h.Nodes...)
	waitIdle(h.t, h.ctx, h.Cluster)
	for name, saved := range h.saved {
		inHistory := versions(h.t, h.ctx, h.server, name)
		for _, content := range saved {
			if !slices.ContainsFunc(inHistory, func(v api.LogVersion) bool { return v.Content == hexSum([]byte(content)) }) {
				h.t.Errorf("history lacks the version %q of %s", content, name)
			}
		}
	}
	untilStatus(h.t, h.ctx, h.server, "the server to be the only voter", func(st api.Status) bool {
		return !slices.ContainsFunc(st.Cluster.Nodes, func(m api.ClusterMember) bool {
			return m.Server != (m.Name == "nas") || m.Server != (m.Role == "voter")
		})
	})
}

// Only one laptop has seen the day that the server forgets. The server works alone for a while, and the other laptop
// may follow it before the witness returns. Only the laptops can dial.
func TestRestoredServerGivesWay(t *testing.T) {
	t.Parallel()
	for name, witnessFirst := range map[string]bool{"witness first": true, "witness last": false} {
		t.Run(name, func(t *testing.T) {
			h := newTimeTravel(t, 2)
			witness, absent := h.Nodes[1], h.Nodes[2]
			for _, laptop := range h.Nodes[1:] {
				h.run(laptop, "config", "set", "advertise", "127.0.0.1:1")
				h.run(laptop, "config", "set", "listen", freeAddress(t))
				h.restart(laptop)
			}
			stolen := h.addLogin("stolen")
			h.save(absent, "budget", "yesterday")
			h.stop(absent)
			restore := h.snapshot()

			h.upload(h.phone, "noon.jpg", "noon")
			h.run(witness, "share", "rm", folderName, "stolen")
			h.save(witness, "notes", "morning")
			h.save(witness, "notes", "evening")
			h.run(witness, "history", "tag", "submitted", folderName)
			h.stop(witness)

			restore()
			h.start(h.server)
			for i := range 3 { // Its term and its log soon pass those that it forgot.
				h.restart(h.server)
				h.upload(h.phone, "night.jpg", fmt.Sprint("night ", i))
			}
			visitor := h.addLogin("visitor")
			status, err := requestAs(h.ctx, stolen, http.MethodDelete, "budget", nil)
			if err != nil || status >= 300 {
				t.Fatalf("the server has not forgotten the revocation: status %d, error %v", status, err)
			}
			if witnessFirst {
				h.start(witness)
				h.awaitFiles(h.server, witness)
			}
			h.start(absent)
			h.save(absent, "letter", "letter")
			if !witnessFirst {
				h.start(witness)
			}

			h.checkHealed()
			h.checkRefused(stolen)
			h.upload(visitor, "visitor.jpg", "visitor")
			if got := h.run(h.server, "history", "cat", folderName+":notes@submitted"); got != "evening" {
				t.Errorf("the tag shows %q", got)
			}
			if got := versions(t, h.ctx, h.server, "night.jpg")[0].Node; got != "phone" {
				t.Errorf("the upload is now by %q", got)
			}
			if got := waitAlert(t, h.ctx, h.server, reason.WentBackInTime.Code()).Detail; got != witness.Name {
				t.Errorf("the alert names the witness %q", got)
			}
			waitAlert(t, h.ctx, h.server, reason.SavesLeftOut.Code())
		})
	}
}

// The laptops can reach each other, so the witness hears of the fork from one that has followed the restored server.
func TestWitnessOutlastsAFollowerOfTheServer(t *testing.T) {
	h := newTimeTravel(t, 2)
	witness, follower := h.Nodes[1], h.Nodes[2]
	h.stop(follower)
	restore := h.snapshot()
	for i := range 10 { // With the longer log, the witness can see for itself that the server contradicts it.
		h.save(witness, "notes", fmt.Sprint("draft ", i))
	}
	h.save(witness, "notes", "today")
	h.run(witness, "history", "tag", "submitted", folderName)
	h.stop(witness)
	restore()
	h.start(h.server, follower)
	h.upload(h.phone, "night.jpg", "night")
	h.save(follower, "letter", "letter")

	// The server cannot fetch the witness's history yet, which leaves the witness time to make a mistake.
	scratch := home.Dir(h.server.Home).ScratchDir()
	must(t, os.RemoveAll(scratch))
	must(t, os.WriteFile(scratch, nil, 0o600))
	h.start(witness)
	untilStatus(t, h.ctx, witness, "both other machines to differ", func(st api.Status) bool {
		return st.Cluster.Split.Is(reason.HistoriesDiffer) && len(st.Cluster.Split.Nodes) == 2
	})
	must(t, os.Remove(scratch))

	h.checkHealed()
	if got := h.run(h.server, "history", "cat", folderName+":notes@submitted"); got != "today" {
		t.Errorf("the tag shows %q", got)
	}
}

// The laptop that returns first has seen only a part of what the server forgets.
func TestRestoredServerMeetsAFurtherWitness(t *testing.T) {
	h := newTimeTravel(t, 2)
	early, late := h.Nodes[1], h.Nodes[2]
	stolen := h.addLogin("stolen")
	restore := h.snapshot()
	h.save(early, "notes", "morning")
	h.stop(early)
	h.run(late, "share", "rm", folderName, "stolen") // It is all that only this laptop knows.
	h.stop(late)

	restore()
	h.start(h.server)
	h.upload(h.phone, "night.jpg", "night")
	h.start(early)
	h.awaitFiles(h.server, early)
	h.save(early, "notes", "next day")
	h.start(late)
	must(t, harness.Until(h.ctx, "the revocation", func() error {
		if status, _ := requestAs(h.ctx, stolen, http.MethodGet, "notes", nil); status != http.StatusUnauthorized {
			return fmt.Errorf("status %d", status)
		}
		return nil
	}))
	h.checkHealed()
}

// The only witness has joined after the snapshot, so the server does not know it.
func TestRestoredServerHasForgottenItsWitness(t *testing.T) {
	h := newTimeTravel(t, 0)
	restore := h.snapshot()
	laptop := h.addLaptop("laptop")
	h.save(laptop, "notes", "today")
	restore()
	h.start(h.server)
	h.checkHealed()
}

// The backup has uploads that no laptop has received.
func TestRestoredServerGivesWayToItsBackup(t *testing.T) {
	h := newTimeTravel(t, 1)
	laptop := h.Nodes[1]
	h.run(h.server, "backup", "add", "usb", t.TempDir())
	awaitBackup := func() {
		t.Helper()
		h.restart(h.server) // Otherwise the backup waits for minutes.
		untilStatus(t, h.ctx, h.server, "a current backup", func(st api.Status) bool {
			return len(st.Backups) == 1 && st.Backups[0].State == api.BackupCurrent
		})
	}
	awaitBackup()
	restore := h.snapshot()
	h.save(laptop, "notes", "today")
	h.stop(laptop)
	h.upload(h.phone, "night.jpg", "night")
	awaitBackup()

	restore()
	h.start(h.server)
	h.awaitFiles(h.server)
	h.start(laptop)
	h.checkHealed()
	awaitBackup()
	h.run(h.server, "history", "verify")
}

// The backup has only what the server committed after it went back, and must go on from there.
func TestBackupOfAnAbandonedBranchGoesOn(t *testing.T) {
	h := newTimeTravel(t, 1)
	laptop := h.Nodes[1]
	restore := h.snapshot()
	h.save(laptop, "notes", "today")
	h.stop(laptop)
	restore()
	h.start(h.server)
	h.upload(h.phone, "night.jpg", "night")
	h.run(h.server, "backup", "add", "usb", t.TempDir())
	isCurrent := func(st api.Status) bool { return len(st.Backups) == 1 && st.Backups[0].State == api.BackupCurrent }
	untilStatus(t, h.ctx, h.server, "a current backup", isCurrent)
	h.start(laptop)
	h.checkHealed()
	h.restart(h.server)
	untilStatus(t, h.ctx, h.server, "a current backup", isCurrent)
}

// A backup program has copied the running server's home, so that its Raft log is older than the rest, or missing.
func TestServerOutlivesTheEndOfItsLog(t *testing.T) {
	t.Parallel()
	for name, oldParts := range map[string][]string{
		"old log and metadata": {"raft", "meta"},
		"old log":              {"raft"},
		"no log":               nil,
	} {
		t.Run(name, func(t *testing.T) {
			h := newTimeTravel(t, 1)
			laptop := h.Nodes[1]
			h.snapshot()
			h.save(h.server, "scan", "scan")
			h.save(laptop, "notes", "today")
			h.stop(laptop, h.server)
			must(t, os.RemoveAll(home.Dir(h.server.Home).RaftDir()))
			for _, part := range oldParts {
				must(t, os.RemoveAll(filepath.Join(h.server.Home, part)))
				copyDir(t, filepath.Join(filepath.Dir(h.server.Home)+".snapshot", "home", part), filepath.Join(h.server.Home, part))
			}

			h.start(h.server)
			waitAlert(t, h.ctx, h.server, reason.LogLost.Code())
			h.save(h.server, "night", "night")
			h.upload(h.phone, "night.jpg", "night")
			h.start(laptop)
			h.checkHealed()
		})
	}
}

// Two only voters meet, and neither can know that it is the one that went back. They must not claim to be in sync.
func TestContradictingHistoriesAreNeverInSync(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	h := &timeTravel{t: t, ctx: ctx, Cluster: startCluster(t, ctx, 2, withoutProxies), want: map[string]string{}, saved: map[string][]string{}}
	first, second := h.Nodes[0], h.Nodes[1]
	h.server = first
	restore := h.snapshot()
	h.run(first, "machine", "set", second.Name, "server=true")
	waitRoles(t, ctx, second, map[string]string{"a": "learner", "b": "voter"})
	h.save(second, "on b", "b")
	h.stop(second)
	restore()
	h.start(first)
	h.save(first, "on a", "a") // Both are now at revision 1.
	for range 5 {              // Its term passes the other's.
		h.restart(first)
	}
	h.start(second)
	for _, n := range h.Nodes {
		untilStatus(t, ctx, n, "the report", func(st api.Status) bool { return st.Cluster.Split.Is(reason.HistoriesDiffer) })
		if out := lockstep(t, ctx, n, 5, "status", "--check").Stdout; strings.Contains(out, "in sync") {
			t.Errorf("%s says: %s", n.Name, out)
		}
		if r, err := n.Run(ctx, "wait", "--all", "--timeout", "1s"); err != nil || r.Code == 0 {
			t.Errorf("wait --all on %s: %v, %s", n.Name, err, r.Stdout)
		}
	}
	h.run(first, "machine", "rejoin", "--yes")
	h.awaitFiles(h.Nodes...)
}

// With the server away, the owner recovers in order to shut a phone and a laptop out. Then the server returns.
func TestRejoinKeepsRevocations(t *testing.T) {
	h := newTimeTravel(t, 2)
	laptop, thief := h.Nodes[1], h.Nodes[2]
	stolen, lowered := h.addLogin("stolen"), h.addLogin("lowered")
	h.run(h.server, "wait", "--all")
	h.stop(thief, h.server)
	untilStatus(t, h.ctx, laptop, "the loss of the quorum", func(st api.Status) bool { return !st.Cluster.HasQuorum })
	h.run(laptop, "recover", "--i-know-the-others-are-gone")
	h.run(laptop, "share", "rm", folderName, "stolen")
	h.run(laptop, "share", "set", folderName, "lowered", "--read-only")
	h.run(laptop, "machine", "rm", thief.Name, "--force", "--yes")
	h.start(h.server)
	waitNotice(t, h.ctx, laptop, "the cluster has split")
	h.run(laptop, "machine", "rejoin", "--yes")
	h.save(laptop, "later", "later")

	h.checkRefused(stolen)
	if status, _ := requestAs(h.ctx, lowered, http.MethodPut, "new", []byte("new")); status != http.StatusForbidden {
		t.Errorf("the login that was made read-only gets status %d", status)
	}
	waitRoles(t, h.ctx, h.server, map[string]string{"nas": "voter", laptop.Name: "learner"})
	h.upload(h.phone, "photo", "photo") // The recovery's suspension does not carry over.
	if got := waitAlert(t, h.ctx, laptop, reason.AccessNarrowed.Code()).Nodes; !slices.Equal(got, []string{thief.Name, "lowered", "stolen"}) {
		t.Errorf("the alert names %v", got)
	}
}

// The owner has also removed the server, which seemed dead, and returns to it with an invite.
func TestJoinKeepsRemovals(t *testing.T) {
	h := newTimeTravel(t, 2)
	laptop, thief := h.Nodes[1], h.Nodes[2]
	h.run(h.server, "wait", "--all")
	h.stop(thief, h.server)
	untilStatus(t, h.ctx, laptop, "the loss of the quorum", func(st api.Status) bool { return !st.Cluster.HasQuorum })
	h.run(laptop, "recover", "--i-know-the-others-are-gone")
	h.run(laptop, "machine", "rm", thief.Name, "--force", "--yes")
	h.run(laptop, "machine", "rm", h.server.Name, "--force", "--yes")
	h.start(h.server)
	h.run(laptop, "machine", "join", strings.TrimSpace(h.run(h.server, "invite")))

	if got := waitAlert(t, h.ctx, laptop, reason.AccessNarrowed.Code()).Nodes; !slices.Equal(got, []string{thief.Name}) {
		t.Errorf("the alert names %v", got)
	}
	waitRoles(t, h.ctx, h.server, map[string]string{"nas": "voter", laptop.Name: "learner"})
}

// A machine whose removal the server has forgotten takes the vote before the witness returns.
func TestWitnessDoesNotFollowARemovedMachine(t *testing.T) {
	h := newTimeTravel(t, 2)
	witness, thief := h.Nodes[1], h.Nodes[2]
	h.stop(thief)
	restore := h.snapshot()
	h.run(witness, "machine", "rm", thief.Name, "--force", "--yes")
	h.save(witness, "notes", "today")
	h.stop(witness)
	restore()
	h.start(h.server, thief)
	writeFile(t, thief, "forged", []byte("forged"))
	h.run(thief, "wait")
	h.stop(thief) // It takes a new key, which the witness has never heard of.
	must(t, os.RemoveAll(home.Dir(thief.Home).RaftDir()))
	h.start(thief)
	waitNotice(t, h.ctx, thief, "rejoined the others")
	h.run(thief, "wait")
	h.run(thief, "machine", "set", thief.Name, "server=true")
	h.run(thief, "machine", "set", h.server.Name, "server=false")
	waitRoles(t, h.ctx, h.server, map[string]string{"nas": "learner", witness.Name: "learner", thief.Name: "voter"})

	h.start(witness)
	for _, n := range []*harness.Node{witness, h.server} {
		untilStatus(t, h.ctx, n, "the report of two histories", func(st api.Status) bool {
			return st.Cluster.Split.Is(reason.HistoriesDiffer)
		})
	}
	h.run(h.server, "machine", "rejoin", "--yes") // as the status advises
	waitRoles(t, h.ctx, witness, map[string]string{"nas": "learner", witness.Name: "voter"})
	h.save(h.server, "later", "later")
}

// Whoever has the keys of a backup can publish the server's own signed snapshot again, and claim that it is newer.
func TestServerIgnoresAReplayedBackup(t *testing.T) {
	h := newTimeTravel(t, 0)
	h.run(h.server, "backup", "add", "usb", t.TempDir())
	untilStatus(t, h.ctx, h.server, "a current backup", func(st api.Status) bool {
		return len(st.Backups) == 1 && st.Backups[0].State == api.BackupCurrent
	})
	h.stop(h.server)
	replaySnapshot(t, h.ctx, h.server)
	h.start(h.server)

	must(t, harness.Until(h.ctx, "the server to refuse the snapshot", func() error {
		log, err := os.ReadFile(h.server.LogPath())
		if strings.Contains(string(log), "node cannot continue") {
			t.Fatal("the server has given way to a snapshot that has nothing new")
		}
		if err == nil && !strings.Contains(string(log), "does not have the history that it claims") {
			err = errors.New("it has not logged a refusal")
		}
		return err
	}))
	h.upload(h.phone, "photo", "photo")
}

// replaySnapshot publishes the newest snapshot of n's only backup again, with its signature and with invented heads.
func replaySnapshot(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	stored, err := os.ReadFile(home.Dir(n.Home).Path(home.BackupsFile))
	must(t, err)
	configs := decode[[]backup.Config](t, string(stored))
	var loaded repository.Loaded
	access := configs[0].Access()
	access.Dir = t.TempDir()
	access.Sign = func(id.Digest) []byte { return loaded.Signature }
	repo, err := repository.Open(ctx, access)
	must(t, err)
	defer repo.Close()
	rows, err := store.Open(t.TempDir(), store.Options{})
	must(t, err)
	defer rows.Close()
	db, release := rows.Acquire()
	loaded, err = repo.LoadSnapshot(ctx, db, time.Time{})
	release()
	must(t, err)

	for folder, head := range loaded.Heads {
		head.Revision += 1000
		head.Hash[0]++
		loaded.Heads[folder] = head
	}
	machine, err := meta.NewStateMachine(rows, nil)
	must(t, err)
	v := machine.View()
	defer v.Close()
	must(t, repo.Snapshot(ctx, v, loaded.Info))
}
