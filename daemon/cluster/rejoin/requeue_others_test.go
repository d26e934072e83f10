package rejoin

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// household has the history that the laptops anna and ben know, and a cluster that was recovered from an older backup.
// It implements clusterHistory for the latter.
type household struct {
	t         *testing.T
	anna, ben id.Node
	old       *historytest.Fixture
	// The recovered cluster is in two parts, because a Fixture cannot commit once its own machine has been removed.
	files, members *historytest.Fixture
	// local is the store of whichever machine joins again.
	local *local.DB
}

func newHousehold(t *testing.T) *household {
	h := &household{t: t, old: historytest.New(t), files: historytest.New(t), members: historytest.New(t)}
	h.sync(local.Settings{})
	for _, fx := range []*historytest.Fixture{h.old, h.files, h.members} {
		h.anna = fx.AddMember("anna")
		h.ben = fx.AddMember("ben")
	}
	return h
}

func (h *household) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// unsync gives the machine that joins again no directory for the folder.
func (h *household) unsync() { h.local = historytest.New(h.t).Local }

// sync gives it a directory.
func (h *household) sync(s local.Settings) {
	h.unsync()
	b := h.local.NewBatch()
	b.SetFolder(local.Folder{ID: h.old.Folder, Root: "/docs"})
	b.SetSettings(h.old.Folder, s)
	h.must(b.Commit(false))
}

// keepOn makes a machine a keeper of the folder in the old history.
func (h *household) keepOn(n id.Node) {
	offer := command.Keeper{ID: n, Offer: command.OfferFull}
	env := meta.Envelope{Node: n, Session: h.old.Session, Sequence: 1}
	h.old.Apply(env, command.KeeperCmd{Op: command.KeeperOffer, Folder: h.old.Folder, Keeper: offer})
}

// recoverOn makes the machine with the given name the only member. A new name stands for a recovery from the backup.
func (h *household) recoverOn(name string) id.Node {
	_, key := historytest.Key(name)
	added := h.members.Now.Add(time.Hour)
	h.must(h.members.Machine.RemoveOthers(command.NodeRecord{ID: key, Name: name, Added: added, AdmittedBy: key}))
	return key
}

// save commits a new file to the old history.
func (h *household) save(author id.Node, name string) command.CommitCmd {
	cmd := h.old.PlanLines("put " + name + " text")
	h.old.DoAs(author, cmd)
	return cmd
}

// checkQueue checks which files the machine self would send after joining again.
func (h *household) checkQueue(self id.Node, want ...string) queuePlan {
	h.t.Helper()
	v := h.old.Machine.View()
	defer v.Close()
	planner := newQueuePlanner(self, v, h)
	h.must(planner.addFolders(h.local))
	var got []string
	for _, p := range planner.plan.unsent {
		got = append(got, p.Changes[0].New.Name)
	}
	if !slices.Equal(got, want) {
		h.t.Errorf("queued %q, want %q", got, want)
	}
	if planner.plan.differs != (len(want) > 0) {
		h.t.Errorf("differs = %v with %d commits for an empty queue", planner.plan.differs, len(want))
	}
	return planner.plan
}

func (h *household) lacks(join.Commit) (bool, error) { return true, nil } // The folder was empty in the backup.

func (h *household) known(s join.Versions) (int, error) {
	v := h.files.Machine.View()
	defer v.Close()
	return s.Known(v)
}

func (h *household) judge(author id.Node, folder id.Folder) (join.Trust, error) {
	v := h.members.Machine.View()
	defer v.Close()
	return join.TrustIn(v, author, folder)
}

func removal(n id.Node) command.NodeCmd {
	return command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: n}}
}

func TestFirstMachineBringsEveryonesSaves(t *testing.T) {
	h := newHousehold(t)
	h.members.AddGuest("friend")
	byGuest := h.old.AddGuest("friend")
	h.save(h.ben, "ben")
	h.save(h.anna, "anna")
	h.save(h.old.Self, "server")
	byGuest.Changes = h.old.PlanLines("put guest text").Changes
	h.old.DoInCluster(byGuest)
	h.recoverOn("new")
	h.checkQueue(h.anna, "ben", "anna", "server", "guest")
}

// Anna has brought what she knew, and her last save. She had missed the two before that.
func TestSecondMachineAddsWhatTheFirstLacked(t *testing.T) {
	h := newHousehold(t)
	h.files.Do(h.save(h.ben, "ben-1"))
	h.files.Do(h.save(h.old.Self, "server-1"))
	h.recoverOn("new")
	h.checkQueue(h.ben)

	h.save(h.ben, "ben-2")
	h.save(h.old.Self, "server-2")
	h.files.Do(h.save(h.anna, "anna"))
	h.checkQueue(h.ben, "ben-2", "server-2")
}

func TestSavesOfDistrustedAuthorsAreNotBrought(t *testing.T) {
	// Each case recovers the cluster, and makes a save in the old history that must not be brought.
	cases := map[string]func(h *household){
		"removed after the backup": func(h *household) {
			h.save(h.ben, "stolen")
			h.old.DoInCluster(removal(h.ben))
			h.recoverOn("new")
		},
		"removed in the backup, unknown to anna": func(h *household) {
			h.save(h.ben, "stolen")
			h.members.DoInCluster(removal(h.ben))
			h.recoverOn("new")
		},
		"removed after joining again": func(h *household) {
			h.save(h.ben, "stolen")
			h.members.Self = h.recoverOn("new")
			h.members.Now = h.members.Now.Add(2 * time.Hour)
			h.members.Apply(meta.Envelope{Node: h.members.Self, Session: h.members.Session}, command.Session{})
			_, newKey := historytest.Key("ben again")
			invite := id.Digest{1}
			h.members.DoInCluster(command.InviteCmd{Op: command.InviteAdd, Hash: invite, Expires: h.members.Now.Add(time.Hour)})
			h.members.DoInCluster(command.NodeCmd{
				Op: command.NodeAdmit, Invite: invite, Old: h.ben, Record: command.NodeRecord{ID: newKey, Name: "ben"},
			})
			h.checkQueue(h.anna, "anna", "stolen")
			h.members.DoInCluster(removal(newKey))
		},
		"locked out with all others": func(h *household) {
			h.save(h.old.Self, "stolen")
			h.recoverOn("ben")
		},
		"a guest's name after all were locked out": func(h *household) {
			h.members.AddGuest("friend")
			forged := h.old.AddGuest("friend")
			forged.Changes = h.old.PlanLines("put stolen text").Changes
			h.old.DoInCluster(forged)
			h.recoverOn("ben")
		},
		"a revoked guest": func(h *household) {
			h.members.AddGuest("friend")
			save := h.old.AddGuest("friend")
			save.Changes = h.old.PlanLines("put stolen text").Changes
			h.old.DoInCluster(save)
			h.old.DoInCluster(command.ShareCmd{Op: command.ShareRevoke, ID: save.Share})
			h.recoverOn("new")
		},
		"unknown to the backup": func(h *household) {
			h.save(h.old.AddMember("intruder"), "stolen")
			h.recoverOn("new")
		},
	}
	for name, arrange := range cases {
		t.Run(name, func(t *testing.T) {
			h := newHousehold(t)
			h.save(h.anna, "anna")
			arrange(h)
			h.checkQueue(h.anna, "anna")
		})
	}
}

func TestOthersSavesAreBroughtOnlyWithTheirContent(t *testing.T) {
	cases := map[string]struct {
		arrange func(h *household)
		want    []string
	}{
		"paused":    {arrange: func(h *household) { h.sync(local.Settings{Paused: true}) }},
		"selection": {arrange: func(h *household) { h.sync(local.Settings{Only: "letters"}) }},
		"send only": {arrange: func(h *household) { h.sync(local.Settings{Mode: "send"}) }},
		"mount": {arrange: func(h *household) {
			h.unsync()
			b := h.local.NewBatch()
			b.SetAppended(h.old.Folder, 1)
			h.must(b.Commit(false))
		}},
		"paused keeper": {arrange: func(h *household) {
			h.sync(local.Settings{Paused: true})
			h.keepOn(h.anna)
		}},
		"keeper without a directory": {want: []string{"ben"}, arrange: func(h *household) {
			h.unsync()
			h.keepOn(h.anna)
		}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			h := newHousehold(t)
			c.arrange(h)
			h.save(h.ben, "ben")
			h.save(h.anna, "anna")
			h.recoverOn("new")
			h.checkQueue(h.anna, append(c.want, "anna")...)
		})
	}
}

// The shares of the person sam: her own folder, the household's folder, and an app.
var samID, grantID, appID = command.ShareID{1}, command.ShareID{2}, command.ShareID{3}

// newHouseholdWithSam has sam in both histories. Anna's machine keeps the folder without a directory.
func newHouseholdWithSam(t *testing.T) *household {
	h := newHousehold(t)
	h.unsync()
	h.keepOn(h.anna)
	addSam(h.old)
	addSam(h.members)
	return h
}

func addSam(fx *historytest.Fixture) {
	own := id.Folder{1}
	fx.DoInCluster(command.FolderCmd{Op: command.FolderCreate, ID: own, Name: "sam"})
	fx.DoInCluster(command.ShareCmd{Op: command.PersonAdd, ID: samID, Name: "sam", Folder: own})
	giveFolder(fx, grantID)
}

func giveFolder(fx *historytest.Fixture, share command.ShareID) {
	fx.DoInCluster(command.ShareCmd{
		Op: command.PersonGrant, ID: share, Person: samID, Folder: fx.Folder, Write: true, Mount: "docs",
	})
}

func addApp(fx *historytest.Fixture) { addAppWith(fx, command.ShareID{}) }

// addAppWith adds the app at the request of one of sam's devices, or of a machine if device is zero.
func addAppWith(fx *historytest.Fixture, device command.ShareID) {
	fx.DoInCluster(command.ShareCmd{
		Op: command.PersonAddDevice, ID: appID, Invitation: id.Digest{3}, Person: samID, By: device,
		Kind: command.ShareApp, Name: "sam.app",
	})
}

func revoke(fx *historytest.Fixture, share command.ShareID) {
	fx.DoInCluster(command.ShareCmd{Op: command.ShareRevoke, ID: share})
}

// upload commits a new file of sam's app to the old history.
func (h *household) upload(name string) {
	v := h.old.Machine.View()
	app, _, err := v.Shares().Get(appID)
	h.must(errors.Join(err, v.Close()))
	changes := h.old.PlanLines("put " + name + " text").Changes
	h.old.DoInCluster(command.GuestCommitCmd{Share: grantID, Guest: app.Guest, Changes: changes})
}

// Anna's machine keeps the folder without a directory. It either brings a person's upload, or says that it has not.
func TestUploadsOfPeople(t *testing.T) {
	cases := map[string]struct {
		brought bool
		arrange func(h *household)
	}{
		"recovered from a backup": {true, func(h *household) {
			addApp(h.members)
			h.recoverOn("new")
		}},
		"recovered without removing anyone": {true, func(h *household) { addApp(h.members) }},
		"device added after the backup":     {true, func(h *household) { h.recoverOn("new") }},
		"folder taken and given again": {true, func(h *household) {
			revoke(h.old, grantID)
			giveFolder(h.old, command.ShareID{4})
			h.recoverOn("new")
		}},
		"device added by a machine that the cluster has removed": {false, func(h *household) {
			h.members.Self = h.ben
			h.members.DoInCluster(removal(h.old.Self))
			h.recoverOn("new")
		}},
		"anna locked out": {false, func(h *household) {
			addApp(h.members)
			h.recoverOn("ben")
		}},
		"folder taken after the backup": {false, func(h *household) {
			addApp(h.members)
			revoke(h.old, grantID)
			h.recoverOn("new")
		}},
		"folder taken in the cluster": {false, func(h *household) {
			addApp(h.members)
			revoke(h.members, grantID)
			h.recoverOn("new")
		}},
		"person removed": {false, func(h *household) {
			addApp(h.members)
			revoke(h.old, samID)
			h.recoverOn("new")
		}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			h := newHouseholdWithSam(t)
			addApp(h.old)
			h.upload("photo")
			c.arrange(h)
			var want []string
			if c.brought {
				want = []string{"photo"}
			}
			plan := h.checkQueue(h.anna, want...)
			if told := slices.Contains(plan.notBrought, "docs"); told == c.brought {
				t.Errorf("reported as not brought: %q", plan.notBrought)
			}
		})
	}
}

// The thief adds an app with sam's phone, and uploads with that. Only the recovered cluster hears of the theft.
func TestUploadsThroughALostPhoneAreNotBrought(t *testing.T) {
	phoneID, code := command.ShareID{5}, id.Digest{5}
	addPhone := func(fx *historytest.Fixture) {
		fx.DoInCluster(command.ShareCmd{
			Op: command.PersonAddDevice, ID: phoneID, Invitation: code, Person: samID,
			Kind: command.ShareBrowser, Name: "sam.phone",
		})
		fx.DoInCluster(command.ShareCmd{Op: command.DevicePair, Kind: command.ShareDevice, Invitation: code, Secret: id.Digest{6}})
	}
	cases := map[string]struct {
		clusterKnowsApp, isLost, isReplaced bool
		want                                []string
	}{
		"not lost":             {want: []string{"photo"}},
		"replaced":             {isReplaced: true, want: []string{"photo"}},
		"lost, app is unknown": {isLost: true},
		"lost, app is known":   {isLost: true, clusterKnowsApp: true},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			h := newHouseholdWithSam(t)
			addPhone(h.old)
			addPhone(h.members)
			addAppWith(h.old, phoneID)
			h.upload("photo")
			if c.clusterKnowsApp {
				addAppWith(h.members, phoneID)
			}
			if c.isReplaced {
				revoke(h.old, phoneID)
			}
			if c.isLost {
				h.members.DoInCluster(command.ShareCmd{Op: command.ShareRevoke, ID: phoneID, Lost: true})
			}
			h.recoverOn("new")
			h.checkQueue(h.anna, c.want...)
		})
	}
}
