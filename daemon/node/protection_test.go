package node

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// checkedMachine is a node whose protection a test breaks.
type checkedMachine struct {
	t      *testing.T
	ctx    context.Context
	home   home.Dir
	root   string // of the folder docs
	client *api.Client
	stop   func()
	ahead  atomic.Int64 // how far its clock is ahead, as a time.Duration
}

// newCheckedMachine sets up a node that is not running, in a new cluster or in that of the token.
func newCheckedMachine(t *testing.T, name, token string) *checkedMachine {
	base, err := filepath.EvalSymlinks(t.TempDir())
	m := &checkedMachine{t: t, ctx: testContext(t), home: home.Dir(filepath.Join(base, "home")), stop: func() {}}
	m.must(err)
	m.root = mkdir(t, base, "docs")
	m.client = api.NewClient(string(m.home))
	if token == "" {
		m.must(Init(InitOptions{Home: string(m.home), Name: name, Listen: testutil.PrivateLoopback()}))
	} else {
		m.must(Join(m.ctx, JoinOptions{Home: string(m.home), Token: token, Name: name, Listen: testutil.PrivateLoopback()}))
	}
	m.must(os.WriteFile(m.home.SettingsFile(), []byte("mdns = false\nui_listen = 'off'\n"), 0o600))
	t.Cleanup(func() { m.stop() })
	return m
}

// newSyncingMachine starts a lone node that has a file in the history of docs.
func newSyncingMachine(t *testing.T) *checkedMachine {
	m := newCheckedMachine(t, "a", "")
	m.start()
	m.must(m.addFolder(m.root))
	m.save("first")
	return m
}

func (m *checkedMachine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *checkedMachine) start() {
	now := func() time.Time { return time.Now().Add(time.Duration(m.ahead.Load())) }
	stop := startWith(m.t, m.ctx, RunOptions{Home: string(m.home), now: now})
	m.stop = func() {
		m.stop = func() {}
		stop()
	}
}

func (m *checkedMachine) addFolder(root string) error {
	_, err := api.OpFolderAdd.Call(m.ctx, m.client, api.FolderAddRequest{Path: api.RawPath(root), Name: "docs"})
	return err
}

func (m *checkedMachine) save(text string) {
	m.t.Helper()
	commitEach(m.t, m.ctx, m.client, filepath.Join(m.root, "plan"), []byte(text))
}

// await returns the first status for which ok is true.
func (m *checkedMachine) await(what string, ok func(api.Status) bool) api.Status {
	m.t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for timeout := time.After(30 * time.Second); ; {
		st, err := api.OpStatus.Call(m.ctx, m.client, api.StatusRequest{})
		if err == nil && ok(st) {
			return st
		}
		select {
		case <-tick.C:
		case <-timeout:
			m.t.Fatalf("timed out: %s; the problems are %v (%v)", what, st.Problems, err)
		}
	}
}

// awaitProblem waits until the check fails for the given reason, and requires doctor to say the same.
func (m *checkedMachine) awaitProblem(code reason.Code) {
	m.t.Helper()
	isWanted := func(r *reason.Reason) bool { return r.Is(code) }
	st := m.await(string(code), func(st api.Status) bool { return slices.ContainsFunc(st.Problems, isWanted) })
	cause := st.Problems[slices.IndexFunc(st.Problems, isWanted)]
	for cause.Code != code {
		cause = cause.Cause
	}
	report, err := api.OpDoctor.Call(m.ctx, m.client, api.DoctorRequest{})
	m.must(err)
	agrees := func(f api.Finding) bool {
		return f.Level == api.LevelProblem && strings.Contains(f.Message, render.Message(cause))
	}
	if !slices.ContainsFunc(report.Findings, agrees) {
		m.t.Errorf("doctor does not report %v: %+v", cause, report.Findings)
	}
}

func (m *checkedMachine) wantBackup(when string, state api.BackupState) {
	m.t.Helper()
	st := m.await("the backup to be "+string(state), func(st api.Status) bool {
		return st.Cluster.HasQuorum && len(st.Backups) == 1 && st.Backups[0].State == state
	})
	if len(st.Problems) > 0 {
		m.t.Errorf("%s, the problems are %v", when, st.Problems)
	}
}

func TestOverdueBackupFailsTheCheck(t *testing.T) {
	t.Parallel()
	const day = int64(24 * time.Hour)
	m := newSyncingMachine(t)
	disk := t.TempDir()
	_, err := api.OpBackupAdd.Call(m.ctx, m.client, api.BackupAddRequest{Name: "usb", URL: disk})
	m.must(err)
	m.wantBackup("at first", api.BackupCurrent)

	m.stop()
	m.must(os.Rename(disk, disk+"-away"))
	m.ahead.Add(100 * day)
	m.start()
	m.wantBackup("after 100 idle days", api.BackupUnplugged)

	m.save("second")
	m.ahead.Add(29 * day)
	m.save("third")
	m.wantBackup("29 days after a change", api.BackupUnplugged)

	m.stop()
	m.ahead.Add(2 * day)
	m.start()
	m.awaitProblem(reason.BackupOverdue.Code())

	m.stop()
	m.must(os.Rename(disk+"-away", disk))
	m.start()
	m.wantBackup("when the disk is back", api.BackupCurrent)
}

func TestLoneMachineReportsLostHistory(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*checkedMachine){
		"deleted": func(m *checkedMachine) { m.must(os.RemoveAll(m.home.RaftDir())) },
		"with the local store": func(m *checkedMachine) {
			m.must(os.RemoveAll(m.home.RaftDir()))
			m.must(os.RemoveAll(m.home.LocalDir()))
		},
		"after a join": func(m *checkedMachine) {
			m.must(os.RemoveAll(m.home.RaftDir()))
			m.must(m.home.UpdateConfig(func(c *home.Config) { c.First = false }))
		},
		"overwritten": func(m *checkedMachine) {
			m.must(os.WriteFile(filepath.Join(m.home.RaftDir(), "log"), []byte(strings.Repeat("junk", 4096)), 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newSyncingMachine(t)
			m.stop()
			m.must(os.RemoveAll(m.home.MetaDir()))
			lose(m)
			for range 2 {
				m.stop()
				m.start()
				m.awaitProblem(reason.StoppedHistoryLost.Code())
			}

			t.Log("the advice works")
			_, err := api.OpLeave.Call(m.ctx, m.client, api.LeaveRequest{Force: true})
			m.must(err)
			waitUntil(t, "the set-up", func() bool {
				_, err := api.OpSetUp.Call(m.ctx, m.client, api.SetUpRequest{Name: "a"})
				return err == nil
			})
			m.await("the new cluster", func(st api.Status) bool { return st.Cluster.HasQuorum })
			m.must(m.addFolder(m.root))
			m.save("second")
		})
	}
}

func TestLoneMachineRebuildsItsMetadataFromTheLog(t *testing.T) {
	t.Parallel()
	m := newSyncingMachine(t)
	m.stop()
	m.must(os.RemoveAll(m.home.MetaDir()))
	m.start()
	m.await("the history", func(st api.Status) bool { return len(st.Folders) == 1 && st.Folders[0].Files == 1 })
}

func TestDirectoryIsSyncedByOneDaemon(t *testing.T) {
	t.Parallel()
	a := newSyncingMachine(t)
	invite, err := api.OpInvite.Call(a.ctx, a.client, api.InviteRequest{Role: "auto"})
	a.must(err)
	b := newCheckedMachine(t, "b", invite.Token)
	b.start()
	stranger := newCheckedMachine(t, "c", "")
	stranger.start()
	for _, other := range []*checkedMachine{b, stranger} {
		if err := other.addFolder(a.root); err == nil || !strings.Contains(err.Error(), string(a.home)) {
			t.Fatalf("adding the directory of a running daemon gave %v", err)
		}
	}

	t.Log("a copy of the directory is another directory")
	a.must(os.CopyFS(b.root, os.DirFS(a.root)))
	a.must(b.addFolder(b.root))
	b.save("second")

	t.Log("the directory of a daemon that has stopped can be taken over")
	b.stop()
	a.must(os.RemoveAll(a.root))
	_, err = api.OpFolderMove.Call(a.ctx, a.client, api.FolderMoveRequest{Name: "docs", Path: api.RawPath(b.root)})
	a.must(err)
	a.root = b.root
	a.save("third")
	b.start()
	b.awaitProblem(reason.RootInUse.Code())

	t.Log("the advice leaves the other daemon alone")
	_, err = api.OpFolderRemove.Call(b.ctx, b.client, api.FolderRemoveRequest{Name: "docs"})
	a.must(err)
	_, err = os.Lstat(folder.MarkerPath(a.root))
	a.must(err)
	a.save("fourth")
}

func TestResumedPersonIsToldThatNobodyServesTheirDevices(t *testing.T) {
	t.Parallel()
	m := newSyncingMachine(t)
	m.stop()
	settings, err := os.ReadFile(m.home.SettingsFile())
	m.must(err)
	free, err := net.Listen("tcp", testutil.PrivateLoopback())
	m.must(err)
	m.must(free.Close())
	serving := string(settings) + "webdav_listen = '" + free.Addr().String() + "'\n"
	m.must(os.WriteFile(m.home.SettingsFile(), []byte(serving), 0o600))
	m.start()
	m.await("the site", func(st api.Status) bool { return st.Node.Public != nil && st.Node.Public.URL != "" })
	_, err = api.OpNodeSet.Call(m.ctx, m.client, api.NodeSetRequest{Name: "a", Server: "true"})
	m.must(err)
	_, err = api.OpPersonAdd.Call(m.ctx, m.client, api.PersonAddRequest{Name: "sam"})
	m.must(err)
	_, err = api.OpDeviceAdd.Call(m.ctx, m.client, api.DeviceAddRequest{Name: "app", Person: "sam", App: true})
	m.must(err)

	check := func(want bool) {
		t.Helper()
		isUnserved := func(r *reason.Reason) bool { return r.Is(reason.DevicesUnserved) }
		warns := func(w api.SiteWarning) bool { return isUnserved(w.Cause) }
		ownFolder := []api.DeviceFolder{{Name: "sam", Write: true}}
		person, err := api.OpPersonSet.Call(m.ctx, m.client, api.PersonSetRequest{Name: "sam", Folders: ownFolder})
		m.must(err)
		device, err := api.OpShareSet.Call(m.ctx, m.client, api.ShareSetRequest{Folder: "sam", Name: "sam.app", Resume: true})
		m.must(err)
		st, err := api.OpStatus.Call(m.ctx, m.client, api.StatusRequest{})
		m.must(err)
		for where, got := range map[string]bool{
			"resuming the folder": slices.ContainsFunc(person.Warnings, warns),
			"resuming the device": slices.ContainsFunc(device.Warnings, warns),
			"the check":           slices.ContainsFunc(st.Problems, isUnserved),
		} {
			if got != want {
				t.Errorf("%s reports unserved devices: %t, want %t", where, got, want)
			}
		}
	}
	check(false)
	m.stop()
	m.must(os.WriteFile(m.home.SettingsFile(), settings, 0o600)) // A recovery does not bring back the site either.
	m.start()
	m.await("the quorum", func(st api.Status) bool { return st.Cluster.HasQuorum })
	check(true)
}
