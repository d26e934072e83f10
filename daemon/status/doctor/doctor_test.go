package doctor

import (
	"errors"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/proxy"
	"github.com/lockstep-sync/lockstep/internal/sandbox"
	"github.com/lockstep-sync/lockstep/internal/test/shelltest"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// healthyFacts describes a three-node cluster with no problems.
func healthyFacts() Facts {
	disk := Disk{Known: true, Free: 100 << 30, Type: "ext4"}
	member := func(name, ip string) Member {
		return Member{Name: name, Addresses: []string{ip + ":7417"}, Answered: true, LastSeen: time.Now(),
			Connection: api.Connection{Route: api.RouteDirect, RTTS: 0.0012},
			ClockKnown: true, Ahead: 20 * time.Millisecond, Within: 10 * time.Millisecond}
	}
	return Facts{
		Autostart: api.Autostart{State: api.AutostartLogin},

		Proxy: proxyAt("proxy:3128"),
		OS:    "linux", Running: true, Home: Home{Path: "/home/u/ls", Disk: disk},
		Node: Node{Name: "a", Version: "1", Listen: "[::]:7417", Advertise: "192.0.2.1:7417", LocalIPs: []string{"192.0.2.1"},
			Public:      &api.PublicStatus{Mode: api.PublicLAN, Listen: ":7420", Message: "links and WebDAV are served"},
			PortMapping: &api.PortMapping{State: api.MappingUnneeded, Cause: reason.MappingUnneeded("")}},
		Limits: Limits{Inotify: &Inotify{MaxWatches: 100_000, MaxInstances: 128, OtherWatches: 100, OtherInstances: 3},
			Files: &Files{Soft: 4096, Hard: 8192, Open: 60}},
		Folders: []Folder{{Name: "docs", Root: "/d", Dirs: 10, Disk: disk, FS: &vfs.Capabilities{Reflinks: true}}},
		Members: []Member{member("b", "192.0.2.2"), member("c", "192.0.2.3")},
	}
}

func proxyAt(url string) proxy.Dialer {
	return proxy.FromEnvironment(func(string) string { return url })
}

func TestHealthyCluster(t *testing.T) {
	t.Parallel()
	r := Run(healthyFacts())
	if len(r.Findings) != len(checks) || r.Problems() != 0 || !r.Running {
		t.Errorf("got %d findings from %d checks, with %d problems", len(r.Findings), len(checks), r.Problems())
	}
	for _, f := range r.Findings { // one per check, with none for the quorum and one for each member
		if f.Level != api.LevelOK || f.Check == "" || f.Message == "" || f.Fix != "" {
			t.Errorf("%+v", f)
		}
	}
}

func TestSmallEmptyDiskIsNotFull(t *testing.T) {
	t.Parallel()
	f := healthyFacts()
	f.Folders[0].Disk = Disk{Known: true, Free: 45 << 20, Total: 48 << 20}
	if got := checkDisk(f)[0]; got.Level != api.LevelOK {
		t.Errorf("got %+v, want no warning", got)
	}
}

func TestOneDiskGetsOneVerdict(t *testing.T) {
	t.Parallel()
	f := healthyFacts()
	f.Home.Disk = Disk{Known: true, Free: 45 << 20, Total: 48 << 20}
	f.Folders[0].Disk = f.Home.Disk
	if ofHome, ofFolder := checkHome(f)[0], checkDisk(f)[0]; ofHome.Level != ofFolder.Level {
		t.Errorf("got %+v and %+v", ofHome, ofFolder)
	}
}

// Each case introduces one fault and expects a finding with the right level and advice. Every
// check must have a case.
func TestFindings(t *testing.T) {
	t.Parallel()
	const (
		note    = api.LevelNote
		problem = api.LevelProblem
		skipped = api.LevelSkipped
	)
	broken := errors.New("broken")
	disconnect := func(cause *reason.Reason) func(*Facts) {
		return func(f *Facts) {
			f.Members[0].Connection = api.Connection{Route: api.RouteUnreachable, Cause: cause}
		}
	}
	covered := map[string]bool{}
	for _, c := range []struct {
		check, name string
		change      func(*Facts)
		level       api.Level
		subject     string
		want        string // substring of the message, fix or command
	}{
		{"settings", "a bad key", func(f *Facts) { f.Home.Settings = broken }, problem, "", "config set"},
		{"autostart", "off", func(f *Facts) { f.Autostart.State = api.AutostartOff }, note, "", "lockstep service daemon"},
		{"autostart", "no lingering", func(f *Facts) {
			f.Autostart = api.Autostart{State: api.AutostartNeedsLogin, Command: "loginctl enable-linger"}
		}, note, "", "enable-linger"},
		{"reachability", "macOS", func(f *Facts) {
			f.OS = "darwin"
			disconnect(reason.NoRoute())(f)
		}, note, "b", "Privacy & Security > Local Network"},
		{"reachability", "Windows", func(f *Facts) {
			f.OS = "windows"
			disconnect(reason.Saying("nothing answers at its address"))(f)
		}, note, "b", "Allow an app through firewall"},
		{"disk", "denied on macOS", func(f *Facts) {
			f.OS = "darwin"
			f.Folders[0].Err = fs.ErrPermission
		}, problem, "docs", "Files and Folders"},
		{"filesystem", "denied on Windows", func(f *Facts) {
			f.OS = "windows"
			f.Folders[0].FSErr = fs.ErrPermission
		}, problem, "docs", "Controlled folder access"},
		{"home", "none", func(f *Facts) { f.Home.Missing = true }, problem, "", "lockstep up PATH"},
		{"home", "unreadable", func(f *Facts) { f.Home.Err = broken }, problem, "", "the user who owns /home/u/ls"},
		{"home", "old format", func(f *Facts) { f.Home.Err = home.ErrOldFormat }, problem, "", "convert it and keep its history, run `lockstep up`"},
		{"home", "open", func(f *Facts) { f.Home.Exposed = true }, problem, "", "chmod 700 /home/u/ls"},
		{"home", "network", func(f *Facts) { f.Home.Disk.Type, f.Home.Disk.Network = "nfs4", true }, note, "", "nfs4"},
		{"home", "full", func(f *Facts) { f.Home.Disk.Free = 20 << 20 }, problem, "", "21 MB is free"},
		{"home", "low", func(f *Facts) { f.Home.Disk.Free = 500 << 20 }, note, "", "524 MB free"},
		{"daemon", "not running", func(f *Facts) { f.Running = false }, problem, "", "lockstep up"},
		{"daemon", "no machine", func(f *Facts) { f.Running, f.Home.Missing = false, true }, skipped, "", "not set up"},
		{"files", "not reported", func(f *Facts) { f.Limits.Files = nil }, skipped, "", "not report"},
		{"files", "few", func(f *Facts) { f.Limits.Files.Hard = 256 }, problem, "", "LimitNOFILE"},
		{"files", "few for all ways in", func(f *Facts) { f.Limits.Files.Hard = 4096 }, problem, "", "5632"},
		{"files", "only site", func(f *Facts) { f.Limits.Files.Hard, f.Node.Public.Listen = 2048, "" }, problem, "", "4096"},
		{"files", "used up", func(f *Facts) { f.Limits.Files.Open = 4000 }, problem, "", "ulimit -n 16384"},
		{"previews", "no vips", func(f *Facts) { f.Decoders.Vips = thumbnail.ErrNotInstalled }, note, "vips", "HEIC, AVIF"},
		{"previews", "no plugin", func(f *Facts) { f.Decoders.HEIC = sandbox.ExitError{Code: 1} }, note, "vips", "libheif"},
		{"previews", "a snap", func(f *Facts) { f.Decoders.FFmpeg = sandbox.ExitError{Code: 1} }, note, "ffmpeg", "does not run"},
		{"previews", "no Landlock", func(f *Facts) { f.Decoders.Sandbox = sandbox.ErrUnavailable }, note, "", "Landlock"},
		{"previews", "not Linux", func(f *Facts) {
			f.OS = "windows"
			f.Decoders.Sandbox = sandbox.ErrUnavailable
		}, skipped, "", "not applicable on windows"},
		{"previews", "no chroot", func(f *Facts) { f.Decoders.Sandbox = sandbox.ErrNoChroot }, note, "", "PUID"},
		{"previews", "laptop", func(f *Facts) {
			f.Node.Public = nil
			f.Decoders.FFmpeg = thumbnail.ErrNotInstalled
		}, note, "ffmpeg", "videos have no picture"},
		{"inotify", "not Linux", func(f *Facts) { f.OS = "darwin" }, skipped, "", "not applicable on darwin"},
		{"inotify", "not reported", func(f *Facts) { f.Limits.Inotify = nil }, skipped, "", "not report"},
		{"inotify", "too few watches", func(f *Facts) { f.Folders[0].Dirs = 700_000 }, problem, "",
			"echo fs.inotify.max_user_watches=2097152 | sudo tee /etc/sysctl.d/90-lockstep-max_user_watches.conf && sudo sysctl --system"},
		{"inotify", "near the limit", func(f *Facts) { f.Folders[0].Dirs = 90_000 }, note, "", "max_user_watches=1048576"},
		{"inotify", "instances", func(f *Facts) { f.Limits.Inotify.OtherInstances = 128 }, problem, "", "max_user_instances=1024"},
		{"watching", "unwatched directories", func(f *Facts) { f.Folders[0].Unwatched, f.Folders[0].WatchError = 7, "no space left" }, problem, "docs", "no space left"},
		{"disk", "unmounted", func(f *Facts) { f.Folders[0].Err = broken }, problem, "docs", "mount the disk"},
		{"disk", "small and full", func(f *Facts) { f.Folders[0].Disk = Disk{Known: true, Free: 2 << 20, Total: 48 << 20} }, problem, "docs", "nearly full"},
		{"disk", "too small for pending files", func(f *Facts) { f.Folders[0].PendingBytes = 200 << 30 }, problem, "docs", "need 215 GB in /d, but only 107 GB is free"},
		{"disk", "no room for history", func(f *Facts) {
			f.Folders[0].NoRoom = reason.SpaceLow("docs", 53<<20)
		}, problem, "docs", "free at least 55.6 MB"},
		{"disk", "not reported", func(f *Facts) { f.Folders[0].Disk.Known = false }, skipped, "docs", "not report"},
		{"filesystem", "not probed", func(f *Facts) { f.Folders[0].FS = nil }, skipped, "docs", "cannot be tested"},
		{"filesystem", "not writable", func(f *Facts) { f.Folders[0].FS, f.Folders[0].FSErr = nil, broken }, problem, "docs", "cannot create files in /d: broken"},
		{"filesystem", "network", func(f *Facts) { f.Folders[0].Disk.Type, f.Folders[0].Disk.Network = "cifs", true }, note, "docs", "scan_interval"},
		{"filesystem", "no leases", func(f *Facts) { f.Folders[0].FS.NoLeases = true }, note, "docs", "owner of the files"},
		{"filesystem", "no exchange", func(f *Facts) { f.Folders[0].FS.NoExchange = true }, note, "docs", "moved aside"},
		{"filesystem", "ignores case", func(f *Facts) { f.Folders[0].FS.IgnoresCase = true }, note, "docs", "second is blocked"},
		{"filesystem", "normalizes Unicode", func(f *Facts) { f.Folders[0].FS.IgnoresNormalization = true }, note, "docs", "accents"},
		{"names", "case", func(f *Facts) { f.Folders[0].Clashes = []Clash{{Paths: []string{"A", "a"}}} }, note, "docs", `"A" and "a"`},
		{"names", "accents", func(f *Facts) { f.Folders[0].Clashes = []Clash{{Paths: []string{"\u00e9", "e\u0301"}, Unicode: true}} }, note, "docs", `"\u00e9" and "e\u0301"`},
		{"names", "blocked here", func(f *Facts) {
			f.Folders[0].FS.IgnoresCase = true
			f.Folders[0].Clashes = make([]Clash, 9)
		}, problem, "docs", "4 more"},
		{"address", "loopback", func(f *Facts) { f.Node.Advertise, f.Node.Listen = "127.0.0.1:1", "127.0.0.1:1" }, note, "", `lockstep config set listen 0.0.0.0:7417`},
		{"address", "loopback without remote members", func(f *Facts) {
			f.Node.Advertise, f.Node.Listen = "127.0.0.1:1", "127.0.0.1:1"
			f.Members = nil
		}, note, "", "only from this machine"},
		{"address", "advertises loopback", func(f *Facts) { f.Node.Advertise = "localhost:7417" }, note, "", `lockstep config set advertise HOST:7417`},
		{"address", "listens on loopback", func(f *Facts) { f.Node.Listen = "127.0.0.1:7417" }, note, "", "forward"},
		{"address", "moved", func(f *Facts) { f.Node.LocalIPs = []string{"198.51.100.7"} }, note, "", "it has 198.51.100.7"},
		{"address", "other port", func(f *Facts) { f.Node.Advertise = "192.0.2.1:80" }, note, "", "listens on [::]:7417"},
		{"address", "none", func(f *Facts) { f.Node.Advertise = "" }, skipped, "", "no address"},
		{"public", "no hairpin", func(f *Facts) {
			f.Node.Public.Warning = reason.NoHairpin("")
		}, note, "", "NAT loopback"},
		{"public", "leads elsewhere", func(f *Facts) {
			f.Node.Public.Warning = reason.RelaySkipsNode("")
		}, problem, "", "relay web"},
		{"proxy", "invalid", func(f *Facts) { f.Proxy = proxyAt("socks4://proxy") }, problem, "", "HTTPS_PROXY"},
		{"router", "suggested", func(f *Facts) { f.Node.PortMapping, f.Node.OutsideAdvice = nil, reason.NoPublicAddress() }, note, "", "config set port_mapping true"},
		{"router", "carrier-grade NAT", func(f *Facts) {
			f.Node.PortMapping = &api.PortMapping{State: api.MappingFailed, Cause: reason.CarrierNAT("100.64.0.9")}
		}, note, "", "cannot help"},
		{"reachability", "removed", func(f *Facts) { f.Node.IsShutOut = true }, skipped, "", "joined again"},
		{"reachability", "alone", func(f *Facts) { f.Members = nil }, note, "", "losing its disk loses the history"},
		{"reachability", "direct", func(*Facts) {}, api.LevelOK, "b", "direct (round trip: 1.2ms)"},
		{"reachability", "relayed", func(f *Facts) {
			f.Members[0].Connection = api.Connection{Route: api.RouteRelayed, Via: "c", RTTS: 0.08, Cause: reason.Saying("nothing answers at its address")}
		}, api.LevelOK, "b", "relayed via c (round trip: 80ms)"},
		{"reachability", "hung", func(f *Facts) { f.Members[0].Answered = false }, note, "b", "did not answer"},
		{"reachability", "stopped", disconnect(reason.Saying("nothing is listening on its port")), note, "b", "nothing is listening"},
		{"reachability", "moved", disconnect(reason.Saying("nothing answers at its address")), note, "b", "lockstep machine set b address=HOST:PORT"},
		{"reachability", "refused", disconnect(reason.NotRecognized()), note, "b", "a member that it knows"},
		{"clock", "ahead", func(f *Facts) { f.Members[1].Ahead = 5 * time.Second }, note, "c", "5s ahead of this machine's"},
		{"clock", "behind", func(f *Facts) { f.Members[1].Ahead = -time.Hour }, problem, "c", "1h0m0s behind this machine's"},
		{"clock", "not known", func(f *Facts) { f.Members[0].ClockKnown, f.Members[1].ClockKnown = false, false }, skipped, "", "no other machine"},
		{"quorum", "often alone", func(f *Facts) { f.Node.OftenAlone = true }, note, "", "lockstep machine set a server=true"},
	} {
		covered[c.check] = true
		f := healthyFacts()
		c.change(&f)
		checkFixesOnWindows(t, f)
		hit := false
		for _, x := range Run(f).Findings {
			if x.Check == c.check && x.Level == c.level {
				hit = hit || x.Subject == c.subject && strings.Contains(x.Message+" | "+adviceOf(x), c.want)
			}
			if x.Level == problem && adviceOf(x) == "" {
				t.Errorf("%s, %s: problem has no fix: %+v", c.check, c.name, x)
			}
			if words := x.Message + x.Fix; strings.Contains(words, "`") || strings.Contains(words, " --") {
				t.Errorf("%s, %s: a command or a flag is not among the actions: %+v", c.check, c.name, x)
			}
		}
		if !hit {
			t.Errorf("%s, %s: want a %s about %q containing %q, got %+v", c.check, c.name, c.level, c.subject, c.want, Run(f).Findings)
		}
	}
	for _, c := range checks {
		if !covered[c.name] {
			t.Errorf("check %s has no test case", c.name)
		}
	}
}

func adviceOf(x api.Finding) string { return render.WithCommands(x.Fix, x.Actions) }

// checkFixesOnWindows fails if a Windows machine in the state f would be told to use a command of Unix.
func checkFixesOnWindows(t *testing.T, f Facts) {
	t.Helper()
	f.OS = "windows"
	// Windows reports none of these.
	f.Limits = Limits{}
	f.Home.Exposed = false
	f.Autostart = api.Autostart{State: api.AutostartOff}
	for _, x := range Run(f).Findings {
		if word := shelltest.ForeignWord("windows", adviceOf(x)); word != "" {
			t.Errorf("a finding on Windows names %s: %+v", word, x)
		}
	}
}

// Checks that need the daemon are skipped when it is not running.
func TestOffline(t *testing.T) {
	t.Parallel()
	r := Run(Facts{OS: "linux", Home: Home{Path: "/h"}})
	if r.Running || r.Problems() != 1 {
		t.Errorf("%+v", r)
	}
}

func TestAdviceAboutServers(t *testing.T) {
	t.Parallel()
	f := Facts{Node: Node{Name: "nas", OftenAlone: true}}
	if got := checkUptime(f); len(got) != 1 || got[0].Command != "lockstep machine set nas server=true" {
		t.Errorf("a machine that is often alone: %+v", got)
	}
	f.Node.Servers = []string{"nas"}
	if got := checkUptime(f); len(got) != 0 {
		t.Errorf("after following the advice: %+v", got)
	}
}
