package alerts

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// lifetime is how long an alert is kept unless it is dismissed.
	lifetime = 7 * 24 * time.Hour
	// repeatPeriod is how long an alert absorbs repeats of its action. A later repeat is a new
	// alert, so that the user is notified again.
	repeatPeriod = time.Hour
	// maxPerKind limits the alerts with one code. One more stands for all that follow them.
	maxPerKind = 10
)

// alert is the stored form of an api.Alert.
type alert struct {
	ID     uint64        `json:"id"`
	Folder id.Folder     `json:"folder,omitzero"`
	Author id.Node       `json:"author,omitzero"` // of a mass rewrite, or the key that was admitted
	Cause  reason.Reason `json:"cause"`
	Urgent bool          `json:"urgent,omitempty"`
	// Own is true if this machine asked for the action, or its user has since accepted the result by joining again.
	// It is also true if a newcomer has become the first server.
	Own bool `json:"own,omitempty"`
	// WasServer is true if the machine that was removed, or has left, was a server.
	WasServer bool `json:"was_server,omitempty"`
	// Pruned counts the folder's pruned revisions before its retention was shortened, if that is known.
	Pruned uint64 `json:"pruned,omitempty"`
	// Index is that of the log entry with the action, if that is known.
	Index uint64 `json:"index,omitempty"`
	// OthersCommitted is true if rolling back a mass rewrite would also undo changes by other machines.
	OthersCommitted bool `json:"others_committed,omitempty"`
	// LastRevision is the newest revision of a mass rewrite, if that is known.
	LastRevision id.Revision `json:"last_revision,omitempty"`
	// Harm is what remains of a mass rewrite.
	Harm harm `json:"harm,omitzero"`
	// Noticed is the local time. The time in Cause comes from another machine, and may be false.
	Noticed time.Time `json:"noticed"`
	// Folded counts the earlier alerts of this kind that this one has replaced for lack of room.
	Folded int `json:"folded,omitempty"`
	// Joined counts the earlier logins and links, by the same machine in the same folder, that this alert also reports.
	Joined int `json:"joined,omitempty"`
	// Shares has the IDs of the shares or devices that it reports, oldest first.
	Shares []command.ShareID `json:"shares,omitempty"`
}

func (a alert) isAboutLoginOrLink() bool {
	return a.Cause.Code == reason.LoginAdded.Code() || a.Cause.Code == reason.LinkAdded.Code()
}

func (a alert) hasSameParties(other alert) bool {
	return a.Folder == other.Folder && slices.Equal(a.Cause.Nodes, other.Cause.Nodes)
}

// joins reports whether a and earlier are shown as one. Logins and links are, because people make many.
func (a alert) joins(earlier alert) bool {
	return a.isAboutLoginOrLink() && earlier.isAboutLoginOrLink() && a.hasSameParties(earlier)
}

// repeats reports whether a says nothing that the user needs beyond earlier. Of several changes
// to a setting, the first has the value to go back to.
func (a alert) repeats(earlier alert) bool {
	sameKind := a.Cause.Code == earlier.Cause.Code && a.Urgent == earlier.Urgent && a.Own == earlier.Own
	sameRole := a.WasServer == earlier.WasServer
	if !sameKind || !sameRole || !a.hasSameParties(earlier) || a.Noticed.Sub(earlier.Noticed) >= repeatPeriod {
		return false
	}
	switch a.Cause.Code {
	case reason.MachineJoined.Code(), reason.CopyJoined.Code(), reason.KeyReplaced.Code(): // The second may be a thief's.
		return false
	case reason.SavesLeftOut.Code(), reason.AccessNotKept.Code(), reason.AccessInDoubt.Code(), reason.PurgeNotRepeated.Code(): // Each needs the user.
		return false
	case reason.ServerMarked.Code(), reason.ServerUnmarked.Code(): // The last alert must tell how it ended.
		return false
	case reason.TagDeleted.Code(), reason.MachineRemoved.Code(), reason.MachineLeft.Code(), reason.FolderShared.Code(), reason.DeviceAdded.Code(),
		reason.RelayDropped.Code(), reason.SiteAdded.Code(),
		reason.FilesRewritten.Code(), reason.GuestDeletedFiles.Code(), reason.MountDeletedFiles.Code(), reason.LeftToServer.Code():
		return a.Cause.Detail == earlier.Cause.Detail && a.Cause.Revision == earlier.Cause.Revision
	}
	return true
}

// list is a bounded list of alerts, oldest first. Alerts of one kind never displace those of
// another, nor the first few of their own.
type list struct {
	Alerts []alert `json:"alerts"`
	LastID uint64  `json:"last_id"`
}

// add records a, whose ID it chooses.
func (l *list) add(a alert) {
	l.expire(a.Noticed)
	if i := slices.IndexFunc(l.Alerts, a.joins); i >= 0 {
		earlier := l.Alerts[i]
		a.Cause.Code = earlier.Cause.Code // It keeps its place among maxPerKind. The user sees reason.AccessAdded.
		a.Folded = earlier.Folded
		a.Joined = earlier.Joined + 1
		l.replace(i, a)
		return
	}
	if i := slices.IndexFunc(l.Alerts, a.repeats); i >= 0 {
		a.inheritShares(l.Alerts[i])
		l.Alerts[i].Shares = a.Shares
		earlier := &l.Alerts[i].Cause
		if earlier.Code == reason.HistoryPurged.Code() && earlier.Path != a.Cause.Path {
			earlier.Count++
		}
		isLateSave := earlier.Code == reason.RemovedAuthor.Code() || earlier.Code == reason.FormerIdentity.Code()
		if isLateSave && earlier.Revision < a.Cause.Revision {
			earlier.Count++
			earlier.Revision = a.Cause.Revision
			earlier.Time = a.Cause.Time
		}
		return
	}
	if i, full := l.lastOfKind(a.Cause.Code); full {
		last := l.Alerts[i]
		a.Folded = last.Folded + last.Joined + 1
		l.replace(i, a)
		return
	}
	l.push(a)
}

// replace puts a in the place of the alert at index i. It gets a new ID if the user should be notified again.
func (l *list) replace(i int, a alert) {
	old := l.Alerts[i]
	a.inheritShares(old)
	becameUrgent := a.Urgent && !old.Urgent
	a.Urgent = a.Urgent || old.Urgent
	a.WasServer = a.WasServer || old.WasServer
	firstByOthers := old.Own && !a.Own
	a.Own = a.Own && old.Own
	if a.Noticed.Sub(old.Noticed) < repeatPeriod && !becameUrgent && !firstByOthers {
		a.ID = old.ID
		a.Noticed = old.Noticed
		l.Alerts[i] = a
		return
	}
	l.Alerts = slices.Delete(l.Alerts, i, i+1)
	l.push(a)
}

func (l *list) push(a alert) {
	l.LastID++
	a.ID = l.LastID
	l.Alerts = append(l.Alerts, a)
}

// lastOfKind returns the index of the newest alert with a code, and whether there is no room for another.
func (l *list) lastOfKind(code reason.Code) (index int, full bool) {
	count := 0
	for i, a := range l.Alerts {
		if a.Cause.Code == code {
			index = i
			count++
		}
	}
	return index, count > maxPerKind
}

// remove deletes the alerts that match, and returns their number.
func (l *list) remove(match func(alert) bool) int {
	before := len(l.Alerts)
	l.Alerts = slices.DeleteFunc(l.Alerts, match)
	return before - len(l.Alerts)
}

func (l *list) expire(now time.Time) {
	l.remove(func(a alert) bool { return now.Sub(a.Noticed) >= lifetime && !a.awaitsBackup() })
}
