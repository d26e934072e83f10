package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// Operations that report the state of the node.
var (
	OpStatus = unary[StatusRequest, Status](Operation{
		Name: "status", Timeout: quickTimeout,
		Summary: "Get the state of the node; with after, wait for it to change",
		Web:     true, Guest: GuestAdapted,
	})
	// OpWait blocks until the folders are in sync. After the request's Timeout it fails with
	// CodeTimeout. If user action is needed, it fails immediately with CodeFailed. Error.Paths lists
	// the paths concerned.
	OpWait = unary[WaitRequest, WaitResult](Operation{
		Name: "wait", Timeout: waitGrace,
		Summary: "Wait until folders are in sync",
		Route:   ByFolder, Guest: GuestAdapted,
	})
	OpTrace = unary[TraceRequest, []Step](Operation{
		Name: "debug/trace", Timeout: quickTimeout,
		Summary: "List the steps of a path's most recent sync, oldest first",
		Route:   ByFolder, Guest: GuestAllowed,
	})
)

// StatusRequest asks for the node's state.
type StatusRequest struct {
	Linearizable bool `json:"linearizable,omitempty"`
	// After is the Change value of an earlier response. If it is set, the request waits for the
	// state to change. It waits at most 20 seconds, or 1 second while a folder is busy, so that
	// ages and progress stay current.
	After uint64 `json:"after,omitempty"`
	// Background is for programs that poll all day. The request does not probe idle connections, so a
	// machine that has gone can appear online for up to 30 seconds.
	Background bool `json:"background,omitempty"`
}

// Status describes a node, its cluster and its folders.
type Status struct {
	Node    NodeStatus     `json:"node"`
	Cluster ClusterStatus  `json:"cluster"`
	Folders []FolderStatus `json:"folders"`
	Backups []Backup       `json:"remotes,omitempty"`
	// LostBackups lists the backups that nobody has written since this node recovered the cluster or was restored.
	LostBackups []LostBackup `json:"lost_remotes,omitempty"`
	// Unsubscribed names the cluster's folders that this node does not sync, except for the PrivateFolders.
	Unsubscribed []string `json:"unsubscribed"`
	// PrivateFolders lists the people's own folders that this node does not sync, sorted by name.
	PrivateFolders []PrivateFolder `json:"private_folders,omitempty"`
	// UnsubscribedTitles maps the names in both lists, and those of removed folders, to Folder.Title if there is one.
	UnsubscribedTitles map[string]string `json:"unsubscribed_titles,omitempty"`
	Freshness          Freshness         `json:"freshness"`
	// NoticeReasons describes recent damage to this node's data and its repair, folders that were removed or
	// restored, and shares that need the owner.
	NoticeReasons []*reason.Reason `json:"notice_reasons,omitempty"`
	// Notices holds the text of each of NoticeReasons.
	Notices []string    `json:"notices,omitempty"`
	Scrub   ScrubStatus `json:"scrub"`
	// Alerts lists recent destructive actions and mass rewrites, oldest first.
	Alerts []Alert `json:"alerts"`
	// Mounts lists this machine's mounts, and those that have ended but need attention.
	Mounts []Mount `json:"mounts,omitempty"`
	// AllProblems has everything that a user should know of, the most severe first. See summary.AllProblems.
	AllProblems Problems `json:"all_problems"`
	// Problems has the reasons of those that fail the check.
	Problems []*reason.Reason `json:"problems"`
	// Change differs after each change of state, for use in StatusRequest.After.
	Change uint64 `json:"change"`
}

// PrivatePath takes the place of a path in a private folder, in the answer to a request that did not name the folder.
const PrivatePath = "(private)"

// PrivateFolder is all that the status tells of a private folder. Status.NoticeReasons says what the folder lacks.
type PrivateFolder struct {
	Name string `json:"name"`
	// Title and PrivateTo are as in Folder.
	Title     string `json:"title,omitempty"`
	PrivateTo string `json:"private_to"`
	Files     uint64 `json:"files"`
	Bytes     uint64 `json:"bytes"`
	// StoredOn names the machines, and Backups the backups, that have all of the folder up to its newest revision.
	// Both are sorted.
	StoredOn []string `json:"stored_on,omitempty"`
	Backups  []string `json:"backups,omitempty"`
	// SoleBackup names the backup to which the folder is left. See BackupAddRequest.OnlyCopy.
	SoleBackup string `json:"sole_backup,omitempty"`
}

// Freshness indicates how up to date a response is.
type Freshness struct {
	// Linearizable is true if the node caught up with the leader before responding.
	Linearizable bool `json:"linearizable"`
	// LeaderContactS is the number of seconds since the last contact with the leader. It is 0
	// on the leader, and -1 if there has been no contact since startup.
	LeaderContactS float64 `json:"leader_contact_s"`
	// Shared is true for a folder that someone else shares. Its owner then stands for the leader.
	Shared bool `json:"shared,omitempty"`
}

// NodeStatus describes the node that serves the request.
type NodeStatus struct {
	ID      string  `json:"id"`
	Name    string  `json:"name"`
	Version string  `json:"version"`
	Address string  `json:"address"` // advertised address
	Listen  string  `json:"listen"`  // bound address
	UptimeS float64 `json:"uptime_s"`
	PID     int     `json:"pid"`
	// Pause is set while the whole machine is paused. Single folders may have been resumed since.
	Pause
	// Relay is nil unless the cluster uses one.
	Relay *RelayStatus `json:"relay,omitempty"`
	// PortMapping is nil unless port_mapping is set.
	PortMapping *PortMapping `json:"port_mapping,omitempty"`
	// Public is nil unless this machine is to serve links and logins.
	Public *PublicStatus `json:"public,omitempty"`
	// Reasons describes a recent interruption: an unclean shutdown, a suspension or a
	// loss of connectivity.
	Reasons []*reason.Reason `json:"reasons,omitempty"`
	// Notice is the text of Reasons.
	Notice string `json:"notice,omitempty"`
}

// ClusterStatus is the cluster as this node sees it.
type ClusterStatus struct {
	ID        string          `json:"id"`
	Leader    string          `json:"leader"` // name; "" if none is known
	Term      uint64          `json:"term"`
	HasQuorum bool            `json:"has_quorum"`
	Nodes     []ClusterMember `json:"nodes"`
	// Titles has the names of present and former members as they were written, where that differs.
	Titles spelling.Titles `json:"titles,omitempty"`
	// Stale is true if a leader is known, but this node is behind it or another online member, or cannot tell.
	Stale bool `json:"stale,omitempty"`
	// Unreported names the members that have been unreachable since this daemon started. It is not
	// known which folders they sync.
	Unreported []string `json:"unreported,omitempty"`
	// Level is the level at which this node works. It is omitted while the node is halted.
	Level int `json:"level,omitempty"`
	// Upgrade says what an upgrade that is under way waits for. It is not a problem.
	Upgrade *reason.Reason `json:"upgrade,omitempty"`
	// Tolerance reports how many more voters can fail.
	Tolerance *reason.Reason `json:"tolerance,omitempty"`
	// Removed is true if this node believes that it was removed from the cluster.
	Removed bool `json:"removed,omitempty"`
	// RemovedBy names the machine that removed it, if that is known.
	RemovedBy string `json:"removed_by,omitempty"`
	// Split is set if machines continue separately after a recovery, or are online with histories that contradict
	// each other. Its nodes are on the other side.
	Split *reason.Reason `json:"split,omitempty"`
	// Following is set while this node is about to rejoin by itself. Its nodes have recovered the cluster.
	Following *reason.Reason `json:"following,omitempty"`
	// Superseded names the backup from which a newer cluster was recovered without this node.
	Superseded string `json:"superseded,omitempty"`
	// Halted is true if the node has stopped syncing. Reasons says why.
	Halted bool `json:"halted,omitempty"`
	// Reasons describes a halt, a lost quorum or recent changes to the cluster.
	Reasons []*reason.Reason `json:"reasons,omitempty"`
	// Notice is the text of Reasons.
	Notice string `json:"notice,omitempty"`
}

// ClusterMember describes one member of the cluster.
type ClusterMember struct {
	ID       string     `json:"id"`
	Name     string     `json:"name"`
	Role     string     `json:"role"` // "voter" or "learner"
	Online   bool       `json:"online"`
	Address  string     `json:"address"`
	Vote     string     `json:"vote"` // "always", "auto" or "never"
	Version  string     `json:"version,omitempty"`
	LastSeen *time.Time `json:"last_seen,omitempty"`
	// Title is Name as it was written, such as "Home NAS", if that differs.
	Title string `json:"title,omitempty"`
	// Server is true if the user has said that the machine stays on.
	Server bool `json:"server,omitempty"`
	// MaxLevel is the highest level that its Version supports. Both are as it last reported them.
	MaxLevel int `json:"max_level,omitempty"`
	// Addresses lists all known addresses. Address is the one in use, or else the most reliable.
	Addresses []string `json:"addresses,omitempty"`
	// InvitedBy names the machine that invited it. Only OpNodes sets it.
	InvitedBy string `json:"invited_by,omitempty"`
	// Connection is nil for this node.
	Connection *Connection `json:"connection,omitempty"`
}

// MachineTitles returns the titles of members, by their names.
func MachineTitles(members []ClusterMember) spelling.Titles {
	titles := spelling.Titles{}
	for _, m := range members {
		titles[m.Name] = m.Title
	}
	return titles
}

// Route is the way in which a member is connected.
type Route string

// Routes.
const (
	RouteDirect      Route = "direct"
	RouteRelayed     Route = "relayed"
	RouteUnreachable Route = "unreachable"
)

// Connection describes this node's connection to another member.
type Connection struct {
	Route Route `json:"route"`
	// Via is the name of the member that relays the connection, or the host:port of a relay that is not one.
	Via string `json:"via,omitempty"`
	// RTTS is the latest round-trip time in seconds, or 0 if there is none.
	RTTS float64 `json:"rtt_s,omitempty"`
	// Cause is why there is no direct connection. Error is its text.
	Cause *reason.Reason `json:"cause,omitempty"`
	Error string         `json:"error,omitempty"`
}

// FolderState is the current activity of a folder.
type FolderState string

// Folder states.
const (
	StateScanning FolderState = "scanning"
	StateSyncing  FolderState = "syncing"
	StateIdle     FolderState = "idle"
	StatePaused   FolderState = "paused"
	StateOffline  FolderState = "offline" // no quorum: see FolderStatus.Tentative
	StateHalted   FolderState = "halted"  // see FolderStatus.Cause
	StatePending  FolderState = "pending" // only in a Folder: see its Cause
)

// FolderStatus describes a folder that this node syncs.
type FolderStatus struct {
	Name  string      `json:"name"`
	ID    string      `json:"id"`
	Path  string      `json:"path"`
	State FolderState `json:"state"`
	// Pause is set if the folder is paused.
	Pause
	// Title is as in Folder.
	Title string `json:"title,omitempty"`
	// Cause is set if the folder is halted. Error is its text.
	Cause *reason.Reason `json:"cause,omitempty"`
	Error string         `json:"error,omitempty"`
	// InSync is true if this node has no work left, and every online, unpaused node holds the part
	// of the head revision that it receives.
	InSync bool `json:"in_sync"`
	// Summary is the text of Reasons.
	Summary string `json:"summary"`
	// HeadRevision is the newest revision known to this node. AppliedRevision is the one on its
	// disk.
	HeadRevision    uint64 `json:"head_revision"`
	AppliedRevision uint64 `json:"applied_revision"`
	HistoryHash     string `json:"history_hash"`
	Files           uint64 `json:"files"`
	Bytes           uint64 `json:"bytes"`
	Directories     uint64 `json:"directories"`
	Symlinks        uint64 `json:"symlinks"`
	// QueuedSaves counts the revisions and commands that wait to be committed.
	QueuedSaves int `json:"queued_saves,omitempty"`
	// Tentative is set without a quorum, if another machine with the folder is reachable or has left saves here.
	Tentative *Tentative `json:"tentative,omitempty"`
	// LocalChanges counts uncommitted paths. PendingFiles and PendingBytes measure what remains
	// to be pulled.
	LocalChanges  int           `json:"local_changes"`
	PendingFiles  int           `json:"pending_files"`
	PendingBytes  int64         `json:"pending_bytes"`
	ConflictsOpen int           `json:"conflicts_open"`
	Blocked       []BlockedPath `json:"blocked"`
	Held          []Held        `json:"held"`
	// Mode is the sync direction on this node: "both", "send" or "receive".
	Mode string `json:"mode"`
	// Only holds the patterns of the paths that this node syncs. Empty means all paths.
	Only string `json:"only,omitempty"`
	// LocalOnly lists changes that are not committed, either because the node is receive-only
	// or because a power loss may have damaged the files.
	LocalOnly []BlockedPath `json:"local_only"`
	// Skipped counts remote changes that are not applied because the node is send-only.
	Skipped int `json:"skipped"`
	// FirstSkipped is the path of one of them, for display.
	FirstSkipped string `json:"first_skipped,omitempty"`
	// Transactions lists the paths of the open transactions for display. Each counts as a local change.
	Transactions []string `json:"transactions,omitempty"`
	// AwaitingClose lists for display up to 100 of the pending paths that wait for a file or database to be closed.
	AwaitingClose []string `json:"awaiting_close,omitempty"`
	// Lost lists up to 100 of the pending files whose newest version no machine has. It is empty unless
	// all machines are online.
	Lost []LostFile `json:"lost,omitempty"`
	// Unwatched counts the directory trees that cannot be watched and are scanned periodically
	// instead.
	Unwatched int `json:"unwatched,omitempty"`
	// StillSynced counts the paths that sync although an ignore rule matches them.
	StillSynced int `json:"still_synced,omitempty"`
	// IgnoredHere counts the paths that other nodes sync, but that this node's own ignore rules leave out.
	IgnoredHere int `json:"ignored_here,omitempty"`
	// Withheld counts the symlinks, hooks and the like of other people that this machine does not install.
	// WithheldPaths lists up to 20 of them for display.
	Withheld      int      `json:"withheld,omitempty"`
	WithheldPaths []string `json:"withheld_paths,omitempty"`
	// UnsentPaths lists, for display, up to 20 paths with saves that a stopped share has not sent.
	UnsentPaths []string `json:"unsent_paths,omitempty"`
	// Stranded is set if there are files on disk that only the "only" setting keeps from syncing.
	Stranded *Stranded `json:"stranded,omitempty"`
	// EventsLost is the time of a recent overflow of the file event queue. Rescanning is true
	// until the resulting full scan completes.
	EventsLost time.Time `json:"events_lost,omitzero"`
	Rescanning bool      `json:"rescanning,omitempty"`
	// UnstoredVersions counts the versions that no keeper holds, while this node fails to store them.
	UnstoredVersions int `json:"unstored_versions,omitempty"`
	// UnprotectedBytes is the size of committed content that exists only in this node's working
	// files.
	UnprotectedBytes  int64        `json:"unprotected_bytes"`
	WireBytesSent     int64        `json:"wire_bytes_sent"`
	WireBytesReceived int64        `json:"wire_bytes_received"`
	Nodes             []FolderNode `json:"nodes"`
	// ReceiveRate is the recent download rate in bytes per second, or 0 if unknown. Sources
	// names the members that supplied the data.
	ReceiveRate int64    `json:"receive_rate"`
	Sources     []string `json:"sources"`
	// Guests names those who have an active share of the folder.
	Guests []string `json:"guests,omitempty"`
	// Transfers lists the files that are using the network. Short transfers are left out.
	Transfers []Transfer `json:"transfers,omitempty"`
	// Share is set if someone else shares the folder with this machine. Replication is then nil.
	Share *AcceptedShare `json:"share,omitempty"`
	// Replication is nil while the node is halted.
	Replication *Replication `json:"replication,omitempty"`
	// Reasons describes the state. See summary.Folder.
	Reasons []*reason.Reason `json:"reasons"`
}

// LostFile is a file whose newest version is in history, although no machine has its content.
type LostFile struct {
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Revision is when that version was committed, and Content is its hash.
	Revision uint64 `json:"revision"`
	Content  string `json:"content"`
	// Previous is the newest revision to which a rollback of Path can go. It is 0 if history has no such
	// revision. The way out is then an undo of Revision within Path.
	Previous uint64 `json:"previous"`
	// Deletes is true if that deletes the file, because no earlier version is left.
	Deletes bool `json:"deletes"`
	// MayBeOn names the member that saved the version, if it no longer syncs the folder. The file may still be in
	// its old directory, where a rollback would replace it once the folder is added again.
	MayBeOn string `json:"may_be_on,omitempty"`
	// AppsMayHave is true if people's apps sync the folder. A rollback or an undo would destroy an app's copy, so the
	// way out is then OpRestored.
	AppsMayHave bool `json:"apps_may_have,omitempty"`
}

// Transfer is a file that is being sent or received.
type Transfer struct {
	Path string `json:"path"` // for display
	// Node is the name of the member or backup at the other end.
	Node    string `json:"node"`
	Sending bool   `json:"sending"`
	// History is true if a version is being copied in the background, and not to a folder's directory.
	History bool `json:"history"`
	// Deleted is true if the file is no longer in the folder.
	Deleted bool `json:"deleted"`
}

// BlockedPath is a path that cannot be synced on this node, with the reason.
type BlockedPath struct {
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	Reason  string `json:"reason"` // text of Cause, or free text if there is none
	// Folder is set in lists that mix folders.
	Folder string         `json:"folder,omitempty"`
	Cause  *reason.Reason `json:"cause,omitempty"`
}

// NewBlockedPath returns a BlockedPath with a free-text reason. path may contain any bytes.
func NewBlockedPath(path, message string) BlockedPath {
	text, b64 := EncodePath(path)
	return BlockedPath{Path: text, PathB64: b64, Reason: message}
}

// Held is a mass deletion that awaits the user's approval.
type Held struct {
	Reason  string         `json:"reason"` // text of Cause
	Deletes int            `json:"deletes"`
	Since   time.Time      `json:"since"`
	Cause   *reason.Reason `json:"cause,omitempty"`
}

// SyncState relates a node's copy of a folder to a revision.
type SyncState string

// Sync states.
const (
	SyncCurrent SyncState = "in_sync" // the node holds the part of the revision that it receives
	SyncBehind  SyncState = "behind"
	SyncBlocked SyncState = "blocked" // the node needs action from the user
	SyncUnknown SyncState = "unknown" // the node is connected but has not reported its state
)

// FolderNode is one member's progress in syncing a folder.
type FolderNode struct {
	Name            string `json:"name"`
	AppliedRevision uint64 `json:"applied_revision"`
	Online          bool   `json:"online"`
	// Paused is true if the member last reported the folder as paused.
	Paused bool `json:"paused"`
	// BehindSince is when this node first saw the member lagging at AppliedRevision. It is nil
	// if the member is up to date, offline or paused.
	BehindSince *time.Time `json:"behind_since,omitempty"`
	// State is the result of summary.StateAt for the folder's revision.
	State SyncState `json:"state"`
	// Self is true for the node that serves the request.
	Self bool `json:"self,omitempty"`
	// Unknown is true if the member is connected but has not reported its state.
	Unknown bool `json:"unknown,omitempty"`
	// Partial is true if the member syncs only some paths.
	Partial bool `json:"partial,omitempty"`
	// Halted is true if an error has stopped the folder. Error describes it, unless Self is set.
	Halted bool   `json:"halted,omitempty"`
	Error  string `json:"error,omitempty"`
	// Blocked counts the paths that cannot be sent or received. It excludes the NeverSynced
	// paths, which are special files and mount points.
	Blocked     int `json:"blocked,omitempty"`
	NeverSynced int `json:"never_synced,omitempty"`
	// LocalOnly, Held and Skipped count paths. See the fields of FolderStatus.
	LocalOnly int `json:"local_only,omitempty"`
	Held      int `json:"held,omitempty"`
	Skipped   int `json:"skipped,omitempty"`
	// Paths is a sample of another member's blocked, never synced and local-only paths. It is for
	// display only, because long or unprintable names are altered.
	Paths []BlockedPath `json:"paths,omitempty"`
}

// Active reports whether the node is expected to keep up, because it is online and not paused.
func (n FolderNode) Active() bool { return n.Online && !n.Paused }

// WaitRequest waits until all local changes made before the call are committed and the
// resulting revision is applied on this node. With All, it also waits for the members that are
// online or come online meanwhile.
type WaitRequest struct {
	Folder       string        `json:"folder,omitempty"` // empty for all folders
	Timeout      time.Duration `json:"timeout_ns"`
	All          bool          `json:"all,omitempty"`
	Linearizable bool          `json:"linearizable,omitempty"`
	// Copies, if positive, also waits until that many keepers hold all history up to the revision.
	Copies int `json:"copies,omitempty"`
	// Peers waits until the reachable machines that sync the folder have this machine's saves. It needs
	// no quorum, and fails if there is no such machine. It excludes the other options.
	Peers bool `json:"peers,omitempty"`
	// Attempted only waits until this node has written the files whose content is available. The
	// result then lists no folders.
	Attempted bool `json:"attempted,omitempty"`
}

// Validate rejects a request that would never time out, or whose options exclude each other.
func (r WaitRequest) Validate() error {
	if r.Timeout <= 0 {
		return Errorf(CodeUsage, "wait: the timeout must be positive, got %s", r.Timeout)
	}
	hasOthers := r.All || r.Linearizable || r.Copies > 0 || r.Attempted
	if r.Peers && hasOthers {
		return Errorf(CodeUsage, "wait: peers cannot be combined with all, copies, linearizable or attempted")
	}
	return nil
}

// timeout lets a node that has just joined receive all metadata first. The daemon gives up if that stalls.
func (r StatusRequest) timeout(declared time.Duration) time.Duration {
	if r.Linearizable {
		return storeTimeout
	}
	return declared
}

func (r WaitRequest) timeout(declared time.Duration) time.Duration { return r.Timeout + declared }

// WaitResult describes a successful wait.
type WaitResult struct {
	Folders []WaitFolder `json:"folders"`
	// Disconnected names the members that went offline during a wait with All or Peers.
	Disconnected []string `json:"disconnected"`
	// LeftOut names the members that a wait with All does not cover, because they are offline. It includes Disconnected.
	LeftOut []string `json:"left_out,omitempty"`
	// Warnings lists paths that are never synced: FIFOs, sockets, devices and mount points.
	Warnings []BlockedPath `json:"warnings"`
	ElapsedS float64       `json:"elapsed_s"`
}

// WaitFolder reports the revision that a folder reached.
type WaitFolder struct {
	Name     string       `json:"name"`
	Revision uint64       `json:"revision"`
	Nodes    []FolderNode `json:"nodes"`
	// Skipped counts remote changes that are not applied because the node is send-only.
	Skipped int `json:"skipped"`
	// InSync is true if every online, unpaused node holds the part of Revision that it receives,
	// Unsettled is empty and Caveat is nil.
	InSync bool `json:"in_sync"`
	// Unreported is ClusterStatus.Unreported. Nodes lacks these members, which may sync the folder too.
	Unreported []string `json:"unreported,omitempty"`
	// Unsettled lists local files that were not waited for, because they are still being written.
	Unsettled []BlockedPath `json:"unsettled,omitempty"`
	// Caveat is set if this node cannot tell whether there is a newer revision.
	Caveat *reason.Reason `json:"caveat,omitempty"`
	// Unsubscribed is true if the folder has no directory on this machine.
	Unsubscribed bool `json:"unsubscribed,omitempty"`
	// Peers names the machines that have this machine's saves. It is set if the request had Peers.
	Peers []string `json:"peers,omitempty"`
	// Owner names the owner's machine, if someone else shares the folder with this one.
	Owner string `json:"owner,omitempty"`
	// Replication describes the history up to Revision. It is set if the request had Copies.
	Replication *Replication `json:"replication,omitempty"`
}

// TraceRequest asks for the timing of a path's most recent sync.
type TraceRequest struct {
	Target Target `json:"target"`
}

// Step records when a path reached one stage of syncing.
type Step struct {
	// Name is event, settled, hashed, queued or outcome on the sending node, and arrived,
	// staged, on-disk or recorded on a receiving node.
	Name string    `json:"name"`
	Time time.Time `json:"time"`
	// Detail is optional context, such as a revision or peer.
	Detail string `json:"detail,omitempty"`
}
