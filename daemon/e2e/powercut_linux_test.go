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

// waitDurable waits until n logs that the files it has indexed are durable.
func durable(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	before, err := os.ReadFile(n.LogPath())
	must(t, err)
	writeFile(t, n, "trigger", []byte("causes another durability log message"))
	must(t, harness.Until(ctx, "the folder's files to be durable", func() error {
		log, err := os.ReadFile(n.LogPath())
		if err == nil && !strings.Contains(string(log[len(before):]), "is durable on the disk") {
			err = errors.New("not logged yet")
		}
		return err
	}))
}

// powerOff shuts down the filesystem at dir, discarding unflushed data as a power loss would.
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

// Recent writes lost in a power failure are restored from history at the next start. The loss
// does not spread to peers.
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
			t.Fatalf("%s: the power loss changed the peer's tree: %s\n%s", name, harness.Summary(d), a.Tail(40))
		}
	}
}
