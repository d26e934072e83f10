package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// A card that is mounted read-only is unplugged, swapped, changed elsewhere and formatted. Only the
// changes to the card itself reach the other machine.
func TestReadOnlyCard(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for _, f := range filesystems {
		if f.name == "ext4" || f.name == "exfat" {
			t.Run(f.name, func(t *testing.T) { testReadOnlyCard(t, f) })
		}
	}
}

func testReadOnlyCard(t *testing.T, f filesystem) {
	ours, other := f.create(t), f.create(t)
	ctx := testContext(t, 4*time.Minute)
	c := newCluster(t)
	for _, name := range []string{"a", "b"} {
		_, err := c.Add(ctx, name)
		must(t, err)
	}
	a, b := c.Nodes[0], c.Nodes[1]
	const photos = "DCIM/100CANON/"
	shoot := func(card *volume, seed byte, numbers ...int) {
		must(t, os.MkdirAll(filepath.Join(card.dir, photos), 0o755))
		for _, n := range numbers {
			must(t, os.WriteFile(filepath.Join(card.dir, photos, fmt.Sprint(n, ".JPG")), randomBytes(seed+byte(n), 50_000), 0o644))
		}
	}
	insert := func(card *volume) { mustRun(t, "mount", "--bind", "-o", "ro", card.dir, a.Tree) }
	unmount := func(dir string) {
		must(t, harness.Until(ctx, "the unmount", func() error { return syscall.Unmount(dir, 0) }))
	}
	remount := func(card *volume, meanwhile string) {
		unmount(card.dir)
		must(t, harness.Until(ctx, "the mount", func() error { return card.shell(meanwhile + " && " + card.mount).Run() }))
	}
	expect := func(want ...string) {
		t.Helper()
		lockstep(t, ctx, a, 0, "wait", folderName, "--all", "--timeout", "1m")
		var got []string
		for _, p := range slices.Sorted(maps.Keys(snapshot(t, b))) {
			if name, ok := strings.CutPrefix(p, photos); ok {
				got = append(got, strings.TrimSuffix(name, ".JPG"))
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the other machine has %q, want %q", got, want)
		}
	}
	t.Cleanup(func() { _ = syscall.Unmount(a.Tree, syscall.MNT_DETACH) })

	shoot(ours, 0, 1, 2, 3, 4, 5)
	shoot(other, 100, 1, 2, 3)
	insert(ours)
	checkFails(t, ctx, a, 1, []string{"--mode send"}, "folder", "add", a.Tree, "--name", folderName)
	lockstep(t, ctx, a, 0, "folder", "add", a.Tree, "--name", folderName, "--mode", "send")
	lockstep(t, ctx, a, 0, "wait", folderName)
	lockstep(t, ctx, b, 0, "folder", "add", b.Tree, "--name", folderName)
	expect("1", "2", "3", "4", "5")

	// The other machine's rules apply, and so do later versions of them.
	for _, rules := range []string{"8.JPG\n", "8.JPG\n9.JPG\n"} {
		writeFile(t, b, ".lockstepignore", []byte(rules))
		lockstep(t, ctx, b, 0, "wait", folderName, "--all", "--timeout", "1m")
	}
	// An ignore file that cannot arrive does not hold back new files.
	writeFile(t, b, "DCIM/.lockstepignore", []byte("*.tmp\n"))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all", "--timeout", "1m")
	lockstep(t, ctx, a, 0, "wait", folderName)
	shoot(ours, 0, 6, 8, 9)
	must(t, os.Remove(filepath.Join(ours.dir, photos, "1.JPG")))
	expect("2", "3", "4", "5", "6")

	unmount(a.Tree)
	waitHalted(t, ctx, a, "not mounted")
	must(t, a.Kill())
	insert(other)
	must(t, a.Start(ctx))
	waitHalted(t, ctx, a, "another disk", "folder rm "+folderName)
	unmount(a.Tree)

	must(t, os.Remove(filepath.Join(ours.dir, photos, "2.JPG")))
	shoot(ours, 0, 7)
	remount(ours, "true")
	insert(ours)
	expect("3", "4", "5", "6", "7")
	lockstep(t, ctx, a, 0, "status", "--check")

	unmount(a.Tree)
	remount(ours, strings.Replace(f.format, " -q", " -qF", 1))
	shoot(ours, 200, 3, 4, 5)
	insert(ours)
	waitHalted(t, ctx, a, "another disk")

	// Accepting the new card keeps the files of the old one.
	before := snapshot(t, b)
	lockstep(t, ctx, a, 0, "folder", "rm", folderName)
	lockstep(t, ctx, a, 0, "folder", "add", a.Tree, "--name", folderName, "--mode", "send")
	lockstep(t, ctx, a, 0, "wait", folderName, "--all", "--timeout", "1m")
	after := snapshot(t, b)
	for p, e := range before {
		if after[p].Sum != e.Sum {
			t.Errorf("%s has changed", p)
		}
	}
	if len(after) != len(before)+3 {
		t.Errorf("the other machine has %q, want three more files", slices.Sorted(maps.Keys(after)))
	}
}
