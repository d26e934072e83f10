package access

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Session is a device or a login that uses the files app. It is an api.Service with a few operations, each of which
// it confines to its own folders, directory and rights. It holds no resources, checks its shares again for every
// call, and is safe for concurrent use.
type Session struct {
	shares *Shares
	kind   command.ShareKind
	// id is that of a login's share, or of a device.
	id command.ShareID
	// credential is the record of a person's device as it was at admission. It is zero for any other session.
	credential meta.Share
}

// SignIn returns the bearer token for a login. It fails like Login.
func (s *Shares) SignIn(user, password string) (token string, _ error) {
	if _, err := s.Login(user, password); err != nil {
		return "", err
	}
	// A token of its own would grant the same, but would not work on other machines or after a restart.
	return password, nil
}

// Pair redeems a pairing code, and returns the device's bearer token and its name. A code that is wrong, used or
// expired fails with ErrDenied.
func (s *Shares) Pair(ctx context.Context, code string) (token, name string, _ error) {
	token, name, err := s.handlers.Admin().Pair(ctx, code)
	if codeOf(err) == reason.WrongPairingCode.Code() {
		return "", "", ErrDenied
	}
	if err != nil {
		return "", "", s.explain("pair", err)
	}
	return token, name, nil
}

// Session admits the token of a device or a login. It fails with ErrDenied, or with ErrEnded if that was once right.
func (s *Shares) Session(bearer string) (*Session, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	for _, kind := range []command.ShareKind{command.ShareBrowser, command.ShareDevice, command.ShareLogin} {
		share, ok, err := v.Shares().OfSecret(kind, id.Sum([]byte(bearer)))
		if err != nil {
			return nil, err
		}
		if ok {
			return s.sessionOf(v, share)
		}
	}
	return nil, ErrDenied
}

// Resume admits a session again by its Owner. That is no secret, so the caller must have authenticated it.
func (s *Shares) Resume(owner string) (*Session, error) {
	raw, err := hex.DecodeString(owner)
	if err != nil || len(raw) != len(command.ShareID{}) {
		return nil, ErrDenied
	}
	v := s.opts.Machine.View()
	defer v.Close()
	share, ok, err := v.Shares().Get(command.ShareID(raw))
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, ErrDenied
	}
	return s.sessionOf(v, share)
}

// newSession neither checks that share is active, nor counts as a use.
func (s *Shares) newSession(share meta.Share) (*Session, error) {
	session := &Session{shares: s, kind: share.Kind}
	switch {
	case share.Kind == command.ShareLogin:
		session.id = share.ID
	case share.Kind == command.ShareDevice && !share.Guest.IsZero():
		session.id = share.Device
	case share.Kind == command.ShareBrowser && !share.Guest.IsZero():
		session.id = share.ID
		session.credential = share
	default:
		return nil, ErrDenied
	}
	return session, nil
}

func (s *Shares) sessionOf(v *meta.View, share meta.Share) (*Session, error) {
	session, err := s.newSession(share)
	if err != nil {
		return nil, err
	}
	if _, err := session.grants(v); err != nil {
		return nil, err
	}
	if session.isPersonal() {
		s.touch(share)
	}
	return session, nil
}

// ID identifies the device or login, for limits.
func (s *Session) ID() command.ShareID { return s.id }

// Owner identifies the device or login for Shares.Resume, and as a key of caches. It is never empty.
func (s *Session) Owner() string { return hex.EncodeToString(s.id[:]) }

// HasEnded reports whether the device or login has lost access to all of its folders.
func (s *Session) HasEnded() bool {
	v := s.shares.opts.Machine.View()
	defer v.Close()
	_, err := s.grants(v)
	return errors.Is(err, ErrEnded)
}

// HasHistory reports whether the session offers the operations that read history.
func (s *Session) HasHistory() bool { return s.isDevice() }

// IsPaired reports whether the session's token came from a pairing code, and is not a login's password.
func (s *Session) IsPaired() bool { return s.isDevice() }

func (s *Session) isDevice() bool { return s.kind != command.ShareLogin }

func (s *Session) isPersonal() bool { return s.credential.IsPersonal() }

// grant is an active share with the name of its folder.
type grant struct {
	share  meta.Share
	folder string
}

// grants returns the session's active shares. It fails if there is none.
func (s *Session) grants(v *meta.View) (active []grant, err error) {
	all, err := s.candidates(v)
	if err != nil {
		return nil, err
	}
	whyNone := ErrEnded
	for _, candidate := range all {
		share, err := s.shares.activeFor(v, candidate.ID, cmp.Or(s.credential.Guest, candidate.Guest))
		if errors.Is(err, ErrSuspended) {
			whyNone = ErrSuspended
		}
		if errors.Is(err, ErrEnded) { // Removing a folder ends only one of a device's shares.
			s.shares.forget(candidate.ID)
			continue
		}
		if err != nil {
			return nil, err
		}
		folder, _, err := v.Folder(share.Folder)
		if err != nil {
			return nil, err
		}
		active = append(active, grant{share: share, folder: folder.Name})
	}
	if len(active) == 0 {
		return nil, whyNone
	}
	return active, nil
}

// candidates returns the shares that the session may have, in any state. It fails if a person's device is not active.
func (s *Session) candidates(v *meta.View) ([]meta.Share, error) {
	switch {
	case s.isPersonal():
		if _, err := s.shares.active(v, s.id); err != nil {
			return nil, err
		}
		return v.Shares().FoldersOf(s.credential.Person)
	case s.isDevice():
		return v.Shares().OfDevice(s.id)
	}
	login, _, err := v.Shares().Get(s.id)
	return []meta.Share{login}, err
}

// Access returns the session's access to the folder with a name. It fails in the same way whether or not another
// folder has that name.
func (s *Session) Access(folder string) (*Access, error) {
	v := s.shares.opts.Machine.View()
	defer v.Close()
	grants, err := s.grants(v)
	if err != nil {
		return nil, err
	}
	for _, g := range grants {
		if g.folder == folder {
			return s.shares.open(v, g.share)
		}
	}
	return nil, errNoFolder
}

// accesses returns the session's access to each of its folders. There is at least one.
func (s *Session) accesses() ([]*Access, error) {
	v := s.shares.opts.Machine.View()
	defer v.Close()
	grants, err := s.grants(v)
	if err != nil {
		return nil, err
	}
	all := make([]*Access, len(grants))
	for i, g := range grants {
		if all[i], err = s.shares.open(v, g.share); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// selectFolders is like accesses, but returns only the named folder unless that is empty.
func (s *Session) selectFolders(name string) ([]*Access, error) {
	if name == "" {
		return s.accesses()
	}
	a, err := s.Access(name)
	if err != nil {
		return nil, err
	}
	return []*Access{a}, nil
}

// checkAll fails if any of the shares has ended. See guarded for why that must follow a read.
func checkAll(all []*Access) error {
	for _, a := range all {
		// The session may still have its other folders, which the next request finds out.
		if a.newGuard().check() != nil {
			return ErrUnavailable
		}
	}
	return nil
}

// operations returns all that the session can do. This list is a security boundary. Each handler builds a new
// request from the fields that it allows, so that a field which is added later is not passed on by accident.
func (s *Session) operations() api.Handlers {
	h := api.Handlers{}
	files := driveOperations{s}
	past := historyOperations{s}
	names := findOperations{s}
	api.OpDriveStat.Handle(h, files.stat)
	api.OpDriveLocate.Handle(h, files.locate)
	api.OpDriveList.Handle(h, files.list)
	api.OpDriveRead.Handle(h, files.read)
	api.OpDrivePhoto.Handle(h, files.photo)
	api.OpDriveChange.Handle(h, files.change)
	api.OpDriveArrange.Handle(h, files.arrange)
	if !s.isDevice() {
		api.OpUndo.Handle(h, past.undoOwn)
		api.OpFind.Handle(h, names.findCurrent)
		return h
	}
	api.OpList.Handle(h, past.list)
	api.OpFind.Handle(h, names.find)
	api.OpRecent.Handle(h, names.recent)
	api.OpPhotoDays.Handle(h, names.photoDays)
	api.OpPhotos.Handle(h, names.photos)
	api.OpLog.Handle(h, past.log)
	api.OpShow.Handle(h, past.show)
	api.OpUndo.Handle(h, past.undo)
	api.OpUndelete.Handle(h, past.undelete)
	api.OpRollback.Handle(h, past.rollback)
	conflicts := conflictOperations{s}
	api.OpConflicts.Handle(h, conflicts.list)
	api.OpConflictShow.Handle(h, conflicts.show)
	api.OpConflictResolve.Handle(h, conflicts.resolve)
	links := linkOperations{session: s, admin: s.shares.handlers.Admin}
	api.OpShareLink.Handle(h, links.add)
	api.OpShares.Handle(h, links.list)
	api.OpShareAudience.Handle(h, links.audience)
	api.OpShareRemove.Handle(h, links.remove)
	if s.kind != command.ShareBrowser {
		return h
	}
	devices := deviceOperations{session: s, admin: s.shares.handlers.Admin}
	api.OpDevices.Handle(h, devices.list)
	api.OpDeviceAdd.Handle(h, devices.add)
	api.OpDeviceRemove.Handle(h, devices.remove)
	api.OpShareSet.Handle(h, links.resume)
	api.OpDismiss.Handle(h, s.dismiss)
	return h
}

// Do implements api.Service. The errors of the caller's own Emit and writer are returned as they are. Any other is
// an *api.Error with a fixed text, for which api.DriveCode, HTTPStatus and errors.Is work.
func (s *Session) Do(ctx context.Context, c *api.Call) error {
	handle := s.operations()[c.Op]
	if handle == nil {
		return forClient(ErrNotOffered)
	}
	err := handle(ctx, c)
	if err == nil {
		return nil
	}
	if own, ok := errors.AsType[callerError](err); ok {
		return own.error
	}
	if errors.Is(err, ErrEnded) && !s.HasEnded() { // A device must not sign out because one folder was removed.
		err = errNoFolder
	}
	return s.shares.explain(c.Op.Name, err)
}

// explain returns the error for a client, and logs err if that says nothing about it.
func (s *Shares) explain(operation string, err error) error {
	if errors.Is(public(err), errInternal) {
		s.opts.Log.Warn("a request of a device or login failed", "operation", operation, "error", err)
	}
	return forClient(err)
}

// callerError marks a failure of a function that the caller of Do has supplied.
type callerError struct{ error }

// guarded returns an emit that fails once a share has ended.
//
// Inner requests name their folder, and a new folder can take the name of a removed one. The removal ends the share
// first, so this check after reading also proves that the item is from the right folder.
func guarded[Item any](a *Access, emit func(Item) error) func(Item) error {
	g := a.newGuard()
	return func(item Item) error {
		if err := g.check(); err != nil {
			return err
		}
		if err := emit(item); err != nil {
			return callerError{err}
		}
		return nil
	}
}
