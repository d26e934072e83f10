//go:build unix

package autostart

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/lockstep-sync/lockstep/packaging/desktop"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestEntriesBelongToOneHome(t *testing.T) {
	t.Parallel()
	first := Desktop{Program: "/my bin/lockstep", Home: `/100% "$a"`, ConfigDir: t.TempDir(), DataDir: t.TempDir()}
	must(t, first.AddLoginEntry())
	must(t, first.InstallFiles(desktop.Share()))

	second := first
	second.Home += "/second"
	if second.StartsAtLogin() || second.AddLoginEntry() == nil {
		t.Error("the second home has taken the entry of the first")
	}
	must(t, second.InstallFiles(desktop.Share()))
	must(t, second.RemoveFiles(desktop.Share()))
	must(t, second.RemoveLoginEntry())

	files := []string{first.LoginEntry(), filepath.Join(first.DataDir, launcherFile)}
	for _, file := range files {
		entry, err := os.ReadFile(file)
		must(t, err)
		if want := `Exec="/my bin/lockstep" --home "/100%% \\"\\$a\\"" launch`; !strings.Contains(string(entry), want) {
			t.Errorf("%s lacks %s:\n%s", file, want, entry)
		}
	}
	extension, err := os.ReadFile(filepath.Join(first.DataDir, "nautilus-python/extensions/lockstep.py"))
	must(t, err)
	if want := `["/my bin/lockstep", "--home", "/100% \"$a\""]`; !strings.Contains(string(extension), want) {
		t.Errorf("the extension lacks %s", want)
	}
	must(t, first.RemoveLoginEntry())
	must(t, first.RemoveFiles(desktop.Share()))
	for _, file := range files {
		if _, err := os.Stat(file); err == nil {
			t.Errorf("%s is left", file)
		}
	}
}

func TestProgramWithPercentSign(t *testing.T) {
	t.Parallel()
	d := Desktop{Program: "/100%/lockstep", Home: "/home"}
	if got, want := d.execPrefix(), `env "/100%%/lockstep" --home "/home" `; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestEntrySwitchedOffByDesktop(t *testing.T) {
	t.Parallel()
	d := Desktop{Program: "/bin/lockstep", Home: "/home", ConfigDir: t.TempDir()}
	for _, line := range []string{"Hidden=true\n", "X-GNOME-Autostart-enabled=false\n"} {
		must(t, d.AddLoginEntry())
		if !d.StartsAtLogin() {
			t.Error("the entry is off after it was added")
		}
		entry, err := os.ReadFile(d.LoginEntry())
		must(t, err)
		must(t, os.WriteFile(d.LoginEntry(), append(entry, line...), 0o644))
		if d.StartsAtLogin() {
			t.Errorf("the entry is on despite %q", line)
		}
	}
}

func TestSurroundings(t *testing.T) {
	t.Parallel()
	const cgroup = "proc/self/cgroup"
	const manager = "0::/user.slice/user-1000.slice/user@1000.service/app.slice/"
	for _, c := range []struct {
		file, content, mainPID, scope string
		container, supervisor         bool
	}{
		{file: cgroup, content: "0::/user.slice/user-1000.slice/session-2.scope"},
		{file: cgroup, content: "0::/system.slice/ssh.service", mainPID: "3"},
		{file: cgroup, content: manager + "app-lockstep@autostart.service"},
		{file: cgroup, content: manager + "lockstep.service", scope: "user"},
		{file: cgroup, content: "0::/system.slice/sync.service", mainPID: "7", scope: "system"},
		{file: cgroup, content: "0::/system.slice/cron.service", scope: "system"},
		{file: "proc/6/comm", content: "bash\n"},
		{file: "proc/6/comm", content: "runsv\n", supervisor: true},
		{file: "run/.containerenv", container: true},
	} {
		env := map[string]string{"SYSTEMD_EXEC_PID": c.mainPID}
		p := Process{
			Root: fstest.MapFS{c.file: {Data: []byte(c.content)}}, PID: 7, Parent: 6,
			Getenv: func(name string) string { return env[name] },
		}
		_, scope := p.Unit()
		if scope != c.scope || p.InContainer() != c.container || p.HasOtherSupervisor() != c.supervisor {
			t.Errorf("%+v: scope %q, container %t, supervisor %t", c, scope, p.InContainer(), p.HasOtherSupervisor())
		}
	}
}
