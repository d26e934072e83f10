//go:build unix

package scenario

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// exchange lets two nodes meet without a leader. Each catches up with the other and takes its saves.
func (c *cluster) exchange(ctx context.Context, a, b *node) {
	a.setLink(leaderless)
	b.setLink(leaderless)
	a.flush(ctx)
	b.flush(ctx)
	a.catchUp(b)
	b.catchUp(a)
	fromA, fromB := a.saves(), b.saves()
	value(a.engine.Carry(ctx, fromB))
	value(b.engine.Carry(ctx, fromA))
	a.awaitInstalled(ctx)
	b.awaitInstalled(ctx)
}

// catchUp applies the log as far as a peer has.
func (n *node) catchUp(peer *node) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	if have, want := n.options.Machine.AppliedIndex(), peer.options.Machine.AppliedIndex(); have < want {
		must(n.options.Machine.ApplyBatch(n.cluster.log[have:want]))
	}
}

// saves returns the queued commits as the node hands them to a peer.
func (n *node) saves() (commits []command.CommitCmd) {
	must(n.options.Local.Queue(folderID, 1, func(it local.Item) error {
		if commit, ok := value(propose.Decode(it.Body)).(command.CommitCmd); ok && commit.Portable {
			commits = append(commits, commit.Signed(n.key))
		}
		return nil
	}))
	return commits
}

func (n *node) awaitInstalled(ctx context.Context) {
	must(n.engine.WaitAttempted(ctx))
	for {
		changed := n.engine.Inspect().Changed()
		if n.engine.Inspect().Tentative().Installed {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			require(false, "%s has not installed the saves that it carries", n.name)
		}
	}
}

// nameOf returns the name of the node with an ID.
func (c *cluster) nameOf(self id.Node) string {
	if i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.options.Self == self }); i >= 0 {
		return c.nodes[i].name
	}
	return self.Short()
}

// authors returns the author of each revision after a mark, oldest first.
func (c *cluster) authors(v *meta.View, mark string) (names []string) {
	for r := c.marked(mark).Revision + 1; r <= c.head().Revision; r++ {
		commit, _, err := v.In(folderID).Commit(r)
		must(err)
		names = append(names, c.nameOf(commit.Node))
	}
	return names
}

// tentativeCommand returns false if name has nothing to do with syncing without a leader.
func (n *node) tentativeCommand(name string, args []string) bool {
	switch name {
	case "limit":
		n.configure(func(o *folder.Options) { o.QueueLimit = value(strconv.Atoi(args[0])) })
	case "saves":
		info := value(n.engine.Inspect().Info())
		equal(n.name+"'s own and carried saves", strings.Fields(fmt.Sprint(info.Tentative.OwnSaves, info.Tentative.CarriedSaves)), args)
		require(info.Tentative.OwnSaves > 0 || info.LocalChanges == len(info.Kept), "%s counts %d local changes", n.name, info.LocalChanges)
	case "waiting":
		var got []string
		for _, w := range n.engine.Inspect().Tentative().Waiting {
			got = append(got, string(w.Path))
		}
		equal("paths that wait on "+n.name, got, args)
	case "full":
		equalValue(n.name+"'s queue is full", n.engine.Inspect().Tentative().Full, args)
	case "pin":
		n.pinned = map[string]vfs.Stat{}
		for _, p := range args {
			n.pinned[p] = n.stat(p)
		}
	case "untouched":
		require(len(n.pinned) > 0, "nothing is pinned on %s", n.name)
		for p, before := range n.pinned {
			now := n.stat(p)
			require(now.Ino == before.Ino && now.CTime == before.CTime, "%q was replaced on %s", p, n.name)
		}
	default:
		return false
	}
	return true
}

func (n *node) stat(p string) vfs.Stat {
	root := value(vfs.OpenReal(n.options.Root))
	defer root.Close()
	return value(root.Lstat(id.Path(p)))
}

func TestCarryStopsAtInvalidSave(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("given f=0", "a: leaderless", "b: leaderless", "a: write f=1", "a: write f=2", "a: write f=3")
		saves := c.node("a").saves()
		saves[1].Message = "forged"
		count, err := c.node("b").engine.Carry(t.Context(), saves)
		require(count == 1 && err != nil, "carried %d saves, with error %v", count, err)
		c.run("b: await tree f=1; await saves 0 1", "exchange a b", "tree f=3", "sync", "log f 0 1 2 3")
	})
}

func TestRefusedCarriedSaveIsDropped(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("given f=0 g=0", "a: leaderless", "b: leaderless", "a: write f=1", "exchange a b", "a: stop", "b: write g=B", "b: stop")
		// Only a damaged queue makes the cluster refuse what a fork has accepted.
		b := c.node("b")
		b.start(func(*local.Folder) {
			var items []local.Item
			must(b.options.Local.Queue(folderID, 1, func(it local.Item) error {
				items = append(items, it)
				return nil
			}))
			commit := value(propose.Decode(items[0].Body)).(command.CommitCmd)
			commit.Message = "damaged"
			items[0].Body = value(command.Encode(commit)).Marshal()
			batch := b.options.Local.NewBatch()
			for _, it := range items {
				batch.Enqueue(it)
			}
			must(batch.Commit(true))
		})
		c.run("b: online", "await head keeps 1 B", "b: await saves 0 0; await keeps 0 1 B", "sync", "keeps 1 B")
	})
}

func TestCarriedSavesFollowRefusedOwnSave(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("given f=0", "a: leaderless", "b: leaderless", "b: write f=1", "exchange a b", "a: write f=2", "exchange a b", "a: stop")
		c.node("b").refuseContent("1", 1)
		c.run("b: pin f; online", "b: await saves 0 0; untouched", "sync", "log f 0 1 2; conflicts 0")
	})
}

func TestDownloadOutlastsFork(t *testing.T) {
	withCluster(t, func(c *cluster) {
		long := strings.Repeat("x", 60)
		c.run("given f=0", "a: leaderless", "b: leaderless")
		resume := c.node("b").stallDownloads()
		c.run("a: write f=" + long)
		value(c.node("b").engine.Carry(t.Context(), c.node("a").saves()))
		c.run("b: await why f receiving", "a: write f=2", "a: online", "b: online")
		resume()
		c.run("sync", "tree f=2; conflicts 0")
	})
}

func TestSavesOfRemovedMachineWait(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("given f=0 g=0 d/old=0", "a: leaderless", "a: write f=A d/new=A", "a: write e/new=A")
		a, b := c.node("a"), c.node("b")
		saves := a.saves()
		c.run("a: stop")
		c.administer(command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: a.options.Self}})
		c.run("b: write g=B", "await head keeps B", "b: leaderless")
		value(b.engine.Carry(t.Context(), saves))
		b.awaitInstalled(t.Context())
		c.run("b: tree f=0 g=B d/old=0; waiting d/new e e/new f; why f blocked by_former_machine")
		c.run("b: online", "await head keeps A B", "b: await saves 0 0; await waiting")
	})
}

func TestInstalledVersionsAreRecognized(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("given f=0", "a: leaderless", "b: leaderless", "a: write f=1", "a: write f=2", "exchange a b", "b: tree f=2")
		var versions []meta.Content
		for _, save := range c.node("a").saves() {
			for _, change := range save.Changes {
				if change.New.Name == "f" {
					versions = append(versions, meta.Content{Position: meta.Position{ID: change.ID}, Content: change.New.Content})
				}
			}
		}
		installed := value(c.node("b").engine.Inspect().AreInstalled(versions))
		require(slices.Equal(installed, []bool{false, true}), "installed: %v", installed)
	})
}
