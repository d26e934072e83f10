package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func checkSettings(f Facts) []api.Finding {
	if f.Home.Settings != nil {
		return []api.Finding{problem("%v", f.Home.Settings).WithFix("",
			action.Shell("lockstep config set KEY VALUE").If("to correct that line"),
			action.Shell("lockstep config unset KEY").If("to remove it"),
			action.Shell("lockstep config --sample").If("for a list of the keys").OnlyInTerminal(),
		)}
	}
	return []api.Finding{ok("config.toml is valid or absent")}
}

func checkHome(f Facts) []api.Finding {
	h := f.Home
	if errors.Is(h.Err, home.ErrOldFormat) {
		tooOld := problem("%s is from before Lockstep 0.2.0", h.Path)
		return []api.Finding{tooOld.WithFix("", home.ConvertAction)}
	}
	if errors.Is(h.Err, home.ErrNewFormat) {
		tooNew := problem("%s needs a newer version of Lockstep", h.Path)
		return []api.Finding{tooNew.WithFix(home.AdviceTooNew)}
	}
	if h.Err != nil {
		other := action.TerminalAdvice("or select another home directory with --home")
		return []api.Finding{problem("%s", api.ErrorText(h.Err)).WithFix("run the command as the user who owns "+h.Path, other)}
	}
	if h.Missing {
		return []api.Finding{problem("Lockstep is not set up in %s", h.Path).WithFix("set it up", action.Shell("lockstep up PATH"))}
	}
	var out []api.Finding
	if h.Exposed {
		exposed := problem("other users can access %s, which contains the machine's private key", h.Path)
		out = append(out, exposed.WithFix("restrict its permissions", action.Shell("chmod 700 %s", h.Path)))
	}
	if h.Disk.Network {
		remote := note("%s is on a network filesystem (%s), where locking and fsync may be unreliable", h.Path, h.Disk.Type)
		out = append(out, remote.WithFix("stop the daemon, and move the home directory to a local disk",
			action.TerminalAdvice("pass the new path with --home")))
	}
	if x, bad := lowSpace(h.Disk, 0, h.Path); bad {
		out = append(out, x)
	}
	return orDefault(out, ok("%s is private, with %s free", h.Path, size(h.Disk.Free)))
}

// Free space below lowBytes is a note, and below fullBytes a problem. The node stops storing
// data at 16 MiB.
const (
	lowBytes  = 1 << 30
	fullBytes = 128 << 20
)

// lowSpace returns a finding if the disk is low on space or cannot hold the pending bytes.
func lowSpace(d Disk, pending uint64, where string) (api.Finding, bool) {
	const fix = "free some space"
	switch {
	case !d.Known:
		return api.Finding{}, false
	case pending > 0 && d.Free < pending:
		return problem("incoming files need %s in %s, but only %s is free", size(pending), where, size(d.Free)).WithFix(fix), true
	case d.Free < fullBytes:
		return problem("the disk containing %s is nearly full: %s is free", where, size(d.Free)).WithFix(fix), true
	case d.Free < lowBytes:
		return note("the disk containing %s has only %s free", where, size(d.Free)).WithFix(fix), true
	}
	return api.Finding{}, false
}

func checkDaemon(f Facts) []api.Finding {
	switch {
	case f.Running:
		return []api.Finding{ok("the daemon is running version %s", f.Node.Version)}
	case f.Home.Missing:
		return []api.Finding{skipped("this machine is not set up")}
	}
	start := []action.Action{action.Shell("lockstep up")}
	if f.OS == "linux" {
		start = append(start, action.Shell("systemctl --user start lockstep").Called("start it").If("or, if you use the service"))
	}
	stopped := problem("the daemon is not running, so nothing is synced and some checks were skipped")
	return []api.Finding{stopped.WithFix("start it", start...)}
}

// neededFiles returns the lowest acceptable file descriptor limit. At that limit, enough descriptors remain for syncing
// even if strangers open as many connections as they are allowed on every listener at once.
func neededFiles(f Facts) uint64 {
	const (
		// The stores use a few hundred descriptors. Connections from strangers can hold 448 more at the sync port, and
		// 576 through a relay.
		forSyncing = 2048
		// These follow the web gateway's limits on connections: forListener for its configured listener, and
		// forEntrances for those that public access opens. A connection with a valid secret counts twice, because it
		// may also have a file open.
		forListener  = 1024 + 2*256
		forEntrances = 4*256 + 2*2*256
	)
	needed := uint64(forSyncing)
	site := f.Node.Public
	if site == nil {
		return needed
	}
	if site.Listen != "" {
		needed += forListener
	}
	if site.Mode == api.PublicLAN || site.Mode == api.PublicInternet {
		needed += forEntrances
	}
	return needed
}

func checkFiles(f Facts) []api.Finding {
	l := f.Limits.Files
	needed := neededFiles(f)
	switch {
	case l == nil:
		return []api.Finding{skipped("this system does not report its open file limit")}
	case l.Hard < needed:
		return []api.Finding{problem("the open file limit is %d, but at least %d is needed", l.Hard, needed).
			WithFix("set LimitNOFILE=65536 in the systemd unit, or run \"ulimit -Hn 65536\" before starting the daemon")}
	case uint64(l.Open)*10 > l.Soft*8:
		return []api.Finding{problem("%d files are open, which is close to the limit of %d", l.Open, l.Soft).
			WithFix(fmt.Sprintf("set LimitNOFILE=%[1]d in the systemd unit or run \"ulimit -n %[1]d\", then stop and start the daemon", 4*l.Soft))}
	}
	return []api.Finding{ok("the open file limit is %d, with %d in use", l.Soft, l.Open)}
}

// minWatches is the lowest limit that is suggested. A high limit is cheap because only watches
// in use consume kernel memory, about 1 KiB each.
const minWatches = 1 << 20

func checkInotify(f Facts) []api.Finding {
	l := f.Limits.Inotify
	if l == nil {
		return []api.Finding{skipped("this system does not report its inotify limits")}
	}
	dirs := len(f.Folders)
	for _, x := range f.Folders {
		dirs += int(x.Dirs)
	}
	var out []api.Finding
	switch {
	case dirs+l.OtherWatches > l.MaxWatches:
		out = append(out, withSysctlFix(problem("the folders need %s watches and other programs use %s, but the limit is %s; some changes will be found only by periodic scans",
			count(dirs), count(l.OtherWatches), count(l.MaxWatches)), "max_user_watches", suggestedWatches(dirs+l.OtherWatches)))
	case 10*(dirs+l.OtherWatches) > 8*l.MaxWatches:
		out = append(out, withSysctlFix(note("%s watches are needed, which is close to the limit of %s", count(dirs+l.OtherWatches), count(l.MaxWatches)),
			"max_user_watches", suggestedWatches(dirs+l.OtherWatches)))
	}
	if need := len(f.Folders) + l.OtherInstances; need > l.MaxInstances {
		out = append(out, withSysctlFix(problem("the folders need %d inotify instances and other programs use %d, but the limit is %d",
			len(f.Folders), l.OtherInstances, l.MaxInstances), "max_user_instances", max(1024, 2*need)))
	}
	return orDefault(out, ok("the folders need %s of %s watches, and other programs use %s", count(dirs), count(l.MaxWatches), count(l.OtherWatches)))
}

// suggestedWatches returns a power of two that is at least twice need.
func suggestedWatches(need int) int {
	n := minWatches
	for n < 2*need {
		n *= 2
	}
	return n
}

// withSysctlFix returns f with a command that raises an inotify limit permanently.
func withSysctlFix(f api.Finding, key string, n int) api.Finding {
	setting := shell.Commandf("echo fs.inotify.%s=%d", key, n)
	save := shell.Commandf("sudo tee /etc/sysctl.d/90-lockstep-%s.conf", key)
	raise := action.Action{Command: fmt.Sprintf("%s | %s && sudo sysctl --system", setting, save)}
	raise = raise.Called("use the command that Lockstep's doctor prints in a terminal")
	return f.WithFix("raise the limit to "+count(n), raise)
}

func checkWatching(f Facts) []api.Finding {
	scansOnly := f.OS == "darwin" || f.OS == "freebsd"
	var out []api.Finding
	for _, x := range f.Folders {
		switch {
		case x.Unwatched > 0 && scansOnly:
			out = append(out, about(x.Name, ok("changes are found by periodic scans, because %s", x.WatchError)))
		case x.Unwatched > 0 && x.FS != nil && x.FS.NoEvents:
			out = append(out, about(x.Name, note("the filesystem may not report every change, so the folder is also scanned periodically")))
		case x.Unwatched > 0:
			var fix string
			if f.OS == "linux" {
				fix = "raise the limit reported by the inotify check, unless the folder is on a network filesystem"
			}
			out = append(out, about(x.Name, problem("%s directories are not watched (%s), so changes in them are found only by periodic scans",
				count(x.Unwatched), x.WatchError).WithFix(fix, scanOften...)))
		}
	}
	return orDefault(out, ok("all directories are watched in %s", folders(len(f.Folders))))
}

func folders(n int) string {
	if n == 1 {
		return "1 folder"
	}
	return count(n) + " folders"
}

// checkAddress reports whether other nodes can dial this one. It never finds a problem, because a
// node that only dials out is a full member.
func checkAddress(f Facts) []api.Finding {
	n := f.Node
	host, port, err := net.SplitHostPort(n.Advertise)
	if err != nil {
		return []api.Finding{skipped("the machine has no address yet")}
	}
	listen, listenPort, _ := net.SplitHostPort(n.Listen)
	ip := net.ParseIP(host)
	all := cmp.Or(join(n.Addresses), n.Advertise)
	switch {
	case loopback(host):
		x := note("this machine announces %s, which is reachable only from this machine; it can still connect to other machines", n.Advertise)
		if loopback(listen) {
			listenWide := action.Shell("lockstep config set listen 0.0.0.0:7417").If("to accept connections")
			return []api.Finding{x.WithFix("", listenWide, thenRestart)}
		}
		advertise := action.Shell("lockstep config set advertise HOST:%s", listenPort).If("to announce another address")
		return []api.Finding{x.WithFix("to accept connections, join a network", advertise, thenRestart)}
	case loopback(listen), port != listenPort:
		return []api.Finding{note("this machine announces %s but listens on %s, so incoming connections need port forwarding", n.Advertise, n.Listen)}
	case ip != nil && len(n.LocalIPs) > 0 && !slices.Contains(n.LocalIPs, ip.String()):
		return []api.Finding{note("this machine announces %s, which is not an address of this machine (it has %s), so incoming connections need port forwarding", n.Advertise, join(n.LocalIPs))}
	}
	return []api.Finding{ok("this machine listens on %s and announces %s", n.Listen, all)}
}

func loopback(host string) bool {
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
