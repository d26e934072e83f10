package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// TestARM syncs the ARMv7 and arm64 builds, under emulation, with a native node. With LOCKSTEP_LONG,
// one file is larger than 4 GiB.
func TestARM(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for goarch, emulator := range map[string]string{"arm": "qemu-arm-static", "arm64": "qemu-aarch64-static"} {
		t.Run(goarch, func(t *testing.T) {
			requirePrograms(t, emulator)
			ctx := testContext(t, 25*time.Minute)
			c := newCluster(t, withoutProxies)
			native, err := c.Add(ctx, "native")
			must(t, err)
			emulated := joinEmulated(t, ctx, c, goarch, emulator)
			must(t, c.Share(ctx, folderName))

			// Waiting for the nodes first means that the large file is read only once for each comparison.
			syncFrom := func(from, to *harness.Node) {
				t.Helper()
				want := snapshot(t, from)
				lockstep(t, ctx, from, 0, "wait", "--timeout", "20m")
				lockstep(t, ctx, to, 0, "wait", "--timeout", "20m")
				must(t, harness.WaitTree(ctx, want, to))
			}
			// The first year overflows signed 32-bit seconds, and the second unsigned ones too.
			years := map[*harness.Node]int{native: 2040, emulated: 2110}
			receivers := map[*harness.Node]*harness.Node{native: emulated, emulated: native}

			for from, to := range receivers {
				name := from.Name + "/future"
				writeFile(t, from, name, randomBytes(from.Name[0], 1<<20))
				mtime := time.Date(years[from], 1, 2, 3, 4, 5, 6, time.UTC)
				must(t, os.Chtimes(treePath(from, name), mtime, mtime))
				if snapshot(t, from)[name].MTime != mtime.UnixNano() {
					t.Skip("the filesystem cannot store times after 2038")
				}
				writeFile(t, from, "doomed", []byte(from.Name))
				syncFrom(from, to)

				must(t, os.Rename(treePath(to, name), treePath(to, name+"-renamed")))
				must(t, os.Remove(treePath(to, "doomed")))
				syncFrom(to, from)
			}

			// A scan after a restart must not take the late times for changes.
			before := waitIdle(t, ctx, c)
			must(t, emulated.Stop(ctx))
			must(t, emulated.Start(ctx))
			syncFrom(emulated, native)
			if after := waitIdle(t, ctx, c); after.HeadRevision != before.HeadRevision {
				t.Errorf("a restart moved the head from %d to %d", before.HeadRevision, after.HeadRevision)
			}

			// The data straddles the boundary, and the edit lies beyond it.
			boundary := int64(scaleLong(16, 4096)) << 20
			writeAtOffset(t, treePath(native, "sparse"), randomBytes(1, 2<<20), boundary-1<<20)
			syncFrom(native, emulated)
			writeAtOffset(t, treePath(emulated, "sparse"), randomBytes(2, 1<<20), boundary+1<<19)
			syncFrom(emulated, native)

			if open := conflicts(t, ctx, native); len(open) != 0 {
				t.Errorf("unexpected conflicts: %v", open)
			}
		})
	}
}

// joinEmulated builds Lockstep for goarch, and adds a node that runs it under emulator.
func joinEmulated(t *testing.T, ctx context.Context, c *harness.Cluster, goarch, emulator string) *harness.Node {
	t.Helper()
	n, err := c.NewNode(goarch)
	must(t, err)
	// Unlike Wrap, a script also applies to the commands of Run.
	n.Binary = filepath.Join(t.TempDir(), "lockstep")
	script := "#!/bin/sh\nexec " + emulator + ` "$0.bin" "$@"` + "\n"
	must(t, os.WriteFile(n.Binary, []byte(script), 0o755))
	build := exec.CommandContext(ctx, "go", "build", "-o", n.Binary+".bin", "../../../cli/lockstep")
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOARCH="+goarch, "GOARM=7")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build for %s: %v\n%s", goarch, err, out)
	}
	invite, err := api.OpInvite.Call(ctx, c.Nodes[0].Client(), api.InviteRequest{Role: "auto", TTL: time.Hour})
	must(t, err)
	must(t, n.Init(ctx, "join", invite.Token))
	must(t, n.Start(ctx))
	return n
}

// writeAtOffset writes data into a file, which it creates if necessary.
func writeAtOffset(t *testing.T, path string, data []byte, offset int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	must(t, err)
	_, err = f.WriteAt(data, offset)
	must(t, err)
	must(t, f.Close())
}
