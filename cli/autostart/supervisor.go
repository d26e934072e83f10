package autostart

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

// supervisors has the process names of runit, s6, daemontools, OpenRC and Supervisor, as Linux truncates them.
var supervisors = []string{"runsv", "s6-supervise", "supervise", "supervise-daemo", "supervisord"}

// Process tells from a process's surroundings what has started it.
type Process struct {
	Root        fs.FS // the root directory
	Getenv      func(string) string
	PID, Parent int
}

// Self returns this process.
func Self(getenv func(string) string) Process {
	return Process{Root: os.DirFS("/"), Getenv: getenv, PID: os.Getpid(), Parent: os.Getppid()}
}

// InContainer reports whether the process runs in a container.
func (p Process) InContainer() bool {
	for _, marker := range []string{".dockerenv", "run/.containerenv"} {
		if _, err := fs.Stat(p.Root, marker); err == nil {
			return true
		}
	}
	return p.PID == 1 || p.Getenv("KUBERNETES_SERVICE_HOST") != ""
}

// HasOtherSupervisor reports whether a supervisor other than systemd or launchd runs the process.
func (p Process) HasOtherSupervisor() bool {
	if p.Getenv("SUPERVISOR_ENABLED") != "" || strings.Contains(p.Getenv("RC_SVCNAME"), "lockstep") {
		return true
	}
	return slices.Contains(supervisors, p.read(fmt.Sprintf("proc/%d/comm", p.Parent)))
}

// Unit returns the systemd service that exists to run the process, and whether its scope is "user" or "system".
// Both are empty if there is none.
func (p Process) Unit() (name, scope string) {
	for _, line := range strings.Split(p.read("proc/self/cgroup"), "\n") {
		name = path.Base(line)
		// Desktops run what the user launches as app-*.service.
		if path.Ext(name) != ".service" || strings.HasPrefix(name, "app-") {
			continue
		}
		// A daemon that was started by hand can be in the service of a terminal or of sshd.
		isMain := p.Getenv("SYSTEMD_EXEC_PID") == fmt.Sprint(p.PID)
		runsScripts := slices.Contains([]string{"cron.service", "crond.service", "rc-local.service"}, name)
		if !isMain && !runsScripts && !strings.Contains(name, "lockstep") {
			continue
		}
		if strings.Contains(line, ".service/") { // It is below a user's manager.
			return name, "user"
		}
		return name, "system"
	}
	return "", ""
}

// read returns the text of a file, which is empty on systems that lack it.
func (p Process) read(name string) string {
	content, _ := fs.ReadFile(p.Root, name)
	return strings.TrimSpace(string(content))
}
