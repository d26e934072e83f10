package meta

import (
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// Share lets one guest, login, link, device or person, which is not a member, use one folder. Its record is never
// deleted, because history needs its name. A person's devices are records of this type too; see people.go.
type Share struct {
	ID     command.ShareID
	Kind   command.ShareKind
	Folder id.Folder
	// Name is the guest's. No member has it, and no other share of the folder that is not revoked.
	Name string
	// Label is the name as the owner wrote it, or empty. It may be hostile, and is only shown beside Name.
	Label string
	// Device is the same for all shares of one command.ShareDevice, and zero for other kinds.
	Device command.ShareID
	// Maker is the share of the device or person that made this link, or zero. The link works only while that is active.
	Maker command.ShareID
	// MakerSuspended is not stored, but read from Maker.
	MakerSuspended bool
	// Invitation is id.Sum of the secret. Guest is the key that redeemed it, or zero. A login or
	// link has a random one, which only names it as an author. So has a device, once it is paired.
	Invitation id.Digest
	Guest      id.Node
	Write      bool
	// UploadOnly limits a writer to creating entries, and to replacing and renaming the files that it wrote last.
	UploadOnly bool
	// AllowHooks lets a writer change hooks and settings that run code, such as .husky and .vscode.
	AllowHooks bool
	// Root is a link's file or directory, a login's directory, or zero for the whole folder.
	// Revision is the state that a link shows, or 0 for the head. It is not pruned before the link ends.
	Root     entry.ID
	Revision id.Revision
	// First is the folder's head when the share was created. It may be 0, or pruned since.
	First id.Revision
	// Quota and Used are in bytes. A Quota of 0 is unlimited. Used never falls, and changes to it
	// trigger Machine.Watch but not StateMachine.WatchRecords.
	Quota, Used int64
	// Expires is zero if the share does not expire.
	Expires, Created time.Time
	// ChangedBy is the member that last set anything, or zero. Both follow a member that gets a new key.
	CreatedBy, ChangedBy id.Node
	// Revoked is final. Removing a folder revokes its shares. Suspended lasts until ShareCmd.Resume.
	Revoked, Suspended bool
	// SuspendedFor is the name of the member or lost device whose removal suspended the share, or else empty.
	SuspendedFor string
	// Replaced is true if the share is suspended because something else may have taken the place of Root.
	Replaced bool
	// Salt is the part of Recognition that is replaced after a member has left. StaleSalt is true until then.
	// A share that 0.3.0 accepted has no salt at first.
	Salt      id.Digest
	StaleSalt bool
	// Personal is zero unless this is a person's folder, device or link.
	Personal
}

// ShareState says whether a share can be used.
type ShareState uint8

// States of a share. Only an invited one can be accepted, and only an active one can be read or written.
const (
	ShareInvited ShareState = iota + 1
	ShareActive
	ShareExpired
	ShareSuspended
	ShareRevoked
)

// String returns "invited", "active", "expired", "suspended" or "revoked".
func (s ShareState) String() string {
	if s < ShareInvited || s > ShareRevoked {
		return "unknown"
	}
	return [...]string{"invited", "active", "expired", "suspended", "revoked"}[s-ShareInvited]
}

// InvitationLifetime is how long an invitation can be accepted.
const InvitationLifetime = 7 * 24 * time.Hour

// Deadline returns when the share expires or, if that is sooner, its unused invitation. It is zero for never.
func (s Share) Deadline() time.Time {
	if !s.IsUnclaimed() || s.Created.IsZero() {
		return s.Expires
	}
	acceptBy := s.Created.Add(InvitationLifetime)
	if s.isPairedByCode() {
		acceptBy = s.Created.Add(PairingLifetime)
	}
	if s.Expires.IsZero() || acceptBy.Before(s.Expires) {
		return acceptBy
	}
	return s.Expires
}

// IsUnclaimed reports whether the share's invitation or pairing code has yet to be used.
func (s Share) IsUnclaimed() bool { return s.Guest.IsZero() && s.Kind != command.SharePerson }

func (s Share) isPairedByCode() bool {
	return s.Kind == command.ShareDevice || s.Kind == command.ShareBrowser
}

// suspend suspends s for a cause of its own, so that resuming a device does not resume s with it.
func (s *Share) suspend() {
	s.Suspended = true
	s.SuspendedWith = command.ShareID{}
}

// GrantedBy reports whether the member n created or last changed the share, so that its removal suspends it.
func (s Share) GrantedBy(n id.Node) bool { return s.CreatedBy == n || s.ChangedBy == n }

// State returns the share's state at the given time.
func (s Share) State(now time.Time) ShareState {
	deadline := s.Deadline()
	switch {
	case s.Revoked, s.hasLapsed(now):
		return ShareRevoked
	case s.Suspended, s.MakerSuspended:
		return ShareSuspended
	case !deadline.IsZero() && !now.Before(deadline):
		return ShareExpired
	case s.IsUnclaimed():
		return ShareInvited
	}
	return ShareActive
}

type rowShare struct {
	Folder       []byte `codec:"f"`
	Name         string `codec:"n"`
	Invitation   []byte `codec:"i"`
	Guest        []byte `codec:"g,omitempty"`
	Write        bool   `codec:"w,omitempty"`
	First        uint64 `codec:"r,omitempty"`
	Quota        int64  `codec:"q,omitempty"`
	Expires      int64  `codec:"e,omitempty"`
	Created      int64  `codec:"t"`
	CreatedBy    []byte `codec:"b"`
	ChangedBy    []byte `codec:"c,omitempty"`
	Revoked      bool   `codec:"d,omitempty"`
	Suspended    bool   `codec:"s,omitempty"`
	SuspendedFor string `codec:"u,omitempty"`
	Kind         uint8  `codec:"k,omitempty"`
	UploadOnly   bool   `codec:"p,omitempty"`
	Root         []byte `codec:"o,omitempty"`
	Revision     uint64 `codec:"v,omitempty"`
	AllowHooks   bool   `codec:"h,omitempty"`
	Salt         []byte `codec:"x,omitempty"`
	StaleSalt    bool   `codec:"y,omitempty"`
	Label        string `codec:"l,omitempty"`
	Device       []byte `codec:"a,omitempty"`
	Maker        []byte `codec:"m,omitempty"`
	Replaced     bool   `codec:"z,omitempty"`

	Person        []byte `codec:"P,omitempty"`
	Mount         string `codec:"M,omitempty"`
	Limit         int64  `codec:"L,omitempty"`
	AddedBy       []byte `codec:"A,omitempty"`
	ResumedBy     []byte `codec:"R,omitempty"`
	SuspendedWith []byte `codec:"W,omitempty"`
	Lost          bool   `codec:"Z,omitempty"`
	Renewal       []byte `codec:"F,omitempty"`
}

// rowUsage is apart from rowShare so that a guest's save does not wake the watchers of records.
type rowUsage struct {
	Used int64 `codec:"u"`
}

// putShare stores all of s but Used.
func (w shareWriter) putShare(s Share) {
	w.txn.set(shareKey(keyShare, s.ID), packRow(&rowShare{
		Folder: wire.PutFixed(s.Folder), Name: s.Name, Invitation: wire.PutFixed(s.Invitation),
		Guest: wire.PutFixed(s.Guest), Write: s.Write, First: uint64(s.First), Quota: s.Quota,
		Expires: wire.Nanos(s.Expires), Created: wire.Nanos(s.Created), CreatedBy: wire.PutFixed(s.CreatedBy),
		ChangedBy: wire.PutFixed(s.ChangedBy), Revoked: s.Revoked, Suspended: s.Suspended, SuspendedFor: s.SuspendedFor,
		Kind: uint8(s.Kind), UploadOnly: s.UploadOnly, Root: wire.PutFixed(s.Root), Revision: uint64(s.Revision),
		AllowHooks: s.AllowHooks, Salt: wire.PutFixed(s.Salt), StaleSalt: s.StaleSalt,
		Label: s.Label, Device: wire.PutFixed(s.Device), Maker: wire.PutFixed(s.Maker), Replaced: s.Replaced,
		Person: wire.PutFixed(s.Person), Mount: s.Mount, Limit: s.Limit, AddedBy: wire.PutFixed(s.AddedBy),
		ResumedBy: wire.PutFixed(s.ResumedBy), SuspendedWith: wire.PutFixed(s.SuspendedWith), Lost: s.Lost,
		Renewal: wire.PutFixed(s.Renewal),
	}))
	if s.Kind == command.SharePerson {
		w.txn.set(personFolderKey(s.Person, s.ID), []byte{})
	}
}

func decodeShare(i command.ShareID, b []byte) (Share, error) {
	var w rowShare
	if err := unpackRow(b, &w); err != nil {
		return Share{}, err
	}
	s := Share{
		ID: i, Name: w.Name, Write: w.Write, First: id.Revision(w.First), Quota: w.Quota,
		Expires: wire.FromNanos(w.Expires), Created: wire.FromNanos(w.Created), Revoked: w.Revoked,
		Suspended: w.Suspended, SuspendedFor: w.SuspendedFor, Kind: command.ShareKind(w.Kind), UploadOnly: w.UploadOnly,
		Revision: id.Revision(w.Revision), AllowHooks: w.AllowHooks, StaleSalt: w.StaleSalt, Label: w.Label,
		Replaced: w.Replaced, Personal: Personal{Mount: w.Mount, Limit: w.Limit, Lost: w.Lost},
	}
	var errs [14]error
	s.Folder, errs[0] = wire.GetFixed[id.Folder](w.Folder)
	s.Invitation, errs[1] = wire.GetFixed[id.Digest](w.Invitation)
	s.Guest, errs[2] = wire.GetFixed[id.Node](w.Guest)
	s.CreatedBy, errs[3] = wire.GetFixed[id.Node](w.CreatedBy)
	s.ChangedBy, errs[4] = wire.GetFixed[id.Node](w.ChangedBy)
	s.Root, errs[5] = wire.GetFixed[entry.ID](w.Root)
	s.Salt, errs[6] = wire.GetFixed[id.Digest](w.Salt)
	s.Device, errs[7] = wire.GetFixed[command.ShareID](w.Device)
	s.Maker, errs[8] = wire.GetFixed[command.ShareID](w.Maker)
	s.Person, errs[9] = wire.GetFixed[command.ShareID](w.Person)
	s.AddedBy, errs[10] = wire.GetFixed[command.ShareID](w.AddedBy)
	s.ResumedBy, errs[11] = wire.GetFixed[command.ShareID](w.ResumedBy)
	s.SuspendedWith, errs[12] = wire.GetFixed[command.ShareID](w.SuspendedWith)
	s.Renewal, errs[13] = wire.GetFixed[id.Digest](w.Renewal)
	return s, errors.Join(errs[:]...)
}
