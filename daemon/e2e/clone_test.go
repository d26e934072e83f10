package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// cloneNode copies a stopped node, including its key. The clone gets its own addresses and
// tree.
func cloned(t *testing.T, ctx context.Context, c *harness.Cluster, of *harness.Node) *harness.Node {
	t.Helper()
	clone, err := c.New("clone")
	must(t, err)
	must(t, clone.Make(ctx, "init")) // only to allocate addresses
	var was, is map[string]any
	read := func(home string, v *map[string]any) {
		data, err := os.ReadFile(filepath.Join(home, "node.json"))
		must(t, err)
		must(t, json.Unmarshal(data, v))
	}
	read(clone.Home, &was)
	must(t, errors.Join(os.RemoveAll(clone.Home), os.RemoveAll(clone.Tree)))
	copyDir(t, of.Home, clone.Home)
	copyDir(t, of.Tree, clone.Tree)
	read(clone.Home, &is)
	is["listen"], is["advertise"] = was["listen"], was["advertise"]
	data, err := json.Marshal(is)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(clone.Home, "node.json"), data, 0o600))

	db, err := local.Open(filepath.Join(clone.Home, "local"), local.Options{})
	must(t, err)
	all, err := db.Folders()
	must(t, err)
	b := db.NewBatch()
	for _, f := range all { // A real clone would have the same path on another machine.
		f.Root = clone.Tree
		b.SetFolder(f)
	}
	must(t, b.Commit(true))
	must(t, db.Close())
	return clone
}

// When two daemons share a key, one continues and the other halts and explains why. Both have
// uncommitted edits, some queued before the copy was made. Every edit stays in history or on
// disk until the halted node joins under its own identity.
func TestClonedHome(t *testing.T) {
	t.Parallel()
	ctx := within(t, 4*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "f", []byte("one"))
	everywhere(t, ctx, c, a)
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, a.Stop(ctx))
	t0 := time.Now()
	writeFile(t, b, "queued", []byte("before the copy was made"))
	queuedAfter(t, b, "queued", t0)
	must(t, b.Stop(ctx))
	clone := cloned(t, ctx, c, b)
	for _, n := range []*harness.Node{b, clone} {
		writeFile(t, n, "f", []byte("edited on "+n.Name))
		writeFile(t, n, "new on "+n.Name, []byte(n.Name))
	}

	must(t, b.Cut(harness.Reset)) // Make both nodes queue edits with the same sequence numbers.
	t0 = time.Now()
	must(t, b.Start(ctx))
	queuedAfter(t, b, "f", t0)
	must(t, a.Start(ctx))
	must(t, clone.Start(ctx))
	lockstep(t, ctx, clone, 0, "wait", "--timeout", "60s")
	b.Heal()
	on, off := oneGoesOn(t, ctx, b, clone)
	refused(t, ctx, off, 1, []string{"copy of this home"}, "folder", "ls")
	lockstep(t, ctx, on, 0, "wait", "--timeout", "60s")
	must(t, harness.WaitTree(ctx, snapshot(t, on), a))
	if got := contents(t, off); !slices.Contains(got["f"], "edited on "+off.Name) || len(got["new on "+off.Name]) != 1 {
		t.Errorf("halted node %s lost its edits: %q", off.Name, got)
	}
	st, err := a.Client().Status(ctx, control.StatusRequest{})
	if err != nil || len(st.Cluster.Nodes) != 2 {
		t.Errorf("unexpected members: %+v, %v", st.Cluster.Nodes, err)
	}

	// Follow the advice in the notice: move the home directory away and join with a new token.
	must(t, off.Stop(ctx))
	must(t, os.Rename(off.Home, off.Home+".away"))
	inv, err := a.Client().Invite(ctx, control.InviteRequest{Role: "auto", TTL: time.Hour})
	must(t, err)
	must(t, off.Make(ctx, "join", inv.Token))
	must(t, off.Start(ctx))
	lockstep(t, ctx, off, 0, "folder", "add", off.Tree, "--name", folderName)
	lockstep(t, ctx, off, 0, "wait", "--all", "--timeout", "60s")
	everywhere(t, ctx, c, off)
	got := contents(t, a)
	for name, want := range map[string]string{"queued": "before the copy was made", "new on b": "b", "new on clone": "clone"} {
		if have := strings.Join(got[name], "|"); have != want {
			t.Errorf("%s = %q, want %q", name, have, want)
		}
	}
	for _, n := range []string{"b", "clone"} {
		if !everHeld(t, ctx, a, "f", "edited on "+n) {
			t.Errorf("the edit of f on %s is missing from history", n)
		}
	}
}

// waitOneHalted waits until one of two daemons that share a key has halted and the other has a
// quorum.
func oneGoesOn(t *testing.T, ctx context.Context, x, y *harness.Node) (on, off *harness.Node) {
	t.Helper()
	must(t, harness.Until(ctx, "one of the two daemons to halt", func() error {
		var said []string
		on, off = nil, nil
		for _, n := range []*harness.Node{x, y} {
			st, err := n.Client().Status(ctx, control.StatusRequest{})
			if err != nil {
				return err
			}
			said = append(said, fmt.Sprintf("%s: halted %t, %q", n.Name, st.Cluster.Halted, st.Cluster.Notice))
			switch {
			case st.Cluster.Halted && strings.Contains(st.Cluster.Notice, "copy of this home"):
				off = n
			case !st.Cluster.Halted && st.Cluster.HasQuorum:
				on = n
			}
		}
		if on == nil || off == nil {
			return errors.New(strings.Join(said, "; "))
		}
		return nil
	}))
	return on, off
}

// inHistory reports whether any version of file or its conflict copies has the content text.
func everHeld(t *testing.T, ctx context.Context, n *harness.Node, file, text string) bool {
	t.Helper()
	names, err := filepath.Glob(at(n, file+"*"))
	must(t, err)
	for _, name := range names {
		for _, v := range versions(t, ctx, n, filepath.Base(name)) {
			if v.Content == hexSum([]byte(text)) {
				return true
			}
		}
	}
	return false
}
