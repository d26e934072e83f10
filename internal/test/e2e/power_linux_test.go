package e2e

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// TestPowerCutsAndRollbacks runs a server and two laptops on real filesystems. All three save files, a phone
// uploads to the server, and logins are added and revoked. Each round has one fault, after which the machines
// must get in sync by themselves. The test checks every acknowledged version and every revocation, unless only
// a machine that was rolled back had it, and every claim of "in sync" that it sees.
//
//	LOCKSTEP_FAULTS=A,B  use only the faults whose names contain A or B
//	LOCKSTEP_CASES=N     run N rounds on each layout of disks (default: 10)
//	LOCKSTEP_SEED=N      repeat the choices of an earlier run, though not its timing
func TestPowerCutsAndRollbacks(t *testing.T) {
	testutil.SkipUnlessLong(t)
	requireRoot(t)
	requirePrograms(t, "mount", "truncate", "mkfs.xfs")
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		t.Skipf("needs loop devices: %v", err)
	}
	faults := slices.DeleteFunc(slices.Clone(powerFaults), func(f powerFault) bool { return !kindSelected(f.name) })
	if len(faults) == 0 {
		t.Skip("LOCKSTEP_FAULTS selects none of this test's faults")
	}
	seed := envInt(t, "LOCKSTEP_SEED", 1+rand.IntN(1_000_000_000))
	t.Logf("LOCKSTEP_SEED=%d", seed)
	for i, layout := range []diskLayout{{home: "ext4"}, {home: "xfs"}, {home: "btrfs"}, {home: "ext4", folder: "btrfs"}} {
		t.Run(layout.String(), func(t *testing.T) {
			p := newPowerTest(t, layout, rand.New(rand.NewPCG(uint64(seed), uint64(i))))
			rounds := envInt(t, "LOCKSTEP_CASES", 10)
			var order []int // Every fault has its turn before any has another.
			for len(order) < rounds {
				order = append(order, p.rnd.Perm(len(faults))...)
			}
			for round := range rounds {
				p.runRound(round+1, faults[order[round]])
			}
		})
	}
}

// A powerFault happens to a powerTest while its users are at work.
type powerFault struct {
	name   string
	inject func(context.Context, *powerTest) error
}

var powerFaults = []powerFault{
	{"power cut of the server", func(ctx context.Context, p *powerTest) error { return p.flicker(ctx, p.server()) }},
	{"power cut of a laptop", func(ctx context.Context, p *powerTest) error { return p.flicker(ctx, p.anyLaptop()) }},
	{"power cut of all machines", func(ctx context.Context, p *powerTest) error { return p.flicker(ctx, p.machines...) }},
	{"rollback of the server", func(ctx context.Context, p *powerTest) error { return p.rollBack(ctx, p.server()) }},
	{"rollback of a laptop", func(ctx context.Context, p *powerTest) error { return p.rollBack(ctx, p.anyLaptop()) }},
}

// A powerTest has a server, two laptops and a phone.
type powerTest struct {
	t        *testing.T
	rnd      *rand.Rand // only for the test's own goroutine
	cluster  *harness.Cluster
	machines []*poweredMachine // the server first
	phone    *api.ShareInvitation
	ledger   *ledger
	claims   atomic.Int64 // the number that were checked

	// While the users are at work, only revokeOrAddLogin uses these fields.
	logins      []*api.ShareInvitation // not yet revoked
	revocations []revocation
}

func (p *powerTest) server() *poweredMachine    { return p.machines[0] }
func (p *powerTest) anyLaptop() *poweredMachine { return p.machines[1+p.rnd.IntN(2)] }

func newPowerTest(t *testing.T, layout diskLayout, rnd *rand.Rand) *powerTest {
	requirePrograms(t, "mkfs."+layout.home)
	if layout.folder != "" {
		requirePrograms(t, "mkfs."+layout.folder)
	}
	ctx := testContext(t, 10*time.Minute)
	var dir string
	c := newCluster(t, func(o *harness.Options) { o.Direct, dir = true, o.Dir })
	p := &powerTest{t: t, rnd: rnd, cluster: c, ledger: newLedger()}
	images := newImageStore(t, dir)
	for _, name := range []string{"nas", "anna", "ben"} {
		n, err := c.NewNode(name)
		must(t, err)
		p.machines = append(p.machines, newPoweredMachine(t, n, images, layout))
	}

	server := p.server().Node
	must(t, server.Init(ctx, "init"))
	must(t, os.WriteFile(filepath.Join(server.Home, "config.toml"), fmt.Appendf(nil, "webdav_listen = %q\n", freeAddress(t)), 0o600))
	must(t, server.Start(ctx))
	lockstep(t, ctx, server, 0, "machine", "set", server.Name, "server=true")
	for _, laptop := range p.machines[1:] {
		invite, err := api.OpInvite.Call(ctx, server.Client(), api.InviteRequest{Role: "auto", TTL: time.Hour})
		must(t, err)
		must(t, laptop.Init(ctx, "join", invite.Token))
		must(t, laptop.Start(ctx))
	}
	waitRoles(t, ctx, server, map[string]string{"nas": "voter", "anna": "learner", "ben": "learner"})

	writeFile(t, server, ".lockstepignore", []byte("*.tmp\n"))
	dirs := []string{commonDir, phoneDir}
	for _, m := range p.machines {
		dirs = append(dirs, m.Name+"/left", m.Name+"/right")
	}
	for _, d := range dirs {
		must(t, os.MkdirAll(treePath(server, d), 0o755))
	}
	must(t, c.Share(ctx, folderName))
	// Only a keeper promises to keep the versions that it has received.
	lockstep(t, ctx, server, 0, "folder", "set", folderName, "copies=3", "history=full")
	phone, err := api.OpShareAdd.Call(ctx, server.Client(), api.ShareAddRequest{Folder: folderName, Name: phoneLogin, WebDAV: true, Write: true})
	must(t, err)
	p.phone = &phone
	lockstep(t, ctx, server, 0, "wait", folderName, "--all", "--copies", "3", "--timeout", "5m")
	must(t, p.settle(ctx))
	for _, m := range p.machines {
		must(t, m.flush())
	}
	return p
}

// runRound injects a fault while the users are at work, and checks the result once they have stopped.
func (p *powerTest) runRound(round int, fault powerFault) {
	t := p.t
	t.Logf("%s round %d: %s", time.Now().Format(time.TimeOnly), round, fault.name)
	ctx := testContext(t, 5*time.Minute)
	stopUsers := p.startUsers(ctx)
	defer stopUsers()
	p.letUsersWork()
	if m := p.machines[p.rnd.IntN(len(p.machines))]; !m.hasSnapshot {
		must(t, p.takeSnapshot(ctx, m)) // for a rollback in a later round
	}
	must(t, fault.inject(ctx, p))
	if p.rnd.IntN(3) > 0 { // Otherwise no later save hides what the fault has done.
		p.letUsersWork()
	}
	stopUsers()
	must(t, p.settle(ctx))
	must(t, p.checkVersions(ctx))
	must(t, p.checkRevocations(ctx))
	if t.Failed() {
		t.FailNow()
	}
	p.noteReplicated(ctx)
	required, excused := p.ledger.required()
	t.Logf("  so far %d versions (and %d that only a rolled-back machine was seen to have), %d revocations, %d claims",
		len(required), excused, len(p.ledger.revoked()), p.claims.Load())
}

// letUsersWork randomizes when the next thing happens.
func (p *powerTest) letUsersWork() {
	time.Sleep(time.Duration(500+p.rnd.IntN(4000)) * time.Millisecond)
}

// flicker cuts the power of some machines. Sometimes it does so again while they are recovering.
func (p *powerTest) flicker(ctx context.Context, machines ...*poweredMachine) error {
	for {
		if err := p.cutPower(ctx, machines); err != nil {
			return err
		}
		if p.rnd.IntN(3) > 0 {
			return nil
		}
		time.Sleep(time.Duration(p.rnd.IntN(500)) * time.Millisecond) // Randomize when the fault occurs.
	}
}

// cutPower restarts machines with what their disks had at one instant. What was only in the page cache is lost.
func (p *powerTest) cutPower(ctx context.Context, machines []*poweredMachine) error {
	for _, m := range machines {
		m.mu.Lock()
		defer m.mu.Unlock()
	}
	for _, m := range machines {
		p.t.Logf("  %s loses power", m.Name)
		if err := m.freeze(ctx); err != nil {
			return err
		}
	}
	for _, m := range machines {
		if err := m.flushSome(p.rnd); err != nil {
			return err
		}
		if err := m.saveImages("cut"); err != nil {
			return err
		}
		if err := m.returnTo(ctx, "cut"); err != nil {
			return err
		}
	}
	failures := make([]error, len(machines))
	var starting sync.WaitGroup
	for i, m := range machines {
		starting.Go(func() { failures[i] = p.restart(ctx, m) })
	}
	starting.Wait()
	return errors.Join(failures...)
}

// restart starts the daemon of m after a fault. The caller must hold m.mu.
func (p *powerTest) restart(ctx context.Context, m *poweredMachine) error {
	m.faults++
	p.ledger.restart(m.Name, m.unacknowledged)
	clear(m.unacknowledged)
	return m.Start(ctx)
}

// takeSnapshot copies the disks of a running machine. Some tools flush them first, and some do not.
func (p *powerTest) takeSnapshot(ctx context.Context, m *poweredMachine) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	flushed := p.rnd.IntN(2) == 0
	p.t.Logf("  %s has a snapshot taken (flushed: %v)", m.Name, flushed)
	if err := m.freeze(ctx); err != nil {
		return err
	}
	if flushed {
		if err := m.flush(); err != nil {
			return err
		}
	}
	if err := m.saveImages("snapshot"); err != nil {
		return err
	}
	m.hasSnapshot = true
	return m.thaw()
}

// rollBack takes the home and the folder of m back to its snapshot. Each snapshot is used only once, because
// the machine may then get a new key, and a former key returns only with an invite.
func (p *powerTest) rollBack(ctx context.Context, m *poweredMachine) error {
	if !m.hasSnapshot {
		if err := p.takeSnapshot(ctx, m); err != nil {
			return err
		}
	}
	p.letUsersWork()
	if err := p.noteReceived(); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	p.t.Logf("  %s goes back to its snapshot", m.Name)
	if !m.Running() {
		return fmt.Errorf("the daemon of %s has exited", m.Name)
	}
	if err := m.returnTo(ctx, "snapshot"); err != nil {
		return err
	}
	m.hasSnapshot = false
	m.rollbacks++
	p.ledger.rollBack(m.Name)
	return p.restart(ctx, m)
}

// checkClaim asks m for its status. If that is "in sync", it checks the disks of the machines that m counts as online.
func (p *powerTest) checkClaim(ctx context.Context, m *poweredMachine) error {
	faults := p.countFaults()
	claim := syncClaim{by: m.Name, asked: p.ledger.time()}
	status, err := m.Folder(ctx, folderName)
	if err != nil || !status.InSync {
		return nil
	}
	for _, n := range status.Nodes {
		if n.Active() {
			claim.online = append(claim.online, n.Name)
		}
	}
	var failures []error
	for _, peer := range p.machines {
		if !slices.Contains(claim.online, peer.Name) {
			continue
		}
		peer.mu.Lock()
		disk, err := peer.contents()
		peer.mu.Unlock()
		if err != nil {
			return err
		}
		if lacking := p.ledger.lacking(claim, disk); len(lacking) > 0 {
			failures = append(failures, fmt.Errorf("%s says %q, but %s lacks %s", m.Name, status.Summary, peer.Name, harness.Summary(lacking)))
		}
	}
	if p.countFaults() != faults {
		return nil // The claim was about other disks.
	}
	p.claims.Add(1)
	return errors.Join(failures...)
}

// countFaults returns a number that rises with every fault. It waits for one that is in progress.
func (p *powerTest) countFaults() (total int) {
	for _, m := range p.machines {
		m.mu.Lock()
		total += m.faults
		m.mu.Unlock()
	}
	return total
}

// settle waits until all machines say that they are in sync with each other, and have the same history and
// files. It checks their claims meanwhile, and gives up the versions that a rollback has taken. The users must
// have stopped.
func (p *powerTest) settle(ctx context.Context) error {
	var falseClaim, loss error
	err := harness.Until(ctx, "the machines to be in sync", func() error {
		for _, m := range p.machines {
			if falseClaim = p.checkClaim(ctx, m); falseClaim != nil {
				return nil
			}
			if loss = p.giveUpLostVersions(ctx, m); loss != nil {
				return nil
			}
		}
		return p.checkSettled(ctx)
	})
	if err != nil {
		for _, m := range p.machines {
			status, _ := m.Run(context.WithoutCancel(ctx), "status")
			p.t.Logf("status of %s:\n%s%s", m.Name, status.Stdout, status.Stderr)
		}
	}
	return errors.Join(err, falseClaim, loss)
}

// giveUpLostVersions follows the advice of m for the files whose newest version no machine has. It returns an
// error if the ledger does not excuse such a loss. If the advice fails, the machines do not settle.
func (p *powerTest) giveUpLostVersions(ctx context.Context, m *poweredMachine) error {
	status, err := m.Folder(ctx, folderName)
	if err != nil {
		return nil // checkSettled reports that.
	}
	for _, file := range status.Lost {
		if err := p.ledger.checkExcused(file.Content, p.server().Name); err != nil {
			return fmt.Errorf("%s says that no machine has %s@%d: %w", m.Name, file.Path, file.Revision, err)
		}
		// The folder's first revision has none of the users' files, so there is always one to go back to.
		target := fmt.Sprintf("%s:%s@%d", folderName, file.Path, file.Previous)
		result, err := m.Run(ctx, "rollback", target)
		p.t.Logf("  %s gives up %+v: exit %d %v %s", m.Name, file, result.Code, err, result.Stderr)
	}
	return nil
}

func (p *powerTest) checkSettled(ctx context.Context) error {
	var unsettled []error
	for _, m := range p.machines {
		status, err := m.Folder(ctx, folderName)
		if err != nil {
			return err
		}
		if len(status.LocalOnly) > 0 { // A save that was cut off may be torn, and only the user can tell.
			result, err := m.Run(ctx, "folder", "revert", folderName)
			p.t.Logf("  %s reverts %+v: exit %d %v", m.Name, status.LocalOnly, result.Code, err)
		}
		if !status.InSync {
			unsettled = append(unsettled, fmt.Errorf("%s says %q", m.Name, status.Summary))
		}
	}
	if len(unsettled) > 0 {
		return errors.Join(unsettled...)
	}
	if _, err := commonHead(ctx, p.cluster); err != nil {
		return err
	}
	var first harness.Tree
	for _, m := range p.machines {
		tree, err := harness.Snapshot(m.Tree)
		if err != nil {
			return err
		}
		maps.DeleteFunc(tree, func(name string, _ harness.Entry) bool { return strings.HasSuffix(name, ".tmp") })
		if first == nil {
			first = tree
		}
		if differences := harness.Diff(first, tree); len(differences) > 0 {
			return fmt.Errorf("the server and %s differ: %s", m.Name, harness.Summary(differences))
		}
	}
	return nil
}

// checkVersions checks that a random machine has every required version in its history, and can read it.
func (p *powerTest) checkVersions(ctx context.Context) error {
	m := p.machines[p.rnd.IntN(len(p.machines))]
	required, _ := p.ledger.required()
	var history historyIndex
	// A save that raced with an incoming version is committed only once the replaced file is swept.
	err := harness.Until(ctx, "the history of "+m.Name+" to have every acknowledged version", func() error {
		status, err := m.Folder(ctx, folderName)
		if err != nil {
			return err
		}
		history = newHistoryIndex()
		if err := history.read(ctx, m.Node, status.HeadRevision); err != nil {
			return err
		}
		var missing []string
		for _, v := range required {
			if _, ok := history.byHash[hex.EncodeToString(v.sum[:])]; !ok {
				missing = append(missing, v.String())
			}
		}
		if len(missing) > 0 {
			return fmt.Errorf("%d are missing: %s", len(missing), harness.Summary(missing))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, v := range required {
		var content bytes.Buffer
		request := history.byHash[hex.EncodeToString(v.sum[:])]
		if err := api.OpCat.Call(ctx, m.Client(), request, func(api.CatInfo) io.Writer { return &content }); err != nil {
			return fmt.Errorf("read %v on %s: %w", v, m.Name, err)
		}
		if harness.Sum(content.Bytes()) != v.sum {
			return fmt.Errorf("%v has other content on %s", v, m.Name)
		}
	}
	return nil
}

// checkRevocations checks that the server serves the phone, and refuses every revoked login. Only a server
// that is in sync is asked, because one that was rolled back cannot know until it has met another machine.
func (p *powerTest) checkRevocations(ctx context.Context) error {
	p.noteRevocations(ctx)
	const anyFile = ".lockstepignore"
	err := harness.Until(ctx, "the server to serve the phone", func() error {
		status, err := requestAs(ctx, p.phone, http.MethodGet, anyFile, nil)
		if err == nil && status != http.StatusOK {
			return fmt.Errorf("status %d", status)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, login := range p.ledger.revoked() {
		status, err := requestAs(ctx, login, http.MethodGet, anyFile, nil)
		if err != nil {
			return err
		}
		// A login that a rollback has erased counts as a guess, and guesses are limited.
		if status != http.StatusUnauthorized && status != http.StatusTooManyRequests {
			return fmt.Errorf("the revoked login %s gets status %d", login.Name, status)
		}
	}
	return nil
}

// noteReplicated makes every machine a holder of every version, if all have stored the whole history. They
// never will if a rollback has taken the only copy of a version, so the wait may fail.
func (p *powerTest) noteReplicated(ctx context.Context) {
	must(p.t, p.noteReceived())
	request := api.WaitRequest{Folder: folderName, Timeout: 10 * time.Second, Copies: len(p.machines)}
	if _, err := api.OpWait.Call(ctx, p.server().Client(), request); err != nil {
		p.t.Logf("  not every machine has all of history: %v", err)
		return
	}
	for _, m := range p.machines {
		p.ledger.sawReplicated(m.Name)
	}
}
