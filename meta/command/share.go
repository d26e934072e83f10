package command

import (
	"errors"
	"math"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// ShareID identifies a share. Its creator chooses it at random.
type ShareID [16]byte

// ShareKind says how a share is used. The values are part of the stored format.
type ShareKind uint8

// Kinds of share. Logins and links are active at once, and the guest protocol never accepts them.
const (
	ShareWithGuest ShareKind = 0
	// ShareLogin is a name and a password for WebDAV.
	ShareLogin ShareKind = 1
	// ShareLink is a secret URL for one file or directory.
	ShareLink ShareKind = 2
	// ShareDevice is one folder of a paired browser that belongs to no person. Only DeviceAdd creates it.
	ShareDevice ShareKind = 3
	// SharePerson is one folder of a person. It has no secret, and is used through the person's devices.
	SharePerson ShareKind = 4
	// ShareBrowser and ShareApp are a person's devices: a paired browser, and an app with a password for WebDAV.
	// They open no folder by themselves, but prove who is using the person's shares.
	ShareBrowser ShareKind = 5
	ShareApp     ShareKind = 6
)

// IsCredential reports whether k is a kind of a person's device.
func (k ShareKind) IsCredential() bool { return k == ShareBrowser || k == ShareApp }

// SeesHistory reports whether a share of this kind may read all retained versions of its folder.
func (k ShareKind) SeesHistory() bool { return k == ShareDevice || k == SharePerson }

// ShareOp is the operation of a ShareCmd. The values are part of the stored format.
type ShareOp uint8

// Share operations. Each comment names the fields that the operation reads.
const (
	ShareAdd    ShareOp = 1 // ID, Folder, Name, Label, Invitation, the settings, Kind, and the fields for that kind
	ShareAccept ShareOp = 2 // Invitation, Guest, Salt
	ShareSet    ShareOp = 3 // ID, Resume, the settings that Set names, By
	ShareRevoke ShareOp = 4 // ID, Lost, By
	ShareSalt   ShareOp = 5 // ID, Salt

	DeviceAdd    ShareOp = 6 // ID, Name, Label, Grants; Invitation is the hash of the pairing code
	DevicePair   ShareOp = 7 // Invitation, Secret
	DeviceRevoke ShareOp = 8 // ID

	// A person is changed and removed with ShareSet and ShareRevoke, like each of their folders and devices.
	PersonAdd       ShareOp = 9  // ID, Name, Label, Limit; Folder becomes their own
	PersonGrant     ShareOp = 10 // ID, Person, Folder, Write, Mount
	PersonAddDevice ShareOp = 11 // ID, Person, Kind, Name, Label, By; Invitation is the hash of its code or password
	PersonMount     ShareOp = 12 // ID, Mount, By
	// PersonRenew gives every person a new data fingerprint, because history may lack files that their apps have.
	PersonRenew ShareOp = 13 // no fields
)

// Grant gives a device one folder.
type Grant struct {
	Folder id.Folder
	Write  bool
}

// ShareFields is a set of a share's settings. The values are part of the stored format.
type ShareFields uint8

// The settings that ShareSet can change.
const (
	SetWrite ShareFields = 1 << iota
	SetQuota
	SetExpires
	SetAllowHooks
	SetLimit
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
	// Resume ends a suspension. For a device, it does so in all folders.
	Resume bool
	// These are as in Share. A login or link also needs Guest.
	Kind       ShareKind
	UploadOnly bool
	Root       entry.ID
	Revision   id.Revision
	Salt       id.Digest
	Label      string
	Maker      ShareID
	// Grants lists the folders of a new device.
	Grants []Grant
	// Secret is the hash of the secret that replaces a pairing code.
	Secret id.Digest
	// Person, Mount and Limit are as in Share.
	Person ShareID
	Mount  string
	Limit  int64
	// By is the device through which a person has asked for the command, or zero if a member's user has. The
	// command is refused unless that device is active, and the command concerns only its person.
	By ShareID
	// Lost says that the person's device which is revoked may be in the wrong hands. What it added is suspended.
	Lost bool
}

func (ShareCmd) isCommand() {}

type wireShareCmd struct {
	Op         uint8       `codec:"o"`
	ID         []byte      `codec:"i,omitempty"`
	Folder     []byte      `codec:"f,omitempty"`
	Name       string      `codec:"n,omitempty"`
	Invitation []byte      `codec:"h,omitempty"`
	Guest      []byte      `codec:"g,omitempty"`
	Set        uint8       `codec:"s,omitempty"`
	Write      bool        `codec:"w,omitempty"`
	Quota      int64       `codec:"q,omitempty"`
	Expires    int64       `codec:"e,omitempty"`
	Resume     bool        `codec:"r,omitempty"`
	Kind       uint8       `codec:"k,omitempty"`
	UploadOnly bool        `codec:"u,omitempty"`
	Root       []byte      `codec:"t,omitempty"`
	Revision   uint64      `codec:"v,omitempty"`
	AllowHooks bool        `codec:"a,omitempty"`
	Salt       []byte      `codec:"x,omitempty"`
	Label      string      `codec:"l,omitempty"`
	Maker      []byte      `codec:"m,omitempty"`
	Grants     []wireGrant `codec:"d,omitempty"`
	Secret     []byte      `codec:"p,omitempty"`
	Person     []byte      `codec:"P,omitempty"`
	Mount      string      `codec:"M,omitempty"`
	Limit      int64       `codec:"L,omitempty"`
	By         []byte      `codec:"b,omitempty"`
	Lost       bool        `codec:"z,omitempty"`
}

type wireGrant struct {
	Folder []byte `codec:"f"`
	Write  bool   `codec:"w,omitempty"`
}

func toWireShareCmd(c ShareCmd) *wireShareCmd {
	if last := time.Unix(0, math.MaxInt64); c.Expires.After(last) {
		c.Expires = last
	}
	var grants []wireGrant
	for _, g := range c.Grants {
		grants = append(grants, wireGrant{Folder: wire.PutFixed(g.Folder), Write: g.Write})
	}
	return &wireShareCmd{
		Op: uint8(c.Op), ID: wire.PutFixed(c.ID), Folder: wire.PutFixed(c.Folder), Name: c.Name,
		Invitation: wire.PutFixed(c.Invitation), Guest: wire.PutFixed(c.Guest),
		Set: uint8(c.Set), Write: c.Write, Quota: c.Quota, Expires: wire.Nanos(c.Expires), Resume: c.Resume,
		Kind: uint8(c.Kind), UploadOnly: c.UploadOnly, Root: wire.PutFixed(c.Root), Revision: uint64(c.Revision),
		AllowHooks: c.AllowHooks, Salt: wire.PutFixed(c.Salt),
		Label: c.Label, Maker: wire.PutFixed(c.Maker), Grants: grants, Secret: wire.PutFixed(c.Secret),
		Person: wire.PutFixed(c.Person), Mount: c.Mount, Limit: c.Limit, By: wire.PutFixed(c.By), Lost: c.Lost,
	}
}

func fromWireShareCmd(w *wireShareCmd) (ShareCmd, error) {
	c := ShareCmd{
		Op: ShareOp(w.Op), Name: w.Name, Set: ShareFields(w.Set),
		Write: w.Write, Quota: w.Quota, Expires: wire.FromNanos(w.Expires), Resume: w.Resume,
		Kind: ShareKind(w.Kind), UploadOnly: w.UploadOnly, Revision: id.Revision(w.Revision), AllowHooks: w.AllowHooks,
		Label: w.Label, Mount: w.Mount, Limit: w.Limit, Lost: w.Lost,
	}
	for _, g := range w.Grants {
		folder, err := wire.GetFixed[id.Folder](g.Folder)
		if err != nil {
			return c, err
		}
		c.Grants = append(c.Grants, Grant{Folder: folder, Write: g.Write})
	}
	var errs [10]error
	c.ID, errs[0] = wire.GetFixed[ShareID](w.ID)
	c.Folder, errs[1] = wire.GetFixed[id.Folder](w.Folder)
	c.Invitation, errs[2] = wire.GetFixed[id.Digest](w.Invitation)
	c.Guest, errs[3] = wire.GetFixed[id.Node](w.Guest)
	c.Root, errs[4] = wire.GetFixed[entry.ID](w.Root)
	c.Salt, errs[5] = wire.GetFixed[id.Digest](w.Salt)
	c.Maker, errs[6] = wire.GetFixed[ShareID](w.Maker)
	c.Secret, errs[7] = wire.GetFixed[id.Digest](w.Secret)
	c.Person, errs[8] = wire.GetFixed[ShareID](w.Person)
	c.By, errs[9] = wire.GetFixed[ShareID](w.By)
	return c, errors.Join(errs[:]...)
}

// GuestCommitCmd commits a guest's save. A member proposes it in its own cluster lane. The revision's
// author is the guest, its carrier is the member, and its Sequence is 0. A repeat through any member is
// Unchanged, even after the share has ended.
//
// The state machine trusts the proposer in two things only: Charge, and that the guest has uploaded or
// can see the content of each New that is not the SameContent as its Old. Such content must be complete
// and stored. Everything else in Changes may be hostile.
type GuestCommitCmd struct {
	Share ShareID
	// Guest is Share.Guest. For a person's share, it is that of the device which made the save.
	Guest id.Node
	Save  [16]byte
	// Changes is as in a CommitCmd. Modes, owners, extended attributes, Saved, HideCopy, Doubtful and the
	// manifests of old and of unchanged content are ignored. An entry keeps its attributes, but a file that
	// gets other content stops being executable.
	Changes []entry.Change
	// Charge is added to Share.Used. It is in bytes, and includes GuestChangeOverhead for each change. It is
	// raised if the folder's files grow by more, as they do through a conflict copy.
	Charge int64
	// CheckNames also refuses sidecars of databases and, unless the share allows them, hooks. Every proposer
	// sets it. It is false only in entries from before those rules, which must keep their effect.
	CheckNames bool
	// CheckPaths also refuses paths that are longer than meta.MaxGuestPath, including those below a moved
	// directory, and the move of a directory with a repository in it. The same applies to it as to CheckNames.
	CheckPaths bool
	// PersonalNames judges a person's save by the rules of level.PersonalNames; see meta.Share.PathsAt. It has no
	// effect on the saves of other shares.
	PersonalNames bool
	// Move is as in a CommitCmd.
	Move Move
}

func (GuestCommitCmd) isCommand() {}

type wireGuestCommit struct {
	Share         []byte `codec:"s"`
	Guest         []byte `codec:"g"`
	Save          []byte `codec:"i,omitempty"`
	Changes       []byte `codec:"c"` // see history.AppendChange
	Charge        int64  `codec:"q,omitempty"`
	CheckNames    bool   `codec:"n,omitempty"`
	CheckPaths    bool   `codec:"p,omitempty"`
	PersonalNames bool   `codec:"o,omitempty"`
	Move          []byte `codec:"v,omitempty"`
}

func toWireGuestCommit(c GuestCommitCmd) *wireGuestCommit {
	return &wireGuestCommit{
		Share: wire.PutFixed(c.Share), Guest: wire.PutFixed(c.Guest), Save: wire.PutFixed(c.Save),
		Changes: encodeChanges(c.Changes), Charge: c.Charge, CheckNames: c.CheckNames, CheckPaths: c.CheckPaths,
		PersonalNames: c.PersonalNames, Move: c.Move.Bytes(),
	}
}

func fromWireGuestCommit(w *wireGuestCommit) (GuestCommitCmd, error) {
	c := GuestCommitCmd{Charge: w.Charge, CheckNames: w.CheckNames, CheckPaths: w.CheckPaths, PersonalNames: w.PersonalNames}
	var errs [5]error
	c.Share, errs[0] = wire.GetFixed[ShareID](w.Share)
	c.Guest, errs[1] = wire.GetFixed[id.Node](w.Guest)
	c.Save, errs[2] = wire.GetFixed[[16]byte](w.Save)
	c.Changes, errs[3] = decodeChanges(w.Changes)
	c.Move, errs[4] = ParseMove(w.Move)
	return c, errors.Join(errs[:]...)
}
