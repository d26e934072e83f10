package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// folderName is Lockstep's folder in all workloads.
const folderName = "bench"

// lockstepTool runs a cluster created with init, invite and join, using the default settings.
type lockstepTool struct{}

func (lockstepTool) name() string    { return "lockstep" }
func (lockstepTool) missing() string { return "" }

func (lockstepTool) start(ctx context.Context, b *bench, dir string, n int) (session, error) {
	c, err := harness.New(harness.Options{Binary: b.binary, Dir: dir, Direct: true})
	if err != nil {
		return nil, err
	}
	s := &lockstepSession{c: c, binary: b.binary, revs: map[string]uint64{}}
	if err := addNodes(ctx, c, n); err != nil {
		return s, err
	}
	if n == 3 || n == 4 { // in larger clusters, the number of voters depends on uptime
		if err := c.WaitVoters(ctx, 3); err != nil {
			return s, err
		}
	}
	return s, c.Share(ctx, folderName)
}

func (lockstepTool) startPair(ctx context.Context, b *bench, dir string, on hardware) (session, error) {
	c, err := harness.New(harness.Options{Binary: b.binary, Dir: dir, Direct: on.link == nil, Wrap: on.wrapper})
	if err != nil {
		return nil, err
	}
	s := &lockstepSession{c: c, binary: b.binary}
	if on.link != nil {
		return s, startOnLink(ctx, c, *on.link, api.RouteDirect)
	}
	nodes := 2
	if on.alone {
		nodes = 1
	}
	if err := addNodes(ctx, c, nodes); err != nil {
		return s, err
	}
	return s, c.Share(ctx, folderName)
}

// addNodes adds n nodes to c.
func addNodes(ctx context.Context, c *harness.Cluster, n int) error {
	for range n {
		if _, err := c.Add(ctx, nodeName(len(c.Nodes))); err != nil {
			return err
		}
	}
	return nil
}

type lockstepSession struct {
	commands // CLI invocations
	c        *harness.Cluster
	binary   string
	revs     map[string]uint64
}

func (s *lockstepSession) roots() (out []string) {
	for _, n := range s.c.Nodes {
		out = append(out, n.Tree)
	}
	return out
}

func (s *lockstepSession) push(context.Context, ...string) (bool, error) { return false, nil }
func (s *lockstepSession) tolerance() tolerance                          { return tolerance{} }
func (s *lockstepSession) close() error                                  { return s.c.Close() }

func (s *lockstepSession) used() []usage {
	out := make([]usage, len(s.c.Nodes), len(s.c.Nodes)+1)
	for i, n := range s.c.Nodes {
		if pid := n.PID(); pid != 0 {
			out[i], _ = procUsage(pid) // zero if it has just exited
		}
	}
	return append(out, s.usage())
}

func (s *lockstepSession) addFolders(ctx context.Context, names []string) error {
	for _, name := range names {
		for _, n := range s.c.Nodes {
			root := extraRoot(n.Tree, name)
			if err := os.Mkdir(root, 0o755); err != nil {
				return err
			}
			if _, err := api.OpFolderAdd.Call(ctx, n.Client(), api.FolderAddRequest{Path: api.RawPath(root), Name: name}); err != nil {
				return fmt.Errorf("add folder %s on node %s: %w", name, n.Name, err)
			}
		}
	}
	return nil
}

func (s *lockstepSession) stop(ctx context.Context, node int) error { return s.c.Nodes[node].Stop(ctx) }

// start returns once the process exists, without waiting for the daemon to be ready.
func (s *lockstepSession) start(ctx context.Context, node int) error {
	n := s.c.Nodes[node]
	failed := make(chan error, 1)
	go func() { failed <- n.Start(ctx) }() // Start has its own timeout
	for n.PID() == 0 {
		select {
		case err := <-failed:
			return err
		case <-time.After(100 * time.Microsecond):
		}
	}
	return nil
}

func (s *lockstepSession) checkpoint(ctx context.Context, name string) error {
	// With a single node, no other disk shows that the changes are committed.
	if err := s.run(ctx, "", nil, s.binary, "--home", s.c.Nodes[0].Home, "wait", folderName); err != nil {
		return err
	}
	f, err := s.c.Nodes[0].Folder(ctx, folderName)
	s.revs[name] = f.HeadRevision
	return err
}

func (s *lockstepSession) revert(ctx context.Context, name string) (bool, error) {
	return false, s.run(ctx, "", nil, s.binary, "--home", s.c.Nodes[0].Home, "rollback", fmt.Sprintf("%s@%d", folderName, s.revs[name]))
}

// allowHeld runs "lockstep folder allow" if the first node holds a deletion. A node that is too
// busy to report its status is left for the next call.
func (s *lockstepSession) allowHeld(ctx context.Context) error {
	n := s.c.Nodes[0]
	if f, err := n.Folder(ctx, folderName); err == nil && len(f.Held) > 0 {
		return s.run(ctx, "", nil, s.binary, "--home", n.Home, "folder", "allow", folderName)
	}
	return nil
}

func (s *lockstepSession) sent(ctx context.Context) (int64, error) {
	f, err := s.c.Nodes[0].Folder(ctx, folderName)
	return f.WireBytesSent, err
}
