package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// pauseTest has a laptop with the test folder, and the share "trip" from a friend.
type pauseTest struct {
	t              *testing.T
	ctx            context.Context
	laptop, friend *harness.Node
	trip           string
}

func newPauseTest(t *testing.T, change ...func(*harness.Options)) pauseTest {
	t.Helper()
	testutil.SkipUnlessExtended(t)
	p := pauseTest{t: t, ctx: testContext(t, 3*time.Minute)}
	alone := func(name string) *harness.Node {
		c := newCluster(t, change...)
		n, err := c.Add(p.ctx, name)
		must(t, err)
		must(t, c.Share(p.ctx, folderName))
		return n
	}
	p.laptop = alone("laptop")
	p.friend = alone("friend")
	p.trip = filepath.Join(filepath.Dir(p.laptop.Tree), "trip")
	token := lockstep(t, p.ctx, p.friend, 0, "share", "add", folderName, "sam").Stdout
	p.run(0, "", "share", "accept", strings.TrimSpace(token), p.trip, "--name", "trip")
	return p
}

func (p pauseTest) run(code int, want string, args ...string) {
	p.t.Helper()
	res := lockstep(p.t, p.ctx, p.laptop, code, args...)
	if out := res.Stdout + res.Stderr; !strings.Contains(out, want) {
		p.t.Fatalf("%v does not say %q:\n%s", args, want, out)
	}
}

// await waits until the laptop's own folder and the share have the given pauses.
func (p pauseTest) await(own, shared api.PausedBy) {
	p.t.Helper()
	must(p.t, harness.Until(p.ctx, "the pauses", func() error {
		for name, want := range map[string]api.PausedBy{folderName: own, "trip": shared} {
			f, err := p.laptop.Folder(p.ctx, name)
			if err != nil {
				return err
			}
			if f.PausedBy != want || f.InSync != (want == "") {
				return fmt.Errorf("%s is paused by %q, want %q: %s", name, f.PausedBy, want, f.Summary)
			}
		}
		return nil
	}))
}

func (p pauseTest) restart() {
	p.t.Helper()
	must(p.t, p.laptop.Stop(p.ctx))
	must(p.t, p.laptop.Start(p.ctx))
}

func TestPauseAllFolders(t *testing.T) {
	t.Parallel()
	p := newPauseTest(t)
	p.run(2, "needs a duration", "pause", "--for", "0s")
	p.run(2, "is empty", "resume", "")
	p.run(0, "paused all folders on this machine until", "pause", "--for", "2h")
	writeFile(t, p.friend, "photo", []byte("beach"))
	lockstep(t, p.ctx, p.friend, 0, "wait")
	p.restart()
	p.await(api.PausedByMachine, api.PausedByMachine)
	p.run(0, "paused on this machine until", "status")
	p.run(1, "paused on this machine until", "wait", "trip")
	p.run(1, "`lockstep resume`", "wait", folderName)
	if _, err := os.Stat(filepath.Join(p.trip, "photo")); err == nil {
		t.Fatal("the share has received a file during the pause")
	}

	t.Log("one folder can be resumed, until the next pause")
	p.run(0, "", "resume", "trip")
	p.await(api.PausedByMachine, "")
	p.run(0, "", "pause")
	p.await(api.PausedByMachine, api.PausedByMachine)

	t.Log("the end of a timed pause leaves a folder's own pause")
	p.run(0, "", "pause", folderName)
	p.run(0, "", "pause", "--for", "1s")
	p.await(api.PausedByFolder, "")
	p.run(0, "", "pause", "trip")
	p.run(0, "", "pause", folderName, "--for", "3s")
	p.restart()
	p.await("", api.PausedByFolder)

	p.run(0, "", "pause", folderName)
	p.run(0, "resumed all folders", "resume")
	p.await("", "")
}

func TestPausedMachineStoresNoHistoryOfOtherFolders(t *testing.T) {
	t.Parallel()
	testutil.SkipUnlessExtended(t)
	ctx := testContext(t, 3*time.Minute)
	c := newCluster(t)
	desktop, err := c.Add(ctx, "desktop")
	must(t, err)
	must(t, c.Share(ctx, folderName))
	nas, err := c.Add(ctx, "nas") // It does not sync the folder.
	must(t, err)
	lockstep(t, ctx, desktop, 0, "machine", "set", "nas", "server=true")
	writeFile(t, desktop, "note", []byte("first"))
	lockstep(t, ctx, desktop, 0, "wait", "--copies", "2")

	const size = 4 << 20
	lockstep(t, ctx, nas, 0, "pause")
	before := nas.BytesReceived()
	writeFile(t, desktop, "video", randomBytes(1, size))
	lockstep(t, ctx, desktop, 0, "wait")
	eventually(t, ctx, "the desktop to name the pause", func() bool {
		return strings.Contains(lockstep(t, ctx, desktop, 0, "status").Stdout, `paused on "nas"`)
	})
	_, err = api.OpWait.Call(ctx, desktop.Client(), api.WaitRequest{Copies: 2, Timeout: 2 * time.Second})
	if received := nas.BytesReceived() - before; err == nil || received > size/4 {
		t.Fatalf("the paused machine has received %d bytes, and waiting for its copy returned %v", received, err)
	}
	lockstep(t, ctx, nas, 0, "resume")
	lockstep(t, ctx, desktop, 0, "wait", "--copies", "2")
}
