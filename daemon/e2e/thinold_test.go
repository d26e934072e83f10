package e2e

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// TestThinLeavesOldVersions: a thin machine drops the old versions that another keeps, and reads them there. Who
// is the last to keep them drops nothing, and leaves them when it is removed. This needs no shared blocks.
func TestThinLeavesOldVersions(t *testing.T) {
	t.Parallel()
	ctx := within(t, 5*time.Minute)
	c := shared(t, ctx, 3)
	a, b, k := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	const size, count = 600_000, 5 // of several chunks each
	var all []string
	for i := range count {
		now := noise(byte(i), size)
		all = append(all, string(now))
		writeFile(t, a, "file", now)
		everywhere(t, ctx, c, a)
	}
	whole := func(n *harness.Node, when string) {
		t.Helper()
		for i, v := range versions(t, ctx, n, "file") {
			if got := lockstep(t, ctx, n, 0, "cat", fmt.Sprintf("%s:file@%d", folderName, v.Revision)).Stdout; got != all[count-1-i] {
				t.Errorf("%s: revision %d has other bytes on %s", when, v.Revision, n.Name)
			}
		}
	}
	needs := func(n *harness.Node) int64 { return collected(t, ctx, n).Needed }

	if got := needs(a); got < count*size {
		t.Fatalf("before, a has %d bytes of %d", got, count*size)
	}
	for _, n := range []*harness.Node{a, b} {
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
		must(t, harness.Until(ctx, "old versions to be dropped", func() error { // once the others have packed the last one
			if got := needs(n); got > size+size/2 {
				return fmt.Errorf("%s has %d bytes", n.Name, got)
			}
			return nil
		}))
		whole(n, "thin")
		r := lockstep(t, ctx, n, 0, "verify", "--json")
		if v := decode[control.VerifyResult](t, lastLine(r.Stdout)); v.Problems != 0 {
			t.Errorf("verify on %s: %+v", n.Name, v)
		}
	}
	if got := needs(k); got < (count-1)*size {
		t.Errorf("who keeps all has %d bytes", got)
	}

	must(t, b.Stop(ctx))
	must(t, k.Stop(ctx))
	first := versions(t, ctx, a, "file")[count-1].Revision
	r := lockstep(t, ctx, a, 1, "cat", fmt.Sprintf("%s:file@%d", folderName, first))
	if !strings.Contains(r.Stderr, "start b or c") {
		t.Errorf("without those that may have it: %s", r.Stderr)
	}
	must(t, b.Start(ctx))
	must(t, k.Start(ctx))
	must(t, c.WaitVoters(ctx, 3))
	everywhere(t, ctx, c, a)

	if got := only(t, ctx, a, b.Name); len(got.History)+len(got.Only) != 0 {
		t.Errorf("of %s, which has nothing that %s does not keep: %+v", b.Name, k.Name, got)
	}
	if got := only(t, ctx, a, k.Name); len(got.History) != 1 {
		t.Errorf("of who keeps old versions for the others: %+v", got)
	}
	lockstep(t, ctx, a, 0, "node", "rm", k.Name)
	must(t, k.Kill())
	if got := needs(a); got < (count-1)*size {
		t.Errorf("with nobody else to keep them a has %d bytes", got)
	}
	whole(a, "after who kept all was removed")
	whole(b, "after who kept all was removed")
}

// TestThinInFiles: once another machine keeps them, newest versions made on a thin one are in its files alone. What is
// written over is read from there. Back with history=full the home has them again. This needs no shared blocks.
func TestThinInFiles(t *testing.T) {
	t.Parallel()
	ctx := within(t, 5*time.Minute)
	c := shared(t, ctx, 3)
	a := c.Nodes[0]
	const size = 2_000_000
	first, second := noise(1, size), noise(2, size)
	writeFile(t, a, "file", first)
	everywhere(t, ctx, c, a)
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=thin")
	must(t, harness.Until(ctx, "the home to do without the file", func() error {
		if got := collected(t, ctx, a).Needed; got > size/10 {
			return fmt.Errorf("it needs %d bytes", got)
		}
		return nil
	}))
	writeFile(t, a, "file", second)
	everywhere(t, ctx, c, a)
	old := versions(t, ctx, a, "file")[1].Revision
	if got := lockstep(t, ctx, a, 0, "cat", fmt.Sprintf("%s:file@%d", folderName, old)).Stdout; got != string(first) {
		t.Error("what was written over has other bytes")
	}
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=full")
	hasPacked(t, ctx, a, size)
}

// TestThinSmallInFiles is TestThinSmallFiles where another machine keeps them, which needs no shared blocks.
func TestThinSmallInFiles(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	smallFilesOnce(t, ctx, shared(t, ctx, 3).Nodes[0], 5000)
}

// smallFiles is more than are cloned, or asked about, at once.
const smallFiles = 300

// smallFilesOnce writes many files of a size on a thin node, twice, and sees the newest versions leave its packs.
func smallFilesOnce(t *testing.T, ctx context.Context, n *harness.Node, size int) {
	t.Helper()
	lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
	var first harness.Tree
	for round := range 2 {
		all := noise(byte(round), smallFiles*size)
		for i := range smallFiles {
			writeFile(t, n, fmt.Sprintf("%d/%d", i%10, i), all[i*size:][:size])
		}
		lockstep(t, ctx, n, 0, "wait", folderName, "--all")
		if round == 0 {
			first = snapshot(t, n)
			lockstep(t, ctx, n, 0, "tag", "first", folderName)
		}
		must(t, harness.Until(ctx, "the home to do without the newest versions", func() error {
			if got := collected(t, ctx, n).Needed; got > int64(round*len(all)+len(all)/20) {
				return fmt.Errorf("it needs %d bytes for %d times %d", got, round+1, len(all))
			}
			return nil
		}))
	}
	restoresAs(t, ctx, n, "first", first)
}

// TestThinKeeperKnowsWhatItKeeps: a machine that was off while a version was replaced has nothing of it. When it keeps some
// of that for a thin one it has the manifest: without, its own collection would free that with the version that it knew it by.
func TestThinKeeperKnowsWhatItKeeps(t *testing.T) {
	t.Parallel()
	ctx := within(t, 5*time.Minute)
	c := shared(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	const size = 1_000_000
	first := noise(1, size)
	second := append(bytes.Clone(first[:size/2]), noise(2, size/2)...)
	must(t, b.Stop(ctx))
	writeFile(t, a, "file", first)
	lockstep(t, ctx, a, 0, "wait", folderName)
	lockstep(t, ctx, a, 0, "tag", "first", folderName)
	writeFile(t, a, "file", second)
	lockstep(t, ctx, a, 0, "wait", folderName)
	must(t, b.Start(ctx))
	everywhere(t, ctx, c, a)
	for _, n := range []*harness.Node{a, c.Nodes[2]} { // b alone keeps for others
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
		must(t, harness.Until(ctx, "the home to do without what b has", func() error {
			if got := collected(t, ctx, n).Needed; got > size*6/10 {
				return fmt.Errorf("%s needs %d bytes", n.Name, got)
			}
			return nil
		}))
	}
	must(t, a.Stop(ctx))
	must(t, c.Nodes[2].Stop(ctx))
	if r := lockstep(t, ctx, b, 1, "cat", folderName+":file@first"); !strings.Contains(r.Stderr, "chunk ") || strings.Contains(r.Stderr, "manifest") {
		t.Errorf("b lacks not only what is not in the next version: %s", r.Stderr)
	}
}

// TestRetainedVersionsInFiles is TestRetainedVersions with two of three machines thin, where no blocks are shared.
func TestRetainedVersionsInFiles(t *testing.T) {
	t.Parallel()
	retainedVersions(t, 2)
}

// TestAcceptLoss: who says so keeps his files once on a machine that is alone, and loses what he writes over.
func TestAcceptLoss(t *testing.T) {
	t.Parallel()
	ctx := within(t, 5*time.Minute)
	c := shared(t, ctx, 1)
	a := c.Nodes[0]
	const size = 2_000_000
	first, second := noise(1, size), noise(2, size)
	writeFile(t, a, "file", first)
	lockstep(t, ctx, a, 0, "wait", folderName)
	refused, err := a.Run(ctx, "folder", "set", folderName, "history=thin")
	must(t, err)
	if refused.Code == 0 {
		t.Skip("SKIPPED: this disk shares blocks between files")
	}
	if refused.Code != 1 || !strings.Contains(refused.Stderr, "cannot share blocks") || !strings.Contains(refused.Stderr, "--accept-loss") {
		t.Errorf("exit %d: %s", refused.Code, refused.Stderr)
	}
	if out := lockstep(t, ctx, a, 0, "folder", "set", folderName).Stdout; strings.Contains(out, "thin --accept-loss") {
		t.Errorf("the settings are\n%s", out)
	}
	lockstep(t, ctx, a, 2, "folder", "set", folderName, "history=full", "--accept-loss")
	r := lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=thin", "--accept-loss")
	if !strings.Contains(r.Stdout, "thin --accept-loss") {
		t.Errorf("shown as\n%s", r.Stdout)
	}
	if got := collected(t, ctx, a).Needed; got > size/10 {
		t.Errorf("the home needs %d bytes", got)
	}
	at := func(r any) string { return fmt.Sprintf("%s:file@%v", folderName, r) }
	made := versions(t, ctx, a, "file")[0].Revision
	if got := lockstep(t, ctx, a, 0, "cat", at(made)).Stdout; got != string(first) {
		t.Error("the newest version has other bytes")
	}
	writeFile(t, a, "file", second)
	lockstep(t, ctx, a, 0, "wait", folderName)
	lockstep(t, ctx, a, 1, "cat", at(made))
	// No disk could hold the head after such a rollback.
	for _, args := range [][]string{{at(made)}, {fmt.Sprintf("%s@%d", folderName, made)}, {"--dry-run", at(made)}} {
		if said := lockstep(t, ctx, a, 1, append([]string{"rollback"}, args...)...).Stderr; !strings.Contains(said, "nobody has") {
			t.Errorf("rollback %v: %s", args, said)
		}
	}
	if n := len(versions(t, ctx, a, "file")); n != 2 {
		t.Fatalf("%d versions after rollbacks that were refused", n)
	}

	collected(t, ctx, a)
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=full")
	hasPacked(t, ctx, a, size)
	made = versions(t, ctx, a, "file")[0].Revision
	writeFile(t, a, "file", first)
	lockstep(t, ctx, a, 0, "wait", folderName)
	if got := lockstep(t, ctx, a, 0, "cat", at(made)).Stdout; got != string(second) {
		t.Error("with history=full what was written over has other bytes")
	}
	lockstep(t, ctx, a, 0, "rollback", at(made))
	lockstep(t, ctx, a, 0, "wait", folderName)
}

// noise returns bytes that nothing makes smaller, the same for a seed.
func noise(seed byte, size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

// hasPacked waits until a node's packs hold that many bytes which something needs.
func hasPacked(t *testing.T, ctx context.Context, n *harness.Node, bytes int64) {
	t.Helper()
	must(t, harness.Until(ctx, "packs to hold what only files did", func() error {
		if got := collected(t, ctx, n).Needed; got < bytes {
			return fmt.Errorf("%s has %d bytes of %d", n.Name, got, bytes)
		}
		return nil
	}))
}

func collected(t *testing.T, ctx context.Context, n *harness.Node) control.GCResult {
	t.Helper()
	return decode[control.GCResult](t, lockstep(t, ctx, n, 0, "gc", "--json").Stdout)
}

func lastLine(s string) string {
	s = strings.TrimSpace(s)
	return s[strings.LastIndexByte(s, '\n')+1:]
}

// A machine that was off has not even the list of pieces of a version that was given up, and its author has nothing else.
func TestRollbackToWhatAnotherGaveUp(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, b.Stop(ctx))
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=thin", "--accept-loss")
	writeFile(t, a, "file", noise(1, 2_000_000))
	lockstep(t, ctx, a, 0, "wait", folderName)
	if collected(t, ctx, a).Needed > 200_000 {
		t.Skip("SKIPPED: this disk shares blocks between files")
	}
	first := fmt.Sprintf("%s:file@%d", folderName, versions(t, ctx, a, "file")[0].Revision)
	writeFile(t, a, "file", noise(2, 2_000_000))
	lockstep(t, ctx, a, 0, "wait", folderName)
	must(t, b.Start(ctx))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all", "--linearizable")
	if said := lockstep(t, ctx, b, 1, "rollback", first).Stderr; !strings.Contains(said, "nobody has") {
		t.Error(said)
	}
}
