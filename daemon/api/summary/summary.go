// Package summary derives reasons from the facts in API results: whether a folder is in sync, what
// it is doing, and what needs the user's attention. The daemon completes its results with these
// functions, and clients apply them to parts of a result. They do no I/O.
package summary

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/bytesize"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// BehindTime is how long an online member may stay behind before that counts as
// a problem. It is long because a large initial sync advances the member's
// applied revision only when it completes.
const BehindTime = time.Hour

// Folder derives the reasons for a folder's state. The first is the folder's
// main activity. The rest give progress and conditions that need attention.
func Folder(f api.FolderStatus, c api.ClusterStatus, now time.Time) []*reason.Reason {
	if f.State == api.StateHalted {
		out := reasonList{haltReason(f)}
		if f.Share != nil {
			out.sayCount(sendableChanges(f), "local change has not been sent", "local changes have not been sent", action.ShowHistory(f.Name))
		}
		return append(out, peerProblems(f.Nodes)...)
	}
	if f.Share != nil {
		return slices.Concat(guestActivity(f, now), conditions(f))
	}
	return slices.Concat(activity(f, c, now), transfers(f.Transfers, api.MachineTitles(c.Nodes)), conditions(f), peerProblems(f.Nodes))
}

// Stable is like Folder but omits ages and transfer progress, so its
// result changes only when the folder's state does.
func Stable(f api.FolderStatus, c api.ClusterStatus) []*reason.Reason {
	waitsForResume := PausedSources(f) != nil // That depends on f.Sources.
	c.Nodes = slices.Clone(c.Nodes)
	for i := range c.Nodes {
		c.Nodes[i].LastSeen = nil
	}
	f.Nodes = slices.Clone(f.Nodes)
	for i := range f.Nodes {
		f.Nodes[i].BehindSince = nil
	}
	f.PendingBytes = 0
	f.ReceiveRate = 0
	f.Sources = nil
	f.Transfers = nil
	return slices.DeleteFunc(Folder(f, c, time.Time{}), func(r *reason.Reason) bool {
		return r.Is(reason.SourcesPaused) && !waitsForResume
	})
}

var awaitingLog = reason.Saying("checking the cluster for newer revisions")

// reasonList collects reasons and skips those that do not apply.
type reasonList []*reason.Reason

func (l *reasonList) add(r reason.Reason) { *l = append(*l, &r) }

// say adds what no program has to recognize.
func (l *reasonList) say(text string) { *l = append(*l, reason.Saying(text)) }

// addCount adds a reason about n items of a folder, unless there are none.
func (l *reasonList) addCount(code reason.Code, folder string, n int) {
	if n > 0 {
		l.add(reason.Reason{Code: code, Folder: folder, Count: n})
	}
}

// addNodes adds a reason about some nodes, unless there are none.
func (l *reasonList) addNodes(code reason.Code, nodes []string) {
	if len(nodes) > 0 {
		l.add(reason.Reason{Code: code, Nodes: nodes})
	}
}

// addOnNode adds a reason about n paths on a node, unless there are none.
func (l *reasonList) addOnNode(code reason.Code, node string, n int) {
	if n > 0 {
		l.add(reason.Reason{Code: code, Nodes: []string{node}, Count: n})
	}
}

// sayCount adds words that follow the number n, unless that is zero.
func (l *reasonList) sayCount(n int, singular, plural string, actions ...action.Action) {
	if n > 0 {
		*l = append(*l, reason.Saying(english.Plural(n, singular, plural), actions...))
	}
}

// sayNodes adds words that the names of some nodes follow, unless there are none.
func (l *reasonList) sayNodes(lead string, nodes []string) {
	if len(nodes) > 0 {
		l.say(lead + " " + render.Nodes(nodes))
	}
}

// addTimeLeft adds an estimate if the rate, in bytes per second, is known.
func (l *reasonList) addTimeLeft(bytes, rate int64) {
	if rate > 0 {
		l.say("about " + render.Duration(time.Duration(bytes/rate)*time.Second) + " to go at " + bytesize.Format(rate) + "/s")
	}
}

// sendableChanges leaves out the local changes that wait for the user, which conditions reports.
func sendableChanges(f api.FolderStatus) int {
	return f.LocalChanges - heldDeletions(f) - len(f.LocalOnly) - len(f.Transactions)
}

func activity(f api.FolderStatus, c api.ClusterStatus, now time.Time) (out reasonList) {
	changes := sendableChanges(f)
	upgrade := UpgradeNeeded(c)
	cannotCommit := f.State == api.StateOffline || c.Removed
	switch {
	case f.State == api.StatePaused:
		out = append(out, f.Pause.Reason(f.Name))
		out.sayCount(changes, "local change is not committed", "local changes are not committed")
	case c.Superseded != "":
		out.say("not syncing with the recovered cluster")
	case c.Split.Is(reason.SplitRecoveredHere):
		out.add(*reason.FolderSplit(c.Split.Nodes))
	case c.Split.Is(reason.HistoriesDiffer):
		out.add(*c.Split)
	case upgrade != nil && f.State == api.StateOffline && !c.Removed:
		out.add(*upgrade)
		out.sayCount(changes, "local change is not committed", "local changes are not committed")
	case f.Tentative != nil && !c.Removed:
		out = tentativeActivity(f, c)
	case cannotCommit && changes <= 0:
		out.add(*reason.CannotCommit(QuorumCause(c)))
	case c.Removed:
		out.add(*reason.Introducing(english.Plural(changes, "local change", "")+" cannot be committed because", QuorumCause(c)))
	case f.State == api.StateOffline:
		out.add(*reason.ChangesQueued(changes, QuorumCause(c)))
	case f.State == api.StateScanning:
		out.add(*reason.Scanning())
		if f.PendingFiles > len(f.Blocked) {
			out = append(out, receiving(f, c)...)
		}
	case f.PendingFiles > len(f.Blocked):
		out = receiving(f, c)
		out.addCount(reason.Ingesting.Code(), f.Name, changes)
	case changes > 0:
		out.addCount(reason.Ingesting.Code(), f.Name, changes)
	case len(f.Transactions) > 0: // See conditions.
	case f.AppliedRevision < f.HeadRevision:
		out.say(fmt.Sprintf("applying revision %d", f.HeadRevision))
	case c.Stale:
		out.add(*awaitingLog)
	case upgrade != nil:
		out.add(*upgrade)
	default:
		verdict := SyncVerdict(f.HeadRevision, f.Nodes, c.Unreported)
		out = append(reasonList{verdict}, peerProgress(f.HeadRevision, f.Nodes, c, now)...)
	}
	return out
}

func receiving(f api.FolderStatus, c api.ClusterStatus) (out reasonList) {
	if len(f.Lost) > 0 {
		// The bytes that are left include lost ones, so there is no progress to report.
		out.add(lostReason(f))
		out.addCount(reason.Receiving.Code(), f.Name, f.PendingFiles-len(f.Blocked)-len(f.Lost))
		return out
	}
	out.addCount(reason.Receiving.Code(), f.Name, f.PendingFiles-len(f.Blocked))
	if len(f.AwaitingClose) > 0 {
		out.add(*reason.AwaitingClose(f.AwaitingClose[0]))
		if len(f.AwaitingClose) >= f.PendingFiles-len(f.Blocked) {
			return out // Nothing is being downloaded.
		}
	}
	if f.PendingBytes > 0 {
		out.say(bytesize.Format(f.PendingBytes) + " left")
		out.addTimeLeft(f.PendingBytes, f.ReceiveRate)
	}
	if paused := PausedSources(f); paused != nil {
		return append(out, paused)
	}
	out.sayNodes("downloading from", api.MachineTitles(c.Nodes).OfAll(f.Sources))
	if len(f.Sources) == 0 && !slices.ContainsFunc(f.Nodes, func(n api.FolderNode) bool { return n.Online && !n.Self }) {
		var offline []string
		for _, m := range c.Nodes {
			if !m.Online {
				offline = append(offline, m.Name)
			}
		}
		if len(offline) > 0 {
			names := api.MachineTitles(c.Nodes).OfAll(offline)
			out.say("no other machine with this folder is online, so downloads wait for " + strings.Join(names, " or "))
		}
	}
	return out
}

func lostReason(f api.FolderStatus) reason.Reason {
	return *reason.NewestLost(f.Name, f.Lost[0].Path, len(f.Lost))
}

// PausedSources names the paused machines that the downloads of f may wait for. It returns nil if there are
// none, or if another machine is delivering.
func PausedSources(f api.FolderStatus) *reason.Reason {
	var paused []string
	for _, n := range f.Nodes {
		if n.Paused && n.Online && !n.Self {
			paused = append(paused, n.Name)
		}
	}
	downloads := f.PendingFiles - len(f.Blocked) - len(f.AwaitingClose)
	othersDeliver := slices.ContainsFunc(f.Sources, func(name string) bool { return !slices.Contains(paused, name) })
	if len(paused) == 0 || downloads <= 0 || othersDeliver {
		return nil
	}
	return reason.SourcesPaused(f.Name, paused)
}

func offlineNode(name string, titles spelling.Titles, seen *time.Time, now time.Time) reason.Reason {
	if seen == nil {
		return *reason.NodesOffline([]string{name})
	}
	return *reason.Saying(fmt.Sprintf("%q is offline (last seen %s ago)", titles.Of(name), render.Duration(now.Sub(*seen))))
}

// conditions returns what the user should know regardless of the folder's activity.
func conditions(f api.FolderStatus) (out reasonList) {
	for _, p := range f.Transactions {
		out.say("a transaction is open on " + render.Quoted(p))
	}
	out.addCount(reason.DeletionsHeld.Code(), f.Name, heldDeletions(f))
	out.addCount(localOnlyCode(f), f.Name, len(f.LocalOnly))
	out.addCount(reason.RemoteChangesSkipped.Code(), f.Name, f.Skipped)
	out.addCount(reason.PathsBlocked.Code(), f.Name, len(f.Blocked)-neverSyncedPaths(f))
	out.sayCount(neverSyncedPaths(f), "special file or mount point is never synced", "special files or mount points are never synced")
	if slices.ContainsFunc(f.Blocked, func(b api.BlockedPath) bool { return b.Cause.Is(reason.DiskFull) }) {
		out.add(*reason.Saying("a disk is full").WithHint("free some space and syncing will resume"))
	}
	if f.Stranded != nil {
		out.add(strandedReason(f))
	}
	out.addCount(reason.StillSynced.Code(), f.Name, f.StillSynced)
	out.addCount(reason.IgnoredHere.Code(), f.Name, f.IgnoredHere)
	out.sayCount(f.Withheld,
		"symlink, Git directory, hook, setting or database journal of another person is not installed on this machine",
		"symlinks, Git directories, hooks, settings or database journals of other people are not installed on this machine")
	out.sayCount(f.Unwatched, "directory cannot be watched and is scanned periodically",
		"directories cannot be watched and are scanned periodically", action.Diagnose())
	if !f.EventsLost.IsZero() {
		remedy := "the folder was rescanned"
		if f.Rescanning {
			remedy = "the folder is being rescanned"
		}
		out.add(*reason.Sayingf("the system dropped file events at %s, so %s", f.EventsLost.Local().Format(time.TimeOnly), remedy))
	}
	out.addCount(reason.ConflictsOpen.Code(), f.Name, f.ConflictsOpen)
	return out
}

// ReceivingLog returns the progress of a node that is receiving much metadata, as after joining, or nil.
func ReceivingLog(c api.ClusterStatus) *reason.Reason {
	for _, r := range c.Reasons {
		if r.Is(reason.ReceivingLog) {
			return r
		}
	}
	return nil
}

const noLeader = "this machine cannot reach the rest of the cluster"

// QuorumCause explains why a cluster without a quorum cannot commit.
func QuorumCause(c api.ClusterStatus) *reason.Reason {
	if c.Removed {
		return reason.NodeRemoved(nil)
	}
	if c.Following != nil {
		return c.Following
	}
	if _, offline := splitVoters(c); len(offline) > 0 {
		return reason.NodesOffline(offline)
	}
	return reason.Saying(noLeader)
}

// QuorumAdvice says how many of which voters must come online to form a quorum. It returns nil if
// there is one, if no voter is missing, or if this node no longer waits for them.
func QuorumAdvice(c api.ClusterStatus) *reason.Reason {
	if c.HasQuorum || c.Removed || c.Following != nil {
		return nil
	}
	online, offline := splitVoters(c)
	return VotersNeeded(len(online), offline)
}

// VotersNeeded is like QuorumAdvice, given the number of online voters and the names of the others.
func VotersNeeded(online int, offline []string) *reason.Reason {
	need := (online+len(offline))/2 + 1 - online
	if need <= 0 || len(offline) == 0 {
		return nil
	}
	return reason.VotersAwaited(offline, need)
}

// Tolerance reports how many more voters can fail before commits stop. It
// returns nil if no voters are known.
func Tolerance(c api.ClusterStatus) *reason.Reason {
	online, offline := splitVoters(c)
	voters := len(online) + len(offline)
	margin := (voters-1)/2 - len(offline)
	titles := api.MachineTitles(c.Nodes)
	switch {
	case c.Removed:
		return reason.NodeRemoved(nil)
	case c.Halted:
		return reason.Saying("this machine is halted")
	case voters == 0:
		return nil
	case c.Following != nil:
		return reason.Saying(noLeader)
	case !c.HasQuorum:
		return reason.NoQuorum()
	case margin < 0:
		// Raft has not yet noticed that these voters are gone.
		return WithMachineTitles(c.Nodes, reason.NodesOffline(offline))[0]
	case voters == 1 && slices.ContainsFunc(c.Nodes, isVotingServer):
		return reason.Saying("history needs only the server " + render.Nodes(titles.OfAll(online)) + " to be online")
	case margin == 0:
		return reason.Saying("commits require " + render.Nodes(titles.OfAll(online)) + " to be online")
	}
	return reason.Saying(fmt.Sprintf("any %d of the %d machines that order changes can fail", margin, len(online)))
}

func isVotingServer(m api.ClusterMember) bool { return m.Server && m.Role == "voter" }

func strandedReason(f api.FolderStatus) reason.Reason {
	return *reason.FilesStranded(f.Name, f.Stranded.Path, f.Stranded.Files)
}

func haltReason(f api.FolderStatus) *reason.Reason {
	if f.Share != nil && f.Share.State == api.LinkStopped && f.Share.Cause != nil {
		return f.Share.Cause
	}
	return reason.Halted(causeOrText(f.Cause, f.Error))
}

// causeOrText returns cause if it is set. Otherwise it wraps text, which describes a
// condition that has no code. It returns nil if there is neither.
func causeOrText(cause *reason.Reason, text string) *reason.Reason {
	if cause != nil || text == "" {
		return cause
	}
	return reason.Other(text)
}

func heldDeletions(f api.FolderStatus) (n int) {
	for _, h := range f.Held {
		n += h.Deletes
	}
	return n
}

// localOnlyCode returns the reason that the folder's local-only changes are not committed.
func localOnlyCode(f api.FolderStatus) reason.Code {
	if f.Mode == "receive" && isReader(f) {
		return reason.ReadOnlyShareChanges.Code()
	}
	if f.Mode == "receive" {
		return reason.LocalOnlyChanges.Code()
	}
	return reason.SuspectFiles.Code()
}

// lag returns how long the member has been behind without making progress.
func lag(n api.FolderNode, now time.Time) time.Duration {
	if n.BehindSince == nil {
		return 0
	}
	return now.Sub(*n.BehindSince)
}

func stalled(n api.FolderNode, now time.Time) reason.Reason {
	return *reason.NodeStalled(n.Name, int64(lag(n, now).Seconds()))
}

func splitVoters(c api.ClusterStatus) (online, offline []string) {
	for _, n := range c.Nodes {
		switch {
		case n.Role != "voter":
		case n.Online:
			online = append(online, n.Name)
		default:
			offline = append(offline, n.Name)
		}
	}
	return online, offline
}

func lastSeen(c api.ClusterStatus, name string) *time.Time {
	for _, n := range c.Nodes {
		if n.Name == name {
			return n.LastSeen
		}
	}
	return nil
}

// Removal returns the reason for a node that was removed, which names who did it if that is known.
func Removal(c api.ClusterStatus) *reason.Reason {
	if c.RemovedBy == "" {
		return reason.NodeRemoved(nil)
	}
	return reason.NodeRemoved([]string{c.RemovedBy})
}
