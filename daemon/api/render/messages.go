package render

import (
	"maps"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// message is the English wording of one reason code. A placeholder such as
// {count} is the JSON name of a field of reason.Reason. A suffix, as in
// {time:date}, selects another format. See expand.
type message struct {
	text string // empty for the code of a reason.Error, which brings its own
	one  string // singular form of text, if it differs
	hint string // what the user can do or expect next
}

// table holds the wording of some codes.
type table map[reason.Code]message

// messages holds the wording of every code.
var messages = merge(states, generalFailures, historyFailures, storageFailures, folderFailures, clusterFailures, homeFailures)

func merge(tables ...table) table {
	all := table{}
	for _, t := range tables {
		maps.Copy(all, t)
	}
	return all
}

var states = table{
	reason.InSync:          {text: "in sync at revision {revision} on {count} of {total} nodes"},
	reason.InSyncAlone:     {text: "in sync at revision {revision} on this node only"},
	reason.AllCommitted:    {text: "all local changes are committed"},
	reason.Propagating:     {text: "revision {revision} has reached {count} of {total} nodes"},
	reason.OutOfSync:       {text: "out of sync at revision {revision}"},
	reason.AwaitingLog:     {text: "checking the cluster for newer revisions"},
	reason.Scanning:        {text: "scanning for local changes"},
	reason.TransactionOpen: {text: "a transaction is open on {path}"},
	reason.Ingesting: {
		text: "processing {count} local changes",
		one:  "processing 1 local change",
	},
	reason.Receiving: {
		text: "receiving {count} paths",
		one:  "receiving 1 path",
	},
	reason.Applying: {text: "applying revision {revision}"},
	reason.ChangesQueued: {
		text: "{count} local changes are queued because {cause}",
		one:  "1 local change is queued because {cause}",
	},
	reason.CannotCommit: {text: "changes cannot be committed because {cause}"},
	reason.ChangesStranded: {
		text: "{count} local changes cannot be committed because {cause}",
		one:  "1 local change cannot be committed because {cause}",
	},
	reason.Paused: {
		text: "syncing is paused on this node",
		hint: "resume it with `lockstep folder resume {folder}`",
	},
	reason.Halted: {text: "halted: {cause}"},

	reason.RemoteProblem:     {text: "remote {detail:plain} on {nodes}: {cause}"},
	reason.RemoteUnreachable: {text: "the bucket's server is not responding", hint: "check the network and the endpoint"},
	reason.RemoteDenied: {
		text: "access to the bucket was denied",
		hint: "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and run `lockstep remote add` again",
	},
	reason.RemoteWrongKey:  {text: "the recovery key does not match the bucket", hint: "use the key that `lockstep remote add` printed"},
	reason.RemoteGone:      {text: "the bucket holds no Lockstep data", hint: "to upload everything again, run `lockstep remote add` again"},
	reason.RemoteCorrupt:   {text: "data in the bucket is corrupt or missing", hint: "run `lockstep verify --repair` on its writer"},
	reason.RemoteAhead:     {text: "the bucket has history that this cluster lacks", hint: "get it back with `lockstep remote recover` in a new home directory, or use another prefix"},
	reason.RemoteTakenOver: {text: "another node has taken over the bucket", hint: "run `lockstep remote rm` on the former writer, or `lockstep remote add` to take it back"},
	reason.RemoteInUse:     {text: "the prefix is not empty", hint: "give its recovery key with --key-file, or choose another prefix"},
	reason.RemoteFailed:    {text: "the bucket cannot be updated", hint: "run `lockstep doctor` on its writer for details"},

	reason.OlderVersion: {text: "it runs an older version of Lockstep that cannot sync with this one", hint: "upgrade Lockstep on that machine"},
	reason.NewerVersion: {text: "it runs a newer version of Lockstep that cannot sync with this one", hint: "upgrade Lockstep on this machine"},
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

	reason.ClusterSuperseded: {
		text: "the cluster was recovered from remote {detail:plain} on another machine, and this node is not part of it",
		hint: "run `lockstep invite` on that machine and `lockstep join TOKEN` here, which keeps your files and edits",
	},
	reason.FolderSuperseded: {text: "not syncing with the recovered cluster"},

	reason.DatabaseBusy:    {text: "a program keeps this database locked or changing, so no consistent copy can be made; close the program, or use WAL mode"},
	reason.DatabaseOpen:    {text: "a program has a database open here; close it to receive the change"},
	reason.AwaitingClose:   {text: "{path} is out of date until you close the program that has its database open"},
	reason.DatabaseDamaged: {text: "the SQLite database {path} is damaged and syncs as it is ({detail}); find an intact version with: lockstep log"},
	reason.DatabaseSidecar: {text: "it is part of the SQLite database {path}, which syncs as one file"},

	reason.BytesLeft: {text: "{bytes} left"},
	reason.BytesDone: {text: "{bytes} of {total_bytes} done"},
	reason.TimeLeft:  {text: "about {seconds} to go at {rate}"},
	reason.NoSources: {text: "no other node with this folder is online, so downloads wait for {nodes:or}"},
	reason.Sources:   {text: "downloading from {nodes}"},

	reason.Uncommitted: {
		text: "{count} local changes are not committed",
		one:  "1 local change is not committed",
	},
	reason.DeletionsHeld: {
		text: "{count} deletions are held for approval",
		one:  "1 deletion is held for approval",
		hint: "run `lockstep folder allow {folder}` or `lockstep folder revert {folder}`",
	},
	reason.SuspectFiles: {
		text: "{count} files are not committed because a power loss may have damaged them",
		one:  "1 file is not committed because a power loss may have damaged it",
		hint: "run `lockstep folder allow {folder}` or `lockstep folder revert {folder}`",
	},
	reason.LocalOnlyChanges: {
		text: "{count} local changes are not committed because this node is receive-only",
		one:  "1 local change is not committed because this node is receive-only",
		hint: "to undo local changes, run `lockstep folder revert {folder}`",
	},
	reason.RemoteChangesSkipped: {
		text: "{count} remote changes are not applied because this node is send-only",
		one:  "1 remote change is not applied because this node is send-only",
	},
	reason.PathsBlocked: {
		text: "{count} paths are blocked",
		one:  "1 path is blocked",
	},
	reason.PathsNeverSynced: {
		text: "{count} special files or mount points are never synced",
		one:  "1 special file or mount point is never synced",
	},
	reason.SpaceNeeded: {
		text: "a disk is full",
		hint: "free some space and syncing will resume",
	},
	reason.Unwatched: {
		text: "{count} directories cannot be watched and are scanned periodically",
		one:  "1 directory cannot be watched and is scanned periodically",
		hint: "see `lockstep doctor`",
	},
	reason.Rescanning: {text: "the system dropped file events at {time}, so the folder is being rescanned"},
	reason.Rescanned:  {text: "the system dropped file events at {time}, so the folder was rescanned"},
	reason.ConflictsOpen: {
		text: "{count} conflicts are open",
		one:  "1 conflict is open",
		hint: "see `lockstep conflicts`",
	},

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
	reason.PortClosed:       {text: "nothing is listening on its port"},
	reason.ConnectionClosed: {text: "the connection was closed"},
	reason.WrongNode:        {text: "a different node or program answers at its address"},
	reason.Incompatible:     {text: "an incompatible version of Lockstep or another program answers at its address"},
	reason.NotRecognized:    {text: "it does not recognize this node as a member"},

	reason.Replicated: {
		text: "history is stored on {nodes}",
		one:  "history is stored only on {nodes}",
	},
	reason.UnderReplicated: {text: "history from revision {revision} on has {count} of {total} confirmed copies"},
	reason.TooFewKeepers: {
		text: "too few nodes can store it",
		hint: "sync the whole folder on another node, set history=full on a node that has only= or history=thin, " +
			"add a bucket with `lockstep remote add`, or lower copies=",
	},
	reason.CopiesTooLow: {
		text: "the folder is set to copies={count}",
		hint: "run `lockstep folder set {folder} copies={total}`",
	},
	reason.KeepersCopying: {text: "copying it to {nodes}"},
	reason.KeepersOffline: {
		text: "copying resumes when {nodes} are online",
		one:  "copying resumes when {nodes} is online",
	},
	reason.KeepersSuspended: {text: "history is not copied while the folder is paused or halted on {nodes}"},
	reason.KeepersGone: {
		text: "{nodes} have been unavailable for three days, so their copies of history do not count",
		one:  "{nodes} has been unavailable for three days, so its copy of history does not count",
		hint: "reconnect or resume what is unavailable, or add a node or a bucket",
	},
	reason.KeeperFailed: {text: "this node cannot store history: {detail}"},
	reason.KeepersFull: {
		text: "{nodes} have no room for history",
		one:  "{nodes} has no room for history",
		hint: "free some space, or add a node or a bucket",
	},
	reason.KeepersIncomplete: {
		text: "{nodes} could not obtain some versions",
		hint: "list them with `lockstep verify {folder}`",
	},

	reason.FaultTolerant:  {text: "any {count} of the {total} online voters can fail"},
	reason.VotersRequired: {text: "commits require {nodes} to be online"},
	reason.NoQuorum: {
		text: "no quorum",
		hint: "changes are queued until enough voters are online",
	},
	reason.StartVoters:     {text: "to restore the quorum, switch on or reconnect {nodes:all}"},
	reason.StartSomeVoters: {text: "to restore the quorum, switch on or reconnect any {count} of {nodes:all}"},
	reason.HeadUnknown:     {text: "this node cannot check for newer revisions because {cause}"},
	reason.NoLeader:        {text: "this node cannot reach a leader"},
	reason.NodeRemoved: {
		text: "this node was removed from the cluster",
		hint: "its files remain on disk but are no longer synced; to sync again, run `lockstep join TOKEN` with a new invite",
	},
	reason.NodeHalted: {text: "this node is halted"},

	reason.FolderProblem: {text: "{folder}: {cause}"},
	reason.Corruption: {
		text: "{count} corrupt items have not been repaired",
		one:  "1 corrupt item has not been repaired",
		hint: "run `lockstep verify --repair`",
	},

	reason.DaemonFailed:    {text: "the previous daemon stopped with an error: {detail}"},
	reason.DaemonLostPower: {text: "the previous daemon was interrupted by a power loss or a disconnected disk"},
	reason.DaemonKilled:    {text: "the previous daemon was killed or crashed"},
	reason.Recovering:      {text: "interrupted work is recovered automatically and all files are rescanned"},
	reason.MachineSlept:    {text: "this machine slept for {seconds} until {time}"},
	reason.DaemonSuspended: {text: "this daemon was suspended for {seconds} until {time}"},
	reason.DaemonStarved:   {text: "this daemon got no CPU time for {seconds} until {time}"},
	reason.Disconnected:    {text: "{nodes} could not be reached for {seconds} until {time}"},
	reason.CatchingUp:      {text: "this node is catching up"},
	reason.CaughtUp:        {text: "this node has caught up"},

	reason.DiskFull: {
		text: "a disk is full: {detail}",
		hint: "free some space (or inodes, if `df -i` shows none) and syncing will resume",
	},
	reason.RootMissing: {
		text: "the directory {path} is missing: it was moved or deleted, or its disk is not mounted",
		hint: "no files are deleted on other nodes, and syncing resumes when the folder is back; if you moved it, run `lockstep folder move NAME NEWPATH`",
	},
	reason.RootEmpty: {
		text: "the directory {path} is empty and has no folder marker: its disk is not mounted, or it was moved or emptied",
		hint: "no files are deleted on other nodes, and syncing resumes when the folder is back; if you moved it, run `lockstep folder move NAME NEWPATH`",
	},
	reason.RootUnreadable: {
		text: "the directory {path} cannot be read: {detail}",
		hint: "no files are deleted on other nodes, and syncing resumes when the folder is back",
	},
	reason.MarkerMissing: {
		text: "the directory {path} has no folder marker: another disk is mounted there, or its .lockstep directory was deleted",
		hint: "no files are deleted on other nodes, and syncing resumes when the folder is back; if only .lockstep was deleted, run `lockstep folder rm` and then `lockstep folder add`, which leaves identical files untouched",
	},
	reason.MarkerUnreadable: {
		text: "the folder marker {path} cannot be read: {detail}",
		hint: "no files are deleted on other nodes, and syncing resumes when the folder is back",
	},
	reason.MarkerMismatch: {
		text: "the marker {path} belongs to another folder ({detail}): another disk is mounted there, or that folder was copied there with its .lockstep directory",
		hint: "no files are deleted on other nodes, and syncing resumes when the folder is back; if it is a copy, delete the marker, then run `lockstep folder rm` and `lockstep folder add`",
	},

	reason.NeverSynced:  {text: "{detail}"},
	reason.ScanFailed:   {text: "{detail}"},
	reason.Inaccessible: {text: "it cannot be read"},
	reason.ReadFailed:   {text: "it cannot be read: {detail}"},
	reason.WriteFailed:  {text: "it cannot be written: {detail}"},
	reason.StageFailed:  {text: "it cannot be staged: {detail}"},
	reason.NotOwner: {
		text: "its permissions cannot be changed because it belongs to another user",
		hint: "have its owner run `chmod {detail}` on it, or chown it to the daemon's user",
	},
	reason.ParentMode: {
		text: "it cannot be read because the directory {path} has mode {detail}",
		hint: "run `chmod u+rwx` on that directory, on this node or another",
	},
	reason.ParentBlocked:    {text: "the parent directory {path} is blocked: {cause}"},
	reason.ChildBlocked:     {text: "the directory cannot be removed because it contains {path}: {cause}"},
	reason.GitLocked:        {text: "the Git lock file {path} exists; finish the git command, or delete the lock file if none is running"},
	reason.SpecialFileInWay: {text: "a special file is in the way"},
	reason.IgnoredFilesInWay: {
		text: "a directory that contains ignored files is in the way",
		hint: "move or delete them",
	},
	reason.ExcludedFilesInWay: {
		text: "files excluded by this node's \"only\" setting are in the way",
		hint: "move or delete them",
	},
	reason.NameCollision:      {text: "this filesystem cannot distinguish its name from {path}"},
	reason.NameUnsupported:    {text: "this filesystem cannot store the name ({detail}); rename it on another node"},
	reason.SymlinkUnsupported: {text: "this filesystem cannot store symlinks; exclude it here with the folder's `only` setting"},
	reason.Rejected:           {text: "the cluster rejected the change: {detail}"},
	reason.IgnoreFileBlocked:  {text: "it is no longer tracked, but the ignore file {path} that covers it is blocked: {cause}"},

	reason.MassDelete: {
		text: "{count} of {total} files were deleted at once, so the deletions are held for approval",
		hint: "commit them with `lockstep folder allow {folder}`, or restore the files with `lockstep folder revert {folder}`",
	},
	reason.DeletionHeld: {
		text: "its deletion is held for approval",
		hint: "commit it with `lockstep folder allow {folder}`, or restore it with `lockstep folder revert {folder}`",
	},
	reason.CreatedLocally: {
		text: "it was created on this receive-only node",
		hint: "`lockstep folder revert {folder}` moves it to .lockstep/reverted",
	},
	reason.ChangedLocally: {
		text: "it was changed on this receive-only node",
		hint: "`lockstep folder revert {folder}` restores the committed version",
	},
	reason.DeletedLocally: {
		text: "it was deleted on this receive-only node",
		hint: "`lockstep folder revert {folder}` restores the committed version",
	},
	reason.ContainsLocalFiles: {
		text: "it was deleted on another node but contains files created on this receive-only node",
		hint: "`lockstep folder revert {folder}` restores the committed version",
	},
	reason.SendOnly: {text: "the remote change is not applied because this node is send-only"},
	reason.EmptyAfterPowerLoss: {
		text: "it has been empty since a power loss",
		hint: "save it again, commit it as it is with `lockstep folder allow {folder}`, or restore the committed version with `lockstep folder revert {folder}`",
	},
	reason.ZerosAfterPowerLoss: {
		text: "a power loss may have left it partly written",
		hint: "save it again, commit it as it is with `lockstep folder allow {folder}`, or restore the committed version with `lockstep folder revert {folder}`",
	},

	reason.TransactionFailed: {
		text: "a failed transaction keeps {path} from syncing, and edits there will move to .lockstep/reverted",
		hint: "stop the processes that have {detail} open",
	},

	reason.InTransaction:           {text: "it is part of an open transaction"},
	reason.AwaitingCommit:          {text: "a local change is waiting to be committed"},
	reason.GitCheckFailed:          {text: "concurrent changes to the Git repository {path} cannot be merged yet: {cause}"},
	reason.AwaitingPull:            {text: "it is about to be updated"},
	reason.ChangedDuringPull:       {text: "it was changed locally during the update"},
	reason.DirectoryNotEmpty:       {text: "the directory is not empty"},
	reason.FileBusy:                {text: "a program has it open for writing"},
	reason.ContentUnavailable:      {text: "no online node has its content"},
	reason.IgnoreFileUnavailable:   {text: "no online node has this ignore file, so new files in and below its directory are not committed yet"},
	reason.IgnoreUpdateUnavailable: {text: "no online node has the new version of this ignore file, so the previous rules still apply"},

	reason.IgnoreRule:          {text: "it matches the rule {detail}"},
	reason.IgnoreFileInvalid:   {text: "the ignore file {path} cannot be used: {detail}"},
	reason.OnlyIgnoredContents: {text: "it contains only ignored files"},
	reason.Excluded:            {text: "it is excluded on this node by {detail}"},

	reason.PathInSync:      {text: "in sync"},
	reason.PathCurrent:     {text: "in sync at revision {revision}, committed by {nodes}"},
	reason.PathDeleted:     {text: "deleted in revision {revision} by {nodes}"},
	reason.PathHere:        {text: "this node has revision {revision}, committed by {nodes}"},
	reason.PathUnchanged:   {text: "it has no pending changes on this node"},
	reason.PathOnPeer:      {text: "{path} is not synced on {nodes}: {detail}"},
	reason.PathUnconfirmed: {text: "it may differ elsewhere because {cause}"},
	reason.PathUnknown:     {text: "it exists neither on this node nor in the folder's history"},
	reason.PathOpen: {
		text: "a program has it open for writing",
		hint: "it is committed once it is closed, or has not changed for a minute (2 s if it is already tracked)",
	},
	reason.PathSettling:  {text: "it was changed locally and will be committed once writes stop"},
	reason.PathHashing:   {text: "it was changed locally and is being read"},
	reason.PathHashed:    {text: "it was changed locally and is about to be committed"},
	reason.PathQueued:    {text: "the local change is queued"},
	reason.PathMissing:   {text: "waiting for content stored on {nodes}"},
	reason.PathReceiving: {text: "receiving revision {revision}, committed by {nodes}"},
	reason.PathDeleting:  {text: "applying the deletion from revision {revision}, committed by {nodes}"},
	reason.PathStaging:   {text: "writing revision {revision}, committed by {nodes}"},
	reason.PathStaged:    {text: "revision {revision}, committed by {nodes}, is about to be moved into place"},
	reason.PathIgnored:   {text: "ignored: {cause}"},
	reason.PathBlocked:   {text: "blocked: {cause}"},
	reason.Elapsed:       {text: "this started {seconds} ago"},

	reason.FolderNotLocal: {
		text: "folder \"{folder}\" is not on this node",
		hint: "add it with `lockstep folder add PATH --name {folder}`",
	},
	reason.WaitTimedOut: {text: "timed out waiting for folder \"{folder}\": {cause}"},
	reason.WaitFailed:   {text: "folder \"{folder}\" cannot finish syncing: {cause}"},
	reason.PeersPending: {
		text: "revision {revision} has not reached {nodes} yet",
		hint: "run `lockstep status` there for details",
	},
	reason.PeerHalted: {
		text: "the folder is halted on {nodes}",
		hint: "run `lockstep status` there for details",
	},
	reason.PeerPaused: {
		text: "it is paused on {nodes}",
		hint: "run `lockstep folder resume {folder}` there",
	},
	reason.PeerBlocked: {
		text: "{count} paths are blocked on {nodes}",
		one:  "1 path is blocked on {nodes}",
		hint: "run `lockstep status` there for details",
	},

	reason.VotersUnreachable: {text: "local changes are queued while this node cannot reach {nodes}"},
	reason.Rejoined:          {text: "this node rejoined as a new member at {time:date} because {detail:plain}; its files and uncommitted changes were kept"},
	reason.VersionsArchived:  {text: "old versions that only this node had are archived in its home directory"},
	reason.RecoveredAlone:    {text: "this node recovered the cluster as its only member at {time:date} because {detail:plain}"},
	reason.RecoveredWithout: {
		text: "the cluster was recovered without these nodes: {nodes:plain}",
		hint: "they rejoin automatically when they return, unless you run `lockstep node rm NAME`; " +
			"after a recovery from a bucket, they must join as new nodes instead",
	},
	reason.FolderPending: {text: "folder {folder:quoted} is being merged into the cluster"},
	reason.FolderPendingFailed: {
		text: "folder {folder:quoted} has not synced since this node joined the cluster: {detail:plain}",
		hint: "finish with `lockstep folder add PATH`, or stop syncing it with `lockstep folder rm {folder}`",
	},
	reason.FolderRestored: {
		text: "folder {folder:quoted} was restored, but is not synced on this node",
		hint: "resume with `lockstep folder add {path} --name {folder}`, or dismiss this with `lockstep folder rm {folder}`",
	},
	reason.PurgePending:  {text: "this node has not erased all purged data yet, and keeps trying: {detail:plain}"},
	reason.FolderRemoved: {text: "folder {folder:quoted} was removed from the cluster; its files remain at {path:plain}"},

	reason.StoppedPreparing:         {text: "this node stopped: {detail:plain}. It is preparing to repair its state"},
	reason.StoppedRecovering:        {text: "this node stopped: {detail:plain}. It is recovering the cluster from its own data"},
	reason.StoppedRejoining:         {text: "this node stopped: {detail:plain}. It is rejoining the cluster. Your files and queued changes are safe"},
	reason.StoppedAwaitingAdmission: {text: "this node stopped: {detail:plain}. It will rejoin as soon as {nodes:or} can admit it. Your files and queued changes are safe"},
	reason.StoppedUnreachable: {text: "this node stopped: {detail:plain}. It will rejoin as soon as it can connect to {nodes:or}. Your files and queued changes are safe. " +
		"If the others are behind NAT, forward a port to one and run `lockstep node set NAME address=HOST:PORT` here. If they were replaced, run `lockstep join TOKEN` with a new invite"},
	reason.StoppedIncompatible: {text: "this node stopped: {detail:plain}. It cannot rejoin because the members that answer run an incompatible version of Lockstep. Install the same version on every machine"},
	reason.StoppedRemoved:      {text: "this node stopped: {detail:plain}. It cannot rejoin because it was removed from the cluster. Your files are untouched, but changes made here are no longer synced. To sync again, run `lockstep join TOKEN` with a new invite"},
	reason.StoppedDuplicate:    {text: "this node stopped: {detail:plain}. Your files are untouched, but changes made here are no longer synced. To use both machines, move this home directory away and join with a new token"},

	reason.IndexQuarantined:     {text: "{time:date}: the local index was corrupt and is rebuilt from the files on disk; uncommitted edits are committed in their current state (you can delete the corrupt copy at {path:plain})"},
	reason.LocationsQuarantined: {text: "{time:date}: the backup copy of the folder locations was corrupt and was rewritten; nothing was lost (you can delete the corrupt copy at {path:plain})"},
	reason.MetadataQuarantined:  {text: "{time:date}: the metadata store was corrupt and is rebuilt from the Raft log and other members (you can delete the corrupt copy at {path:plain})"},
	reason.ChunksRepaired:       {text: "corrupt packs were repaired: all {count:plain} affected chunks were recovered from local files and other members"},
	reason.ChunksMissing:        {text: "corrupt packs were found: {total:rest} chunks were recovered and {count:plain} are not on any online member; they will be fetched when a member that has them comes online"},
	reason.VersionsAffected:     {text: "{cause}; affected versions include {detail:plain}"},
	reason.GCBlocked:            {text: "{cause}; no space can be freed until then unless you run `lockstep gc --accept-loss`"},
	reason.DiskError: {
		text: "{time}: a disk reported an error: {detail:plain}",
		hint: "failed operations are retried automatically; check the system log for signs of a failing disk",
	},
	reason.SnapshotCorrupt:  {text: "{time:date}: a Raft snapshot was corrupt and is being replaced"},
	reason.SnapshotReplaced: {text: "{time:date}: a Raft snapshot was corrupt and has been replaced; nothing was lost"},
	reason.SnapshotFailed: {
		text: "the Raft log is growing because a snapshot cannot be written: {detail:plain}",
		hint: "it will be retried automatically",
	},
	reason.GitRefsSaved: {
		text: "the Git repository {path} in folder {folder} changed on two nodes at once, so some commits were saved under refs/lockstep",
		hint: "list them with `git for-each-ref refs/lockstep`, merge what you need, and delete each with `git update-ref -d REF`",
	},
	reason.HistoryDiskFull: {
		text: "there is no room for the history of {folder} on this node, so a version that you overwrite is lost unless another node has stored it",
		hint: "free some space, or lower free_space_reserve in config.toml, and history will catch up",
	},
	reason.HistoryLeft: {
		text: "part of this node's history of {folder} was left in {path:plain}, which is no longer synced",
		hint: "keep that directory if you may need the history; a purge erases data there only while it is available",
	},
	reason.HistoryDetached: {
		text: "part of this node's history of {folder} is in that folder's .lockstep directory, which is not available",
		hint: "mount its disk",
	},
	reason.SnapshotDiskFull: {
		text: "the Raft log is growing because a snapshot cannot be written: {detail:plain}",
		hint: "free some space (or inodes, if `df -i` shows none) and it will be retried",
	},

	reason.CommitNoQuorum: {text: "{detail:plain}: no quorum; {nodes:or} must be online to commit"},
	reason.CommitTimedOut: {text: "{detail:plain}: the cluster did not commit in time"},

	reason.RollbackHeld: {text: "deletions are held for approval; run `lockstep folder allow {folder}` to sync them"},
	reason.ClockAhead: {
		text: "the system clock is {count:plain} days ahead of the last trusted time and no other member is online to confirm it; " +
			"for the next {seconds} of uptime, revision ages are computed as of {time:day}; correct the clock if it is wrong",
	},
	reason.SavedBeforeJoining: {text: "local files saved before joining with --prefer cluster"},
	reason.RecoverRequested:   {text: "`lockstep recover` was run"},

	reason.CorruptOrEdited: {
		text: "it is corrupt, or was edited without changing its size and time; touch it to sync it, or replace it with `lockstep restore --force`",
	},
	reason.HistoryRepairable: {
		text: "run `lockstep verify --repair` to fetch the history from the other members, which need a quorum without this node",
	},
	reason.HistoryRefetching: {
		text: "after this check the node will rejoin and fetch the history from the other members; " +
			"its files and queued changes are preserved, and the old history is archived in its home directory. " +
			"Verify again when `lockstep status` shows that it has rejoined",
	},
	reason.DatabaseRebuilding: {
		text: "the node is quarantining and rebuilding it; verify again when `lockstep status` shows that it has finished",
	},
	reason.RemoteUnchecked: {text: "see `lockstep remote ls`"},

	reason.InvalidPreference: {text: "invalid --prefer {detail:quoted}: use cluster, mine or both"},
	reason.InvalidAdvertise:  {text: "--advertise: {detail:plain}"},
	reason.InvalidListen:     {text: "--listen {path}: {detail:plain}; use HOST:PORT, such as 0.0.0.0:7417"},
	reason.VerifyRunning:     {text: "another `lockstep verify` is already running on this node"},

	reason.Other: {text: "{detail}"},
}
