package raftnode

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// One of three voters recovers the cluster alone, with and without its Raft state. It must
// preserve the metadata, and a former member that restarts must stay excluded.
func TestRecover(t *testing.T) {
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprintf("raft state lost: %v", lost), func(t *testing.T) {
			runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
				c.real = true
				c.start(c.hosts[0])
				a := &author{node: c.hosts[0].id, session: id.NewSession()}
				do := func(cmd command.Command) {
					t.Helper()
					body, err := command.Encode(cmd)
					if err != nil {
						t.Fatal(err)
					}
					if _, first := cmd.(command.ClusterCmd); first || cmd == (command.Session{}) {
						_, err = c.leader().node.Propose(t.Context(), a.env(0), body)
					} else if out := c.propose(a, body); out.Kind != meta.Accepted {
						err = errors.New(out.Reason)
					}
					if err != nil {
						t.Fatalf("%T: %v", cmd, err)
					}
				}
				do(command.ClusterCmd{
					ID: id.NewCluster(), First: command.NodeRecord{ID: a.node, Name: "one", Address: "one:1"},
				})
				do(command.Session{})
				for i, h := range c.hosts[1:] {
					c.start(h)
					secret := id.Sum([]byte{byte(i)})
					do(command.InviteCmd{Op: command.InviteAdd, Hash: secret, Expires: time.Now().Add(time.Hour)})
					do(command.NodeCmd{
						Op: command.NodeAdmit, Invite: secret,
						Record: command.NodeRecord{ID: h.id, Name: fmt.Sprint("node", i+2), Address: "x:1"},
					})
				}
				c.startSessions(c.hosts[1:])
				c.wantVoters(3)
				do(command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{1}, Name: "docs"})
				last := c.hosts[2]
				c.eventually("the folder on the last host", func() bool { return hasFolder(t, last) })
				prev := last.node.Mark()
				for _, h := range c.hosts {
					c.kill(h)
				}
				if lost {
					last.log = newMemLog()
					if err := last.fs.RemoveAll("home/raft"); err != nil {
						t.Fatal(err)
					}
				}
				o, err := c.options(last)
				if err != nil {
					t.Fatal(err)
				}
				if err := errors.Join(Recover(o), last.store.Close()); err != nil {
					t.Fatal(err)
				}
				c.start(last)
				c.start(c.hosts[0])
				c.eventually("one voter, one member", func() bool {
					s := last.node.Status()
					m, err := last.node.m.Members()
					return err == nil && s.Leader == last.id && len(s.Servers) == 1 && len(m) == 1
				})
				if !hasFolder(t, last) {
					t.Error("the folder is gone")
				}
				if now := last.node.Mark(); !lost && now.Less(prev) {
					t.Errorf("mark decreased to %+v from %+v", now, prev)
				}
			})
		})
	}
}

func hasFolder(t *testing.T, h *host) bool {
	t.Helper()
	v := h.real.View()
	_, ok, err := v.FolderByName("docs")
	if err := errors.Join(err, v.Close()); err != nil {
		t.Fatal(err)
	}
	return ok
}
