package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// clusterMessages describes the state of this node, the other nodes and the quorum.
var clusterMessages = table{
	reason.ClusterSuperseded: {
		text: "the cluster was recovered from backup {detail:plain} on another machine, and this machine is not part of it",
		hint: "run `lockstep invite` on that machine and `lockstep machine join TOKEN` here, which keeps your files and edits",
	},
	reason.FolderSuperseded: {text: "not syncing with the recovered cluster"},

	reason.SplitRecoveredHere: {
		text: "the cluster has split: it was recovered on this machine, but {nodes} have carried on without it",
		one:  "the cluster has split: it was recovered on this machine, but {nodes} has carried on without it",
		hint: "to go back and keep your edits, run `lockstep recover --continue-with others` here; to continue with this machine's history instead, do that on {nodes:all}",
	},
	reason.SplitRecoveredThere: {
		text: "the cluster has split: it was recovered on {nodes}, and changes made there no longer reach this machine",
		hint: "run `lockstep recover --continue-with others` on {nodes:all}, or `lockstep machine rm NAME --force` here if it was stolen; " +
			"to continue with its history instead, run `lockstep recover --continue-with others` here",
	},
	reason.HistoriesDiffer: {
		text: "this machine and {nodes} have different histories, as happens when one of them is restored from an old copy",
		hint: "they normally merge them within a minute; if they do not, run `lockstep machine rejoin` on the machine that was restored",
	},
	reason.FolderSplit: {text: "not syncing with {nodes}, because the cluster has split"},

	reason.NodesOffline: {
		text: "{nodes} are offline",
		one:  "{nodes} is offline",
	},
	reason.NodeLastSeen: {text: "{nodes} is offline (last seen {seconds} ago)"},
	reason.NodesBehind: {
		text: "{nodes} are behind",
		one:  "{nodes} is behind",
	},
	reason.NodeStalled: {text: "{nodes} has been behind for {seconds}"},
	reason.NodesUnknown: {
		text: "{nodes} have not reported their state yet",
		one:  "{nodes} has not reported its state yet",
	},
	reason.NodesPartial: {
		text: "{nodes} sync only part of the folder",
		one:  "{nodes} syncs only part of the folder",
	},
	reason.PeerSkipped: {
		text: "{nodes} is send-only and has skipped {count} changes",
		one:  "{nodes} is send-only and has skipped 1 change",
	},
	reason.PeerHeld: {
		text: "{count} deletions are held for approval on {nodes}",
		one:  "1 deletion is held for approval on {nodes}",
		hint: "run `lockstep status` there for details",
	},
	reason.PeerLocalOnly: {
		text: "{count} changes exist only on {nodes}",
		one:  "1 change exists only on {nodes}",
		hint: "run `lockstep status` there for details",
	},
	reason.PeerNeverSynced: {
		text: "{count} special files or mount points on {nodes} are never synced",
		one:  "1 special file or mount point on {nodes} is never synced",
	},
	reason.PausedOnNodes: {text: "syncing is paused on {nodes}"},

	reason.Connecting:       {text: "the first attempt to connect is still running"},
	reason.NoAddress:        {text: "no address is known for it"},
	reason.NameNotResolved:  {text: "its host name cannot be resolved"},
	reason.NoRoute:          {text: "there is no network route to its address"},
	reason.NoResponse:       {text: "nothing answers at its address"},
	reason.ProxyFailed:      {text: "it answers neither directly nor through the proxy ({detail})"},
	reason.PortClosed:       {text: "nothing is listening on its port"},
	reason.ConnectionClosed: {text: "the connection was closed"},
	reason.NotAtRelay:       {text: "it answers neither directly nor through the relay"},
	reason.OwnAddress:       {text: "it is off or on another network; here, its address is this machine's own"},
	reason.WrongNode:        {text: "a different machine or program answers at its address"},
	reason.Incompatible:     {text: "an incompatible version of Lockstep or another program answers at its address"},
	reason.NotRecognized:    {text: "it does not recognize this machine as a member; if it has just recovered the cluster, wait a minute"},

	reason.OlderVersion: {text: "it runs an older version of Lockstep that cannot sync with this one", hint: "upgrade Lockstep on that machine"},
	reason.NewerVersion: {text: "it runs a newer version of Lockstep that cannot sync with this one", hint: "upgrade Lockstep on this machine"},
	reason.UpgradeAwaitsOlder: {
		text: "{nodes:all} run an older version; syncing continues, and new features wait until they are upgraded",
		one:  "{nodes:all} runs an older version; syncing continues, and new features wait until it is upgraded",
	},
	reason.UpgradeAwaitsUnheard: {
		text: "new features wait until {nodes:all} have been online with this version",
		one:  "new features wait until {nodes:all} has been online with this version",
	},
	reason.UpgradeGracePeriod: {
		text: "all machines are upgraded; new features start in about {count} days, " +
			"and until then you can go back to the previous version",
		one: "all machines are upgraded; new features start within a day, " +
			"and until then you can go back to the previous version",
		hint: "to start them now, run `lockstep machine upgrade finish`",
	},
	reason.UpgradeLeftOut: {
		text: "{nodes:all} last ran a version that is now too old to sync",
		hint: "upgrade Lockstep there; changes made meanwhile are kept",
	},
	reason.UpgradeThisNode: {
		text: "not syncing with {nodes}, which run a newer version of Lockstep",
		one:  "not syncing with {nodes}, which runs a newer version of Lockstep",
		hint: "upgrade Lockstep on this machine",
	},
	reason.UpgradeOtherNodes: {
		text: "not syncing with {nodes}, which run an older version of Lockstep",
		one:  "not syncing with {nodes}, which runs an older version of Lockstep",
		hint: "upgrade Lockstep on {nodes:all}",
	},
	reason.JoinNeedsUpgrade: {text: "join: a machine in the cluster answered, but {cause}"},

	reason.FaultTolerant:  {text: "any {count} of the {total} machines that order changes can fail"},
	reason.ServerRequired: {text: "history needs only the server {nodes} to be online"},
	reason.VotersRequired: {text: "commits require {nodes} to be online"},
	reason.NoQuorum: {
		text: "too few machines are online",
		hint: "machines that reach each other keep syncing, and their saves are added to history when enough are back",
	},
	reason.StartVoters: {
		text: "to add to history again, {voters:start}",
		hint: "{voters:gone}",
	},
	reason.StartSomeVoters: {
		text: "to add to history again, {voters:start}",
		hint: "{voters:gone}",
	},
	reason.VotersAwaited: {text: "to add to history again, {voters:start}"},
	reason.HeadUnknown:   {text: "this machine cannot check for newer revisions because {cause}"},
	reason.NoLeader:      {text: "this machine cannot reach the rest of the cluster"},
	reason.NodeRemoved: {
		text: "this machine was removed from the cluster",
		one:  "this machine was removed from the cluster by {nodes}",
		hint: "its files remain on disk but are no longer synced; to sync again, run `lockstep machine join TOKEN` with a new invite",
	},
	reason.RemovalUnwanted: {
		text: "if a stolen machine removed it, you can carry on without that machine",
		one:  "if {nodes} was stolen, you can carry on without it",
		hint: "run `lockstep recover --i-know-the-others-are-gone --remove-others` on one of your machines, and invite the others from there",
	},
	reason.NodeHalted: {text: "this machine is halted"},

	reason.FolderProblem: {text: "{folder}: {cause}"},
	reason.Corruption: {
		text: "{count} corrupt items have not been repaired",
		one:  "1 corrupt item has not been repaired",
		hint: "run `lockstep history verify --repair`",
	},

	reason.DaemonFailed:    {text: "the previous daemon stopped with an error: {detail:worded}"},
	reason.DaemonLostPower: {text: "the previous daemon was interrupted by a power loss or a disconnected disk"},
	reason.DaemonKilled:    {text: "the previous daemon was killed or crashed"},
	reason.Recovering:      {text: "interrupted work is recovered automatically and all files are rescanned"},
	reason.MachineSlept:    {text: "this machine slept for {seconds} until {time}"},
	reason.DaemonSuspended: {text: "this daemon was suspended for {seconds} until {time}"},
	reason.DaemonStarved:   {text: "this daemon got no CPU time for {seconds} until {time}"},
	reason.Disconnected:    {text: "{nodes} could not be reached for {seconds} until {time}"},
	reason.CatchingUp:      {text: "this machine is catching up"},
	reason.CaughtUp:        {text: "this machine has caught up"},

	reason.VotersUnreachable: {text: "saves stay queued while this machine cannot reach {nodes}"},
	reason.Rejoined:          {text: "this machine rejoined the others at {time:date} because {detail:plain}; its files and edits were kept"},
	reason.VersionsArchived:  {text: "old versions that only this machine had are kept in a checkpoint; see `lockstep history checkpoints`"},
	reason.RecoveredAlone:    {text: "this machine carried on alone at {time:date} because {detail:plain}"},
	reason.FollowingRecovery: {
		text: "Lockstep was recovered on {nodes}, and this machine is about to rejoin the others",
		hint: "there is nothing to do, and your files and edits are kept",
	},
	reason.RecoveredWithout: {
		text: "Lockstep carried on without {nodes:plain}",
		hint: "a machine that comes back rejoins by itself, or `lockstep status` says how to bring it back; " +
			"to keep it out, run `lockstep machine rm NAME`; " +
			"if you recovered from a backup, it must join as a new machine instead",
	},
	reason.ServerAbsent: {
		text: "the server {detail:quoted} has been out of reach since {time:date}, " +
			"and this machine cannot reach {nodes:any}",
		one: "the server {detail:quoted} has been out of reach since {time:date}",
		hint: "this machine may merely be away, and then there is nothing to do; " +
			"if the server is gone for good, run `lockstep recover` to carry on without it",
	},
	reason.FolderPending:      {text: "folder {folder:quoted} is being merged into the cluster"},
	reason.FolderAwaitsQuorum: {text: "folder {folder:quoted} will start syncing when enough machines are back"},
	reason.FolderPendingFailed: {
		text: "folder {folder:quoted} has not synced yet: {detail:worded}",
		hint: "finish with `lockstep folder add PATH`, or stop syncing it with `lockstep folder rm {folder}`",
	},
	reason.FolderRestored: {
		text: "folder {folder:quoted} was restored, but is not synced on this machine",
		hint: "resume with `lockstep up --name {folder} {path}`, or dismiss this with `lockstep folder rm {folder}`",
	},
	reason.PurgePending:  {text: "this machine has not erased all purged data yet, and keeps trying: {detail:worded}"},
	reason.FolderRemoved: {text: "folder {folder:quoted} was removed from Lockstep on all machines; its files remain at {path:plain}"},

	reason.ContentRemains: {
		text: "the content is not erased everywhere yet",
		hint: "if this was not intended, get the content back with `lockstep history checkpoints` on {nodes:all}; " + hintEraseNow,
	},
	reason.ContentRemainsInBucket: {
		text: "the content is not erased everywhere yet",
		hint: "if this was not intended, get the content back with `lockstep history checkpoints` on {nodes:all}, " +
			"or from a backup with `lockstep backup recover --before`; " + hintEraseNow,
	},
	reason.HolderErasing:          {text: "{detail} erases it in the background"},
	reason.HolderHolds:            {text: "{detail} keeps it until {time:date}"},
	reason.HolderWillHold:         {text: "{detail} may keep it until about {time:date}"},
	reason.HolderHoldsForever:     {text: "{detail} keeps it in a checkpoint that does not expire"},
	reason.HolderOffline:          {text: "{detail} is offline, and has not confirmed that it is erased"},
	reason.HolderOfflineUntil:     {text: "{detail} is offline, and keeps it at least until {time:date}"},
	reason.HolderOfflineThenHolds: {text: "{detail} is offline, and keeps it for {seconds} after it returns"},

	reason.StoppedPreparing:         {text: "this machine stopped: {detail:plain}. It is preparing to repair its state"},
	reason.StoppedRecovering:        {text: "this machine stopped: {detail:plain}. It is recovering the cluster from its own data"},
	reason.StoppedGivingWay:         {text: "this machine stopped: {detail:plain}. It is taking the newer history of {nodes}. Your files and changes are safe"},
	reason.StoppedRejoining:         {text: "this machine stopped: {detail:plain}. It is rejoining the cluster. Your files and queued changes are safe"},
	reason.StoppedAwaitingAdmission: {text: "this machine stopped: {detail:plain}. It will rejoin as soon as {nodes:or} can admit it. Your files and queued changes are safe"},
	reason.StoppedUnreachable: {text: "this machine stopped: {detail:plain}. It will rejoin as soon as it can connect to {nodes:or}. Your files and queued changes are safe. " +
		"If the others are behind NAT, forward a port to one and run `lockstep machine set NAME address=HOST:PORT` here. If they were replaced, run `lockstep machine join TOKEN` with a new invite"},
	reason.StoppedIncompatible: {text: "this machine stopped: {detail:plain}. It cannot rejoin because the members that answer run an incompatible version of Lockstep. Install the same version on every machine"},
	reason.StoppedRemoved:      {text: "this machine stopped: {detail:plain}. It cannot rejoin because it was removed from the cluster. Your files are untouched, but changes made here are no longer synced. To sync again, run `lockstep machine join TOKEN` with a new invite"},
	reason.StoppedBadEntry: {text: "this machine stopped: {detail:plain}. Your files are untouched, and its history and checkpoints can still be read. " +
		"Install the version of Lockstep that the other machines run, and restart it. If they run this one, a machine is faulty or hostile: " +
		"set up a new cluster, and run `lockstep machine join TOKEN` here"},
	reason.StoppedDuplicate: {text: "this machine stopped: {detail:plain}. Your files are untouched, but changes made here are no longer synced. To sync it as a new machine, run `lockstep machine rejoin --name NAME`. If the other machine is gone for good, run `lockstep machine rejoin --take-over`. If this machine was never copied, run `lockstep machine rejoin --resume`"},

	reason.CopyRefused: {
		text: "a copy of {nodes} at {detail:plain} was refused at {time:date}, and does not sync",
		hint: "to sync it as a new machine, run `lockstep machine rejoin --name NAME` on the copy",
	},
	reason.CopyRefusedRelayed: {
		text: "a copy of {nodes} was refused at {time:date}, and does not sync",
		hint: "to sync it as a new machine, run `lockstep machine rejoin --name NAME` on the copy",
	},
	reason.CopyOriginalRunning: {
		text: "this machine cannot carry on under its name, because the other {nodes} is still running",
		hint: "switch that machine off first, or keep both with `lockstep machine rejoin --name NAME`",
	},
	reason.CopyNotMember: {
		text: "this machine's key is no longer a member of the cluster",
		hint: "run `lockstep invite` on another machine, and `lockstep machine join TOKEN` here; your files are kept",
	},

	reason.CommitNoQuorum: {text: "{detail:plain}: too few machines are online"},
	reason.CommitTimedOut: {text: "{detail:plain}: the cluster did not commit in time"},
}
