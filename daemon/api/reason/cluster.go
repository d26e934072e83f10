package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// The state of other nodes.
var (
	NodesOffline = define1("nodes_offline", nodes, Message{Text: "{nodes} are offline", Singular: "{nodes} is offline"})
	NodesBehind  = define1("nodes_behind", nodes, Message{Text: "{nodes} are behind", Singular: "{nodes} is behind"})
	NodeStalled  = define2("node_stalled", node, seconds, Message{Text: "{node} has been behind for {seconds}"})
	NodesUnknown = define1("nodes_unknown", nodes, Message{
		Text:     "{nodes} have not reported their state yet",
		Singular: "{nodes} has not reported its state yet",
	})
	NodesPartial = define1("nodes_partial", nodes, Message{
		Text:     "{nodes} sync only part of the folder",
		Singular: "{nodes} syncs only part of the folder",
	})
	PeerSkipped = define2("peer_skipped", nodes, count, Message{
		Text:     "{nodes} is send-only and has skipped {count} changes",
		Singular: "{nodes} is send-only and has skipped 1 change",
	})
	PeerHeld = define2("peer_held", nodes, count, Message{
		Text:     "{count} deletions need approval on {nodes}",
		Singular: "1 deletion needs approval on {nodes}",
		Actions:  do(action.ShowStatus().On("{nodes}").If("for details")),
	})
	PeerLocalOnly = define2("peer_local_only", nodes, count, Message{
		Text:     "{count} changes exist only on {nodes}",
		Singular: "1 change exists only on {nodes}",
		Actions:  do(action.ShowStatus().On("{nodes}").If("for details")),
	})
	PeerNeverSynced = define2("peer_never_synced", nodes, count, Message{
		Text:     "{count} special files or mount points on {nodes} are never synced",
		Singular: "1 special file or mount point on {nodes} is never synced",
		Advice:   "everything else keeps syncing; on {nodes}, move what is never synced out of the folder, or ignore it",
		Actions:  seeStatusThere,
	})
	PausedOnNodes = define1("paused_on_nodes", nodes, Message{Text: "syncing is paused on {nodes}"})
)

// Causes of a missing direct connection.
var (
	Connecting = define("connecting", Message{Text: "the first attempt to connect is still running"})
	NoRoute    = define("no_route", Message{
		Text:    "there is no network route to its address",
		OnMacOS: AdviceLocalNetwork,
	})
	NotAtRelay   = define("not_at_relay", Message{Text: "it answers neither directly nor through the relay"})
	WrongNode    = define("wrong_node", Message{Text: "a different machine or program answers at its address"})
	OlderVersion = define1("older_version", unworded(failure), Message{
		Text:   "it runs an older version of Lockstep that cannot sync with this one",
		Advice: "upgrade Lockstep on that machine",
	})
	NewerVersion = define1("newer_version", unworded(failure), Message{
		Text:   "it runs a newer version of Lockstep that cannot sync with this one",
		Advice: "upgrade Lockstep on this machine",
	})
	NotRecognized = define("not_recognized", Message{
		Text: "it does not recognize this machine as a member; if it has just recovered the cluster, wait a minute",
	})
)

// The ability of the cluster to commit.
var (
	NoQuorum = define("no_quorum", Message{
		Severity: SeverityWaiting,
		Text:     "too few machines are online",
		Advice:   "machines that reach each other keep syncing, and their saves are added to history when enough are back",
	})
	// nodes: those that are offline. count: how many of them are needed.
	VotersAwaited = define2("voters_awaited", nodes, count, Message{Text: "to add to history again, {voters:start}"})
	HeadUnknown   = define1("head_unknown", cause, Message{
		Text: "this machine cannot check for newer revisions because {cause}",
	})
	// nodes: the one that removed it; optional.
	NodeRemoved = define1("node_removed", nodes, Message{
		Text:     "this machine was removed from the cluster",
		Singular: "this machine was removed from the cluster by {nodes}",
		Advice:   "its files remain on disk but are no longer synced",
		Actions:  do(action.JoinAgain().If("to sync again with a new invite")),
	})
)

// Problems that fail "status --check", in addition to NoQuorum and NodeRemoved.
var (
	FolderProblem = define2("folder_problem", folder, cause, Message{Text: "{folder}: {cause}"})
	Corruption    = define1("corruption", count, Message{
		Text:     "{count} corrupt items have not been repaired",
		Singular: "1 corrupt item has not been repaired",
		Actions:  do(action.Repair()),
	})
)

// NoBackup is a notice for a user who has folders of their own.
var NoBackup = define("no_backup", Message{Text: "your files have no backup", Actions: do(action.AddBackup())})

// Notices about the cluster, in addition to NodeRemoved.
var (
	VotersUnreachable = define1("voters_unreachable", nodes, Message{
		Text: "saves stay queued while this machine cannot reach {nodes}",
	})
	// server: the machine that history waits for most, which need not be a server. nodes: all that are unreachable.
	ServerAbsent = define2("server_absent", text("server"), at, Message{
		Text:     "{server:quoted} has been out of reach since {time:date}, and this machine cannot reach {nodes:any}",
		Singular: "{server:quoted} has been out of reach since {time:date}",
		Advice: "is {server:quoted} broken, lost or stolen? If it is only switched off, or this machine is away, " +
			"history catches up when they meet again",
		Actions:  do(action.Recover().Called("Carry on without {server:plain}…").If("if it is gone for good")),
		SetLater: []string{"nodes"},
	})
	FollowingRecovery = define1("following_recovery", nodes, Message{
		Severity: SeverityWaiting,
		Text:     "Lockstep was recovered on {nodes}, and this machine is about to rejoin the others",
		Advice:   "there is nothing to do, and your files and edits are kept",
	})
	RecoveredWithout = define1("recovered_without", nodes, Message{
		Severity: SeverityInfo,
		Text:     "a recovery left out {nodes:plain}",
		Advice: "a machine that comes back rejoins by itself, or says how to bring it back; " +
			"if you recovered from a backup, it must join as a new machine instead",
		Actions: do(action.RemoveMachine().If("to keep it out")),
	})
	FolderRestored = define2("folder_restored", folder, path, Message{
		Severity: SeverityInfo,
		Text:     "folder {folder:quoted} was restored, but is not synced on this machine",
		Actions: do(
			action.SyncHere("{path}", "{folder}").If("to resume"),
			action.RemoveFolder("{folder}").If("to dismiss this"),
		),
	})
	PurgePending = define1("purge_pending", text("error"), Message{
		Severity: SeverityInfo,
		Text:     "this machine has not erased all purged data yet, and keeps trying: {error:worded}",
	})
	FolderRemoved = define2("folder_removed", folder, path, Message{
		Severity: SeverityInfo,
		Text:     "folder {folder:quoted} was removed from Lockstep on all machines; its files remain at {path:plain}",
	})
	FolderPending      = define1("folder_pending", folder, Message{Severity: SeverityInfo, Text: "folder {folder:quoted} is being merged into the cluster"})
	FolderAwaitsQuorum = define2("folder_awaits_quorum", folder, cause, Message{
		Severity: SeverityWaiting,
		Text:     "folder {folder:quoted} will start syncing when enough machines are back",
	})
	FolderPendingFailed = define2("folder_pending_failed", folder, text("error"), Message{
		Severity: SeverityError,
		Text:     "folder {folder:quoted} has not synced yet: {error:worded}",
		Actions:  do(action.AddFolder().If("to finish"), action.RemoveFolder("{folder}").If("to stop syncing it")),
	})
)

// The state of a node that has stopped syncing.
var (
	// node: the witness.
	StoppedGivingWay = define2("stopped_giving_way", node, text("why"), Message{
		Text: "this machine stopped: {why:plain}. It is taking the newer history of {node}. Your files and changes are safe",
	})
	// The cause of these two says what happens next. After StoppedRejoining, the node starts again without the user's help.
	Stopped                  = define2("stopped", text("why"), cause, Message{Text: "this machine stopped: {why:plain}. {cause}"})
	StoppedRejoining         = define2("stopped_rejoining", text("why"), cause, Message{Text: "this machine stopped: {why:plain}. {cause}"})
	StoppedAwaitingAdmission = define2("stopped_awaiting_admission", nodes, text("why"), Message{
		Text: "this machine stopped: {why:plain}. It will rejoin as soon as {nodes:or} can admit it. Your files and queued changes are safe",
	})
	StoppedUnreachable = define2("stopped_unreachable", nodes, text("why"), Message{
		Text: "this machine stopped: {why:plain}. It will rejoin as soon as it can connect to {nodes:or}. Your files and queued changes are safe",
		Actions: do(
			action.SetAddress().If("if the others are behind NAT, after forwarding a port to one"),
			action.JoinAgain().If("if they were replaced, with a new invite"),
		),
	})
	StoppedRemoved = define1("stopped_removed", text("why"), Message{
		Text:    "this machine stopped: {why:plain}. It cannot rejoin because it was removed from the cluster. Your files are untouched, but changes made here are no longer synced",
		Actions: do(action.JoinAgain().If("to sync again with a new invite")),
	})
	StoppedDiskFull = define2("stopped_disk_full", path, text("error"), Message{
		Topic:  TopicDiskFull,
		Text:   "this machine has stopped syncing because a disk is full: {error:plain}",
		Advice: "free some space on the disk that holds {path:plain}, and syncing resumes by itself; your files and history are safe",
	})
	StoppedDuplicate = define1("stopped_duplicate", text("why"), Message{
		Text: "this machine stopped: {why:plain}. Your files are untouched, but changes made here are no longer synced",
		Actions: do(
			action.RejoinAsNew().If("to sync it as a new machine"),
			action.TakeOver().If("if the other machine is gone for good"),
			action.ResumeUncopied().If("if this machine was never copied"),
		),
	})
)

// An upgrade is under way. None of these fails "status --check".
var (
	UpgradeAwaitsOlder = define1("upgrade_awaits_older", nodes, Message{
		Text:     "{nodes:all} run an older version; syncing continues, and new features wait until they are upgraded",
		Singular: "{nodes:all} runs an older version; syncing continues, and new features wait until it is upgraded",
	})
	UpgradeAwaitsUnheard = define1("upgrade_awaits_unheard", nodes, Message{
		Text:     "new features wait until {nodes:all} have been online with this version",
		Singular: "new features wait until {nodes:all} has been online with this version",
	})
	// count: days left.
	UpgradeGracePeriod = define1("upgrade_grace_period", count, Message{
		Text: "all machines are upgraded; new features start in about {count} days, " +
			"and until then you can go back to version 0.5.0",
		Singular: "all machines are upgraded; new features start within a day, " +
			"and until then you can go back to version 0.5.0",
		Actions: do(action.FinishUpgrade().If("to start them now")),
	})
	UpgradeLeftOut = define1("upgrade_left_out", nodes, Message{
		Text:   "{nodes:all} last ran a version that is now too old to sync",
		Advice: "upgrade Lockstep there; changes made meanwhile are kept",
	})
)

// Machines cannot sync because they have no level in common. The first two fail "status --check".
var (
	// nodes: the newer ones.
	UpgradeThisNode = define1("upgrade_this_node", nodes, Message{
		Text:     "not syncing with {nodes}, which run a newer version of Lockstep",
		Singular: "not syncing with {nodes}, which runs a newer version of Lockstep",
		Advice:   "upgrade Lockstep on this machine",
	})
	// nodes: the older ones.
	UpgradeOtherNodes = define1("upgrade_other_nodes", nodes, Message{
		Text:     "not syncing with {nodes}, which run an older version of Lockstep",
		Singular: "not syncing with {nodes}, which runs an older version of Lockstep",
		Advice:   "upgrade Lockstep on {nodes:all}",
	})
)

// The cluster was replaced by one that was recovered from a backup. ClusterSuperseded fails "status --check".
var (
	ClusterSuperseded = define1("cluster_superseded", text("backup"), Message{
		Text:    "the cluster was recovered from backup {backup:plain} on another machine, and this machine is not part of it",
		Advice:  "joining it keeps your files and edits",
		Actions: do(action.Invite().At("on that machine"), action.JoinAgain().If("with that invite")),
	})
)

// A recovery has split the cluster in two. Nodes are on the other side. The first two fail "status --check".
var (
	SplitRecoveredHere = define1("split_recovered_here", nodes, Message{
		Text:     "the cluster has split: it was recovered on this machine, but {nodes} have carried on without it",
		Singular: "the cluster has split: it was recovered on this machine, but {nodes} has carried on without it",
		Actions: do(
			action.FollowOthers().If("to go back and keep your edits"),
			action.FollowOthers().At("on {nodes:all}").If("to continue with this machine's history instead"),
		),
	})
	SplitRecoveredThere = define1("split_recovered_there", nodes, Message{
		Text: "the cluster has split: it was recovered on {nodes}, and changes made there no longer reach this machine",
		Actions: do(
			action.FollowOthers().At("on {nodes:all}").If("to continue with this machine's history"),
			action.RemoveAnyway().If("if it was stolen"),
			action.FollowOthers().If("to continue with its history instead"),
		),
	})
	FolderSplit = define1("folder_split", nodes, Message{Text: "not syncing with {nodes}, because the cluster has split"})
)

// HistoriesDiffer is like the reasons for a split, for online members whose histories contradict each other because
// one of them went back in time. It fails "status --check", and normally ends by itself.
var (
	HistoriesDiffer = define1("histories_differ", nodes, Message{
		Text:    "this machine and {nodes} have different histories, as happens when one of them is restored from an old copy",
		Advice:  "they normally merge them within a minute",
		Actions: do(action.Rejoin().At("on the machine that was restored").If("if they do not")),
	})
)
