package access

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/share/sharename"
	"github.com/lockstep-sync/lockstep/daemon/web/appgate"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// errAppPaused replaces ErrSuspended for an app, which takes 401 for a wrong password and 410 for a deleted folder.
var errAppPaused = &publicError{
	http.StatusServiceUnavailable, "This app or folder is paused. Ask whoever runs your server to resume it.",
}

// Namespace is the tree of paths that a WebDAV client sees. It resolves each path to an Access and a path inside that.
//
// A login's tree is its share. An app's is its person's own folder, at whose top their other folders appear as mounts.
// The mounts are those at admission, so a Namespace serves one request. It is safe for concurrent use.
type Namespace struct {
	shares *Shares
	// credential is the record of the login or the app.
	credential meta.Share
	root       *Access
	// mounts includes the suspended ones. An app would delete its copy of a folder that a listing left out.
	mounts []*Access
	// For a desktop client, storedMounts has all mounts as they are stored, and unshown those that it does not see in
	// that way. See arrangeMounts.
	storedMounts []*Access
	unshown      []meta.Share
	// visit is set by AdmitDesktop, and syncView by ShowForSync.
	visit    *appgate.Visit
	syncView appgate.SyncView
}

// place is what a path of a Namespace resolves to.
type place struct {
	access *Access
	path   id.Path
}

func (p place) isMount() bool { return p.path == "" && p.access.share.Mount != "" }

// WebDAV admits a login or a person's app. It fails like Login, except that a suspended app gets a temporary error.
func (s *Shares) WebDAV(user, password string) (*Namespace, error) {
	login, err := s.Login(user, password)
	if err == nil {
		return &Namespace{shares: s, credential: login.share, root: login}, nil
	}
	if !errors.Is(err, ErrDenied) {
		return nil, err
	}
	app, err := s.admitApp(user, password)
	if errors.Is(err, ErrSuspended) {
		return nil, errAppPaused
	}
	return app, err
}

func (s *Shares) admitApp(user, password string) (*Namespace, error) {
	isServed := s.opts.Apps.IsOpen() // Ask first, or the view could be from before the machine had caught up.
	v := s.opts.Machine.View()
	defer v.Close()
	app, ok, err := v.Shares().OfSecret(command.ShareApp, id.Sum([]byte(password)))
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, ErrDenied
	}
	person, _, err := v.Shares().Get(app.Person)
	if err != nil {
		return nil, err
	}
	if !sharename.Matches(user, person.Name) {
		return nil, ErrDenied
	}
	if !isServed {
		return nil, errAppMustWait
	}
	// This session must not leave the package, because it offers the operations of the files API.
	session := &Session{shares: s, kind: app.Kind, id: app.ID, credential: app}
	n, err := session.namespace(v)
	if err != nil {
		return nil, err
	}
	s.touch(app)
	return n, nil
}

// namespace arranges the folders of a person's device in one tree.
func (s *Session) namespace(v *meta.View) (*Namespace, error) {
	folders, err := s.candidates(v)
	if err != nil {
		return nil, err
	}
	n := &Namespace{shares: s.shares, credential: s.credential}
	for _, folder := range folders {
		share, err := s.shares.activeFor(v, folder.ID, s.credential.Guest)
		switch {
		case errors.Is(err, ErrSuspended): // It keeps its place, and its Access refuses every call.
		case errors.Is(err, ErrEnded):
			continue
		case err != nil:
			return nil, err
		}
		a, err := s.shares.open(v, share)
		if err != nil {
			return nil, err
		}
		a.exactNames = true
		if share.IsPerson() {
			n.root = a
		} else {
			n.mounts = append(n.mounts, a)
		}
	}
	if n.root == nil {
		return nil, ErrEnded
	}
	return n, nil
}

// Share returns the record of the login or the app, as it was at admission.
func (n *Namespace) Share() meta.Share { return n.credential }

// IsApp reports whether the client is a person's app.
func (n *Namespace) IsApp() bool { return n.credential.Kind == command.ShareApp }

// HasEnded reports whether the login or the app has expired, or was revoked or suspended, since its admission.
func (n *Namespace) HasEnded() bool {
	v := n.shares.opts.Machine.View()
	defer v.Close()
	_, err := n.shares.active(v, n.credential.ID)
	return errors.Is(err, ErrEnded)
}

// Explain returns the error that the client is to get for a failure of any method.
func (n *Namespace) Explain(err error) error {
	if n.IsApp() && errors.Is(err, ErrSuspended) {
		return errAppPaused
	}
	return explainGate(err)
}

// resolve returns the folder that has p. A mount has only its exact name. If it answered to other spellings, a file
// that is meant for the person's own folder could end up in a shared one.
func (n *Namespace) resolve(p id.Path) place {
	for _, mount := range n.mounts {
		if top := id.Path(mount.share.Mount); p.Within(top) {
			return place{access: mount, path: p.Rebase(top, "")}
		}
	}
	return place{access: n.root, path: p}
}

// isCovered reports whether a mount hides a place in the own folder. Only a machine can put something there.
func (n *Namespace) isCovered(at place) bool {
	covers := func(mount *Access) bool { return spelling.Same(mount.share.Mount, at.path.First()) }
	return at.access == n.root && slices.ContainsFunc(n.mounts, covers)
}

// resolveVisible is resolve for reading.
func (n *Namespace) resolveVisible(p id.Path) (place, error) {
	at := n.resolve(p)
	if n.isCovered(at) {
		return place{}, pathError(reason.DriveNotFound, p)
	}
	return at, nil
}

// CheckActive fails if p is inside a suspended folder. A mount itself is not inside.
func (n *Namespace) CheckActive(p id.Path) error {
	if at := n.resolve(p); at.access.share.Suspended && !at.isMount() {
		return ErrSuspended
	}
	return nil
}

// CanWrite reports whether the client may make any change in the folder that has p.
func (n *Namespace) CanWrite(p id.Path) bool {
	share := n.resolve(p).access.share
	return share.Write || share.UploadOnly
}

// Stat is like Access.Stat.
func (n *Namespace) Stat(ctx context.Context, p id.Path) (api.DriveEntry, error) {
	e, err := n.statStored(ctx, p)
	if n.syncView.Emptied.Has(p) && isNotFound(err) {
		return StandIn(p), nil
	}
	return e, err
}

func (n *Namespace) statStored(ctx context.Context, p id.Path) (api.DriveEntry, error) {
	at, err := n.resolveVisible(p)
	if err != nil {
		return api.DriveEntry{}, err
	}
	if at.isMount() {
		return describeMount(at.access.share), nil
	}
	return at.access.Stat(ctx, at.path)
}

// Open is like Access.Open.
func (n *Namespace) Open(ctx context.Context, p id.Path) (io.ReadSeekCloser, api.DriveEntry, error) {
	at, err := n.resolveVisible(p)
	if err != nil {
		return nil, api.DriveEntry{}, err
	}
	return at.access.Open(ctx, at.path)
}

// List is like Access.List. The mounts follow the other entries of the root.
func (n *Namespace) List(ctx context.Context, p id.Path, fn func(api.DriveEntry) error) error {
	if n.syncView.OmitsDisputed {
		fn = n.omittingDisputed(p, fn)
	}
	if n.syncView.Emptied.Has(p) {
		return n.listWithEmptied(ctx, p, fn)
	}
	return n.listStored(ctx, p, fn)
}

func (n *Namespace) listStored(ctx context.Context, p id.Path, fn func(api.DriveEntry) error) error {
	at, err := n.resolveVisible(p)
	if err != nil {
		return err
	}
	if p != "" {
		return at.access.List(ctx, at.path, fn)
	}
	err = n.root.List(ctx, "", func(e api.DriveEntry) error {
		if n.isCovered(place{access: n.root, path: id.Path(e.Name)}) {
			return nil
		}
		return fn(e)
	})
	if err != nil {
		return err
	}
	for _, mount := range n.mounts {
		if err := fn(describeMount(mount.share)); err != nil {
			return err
		}
	}
	return nil
}

// Change is like Access.Change. A rename of a mount changes its stored name. A copy or a rename between two folders
// takes several commits, and its result is zero.
func (n *Namespace) Change(ctx context.Context, c api.DriveChange, data io.Reader) (none api.DriveEntry, _ error) {
	to := n.resolve(id.Path(c.Path))
	from := to
	if c.Action == api.DriveRename || c.Action == api.DriveCopy {
		if c.From == "" { // The root contains every destination.
			return none, pathError(reason.DriveInvalidPath, "")
		}
		var err error
		if from, err = n.resolveVisible(id.Path(c.From)); err != nil {
			return none, err
		}
	}
	switch {
	case to.isMount() && c.Exclusive:
		return none, pathError(reason.DriveExists, id.Path(c.Path))
	case to.isMount():
		return none, errMountFixed
	case from.isMount() && c.Action == api.DriveRename:
		return none, n.moveMount(ctx, from.access.share, id.Path(c.Path))
	case n.isCovered(to):
		return none, errMountName
	case from.access != to.access:
		return none, n.transfer(ctx, c, from, to)
	}
	c.Path = api.RawPath(to.path)
	if c.From != "" {
		c.From = api.RawPath(from.path)
	}
	return to.access.Change(ctx, c, data)
}
