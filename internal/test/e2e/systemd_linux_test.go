package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/sandbox"
	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// TestUnderSystemd runs the system and user units from `lockstep service print` under a real
// systemd, booted in a container. It covers readiness, syncing, restarts, the watchdog and
// shutdown, as an unprivileged user and with unusual characters in paths. It also covers
// `lockstep stop` and `lockstep service install`, `status` and `uninstall`.
func TestUnderSystemd(t *testing.T) {
	testutil.SkipUnlessLong(t)
	runUnderSystemd(t, "check.sh", func(in string) {
		mustRun(t, "cp", binary, filepath.Join(in, "lockstep"))
	})
}

// TestRelayUnderSystemd runs the packaged unit of the relay in the same way.
func TestRelayUnderSystemd(t *testing.T) {
	testutil.SkipUnlessLong(t)
	runUnderSystemd(t, "relay.sh", func(in string) {
		mustRun(t, "cp", binary, filepath.Join(in, "lockstep"))
		mustRun(t, "cp", "../../../packaging/systemd/lockstep-relay.service", in)
	})
}

// TestPreviewsUnderSystemd checks that the restrictions of the packaged unit let the sandbox and the decoders work.
func TestPreviewsUnderSystemd(t *testing.T) {
	testutil.SkipUnlessLong(t)
	if err := sandbox.Available(); err != nil {
		t.Skip(err)
	}
	runUnderSystemd(t, "previews.sh", func(in string) {
		mustRun(t, "cp", binary, filepath.Join(in, "lockstep"))
		mustRun(t, "cp", "../../../packaging/systemd/lockstep@.service", "testdata/photos/plain.heic", in)
		path := filepath.Join(in, "long.mp4")
		mustRun(t, "ffmpeg", "-f", "lavfi", "-i", "testsrc=s=1920x1080:d=0.2", path)
		film, err := os.ReadFile(path)
		must(t, err)
		const padding = 2 << 30
		start, index := testphoto.Lengthen(film, padding)
		long, err := os.Create(path)
		must(t, err)
		_, err = long.Write(start)
		must(t, err)
		_, err = long.WriteAt(index, int64(len(start))+padding)
		must(t, err)
		must(t, long.Close())
	}, "vips", "ffmpeg", "curl")
}

// TestPackages builds two versions of this machine's packages. It installs, uses, upgrades and
// removes them with dpkg and rpm in a container, so the host's own installation is unaffected.
func TestPackages(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	runUnderSystemd(t, "packages.sh", func(in string) {
		for _, version := range []string{"1.0.0-rc.1", "1.0.0"} {
			mustRun(t, "../../../packaging/build", "-o", in, "-v", version, "host")
		}
	}, "dpkg", "rpm", "systemd-analyze", "dbus-daemon", "runuser", "man")
}

// runUnderSystemd runs a script from testdata/systemd in a container, after prepare has filled the
// directory that is mounted at /in. It skips the test if any of the programs is missing.
func runUnderSystemd(t *testing.T, check string, prepare func(in string), programs ...string) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("booting systemd in a container needs root")
	}
	for _, program := range append(programs, "/lib/systemd/systemd", "systemctl", "unshare", "setpriv", "bash") {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
	group := newCgroup(t)
	dir := t.TempDir()
	in := filepath.Join(dir, "in")
	must(t, os.Mkdir(in, 0o755))
	script, err := filepath.Abs("testdata/systemd/container.sh")
	must(t, err)
	mustRun(t, "cp", "testdata/systemd/"+check, filepath.Join(in, "check.sh"))
	mustRun(t, "cp", "testdata/systemd/lib.sh", in)
	prepare(in)

	ctx := testContext(t, 5*time.Minute)
	cmd := exec.CommandContext(ctx, "bash", script, dir, group)
	cmd.WaitDelay = 10 * time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	err = cmd.Run()
	if ee, ok := errors.AsType[*exec.ExitError](err); ok && ee.ExitCode() == 77 {
		t.Skipf("cannot boot systemd in a container:\n%s", log.String())
	}
	code, readErr := os.ReadFile(filepath.Join(in, "code"))
	output, _ := os.ReadFile(filepath.Join(in, "out"))
	if readErr != nil || strings.TrimSpace(string(code)) != "0" || !strings.Contains(string(output), "all checks passed") {
		t.Fatalf("the script exited with %q (read: %v, run: %v, context: %v):\n%s\nsystemd:\n%s", code, readErr, err, context.Cause(ctx), output, log.String())
	}
	t.Logf("%s", output)
}

// newCgroup creates a cgroup v2 group that is removed when the test finishes.
func newCgroup(t *testing.T) string {
	t.Helper()
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		if _, err := os.Stat(filepath.Join(root, "cgroup.procs")); err != nil {
			continue
		}
		group := filepath.Join(root, fmt.Sprint("lockstep-test-", os.Getpid()))
		if err := os.Mkdir(group, 0o755); err != nil {
			t.Skipf("cannot create a cgroup: %v", err)
		}
		t.Cleanup(func() { removeCgroup(t, group) })
		return group
	}
	t.Skip("cgroup v2 is not available")
	return ""
}

// removeCgroup removes a cgroup and its children. It retries, because killed processes take
// time to exit.
func removeCgroup(t *testing.T, group string) {
	var last error
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		var all []string
		_ = filepath.WalkDir(group, func(p string, e os.DirEntry, err error) error {
			if err == nil && e.IsDir() {
				all = append(all, p)
			}
			return nil
		})
		last = nil
		for _, p := range slices.Backward(all) {
			last = errors.Join(last, os.Remove(p))
		}
		if last == nil {
			return
		}
	}
	t.Errorf("remove the test's cgroup: %v", last)
}
