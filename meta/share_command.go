package meta

import (
	"errors"
	"math"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// MaxShares limits the shares of a cluster that are not revoked.
const MaxShares = 4096

// ShareOp is the operation of a ShareCmd. The values are part of the stored format.
type ShareOp uint8

// Share operations. Each comment names the fields that the operation reads.
const (
	ShareAdd    ShareOp = 1 // ID, Folder, Name, Invitation, the settings, Kind, and the fields for that kind
	ShareAccept ShareOp = 2 // Invitation, Guest, Salt
	ShareSet    ShareOp = 3 // ID, Resume, and the settings that Set names
	ShareRevoke ShareOp = 4 // ID
	ShareSalt   ShareOp = 5 // ID, Salt
)

// ShareFields is a set of a share's settings. The values are part of the stored format.
type ShareFields uint8

// The settings that ShareSet can change.
const (
	SetWrite ShareFields = 1 << iota
	SetQuota
	SetExpires
	SetAllowHooks
)

// ShareCmd creates, accepts, changes or revokes a share. It is proposed in the cluster lane. Repeating
// one is harmless. Outcome.Detail is the ID of the share, unless the command is refused.
type ShareCmd struct {
	Op         ShareOp
	ID         ShareID
	Folder     id.Folder
	Name       string
	Invitation id.Digest
	Guest      id.Node
	Set        ShareFields
	Write      bool
	AllowHooks bool
	Quota      int64
	// Expires is zero for never. A time after the year 2262 counts as that year.
	Expires time.Time
	// Resume ends a suspension.
	Resume bool
	// These are as in Share. A login or link also needs Guest.
	Kind       ShareKind
	UploadOnly bool
	Root       entry.ID
	Revision   id.Revision
	Salt       id.Digest
}

func (ShareCmd) kind() commandKind { return kindShare }

// Values of Outcome.Reason for shares. ShareAccept is also refused with ReasonUnknownInvite and ReasonUsedInvite.
const (
	// ReasonShareEnded means that the share is unknown, revoked, expired or suspended.
	ReasonShareEnded = "the share has ended"
	// ReasonNameTaken means that a member, or another guest of the folder, has the name.
	ReasonNameTaken = "a machine or another guest of this folder has that name"
	// ReasonKeyTaken means that the key is or was a member's or another guest's.
	ReasonKeyTaken = "the key has been used by another machine or guest"
)

type wireShareCmd struct {
	Op         uint8  `codec:"o"`
	ID         []byte `codec:"i,omitempty"`
	Folder     []byte `codec:"f,omitempty"`
	Name       string `codec:"n,omitempty"`
	Invitation []byte `codec:"h,omitempty"`
	Guest      []byte `codec:"g,omitempty"`
	Set        uint8  `codec:"s,omitempty"`
	Write      bool   `codec:"w,omitempty"`
	Quota      int64  `codec:"q,omitempty"`
	Expires    int64  `codec:"e,omitempty"`
	Resume     bool   `codec:"r,omitempty"`
	Kind       uint8  `codec:"k,omitempty"`
	UploadOnly bool   `codec:"u,omitempty"`
	Root       []byte `codec:"t,omitempty"`
	Revision   uint64 `codec:"v,omitempty"`
	AllowHooks bool   `codec:"a,omitempty"`
	Salt       []byte `codec:"x,omitempty"`
}

func toWireShareCmd(c ShareCmd) *wireShareCmd {
	if last := time.Unix(0, math.MaxInt64); c.Expires.After(last) {
		c.Expires = last
	}
	return &wireShareCmd{
		Op: uint8(c.Op), ID: putFixed(c.ID), Folder: putFixed(c.Folder), Name: c.Name,
		Invitation: putFixed(c.Invitation), Guest: putFixed(c.Guest),
		Set: uint8(c.Set), Write: c.Write, Quota: c.Quota, Expires: nanos(c.Expires), Resume: c.Resume,
		Kind: uint8(c.Kind), UploadOnly: c.UploadOnly, Root: putFixed(c.Root), Revision: uint64(c.Revision),
		AllowHooks: c.AllowHooks, Salt: putFixed(c.Salt),
	}
}

func fromWireShareCmd(w *wireShareCmd) (ShareCmd, error) {
	c := ShareCmd{
		Op: ShareOp(w.Op), Name: w.Name, Set: ShareFields(w.Set),
		Write: w.Write, Quota: w.Quota, Expires: fromNanos(w.Expires), Resume: w.Resume,
		Kind: ShareKind(w.Kind), UploadOnly: w.UploadOnly, Revision: id.Revision(w.Revision), AllowHooks: w.AllowHooks,
	}
	var errs [6]error
	c.ID, errs[0] = getFixed[ShareID](w.ID)
	c.Folder, errs[1] = getFixed[id.Folder](w.Folder)
	c.Invitation, errs[2] = getFixed[id.Digest](w.Invitation)
	c.Guest, errs[3] = getFixed[id.Node](w.Guest)
	c.Root, errs[4] = getFixed[entry.ID](w.Root)
	c.Salt, errs[5] = getFixed[id.Digest](w.Salt)
	return c, errors.Join(errs[:]...)
}

func (t *txn) shareCmd(e logEntry, c ShareCmd) (Outcome, error) {
	if c.Quota < 0 {
		return refused("a quota cannot be negative"), nil
	}
	switch c.Op {
	case ShareAdd:
		return t.addShare(e, c)
	case ShareAccept:
		return t.acceptShare(e, c)
	case ShareSet, ShareRevoke:
		return t.changeShare(e, c)
	case ShareSalt:
		return t.saltShare(c)
	}
	return refused("unknown share operation %d", c.Op), nil
}

func (s Share) outcome(kind OutcomeKind) Outcome { return Outcome{Kind: kind, Detail: putFixed(s.ID)} }

func (t *txn) addShare(e logEntry, c ShareCmd) (Outcome, error) {
	if c.ID == (ShareID{}) || c.Invitation.IsZero() {
		return refused("a share needs an ID and an invitation"), nil
	}
	if err := id.CheckName(c.Name); err != nil {
		return refused("%v", err), nil
	}
	d := reader{t}
	folder, ok, err := d.folder(c.Folder)
	if err != nil {
		return Outcome{}, err
	}
	if !ok || folder.Removed {
		return refused("unknown or removed folder"), nil
	}
	all, err := d.shares()
	if err != nil {
		return Outcome{}, err
	}
	count, nameTaken := 0, false
	for _, s := range all {
		switch {
		case s.ID == c.ID && s.Invitation == c.Invitation:
			return s.outcome(Unchanged), nil
		case s.ID == c.ID || s.Invitation == c.Invitation:
			return refused("another share has the same ID or invitation"), nil
		case s.State(e.timestamp()) == ShareRevoked:
			continue
		case s.Folder == c.Folder && s.Name == c.Name:
			nameTaken = true
		}
		count++
	}
	members, err := (&View{d: d}).MemberNames()
	if err != nil {
		return Outcome{}, err
	}
	for _, name := range members {
		nameTaken = nameTaken || name == c.Name
	}
	if nameTaken {
		return refused(ReasonNameTaken), nil
	}
	if count >= MaxShares {
		return refused("the cluster has reached its limit of %d shares; remove one with `lockstep share rm`", MaxShares), nil
	}
	state, err := d.state(c.Folder)
	if err != nil {
		return Outcome{}, err
	}
	problem, err := t.checkKind(c, id.Revision(state.Revision))
	if err != nil {
		return Outcome{}, err
	}
	if problem != "" {
		return refused("%s", problem), nil
	}
	if err := t.announce(e, Action{Kind: ActionShareAdd, Folder: c.Folder, NodeName: c.Name, Share: c.Kind}); err != nil {
		return Outcome{}, err
	}
	// A later leader's clock must not bring back a link whose name or place has been given away.
	if err := t.updateShares(func(s *Share) { s.Revoked = s.State(e.timestamp()) == ShareRevoked }); err != nil {
		return Outcome{}, err
	}
	s := Share{
		ID: c.ID, Folder: c.Folder, Name: c.Name, Invitation: c.Invitation, Write: c.Write, First: id.Revision(state.Revision),
		Quota: c.Quota, Expires: c.Expires, Created: e.timestamp(), CreatedBy: e.env.Node,
		Kind: c.Kind, UploadOnly: c.UploadOnly, Root: c.Root, Revision: c.Revision, AllowHooks: c.AllowHooks,
	}
	if s.Kind != ShareWithGuest {
		s.Guest = c.Guest
		t.set(guestKey(s.Guest), putFixed(s.ID))
	}
	t.putShare(s)
	t.set(invitationKey(s.Invitation), putFixed(s.ID))
	return s.outcome(Accepted), nil
}

func (t *txn) acceptShare(e logEntry, c ShareCmd) (Outcome, error) {
	s, ok, err := reader{t}.shareOfKind(ShareWithGuest, invitationKey(c.Invitation))
	if err != nil {
		return Outcome{}, err
	}
	state := s.State(e.timestamp())
	switch {
	case !ok || c.Guest.IsZero():
		return refused(ReasonUnknownInvite), nil
	case !s.Guest.IsZero() && s.Guest != c.Guest:
		return refused(ReasonUsedInvite), nil
	case state == ShareActive:
		return s.outcome(Unchanged), nil
	case state != ShareInvited:
		return refused(ReasonShareEnded), nil
	}
	taken, err := t.knowsKey(c.Guest)
	if err != nil {
		return Outcome{}, err
	}
	if taken {
		return refused(ReasonKeyTaken), nil
	}
	s.Guest = c.Guest
	s.Salt = c.Salt
	t.putShare(s)
	t.set(guestKey(s.Guest), putFixed(s.ID))
	return s.outcome(Accepted), nil
}

func (t *txn) knowsKey(n id.Node) (bool, error) { return (&View{d: reader{t}}).KnowsKey(n) }

func (t *txn) changeShare(e logEntry, c ShareCmd) (Outcome, error) {
	old, ok, err := reader{t}.share(c.ID)
	switch {
	case err != nil:
		return Outcome{}, err
	case old.Revoked && c.Op == ShareRevoke:
		return old.outcome(Unchanged), nil
	case !ok || old.Revoked:
		return refused(ReasonShareEnded), nil
	}
	pruned, err := reader{t}.isPruned(old.Folder, old.Revision)
	if err != nil {
		return Outcome{}, err
	}
	s := old
	switch {
	case c.Op == ShareRevoke:
		s.Revoked = true
	case old.hasLapsed(e.timestamp()):
		return refused(ReasonShareEnded), nil
	case pruned:
		return refused(ReasonRootGone), nil
	default:
		s = c.setIn(s)
	}
	if s == old {
		return s.outcome(Unchanged), nil
	}
	s.ChangedBy = e.env.Node
	t.putShare(s)
	return s.outcome(Accepted), nil
}

// setIn returns s with the changes of a ShareSet.
func (c ShareCmd) setIn(s Share) Share {
	if c.Set&SetWrite != 0 {
		s.Write = c.Write
	}
	if c.Set&SetQuota != 0 {
		s.Quota = c.Quota
	}
	if c.Set&SetExpires != 0 {
		s.Expires = c.Expires
	}
	if c.Set&SetAllowHooks != 0 {
		s.AllowHooks = c.AllowHooks
	}
	if c.Resume {
		s.Suspended = false
		s.SuspendedFor = ""
	}
	return s
}

// updateShares lets update modify each share that is not revoked. A log entry may call it only once,
// because it does not see the entry's own writes.
func (t *txn) updateShares(update func(*Share)) error {
	all, err := reader{t}.shares()
	if err != nil {
		return err
	}
	for _, old := range all {
		s := old
		update(&s)
		if s != old && !old.Revoked {
			t.putShare(s)
		}
	}
	return nil
}

// suspendSharesOf suspends what a removed member has granted, because it may have been stolen.
func (t *txn) suspendSharesOf(r NodeRecord) error {
	return t.updateSharesOnDeparture(func(s *Share) {
		if s.GrantedBy(r.ID) {
			s.Suspended = true
			s.SuspendedFor = r.Name
		}
	})
}

// suspendAllShares is for a recovery, whose history may lack a revocation.
func (t *txn) suspendAllShares() error {
	return t.updateSharesOnDeparture(func(s *Share) { s.Suspended = true })
}

func (t *txn) revokeSharesOf(f id.Folder) error {
	return t.updateShares(func(s *Share) {
		if s.Folder == f {
			s.Revoked = true
		}
	})
}

// transferShares keeps a member responsible for its shares when it gets a new key.
func (t *txn) transferShares(old, newID id.Node) error {
	return t.updateSharesOnDeparture(func(s *Share) {
		if s.CreatedBy == old {
			s.CreatedBy = newID
		}
		if s.ChangedBy == old {
			s.ChangedBy = newID
		}
	})
}
