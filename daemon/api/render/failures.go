package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// generalFailures has the failures that have no advice of their own.
var generalFailures = table{
	reason.Failed:         {},
	reason.InvalidRequest: {},
	reason.TimedOut:       {},
	reason.Explained:      {hint: "{cause:hint}"},
}

// historyFailures has the advice for failures of commands that read or rewind history.
var historyFailures = table{
	reason.InvalidBucketCount:     {hint: "use a number from 1 to {count:plain}"},
	reason.InvalidSampleSize:      {hint: "use a number from 0 to {count:plain}"},
	reason.InvalidTimeRange:       {hint: "choose a start before the end, and at most 200 years before it"},
	reason.InvalidCursor:          {hint: "start again without a cursor"},
	reason.UnknownAlert:           {hint: "see `lockstep alerts`"},
	reason.UnknownConflict:        {hint: "see `lockstep conflicts --all`"},
	reason.ConflictNotResolvable:  {hint: "see `lockstep conflicts show {detail:plain}`"},
	reason.ConflictChanged:        {hint: "review it again with `lockstep conflicts show {detail:plain}`"},
	reason.EditUnavailable:        {hint: "try again later, name fewer paths, or use `lockstep restore` to copy what is available"},
	reason.NotInHistory:           {hint: "see `lockstep log {detail:plain}`"},
	reason.ContentPurged:          {hint: "see `lockstep purge --list {folder}`"},
	reason.UnknownSave:            {hint: "it may be queued on another machine, or another machine committed the same change first; see `lockstep log {folder}`"},
	reason.UnknownCheckpoint:      {hint: "see `lockstep checkpoints`; each machine has its own"},
	reason.NotInCheckpoint:        {hint: "`lockstep checkpoints` shows the folders of each"},
	reason.FailedInCheckpoint:     {hint: "see `lockstep log FOLDER --checkpoint {detail:plain}`, or try another from `lockstep checkpoints`"},
	reason.MayBeInCheckpoint:      {hint: "if it was erased recently, this machine may still have it: see `lockstep checkpoints`"},
	reason.ContentNotInCheckpoint: {hint: "run `lockstep checkpoints` on your other machines"},
	reason.ContentNotLocal:        {hint: "this machine has stopped syncing and cannot fetch it; see `lockstep status`"},
	reason.NotAFile:               {hint: "specify a file, or use `lockstep restore` for a directory"},
	reason.UnknownRevisionName:    {hint: "see `lockstep tags {folder}`; a revision is a number, head, head~N, a tag, or a time such as \"2h ago\""},
	reason.AmbiguousTime:          {hint: "choose one of these revisions by number"},
	reason.PathNeverTracked:       {hint: "check that path, which is shown relative to the folder's root; `lockstep ls {folder}` lists what is there"},
	reason.RollbackNotSent:        {hint: "roll it back on a machine that sends changes to this folder"},
	reason.RollbackParentChanged:  {hint: "roll back {path:plain} instead"},
	reason.RollbackIncomplete:     {hint: "roll back the other paths individually, or use `lockstep restore` to recover what is available"},
	reason.TagOnPath:              {hint: "omit the path {path}"},
	reason.TagRefused:             {hint: "see `lockstep tags {folder}`"},
	reason.TagExists:              {hint: "choose another name, or run `lockstep tag --delete {detail:plain} {folder}` first"},
	reason.DeletionNotCommitted:   {hint: "see `lockstep why {path:plain}`; to undo held or local-only deletions, run `lockstep folder revert {folder}`"},
	reason.NotDeleted:             {hint: "`lockstep undo {path:plain}` takes back its last change; for an earlier version, see `lockstep log {path:plain}` and use `lockstep restore` or `lockstep rollback`"},
	reason.UndoTooLarge:           {hint: "undo one subdirectory at a time, or run `lockstep rollback {detail:plain}`, which also takes back later changes"},
	reason.UndeleteObstructed:     {hint: "move that file away, or get a copy with `lockstep restore`"},
	reason.PathWasDeleted:         {hint: "the previous version is {detail:plain}"},
	reason.PathHadOtherName:       {hint: "use its earlier name, {detail:plain}"},
	reason.RollbackRenamed:        {hint: "roll back {detail:plain} to restore it under that name"},
	reason.RollbackPreviewStale:   {hint: "nothing was rolled back; preview the rollback again"},
	reason.ContentOnOfflineKeeper: {hint: "{detail:plain} committed this version, but it may now be stored only on a keeper; start {nodes:or} and try again"},
	reason.ContentInBucket:        {hint: "{detail:plain} committed this version, but it may now be stored only in a bucket; see `lockstep remote ls`"},
	reason.AuthorRemoved:          {hint: "{detail:plain} committed this version but is no longer a member"},
	reason.AuthorIsSelf:           {hint: "this machine committed this version; run `lockstep verify` to check for corruption"},
	reason.AuthorOnline:           {hint: "{detail:plain} committed this version and is online; try again shortly, or run the command on that machine"},
	reason.AuthorOffline:          {hint: "{detail:plain} committed this version; start that machine and try again"},

	reason.ContentOnPausedMachine: {hint: "run `lockstep folder resume {folder}` on {nodes:or} and try again"},
}

// storageFailures has the advice for failures of commands that prune, purge, verify, back up or use a bucket.
var storageFailures = table{
	reason.OriginalStillRunning: {hint: "stop it first, or to run both, create a token there with `lockstep invite` and pass it with --join"},
	reason.ClusterStillExists:   {hint: "omit --i-know-the-others-are-gone to rejoin the cluster and receive its newer changes"},
	reason.BackupNotMember:      {hint: "run `lockstep invite` on {nodes:plain} and pass the token with --join"},
	reason.BackupIncomplete:     {hint: "nothing was restored; try another copy of the file, or use --partial to restore the intact parts"},
	reason.DataUnreadable:       {hint: "try again, or run `lockstep verify` to find the unreadable data"},
	reason.ChunkListMissing: {
		hint: "it will be repaired automatically from any member that has it ({detail:plain}); " +
			"if none does, run `lockstep gc --accept-loss`",
	},
	reason.HistoryBeingRead:       {hint: "try again when the restore, cat, bisect or backup on that machine has finished"},
	reason.HolderUnresponsive:     {hint: "start that machine or, if it is gone for good, run `lockstep node rm {nodes:plain}` first"},
	reason.RepairPossible:         {hint: "it will be repaired automatically; try again in a minute"},
	reason.StoreQuarantined:       {hint: "remove {path:plain} once you no longer need anything from it"},
	reason.LogNotCaughtUp:         {hint: "try again when `lockstep status` shows that it is in sync"},
	reason.FolderNotCompared:      {hint: "try again when `lockstep status {folder}` shows that it is in sync"},
	reason.PruneNotLocal:          {hint: "apply its retention policy on a machine that syncs it"},
	reason.TrialPolicy:            {hint: "set it first with `lockstep folder set {folder} retention={detail:plain}`"},
	reason.PurgeWholeFolder:       {hint: "name a path in it, or run `lockstep folder rm {folder} --everywhere` and then `lockstep folder destroy {folder}`"},
	reason.PurgeNoHistory:         {hint: "see `lockstep ls --deleted -R {folder}`"},
	reason.PurgeStillExists:       {hint: "delete it or move it out of the folder first, or use --keep-current to purge only earlier content"},
	reason.PurgeCopyExists:        {hint: "purge that path instead"},
	reason.CheckpointsChanged:     {hint: "nothing was dropped; look at `lockstep checkpoints` and try again"},
	reason.PurgePreviewStale:      {hint: "nothing was purged; try again"},
	reason.UnknownRemovedFolder:   {hint: "see `lockstep folder ls --removed`"},
	reason.AmbiguousRemovedFolder: {hint: "use an ID from `lockstep folder ls --removed`"},
	reason.RestoredNameTaken:      {hint: "choose a new name with --as"},
	reason.RemotesNotReady:        {hint: "see `lockstep status`"},
	reason.RemoteExists:           {hint: "choose another, or run `lockstep remote rm {detail:plain}` first"},
	reason.TooManyRemotes:         {hint: "add this one on another machine"},
	reason.UnknownRemote:          {hint: "run the command on the writer that `lockstep remote ls` shows"},
	reason.RemoteHasOnlyCopy:      {hint: "run `lockstep folder set {folder} history=full` and `lockstep wait {folder} --copies 2` on a machine with enough space, or use --force"},
	reason.BackupTooOld:           {hint: "restore this file with the version of Lockstep that wrote it, then run `lockstep migrate` of version 0.2.0"},
	reason.BackupCorrupt:          {},
	reason.RecoverWrongKey:        {hint: "use the key that `lockstep remote add` printed for this bucket and prefix"},
	reason.RecoverUnreachable:     {hint: "check --endpoint and the network, then run the command again"},
	reason.RecoverDenied:          {hint: "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; if they only allow reading, add --read-only"},
	reason.RecoverNoBucket:        {hint: "check the URL and --endpoint"},
	reason.RecoverBucketChanged:   {hint: "its cluster wrote it during the download; join that cluster, or add --read-only"},
	reason.RecoverNotFound:        {hint: "check the prefix"},
	reason.RecoverTooEarly:        {hint: "give --before a later time; --list shows all snapshots"},
	reason.RecoverNoDirectory:     {hint: "choose a directory for the folders with --to"},
	reason.RecoverClusterExists:   {hint: "join it with a token from `lockstep invite`, or add --read-only to test the recovery"},
	reason.BucketOfOtherCluster:   {hint: "choose another prefix, or recover that cluster with `lockstep remote recover`"},
	reason.BucketProfileInvalid:   {hint: "check AWS_PROFILE and the ~/.aws files of the daemon's user"},
	reason.BucketEmpty:            {hint: "check the URL, and give a recovery key only for a prefix that is already in use"},
	reason.BucketUnusable:         {hint: "check the URL, --endpoint and --region"},
}

// folderFailures has the advice for failures of commands that add, configure or change a folder.
var folderFailures = table{
	reason.UnknownFolder:    {hint: "see `lockstep folder ls`"},
	reason.DirectoryMissing: {hint: "create the directory first, or use `lockstep up PATH`, which creates it; --name selects the folder to sync"},
	reason.FolderNameTaken:  {hint: "see `lockstep folder ls`; choose another name with --name"},
	reason.FilesMayBeOld: {
		hint: "move outdated files away, then choose --prefer cluster (your versions go to history), mine (yours win) or both (create conflict copies); " +
			"files that exist only here are synced in each case",
	},
	reason.FilesDiffer:            {hint: "if this is the right directory, choose --prefer cluster (your versions go to history), mine (the cluster's stay in history) or both (create conflict copies)"},
	reason.IgnoreFileChanged:      {hint: "load it again and repeat your edit"},
	reason.InvalidIgnoreRules:     {hint: "correct the rules and save them again"},
	reason.RootUnavailable:        {hint: "check that {path:plain} is available"},
	reason.StignoreUntranslatable: {hint: "nothing was synced; correct or remove that rule, and add the folder again"},
	reason.IgnoreFileNotRegular:   {hint: "remove it, or replace it with a regular file"},
	reason.IgnoreFileTooLarge:     {hint: "shorten it in a text editor"},
	reason.IgnoreFileNotText:      {hint: "change it in a text editor"},
	reason.RemoveNotLocal:         {hint: "use --everywhere to remove it from all machines"},
	reason.HistoryNotMoved:        {hint: "free space there, wait until another machine or a bucket has the history, or use --everywhere if no machine needs the folder"},
	reason.DirectoryNotMoved:      {hint: "move the directory first; this command only records its new location"},
	reason.DirectoryReadOnly:      {hint: "repeat the command with --mode send to add it as send-only, or make it writable"},
	reason.FolderReadOnly:         {hint: "if it is writable now, run `lockstep folder rm {folder}` and add it again"},
	reason.WrongDirectory: {
		hint: "move the hidden .lockstep directory too; " +
			"to sync a different directory, use `lockstep folder rm` and `lockstep folder add`",
	},
	reason.NothingHeld:       {hint: "see `lockstep status`"},
	reason.FolderPaused:      {hint: "resume it with `lockstep folder resume {folder}`"},
	reason.ForgetWholeFolder: {hint: "`lockstep folder rm {folder}` stops syncing it here"},
	reason.UnknownSetting:    {hint: "valid settings are {detail:plain}"},
	reason.SettingsNotLocal:  {hint: "add it with `lockstep folder add PATH --name {folder}`"},
	reason.NeedsRoot:         {hint: "run this machine as root, or leave the setting off to sync everything except owners and privileged attributes"},
	reason.ExcludedNotStored: {hint: "do not delete excluded files until `lockstep status` shows that folder {folder:quoted} is syncing again"},
	reason.NotHeldElsewhere:  {hint: "sync the whole folder on another machine first, or run `lockstep folder set {folder} history=full` there"},
	reason.HolderUnavailable: {hint: "try again when `lockstep status` shows that {folder} is syncing there"},
	reason.HolderBehind:      {hint: "try again when `lockstep status` shows that the history of {folder} is stored there"},
	reason.FewerCopies:       {hint: "add a machine or a bucket first, or accept that with --yes"},
	reason.SendOnlySelection: {hint: "run `lockstep folder set {folder} mode=both` first"},
	reason.FreeUnfinished:    {hint: "nothing was lost; run `lockstep folder free` again to finish"},
	reason.InvalidSetting:    {hint: "{detail:plain}"},
	reason.FolderOrFileName:  {hint: "see `lockstep folder ls`; for a file of that name, write ./{folder}:{path:plain}"},
	reason.PendingFilesDiffer: {
		hint: "if this is the right directory, run `lockstep folder add` on it with --prefer both, mine or cluster; " +
			"otherwise give it another --name",
	},
	reason.PendingNameTaken: {
		hint: "adding the directory again merges the two; to keep them apart, give it another --name",
	},
	reason.PendingAlready:         {hint: "to add it differently, run `lockstep folder rm {folder}` first"},
	reason.PendingReceiveOnly:     {hint: "to send its files, run `lockstep folder rm {folder}` and add it again"},
	reason.ForgetChanged:          {hint: "try again with that path"},
	reason.ForgetExcluded:         {hint: "run the command on a machine that syncs it"},
	reason.ForgetPartlyExcluded:   {hint: "run the command on a machine that syncs all of it"},
	reason.ForgetNotIgnored:       {hint: "add the line {detail:plain} to .lockstepignore at the folder's root first"},
	reason.ForgetRuleNotCommitted: {hint: "wait for that file to sync, then try again"},
	reason.TransactionNotBegun:    {hint: "the command was not run"},
	reason.TransactionTimedOut:    {hint: "the command was not run; try a longer --timeout"},
}

// clusterFailures has the advice for failures of commands that join a cluster or change its members.
var clusterFailures = table{
	reason.InvalidAddress:  {hint: "for example, nas.example.com:7417 or [2001:db8::1]:7417"},
	reason.JoinUnconfirmed: {hint: "to finish, run the same command or `lockstep daemon` before the token expires"},
	reason.JoinUnavailable: {hint: "nothing was changed and the token is still valid", retry: true},
	reason.JoinUndecided: {
		hint: "this machine will be admitted when enough machines are online, unless the token expires first; " +
			"to finish, run the same command again with the same home directory ({path:plain})",
	},
	reason.JoinIncompatible: {hint: "install the same version of Lockstep on every machine"},
	reason.JoinUnreachable: {
		hint: "this machine must be able to connect to one member; " +
			"check that it is running and that its firewall allows the port; " +
			"if it is a cloud server or behind port forwarding, run `lockstep node set NAME address=PUBLIC-HOST:PORT` on it and create a new invite; " +
			"if only this machine accepts connections, run `lockstep up` here and its join command on the other machine",
	},
	reason.TokenNotValid:  {hint: "a token works once and then expires; run `lockstep invite` on the other machine to get a new one"},
	reason.InviterRemoved: {hint: "run `lockstep invite` on a machine that is still in the cluster (`lockstep node ls`)"},
	reason.JoinTimedOut:   {hint: "the machine may have been admitted; to finish, run the same command again with the same home directory ({path:plain})"},
	reason.AlreadyJoining: {hint: "see `lockstep status`"},
	reason.InAnotherCluster: {
		hint: "to add the other machine to this cluster, run `lockstep invite` here and join there; " +
			"to move this machine, first remove the other members with `lockstep node rm`, or with `lockstep recover` if they are gone; " +
			"to be in both clusters, use a different --home",
	},
	reason.JoinFolderExists:   {hint: "to merge it, run the command again with that path; otherwise run `lockstep folder rm {folder}` first"},
	reason.CommitPaused:       {hint: "resume it with `lockstep folder resume {folder}`"},
	reason.UnknownMember:      {hint: "the other members are {detail:plain}"},
	reason.NodeChangeRefused:  {hint: "see `lockstep node ls`"},
	reason.AmbiguousNode:      {hint: "choose one by its ID, or by a longer prefix of it"},
	reason.NotLeader:          {hint: "run this command on the leader, {nodes:plain}"},
	reason.LeadNotTransferred: {hint: "see `lockstep node ls`, and try again"},
	reason.RecoveryNotNeeded:  {hint: "to remove a lost machine, run `lockstep node rm NAME`; if a stolen machine prevents that, add --remove-others"},
	reason.UnknownInvite:      {hint: "`lockstep invite ls` lists the unused ones"},
	reason.InviteAlreadyUsed:  {hint: "to shut that machine out, run `lockstep node rm {nodes:plain}`"},
	reason.NothingToRejoin:    {hint: "see `lockstep status`; if it was removed or has removed the others, run `lockstep join TOKEN` with a new invite"},
	reason.RejoinUnreachable:  {hint: "try again when this machine can connect to {nodes:or}"},
	reason.RejoinNoQuorum:     {hint: "switch more of them on; or, to continue with this machine's history, run `lockstep rejoin` on {nodes:all}"},
	reason.RejoinNeedsInvite:  {hint: "run `lockstep invite` on {nodes:or} and `lockstep join TOKEN` here, which keeps your files and edits"},
	reason.NothingToRecover:   {hint: "run it on another machine"},
	reason.RemoveSelf:         {hint: "run this command on another machine, or `lockstep leave` here"},
	reason.LeaveCutOff:        {hint: "try again when `lockstep status` shows it in sync with them, or use --force to leave without telling them"},
	reason.LeaveUnsent:        {hint: "see `lockstep status`, or use --force to leave anyway; the changes then stay only in the files here"},
	reason.NodeHasOnlyCopy: {
		hint: "another machine must be online and have the whole folder, which `lockstep status` shows; " +
			"there, run `lockstep folder keep PATH` if it has freed a directory, or `lockstep folder set FOLDER mode=both` if it is send-only; " +
			"or use --force, which deletes no files and leaves the history on the machines that store it",
	},
	reason.LeaveLastMachine: {
		hint: "add another machine with `lockstep invite` first, or use --force to end the cluster; your files stay where they are",
	},
	reason.NodeHasOnlyHistory: {hint: "try again while {nodes:plain} and the other keepers are online (a keeper needs history=full, or history=auto without only=), or use --force to remove it anyway and lose those versions"},
	reason.StillVoter:         {hint: "try again in a few seconds; `lockstep node ls` shows the voters"},
	reason.StillCommitting:    {hint: "run `lockstep folder pause` on it and try again, or use --force to remove it anyway"},
	reason.NoReplacementVoter: {hint: "start another machine, or let one vote with `lockstep node set NAME vote=auto`; see `lockstep node ls`"},
	reason.TokenMalformed:     {hint: "copy the whole token that `lockstep invite` printed"},
	reason.TokenIsForShare:    {hint: "accept it with `lockstep share accept TOKEN PATH`"},
	reason.NoLongerMember:     {hint: "your files are untouched, but changes made here are no longer synced"},
	reason.CommitNotProposed:  {hint: "nothing was changed", retry: true},
	reason.CommitUnconfirmed:  {hint: "{detail:plain}; see `lockstep node ls`"},
	reason.NodeRepairing:      {hint: "see `lockstep status` for progress"},
	reason.NodeStopped:        {hint: "see `lockstep status` for progress"},
}

// homeFailures has the advice for failures to set up a home directory, or to reach its daemon.
var homeFailures = table{
	reason.HomeHasNoNode:       {hint: "run `lockstep init` to create a cluster or `lockstep join TOKEN` to join one"},
	reason.HomeTooOld:          {hint: "convert it with `lockstep migrate` of version 0.2.0, or move it away to start anew"},
	reason.HomeNotCreated:      {hint: "choose another one with --home"},
	reason.HomeHasNode:         {hint: "run `lockstep daemon`, or choose another directory with --home"},
	reason.HomePartlyRestored:  {hint: "run `lockstep restore-backup` or `lockstep remote recover` again, or remove the directory"},
	reason.HomeNotEmpty:        {hint: "choose an empty or new directory with --home"},
	reason.HomeLocked:          {hint: "stop it first, or choose another directory with --home"},
	reason.LocationsUnreadable: {hint: "if it is corrupt, remove it and run `lockstep folder add` for each folder (your files are not affected)"},
	reason.ListenFailed:        {hint: "choose another address with --listen"},
	reason.HomeMissing:         {hint: "set it up with `lockstep up PATH` or `lockstep init`"},
	reason.DaemonNotRunning:    {hint: "start it with `lockstep up --detach`, or as a service with `lockstep service install`"},
	reason.DaemonUnresponsive:  {hint: "run `lockstep status` to check that enough machines are online"},
	reason.UIOff:               {hint: "check ui_listen with `lockstep config`, and restart the daemon"},
}
