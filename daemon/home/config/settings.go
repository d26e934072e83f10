package config

import (
	"net/netip"
	"time"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Config holds a node's settings. If Name, Listen or Advertise is empty, the node chooses the
// value.
type Config struct {
	// Name is the node's name in the cluster.
	Name string
	// Listen is HOST:PORT.
	Listen string
	// Advertise is a comma-separated list of HOST:PORT. See ParseAdvertise.
	Advertise string
	// MDNS enables finding members on the local network with multicast DNS.
	MDNS bool
	// PortMapping enables asking the router to forward a port, through UPnP or NAT-PMP.
	PortMapping bool
	// LimitUp and LimitDown limit the node's total bandwidth in bytes per second. Zero means
	// unlimited.
	LimitUp, LimitDown int64
	// PauseOnMetered is auto, true or false.
	PauseOnMetered string
	// LogLevel is debug, info, warn or error. LogFormat is text or json.
	LogLevel, LogFormat string
	// ScanInterval is the time between periodic full scans of a folder.
	ScanInterval time.Duration
	// ScrubDays is the number of days between integrity checks; zero disables them. ScrubRate
	// limits their reads in bytes per second; zero means unlimited.
	ScrubDays int
	ScrubRate int64
	// Reserve is the space to leave free on each disk. CacheSize is the number of bytes of history
	// that the node stores for folders of which it is not a keeper.
	Reserve   vfs.Reserve
	CacheSize int64
	// EraseDelay is how long the node holds history back after it is purged, pruned or otherwise
	// destroyed. Zero turns that protection off.
	EraseDelay time.Duration
	// UIListen is the HOST:PORT of the web UI, UIOff, UINetwork, or empty for a port on the loopback interface.
	UIListen string
	// UIURL is the web UI's address behind a reverse proxy, if any. It ends in a slash, and its
	// origin is spelled as browsers send it.
	UIURL string
	// WebDAVListen is the HOST:PORT for WebDAV logins and links. Empty disables them.
	WebDAVListen string
	// WebDAVCert and WebDAVKey are the paths of PEM files, if any. They may be relative to the home.
	WebDAVCert, WebDAVKey string
	// WebDAVURL is the origin under which clients reach that listener, if set. It is spelled like UIURL.
	WebDAVURL string
	// WebDAVProxy has the addresses of the reverse proxy in front of that listener, or is zero.
	WebDAVProxy netip.Prefix
	// MetricsListen is the HOST:PORT of /metrics and /healthz. Empty disables them.
	MetricsListen string
	// NotifyCommand is the program and arguments to run when the node needs attention, if any.
	// NotifyTimeout limits each run.
	NotifyCommand []string
	NotifyTimeout time.Duration
	// Notifications is whether to show notifications on the desktop.
	Notifications bool
}

// setting declares one key of config.toml.
type setting struct {
	key string
	// field binds a field of Config to the type of the setting. The types are in types.go.
	field field
	// defaultValue is what a user would write: a string, a number, a boolean or an empty list.
	defaultValue any
	// forShares is true if the value also applies to the shares that this machine has accepted.
	forShares bool
	// atOnce is true if a change needs no restart; see Live. The web API can change these settings, so none of them
	// may run a program, open a port or weaken a protection.
	atOnce bool
	// hidden is true for the keys in which `public on` stores its flags. They work, but are never suggested.
	hidden bool
	// effect is the comment in the sample. It starts with a newline, and its lines have at most 78
	// characters. It is empty if the comment of the previous setting covers this one.
	effect string
}

const sampleHeader = `# Lockstep settings for this node. Change them with ` + "`lockstep config set`" + `,
# or edit this file and run ` + "`lockstep restart`" + `.
# Every setting is optional, and the commented-out values are the defaults.
# Run ` + "`lockstep config`" + ` to check this file and show the resulting settings.
`

// settings returns all settings, bound to the fields of c.
func (c *Config) settings() []setting {
	return []setting{
		{
			key: "name", field: bind(&c.Name, textType(parseName, "")),
			defaultValue: "",
			effect: `
This machine's name, such as "Home NAS". If empty, the machine keeps the name
it was created with.`,
		},
		{
			key: "listen", field: bind(&c.Listen, textType(parseListen, "")),
			defaultValue: "",
			effect: `
The TCP address to listen on, as HOST:PORT. Use "0.0.0.0:7417" for all network
interfaces, and open the port in your firewall. If empty, the node keeps the
address chosen when it was created. By default that is port 7417 on all
interfaces, or a free port if another program uses that one.`,
		},
		{
			key: "advertise", field: bind(&c.Advertise, advertiseType()),
			defaultValue: "",
			effect: `
The addresses that other nodes connect to: one HOST:PORT, or a list such as
["example.org:7417", "192.168.1.5:7417"]. Set it if they reach this machine
through a DNS name, port forwarding or a cloud provider's public IP address.
If empty, the node uses this machine's current IP addresses and its own port.`,
		},
		{
			key: "mdns", field: bind(&c.MDNS, boolType()),
			defaultValue: true,
			effect: `
Whether to find the other nodes on the local network with multicast DNS (UDP
port 5353). This reconnects them even if all of their addresses have changed.`,
		},
		{
			key: "port_mapping", field: bind(&c.PortMapping, boolType()),
			defaultValue: false,
			effect: `
Whether to ask the router to forward a port to this machine, through UPnP or
NAT-PMP, so that your other machines can reach it from anywhere. Only members
and holders of an invite get in. ` + "`lockstep doctor`" + ` shows whether it works.`,
		},
		{
			key: "limit_up", field: bind(&c.LimitUp, rateType()),
			defaultValue: "0", forShares: true, atOnce: true,
			effect: `
Upload and download limits for all folders combined, such as "500 kB/s",
"2 MB/s" or "20 Mbit/s". "0" means unlimited.`,
		},
		{
			key: "limit_down", field: bind(&c.LimitDown, rateType()),
			defaultValue: "0", forShares: true, atOnce: true,
		},
		{
			key: "pause_on_metered", field: bind(&c.PauseOnMetered, enumType("auto", "true", "false")),
			defaultValue: "auto", atOnce: true,
			effect: `
Whether to pause while NetworkManager says that the connection is metered, as
a phone's hotspot is: true, false or "auto". With "auto", a machine pauses
only if it has a battery and is not a server.`,
		},
		{
			key: "log_level", field: bind(&c.LogLevel, enumType("debug", "info", "warn", "error")),
			defaultValue: "info", forShares: true,
			effect: `
The daemon logs to stderr. The level is "debug", "info", "warn" or "error",
and the format is "text" or "json".`,
		},
		{
			key: "log_format", field: bind(&c.LogFormat, enumType("text", "json")),
			defaultValue: "text", forShares: true,
		},
		{
			key: "scan_interval", field: bind(&c.ScanInterval, durationType(parseScanInterval)),
			defaultValue: "5m0s", forShares: true,
			effect: `
The time between full scans of a folder. Changes are normally detected
immediately; scans catch any that were missed. Large folders are scanned less
often, so that scanning takes at most 0.2% of the time.`,
		},
		{
			key: "scrub_days", field: bind(&c.ScrubDays, scrubDaysType()),
			defaultValue: 30, forShares: true,
			effect: `
The number of days between background checks of all data for corruption, or 0
to disable them. ` + "`lockstep status`" + ` shows when the last check ran, and
` + "`lockstep history verify`" + ` runs one now.`,
		},
		{
			key: "scrub_rate", field: bind(&c.ScrubRate, rateType()),
			defaultValue: "10 MB/s", forShares: true,
			effect: `
The disk read limit for those checks, in the same format as limit_up.`,
		},
		{
			key: "free_space_reserve", field: bind(&c.Reserve, reserveType()),
			defaultValue: "auto", forShares: true,
			effect: `
The space that history and incoming files leave free on each disk, such as
"5 GB". "auto" is 20% of the disk, and at most about 1 GB. "0" turns the check
off, and all new history then goes to the home directory.`,
		},
		{
			key: "cache_size", field: bind(&c.CacheSize, sizeType()),
			defaultValue: "1 GB", forShares: true,
			effect: `
How much history to store for folders of which this node is not a keeper.
Versions that too few keepers hold are stored regardless. What mounts, WebDAV
and links fetch for reading may take as much again.`,
		},
		{
			key: "erase_delay", field: bind(&c.EraseDelay, delayType()),
			defaultValue: "7d",
			effect: `
How long this machine holds on to history that was pruned, or that another
machine purged or destroyed, such as "7d" or "36h". With "0", any machine in
the cluster can erase this one's history at once.`,
		},
		{
			key: "ui_listen", field: bind(&c.UIListen, textType(parseUIListen, "loopback")),
			defaultValue: "",
			effect: `
The address of the web interface, as HOST:PORT, or "off". If empty, it is
127.0.0.1:7418, or a free port if that one is taken. Run ` + "`lockstep ui`" + ` to sign
in. It is not encrypted. The value "network" instead serves HTTPS to the local
network on port 7419, and logs a link to sign in.`,
		},
		{
			key: "ui_url", field: bind(&c.UIURL, textType(parseUIURL, "none")),
			defaultValue: "",
			effect: `
The address under which a reverse proxy publishes the web interface, such as
"https://sync.example.org/". Other host names, except localhost, are refused.`,
		},
		{
			key: "webdav_listen", field: bind(&c.WebDAVListen, textType(parseWebDAVListen, "off")),
			defaultValue: "", hidden: true,
		},
		{key: "webdav_cert", field: bind(&c.WebDAVCert, pathType()), defaultValue: "", hidden: true},
		{key: "webdav_key", field: bind(&c.WebDAVKey, pathType()), defaultValue: "", hidden: true},
		{key: "webdav_url", field: bind(&c.WebDAVURL, textType(parseWebDAVURL, "none")), defaultValue: "", hidden: true},
		{key: "webdav_proxy", field: bind(&c.WebDAVProxy, proxyType()), defaultValue: "", hidden: true},
		{
			key: "metrics_listen", field: bind(&c.MetricsListen, textType(parseMetricsListen, "off")),
			defaultValue: "",
			effect: `
The address on which to serve Prometheus /metrics and /healthz, such as
"127.0.0.1:7421". There is no authentication. If empty, they are not served.`,
		},
		{
			key: "notifications", field: bind(&c.Notifications, boolType()),
			defaultValue: true, atOnce: true,
			effect: `
Whether to show a notification when something needs your attention, if this
machine has a desktop.`,
		},
		{
			key: "notify_command", field: bind(&c.NotifyCommand, commandType()),
			defaultValue: []any{},
			effect: `
A program and its arguments, to run on a conflict, a held mass deletion or an
error. It receives LOCKSTEP_EVENT, LOCKSTEP_MESSAGE and other environment
variables, and JSON on standard input.`,
		},
		{
			key: "notify_timeout", field: bind(&c.NotifyTimeout, durationType(parseNotifyTimeout)),
			defaultValue: "30s",
			effect: `
The time after which that command is killed.`,
		},
	}
}
