package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// durable waits until a node says that all it has recorded of its folder so far is on the disk.
func durable(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	before, err := os.ReadFile(n.LogPath())
	must(t, err)
	writeFile(t, n, "the last", []byte("one more, so that it says so once more"))
	must(t, harness.Until(ctx, "the folder's files to be durable", func() error {
		log, err := os.ReadFile(n.LogPath())
		if err == nil && !strings.Contains(string(log[len(before):]), "is durable on the disk") {
			err = errors.New("they are not")
		}
		return err
	}))
}

// powerOff stops the disk at dir at once, as a power cut does: what was not written is lost.
func powerOff(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Open(dir)
	must(t, err)
	defer f.Close()
	const shutdown = 0x8004587d // EXT4_IOC_SHUTDOWN
	how := uint32(2)            // without writing the journal
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, f.Fd(), shutdown, uintptr(unsafe.Pointer(&how))); errno != 0 {
		t.Fatalf("shut the disk down: %v", errno)
	}
}

// TestPowerCut: a disk that loses what was written in the last moments changes nothing in history,
// and has all of it again after the next start.
func TestPowerCut(t *testing.T) {
	long(t)
	if os.Getuid() != 0 {
		t.Skip("SKIPPED: mounting needs root")
	}
	ctx := within(t, 4*time.Minute)
	c := newCluster(t)
	for _, name := range []string{"a", "b"} {
		_, err := c.Add(ctx, name)
		must(t, err)
	}
	a, b := c.Nodes[0], c.Nodes[1]
	ours := newDisk(t, c, "ours", "200M")
	ours.mount(a.Tree)
	for i := range 20 {
		writeFile(t, a, fmt.Sprintf("d%d/f%d", i%4, i), fmt.Appendf(nil, "file %d", i))
	}
	must(t, c.Share(ctx, folderName))
	everywhere(t, ctx, c, a)
	for round := range envInt(t, "LOCKSTEP_POWERCUTS", 10) {
		name := fmt.Sprintf("round%d", round)
		writeFile(t, a, name+"/new", []byte("new in "+name))
		writeFile(t, a, fmt.Sprintf("d%d/f%d", round%4, round%4), fmt.Appendf(nil, "edited in %s", name))
		must(t, os.Rename(a.Tree+fmt.Sprintf("/d%d/f%d", round%4, 4+round%4), a.Tree+"/"+name+"/renamed"))
		must(t, os.Rename(a.Tree+"/"+name+"/renamed", a.Tree+fmt.Sprintf("/d%d/f%d", round%4, 4+round%4)))
		if round > 0 {
			must(t, os.RemoveAll(fmt.Sprintf("%s/round%d", a.Tree, round-1)))
		}
		lockstep(t, ctx, a, 0, "wait", folderName, "--all", "--timeout", "1m")
		want := snapshot(t, b)
		powerOff(t, a.Tree)
		must(t, a.Kill())
		must(t, syscall.Unmount(a.Tree, 0))
		ours.mount(a.Tree)
		must(t, a.Start(ctx))
		lockstep(t, ctx, a, 0, "wait", folderName, "--all", "--timeout", "1m")
		must(t, c.WaitEqual(ctx))
		if d := harness.Diff(want, snapshot(t, b)); len(d) > 0 {
			t.Fatalf("%s: the other node has another tree after a power cut: %s\n%s", name, harness.Summary(d), a.Tail(40))
		}
	}
}
