package access

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/share/sharename"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// deviceOperations has the handlers with which a person's browser manages that person's devices.
type deviceOperations struct {
	session *Session
	admin   func() Admin
}

// requester returns the record of the session's device. It fails if the session has ended.
func (o deviceOperations) requester() (meta.Share, error) {
	_, err := o.session.accesses()
	return o.session.credential, err
}

func (o deviceOperations) list(context.Context, api.DevicesRequest) (api.Devices, error) {
	by, err := o.requester()
	if err != nil {
		return api.Devices{}, err
	}
	return o.admin().OwnDevices(by)
}

func (o deviceOperations) add(ctx context.Context, r api.DeviceAddRequest) (api.Pairing, error) {
	if r.Person != "" || len(r.Folders) > 0 || r.DryRun {
		return api.Pairing{}, ErrNotOffered
	}
	by, err := o.admitNew(r.Name)
	if err != nil {
		return api.Pairing{}, err
	}
	pairing, err := o.admin().AddOwnDevice(ctx, by, api.DeviceAddRequest{Name: r.Name, App: r.App})
	if err != nil {
		return api.Pairing{}, err
	}
	pairing.Serving = withoutAdvice(pairing.Serving)
	return pairing, nil
}

// admitNew is like requester, for adding a device. It counts that against the person's rate, which all their devices
// share.
func (o deviceOperations) admitNew(name string) (meta.Share, error) {
	by, err := o.requester()
	if err != nil {
		return by, err
	}
	if sharename.Check(name) != nil {
		return by, errBadName
	}
	if !o.session.shares.memoryOf(meta.Share{ID: by.Person}).newDevices.Allow() {
		return by, errDevicesTooFast
	}
	return by, nil
}

// ErrPasswordUsed means that Session.AddApp has been called with the same password before.
var ErrPasswordUsed = errors.New("an app has had this password")

// AddApp gives the session's person an app that has its password already. password is the id.Sum of that. Only a
// person's browser may do this. Apart from ErrPasswordUsed, it fails like Do.
func (s *Session) AddApp(ctx context.Context, name string, password id.Digest) error {
	if s.kind != command.ShareBrowser {
		return forClient(ErrNotOffered)
	}
	v := s.shares.opts.Machine.View()
	_, isUsed, err := v.Shares().OfSecret(command.ShareApp, password)
	if err := errors.Join(err, v.Close()); err != nil {
		return s.shares.explain("add app", err)
	}
	if isUsed {
		return ErrPasswordUsed
	}
	by, err := deviceOperations{session: s}.admitNew(name)
	if err == nil {
		err = s.shares.handlers.Admin().AddOwnApp(ctx, by, name, password)
	}
	if err != nil {
		return s.shares.explain("add app", err)
	}
	return nil
}

// SignOut revokes the session's device. A person's links stay, and those of a device without a person end. It does
// nothing for a login, whose token is its password. It fails like Do, and the token may then stay valid.
func (s *Session) SignOut(ctx context.Context) ([]api.SiteWarning, error) {
	if !s.isDevice() {
		return nil, nil
	}
	revocation := command.ShareCmd{Op: command.DeviceRevoke, ID: s.id}
	if s.isPersonal() {
		revocation.Op = command.ShareRevoke
	}
	warnings, err := s.shares.handlers.Admin().ChangeOwn(ctx, s.credential, revocation)
	if err != nil {
		return nil, s.shares.explain("sign out", err)
	}
	return withoutHints(warnings), nil
}

func (o deviceOperations) remove(ctx context.Context, r api.DeviceRemoveRequest) (api.RemovedDevice, error) {
	by, err := o.requester()
	if err != nil {
		return api.RemovedDevice{}, err
	}
	if r.Person != "" {
		return api.RemovedDevice{}, ErrNotOffered
	}
	removed, err := o.admin().RemoveOwnDevice(ctx, by, api.DeviceRemoveRequest{Name: r.Name, Lost: r.Lost})
	if err != nil {
		return api.RemovedDevice{}, err
	}
	removed.Warnings = withoutHints(removed.Warnings)
	return removed, nil
}
