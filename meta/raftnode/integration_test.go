package raftnode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// TestRealMachine runs meta.StateMachine on three nodes. It commits to a folder through crashes and
// snapshots and checks that all nodes reach the same head and hash.
func TestRealMachine(t *testing.T) {
	runCluster(t, 3, Timings{MinTrailing: 1, TrailingBytes: 1, SnapshotBytes: 8 << 10}, func(t *testing.T, c *cluster) {
		c.real = true
		c.start(c.hosts[0])
		a := &author{node: c.hosts[0].id, session: id.NewSession()}
		now := func(seq id.Sequence, cmd command.Command) meta.Outcome {
			t.Helper()
			body, err := command.Encode(cmd)
			if err != nil {
				t.Fatal(err)
			}
			out, err := c.leader().node.Propose(context.Background(), a.env(seq), body)
			if err != nil || out.Kind != meta.Accepted {
				t.Fatalf("%T: %+v, %v", cmd, out, err)
			}
			return out
		}
		next := func(cmd command.Command) meta.Outcome {
			t.Helper()
			body, err := command.Encode(cmd)
			if err != nil {
				t.Fatal(err)
			}
			out := c.propose(a, body)
			if out.Kind != meta.Accepted {
				t.Fatalf("%T: %+v", cmd, out)
			}
			return out
		}
		now(0, command.ClusterCmd{
			ID: id.NewCluster(), First: command.NodeRecord{ID: a.node, Name: "one", Address: "one:1"},
		})
		now(0, command.Session{})
		for i, h := range c.hosts[1:] {
			c.start(h)
			secret := id.Sum([]byte{byte(i)})
			next(command.InviteCmd{Op: command.InviteAdd, Hash: secret, Expires: time.Now().Add(time.Hour)})
			next(command.NodeCmd{Op: command.NodeAdmit, Invite: secret, Record: command.NodeRecord{
				ID: h.id, Name: fmt.Sprint("node", i+2), Address: "x:1", AdmittedBy: a.node,
			}})
		}
		// A member that has never started a session may be a failed join, and must not get a vote.
		c.disconnect(c.hosts[2])
		time.Sleep(2 * time.Minute)
		if voters, _ := c.voters(); len(voters) != 1 {
			t.Fatalf("%d voters before the new members have started, want 1", len(voters))
		}
		c.reconnect(c.hosts[2])
		c.startSessions(c.hosts[1:])
		c.wantVoters(3)

		folder := id.NewFolder()
		next(command.FolderCmd{Op: command.FolderCreate, ID: folder, Name: "docs"})
		a.lane, a.last = folder, 0
		const commits = 60
		for i := range commits {
			if i%20 == 10 {
				c.crash(c.leader())
			}
			next(command.CommitCmd{Folder: folder, Origin: command.OriginEdit, Changes: []entry.Change{{
				ID: entry.ID{1, byte(i), byte(i >> 8)}, Version: entry.VersionID{1, byte(i), byte(i >> 8)},
				New: entry.Entry{
					Kind:       entry.File,
					Content:    entry.Content{Size: 1, Hash: id.Sum([]byte{byte(i)})},
					Attributes: entry.Attributes{Mode: 0o644},
				}.At(entry.Location{Name: fmt.Sprint("f", i)}),
			}}})
			if i%20 == 15 {
				for _, h := range c.hosts {
					if h.node == nil {
						c.start(h)
					}
				}
			}
		}
		var want meta.Commit
		c.eventually("all nodes to reach the same head", func() bool {
			for i, h := range c.hosts {
				v := h.real.View()
				head, err := v.In(folder).Head()
				if err := errors.Join(err, v.Close()); err != nil {
					return false
				}
				if i == 0 {
					want = head
				}
				if head.Revision != commits || head.Hash != want.Hash {
					return false
				}
			}
			return true
		})
		if c.leader().node.snaps.Newest() == 0 {
			t.Error("no snapshot was taken")
		}
		for reason, env := range map[string]meta.Envelope{
			meta.ReasonFenced:    {Node: a.node, Session: id.NewSession(), Lane: folder, Sequence: a.last + 1},
			meta.ReasonGap:       {Node: a.node, Session: a.session, Lane: folder, Sequence: a.last + 9},
			meta.ReasonNotMember: {Node: id.Node{99}, Session: a.session, Lane: folder, Sequence: 1},
		} {
			body, _ := command.Encode(command.CommitCmd{Folder: folder, Origin: command.OriginEdit})
			if out, err := c.leader().node.Propose(context.Background(), env, body); err != nil || out.Reason != reason {
				t.Errorf("Propose: %+v, %v, want the refusal %q", out, err, reason)
			}
		}
	})
}

// addressBook maps node IDs to loopback addresses.
type addressBook struct {
	mu   sync.Mutex
	addr map[raft.ServerAddress]string
}

type tcpStream struct {
	net.Listener
	book *addressBook
}

func (s *tcpStream) Dial(a raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	s.book.mu.Lock()
	to := s.book.addr[a]
	s.book.mu.Unlock()
	return net.DialTimeout("tcp", to, timeout)
}

// TestOverTCP runs three nodes with real sockets and disks. It covers promotion, snapshot
// installation, concurrent proposals and the graceful shutdown of the leader.
func TestOverTCP(t *testing.T) {
	t.Parallel()
	b := &addressBook{addr: map[raft.ServerAddress]string{}}
	c := &cluster{t: t, up: map[id.Node]bool{}}
	var stop []func()
	for i := range 3 {
		h := &host{id: id.Node{byte(i + 1)}}
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		b.addr[serverAddress(h.id)] = l.Addr().String()
		dir := t.TempDir()
		h.store, err = store.Open(filepath.Join(dir, "meta"), store.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if h.m, err = newFake(h.store); err != nil {
			t.Fatal(err)
		}
		h.node, err = Open(Options{
			Dir: filepath.Join(dir, "raft"), Self: h.id, Store: h.store,
			Stream: &tcpStream{l, b}, Bootstrap: i == 0, Online: c.online, machine: h.m, Log: testLog(),
			Timings: Timings{
				Heartbeat: 3 * time.Second, Stable: 50 * time.Millisecond, Manage: 20 * time.Millisecond,
				MinTrailing: 1, TrailingBytes: 1,
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		h.runErr = make(chan error, 1)
		go func() { h.runErr <- h.node.Run(context.Background()) }()
		c.nodes.Store(h.id, h.node)
		c.setUp(h.id, true)
		c.hosts = append(c.hosts, h)
		stop = append(stop, func() {
			if err := h.node.Close(); err != nil {
				t.Error(err)
			}
			if err := <-h.runErr; err != nil {
				t.Error(err)
			}
			if err := h.store.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	defer func() {
		for _, f := range stop {
			f()
		}
	}()

	a := c.author(1)
	var want []string
	commit := func(n int) {
		t.Helper()
		for range n {
			s := fmt.Sprint("x", len(want))
			want = append(want, s)
			c.propose(a, textBody(s, 1))
		}
	}
	commit(30)
	if err := c.hosts[0].node.Snapshot(context.Background()); err != nil {
		t.Fatal(err)
	}
	c.admit(a, c.hosts...)
	c.wantVoters(3)
	commit(10)
	c.waitForContent(want)
	if c.hosts[2].node.snaps.Newest() == 0 {
		t.Error("the late node got no snapshot")
	}
	proposeConcurrently(t, c, &want)
	c.waitForContentUnordered(want)

	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	l := c.leader()
	if err := l.node.Shutdown(ctx); err != nil {
		t.Error(err)
	}
	c.setUp(l.id, false)
	commit(1)
}

// proposeConcurrently proposes from eight authors at once and appends their texts to want.
func proposeConcurrently(t *testing.T, c *cluster, want *[]string) {
	t.Helper()
	l := c.leader()
	var mu sync.Mutex
	var all sync.WaitGroup
	for w := range 8 {
		all.Go(func() {
			a := &author{node: id.Node{byte(100 + w)}, session: id.NewSession()}
			if _, err := l.node.Propose(context.Background(), a.env(0), textBody("", 1)); err != nil {
				t.Error(err)
			}
			for i := range 20 {
				s := fmt.Sprintf("w%d-%d", w, i)
				out, err := l.node.Propose(context.Background(), a.env(id.Sequence(i+1)), textBody(s, 1))
				if err != nil || out.Kind != meta.Accepted {
					t.Error(out, err)
				}
				mu.Lock()
				*want = append(*want, s)
				mu.Unlock()
			}
		})
	}
	all.Wait()
}

// waitForContentUnordered is like waitForContent but ignores order.
func (c *cluster) waitForContentUnordered(want []string) {
	c.t.Helper()
	want = slices.Clone(want)
	slices.Sort(want)
	c.eventually("all nodes agree", func() bool {
		for _, h := range c.hosts {
			got := content(h)
			slices.Sort(got)
			if !slices.Equal(got, want) {
				return false
			}
		}
		return true
	})
}

// startSessions commits a session for each host, as its daemon does when it starts.
func (c *cluster) startSessions(hosts []*host) {
	c.t.Helper()
	body, _ := command.Encode(command.Session{})
	for _, h := range hosts {
		if _, err := c.leader().node.Propose(c.t.Context(), meta.Envelope{Node: h.id, Session: id.NewSession()}, body); err != nil {
			c.t.Fatal(err)
		}
	}
}
