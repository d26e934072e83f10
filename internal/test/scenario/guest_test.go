//go:build unix

package scenario

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/share/feed"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// guestName is the node that is a guest rather than a member.
const guestName = "g"

// guest connects a node to the shared log as a guest: through the feed, a mirror and guests' commits.
type guest struct {
	owner *cluster
	// home has the guest's private log.
	home     *cluster
	reader   *feed.Reader
	importer *feed.Importer
	// share is the share as the guest has last heard of it.
	share atomic.Pointer[meta.Share]
	// refusals counts the saves that the owner has refused.
	refusals atomic.Int64
}

// invite shares the folder with a writer who has the given key.
func (c *cluster) invite(self id.Node) *guest {
	g := &guest{owner: c, home: &cluster{t: c.t, leader: c.newMachine()}, reader: feed.NewReader(protocol.Cursor{})}
	g.home.found(map[string]string{meta.OptionMirror: "yes"})
	g.home.admit(self, guestName)
	c.administer(command.ShareCmd{
		Op: command.ShareAdd, ID: command.ShareID{1}, Folder: folderID, Name: guestName, Invitation: id.Digest{1},
		Write: true,
	})
	c.administer(command.ShareCmd{Op: command.ShareAccept, Invitation: id.Digest{1}, Guest: self})
	g.trust(false)
	return g
}

// trust applies to what the guest has not received yet.
func (g *guest) trust(trusted bool) {
	g.importer = feed.NewImporter(feed.ImporterOptions{
		Machine: g.home.leader, Folder: folderID, Trusted: trusted,
		Apply: func(_ context.Context, cmd command.Command) (meta.Outcome, error) {
			g.home.administer(cmd)
			return meta.Outcome{}, nil
		},
	})
}

func (g *guest) rights() (write bool, room int64) {
	s := g.share.Load()
	if s.Quota == 0 {
		return s.Write, -1
	}
	return s.Write, max(s.Quota-s.Used, 0)
}

func (g *guest) allowsHooks() bool { return g.share.Load().AllowHooks }

// follow reads the feed to its end. The caller holds the owner's mu.
func (g *guest) follow() {
	v := g.owner.leader.View()
	defer v.Close()
	share, _, err := v.Shares().Get(command.ShareID{1})
	must(err)
	g.share.Store(&share)
	for items := value(g.reader.Next(v, share)); len(items) > 0; items = value(g.reader.Next(v, share)) {
		for _, item := range items {
			must(g.importer.Import(context.Background(), item))
		}
	}
	must(g.importer.Import(context.Background(), protocol.Item{CaughtUp: &protocol.CaughtUp{Current: true}}))
}

// propose has the owner decide a save, and then adds it to the private log. The caller holds the owner's mu.
func (g *guest) propose(env meta.Envelope, body command.Body) meta.Outcome {
	v := g.home.leader.View()
	defer v.Close()
	save, _ := value(body.Command()).(command.CommitCmd)
	isNext := value(v.Lane(env.Node, env.Lane)).Last+1 == env.Sequence
	if len(save.Changes) > 0 && isNext {
		cmd := command.GuestCommitCmd{
			Share: command.ShareID{1}, Guest: env.Node, Save: save.ID(), Changes: save.Changes,
		}
		cmd.CheckNames = true
		cmd.CheckPaths = true
		for _, c := range save.Changes {
			cmd.Charge += meta.GuestChangeOverhead
			if c.New.Content != c.Old.Content {
				cmd.Charge += c.New.Size
			}
		}
		if g.owner.commitAsAdmin(cmd).Kind == meta.Refused {
			g.refusals.Add(1)
			g.home.administer(command.MirrorCmd{Folder: folderID, Refused: save.ID()})
		}
	}
	return g.home.commit(env, body)
}

// guestCommand returns false if name has nothing to do with guests.
func (n *node) guestCommand(name string, args []string) bool {
	switch name {
	case "trusted", "untrusted":
		trusted := name == "trusted"
		n.cluster.reconfigure(func() { n.guest.trust(trusted) })
		n.options.Guest.Trusted = trusted
	case "reader", "writer":
		n.setRights(command.ShareCmd{Set: command.SetWrite, Write: name == "writer"})
	case "hooks":
		n.setRights(command.ShareCmd{Set: command.SetAllowHooks, AllowHooks: true})
	case "room":
		quota := n.guest.share.Load().Used + value(strconv.ParseInt(args[0], 10, 64))
		n.setRights(command.ShareCmd{Set: command.SetQuota, Quota: quota})
	case "refusals":
		count := n.guest.refusals.Load()
		require(slices.Contains(args, strconv.FormatInt(count, 10)), "the owner has refused %d saves", count)
	case "withheld":
		var got []string
		for _, p := range value(n.engine.Inspect().Info()).Withheld.Sample {
			got = append(got, string(p))
		}
		equal("withheld paths", got, args)
	default:
		return false
	}
	return true
}

func (n *node) setRights(cmd command.ShareCmd) {
	cmd.Op = command.ShareSet
	cmd.ID = command.ShareID{1}
	n.cluster.administer(cmd)
	if n.engine != nil {
		n.engine.RightsChanged()
	}
	n.dirty = true
}

// becomeGuest completes the options of a new node.
func (n *node) becomeGuest() {
	n.guest = n.cluster.invite(n.options.Self)
	n.options.Machine = n.guest.home.leader
	n.options.Guest = &guestgate.Policy{Rights: n.guest.rights, AllowsHooks: n.guest.allowsHooks}
	n.options.HasLeader = nil // Its private log always has one.
}

func TestIgnoredFilesOfGuestThatFoldsNames(t *testing.T) {
	const script = `given .lockstepignore=/app/.env app/f=0
		g: write app/.env=secret
		a: {write app/.ENV=A|mv app APP}
		g: await blocked {app/.ENV|APP/.env}; restart; await blocked; has {app|APP}/.env=secret
		fails "not in history" stored secret`
	for _, variant := range variants(script) {
		t.Run("", func(t *testing.T) {
			withCluster(t, func(c *cluster) {
				c.run("requires linux") // The filesystem of a must not fold names.
				c.node(guestName).wrapFS(vfstest.Folding)
				c.run(strings.Split(variant, "\n")...)
			})
		})
	}
}
