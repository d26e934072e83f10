package access

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/share/sharename"
	"github.com/lockstep-sync/lockstep/meta"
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
	by, err := o.requester()
	if err != nil {
		return api.Pairing{}, err
	}
	if r.Person != "" || len(r.Folders) > 0 || r.DryRun {
		return api.Pairing{}, ErrNotOffered
	}
	if sharename.Check(r.Name) != nil {
		return api.Pairing{}, errBadName
	}
	if !o.mayAdd(by) {
		return api.Pairing{}, errDevicesTooFast
	}
	pairing, err := o.admin().AddOwnDevice(ctx, by, api.DeviceAddRequest{Name: r.Name, App: r.App})
	if err != nil {
		return api.Pairing{}, err
	}
	pairing.Serving = withoutAdvice(pairing.Serving)
	return pairing, nil
}

// mayAdd counts a new device against its person's rate, which all their devices share.
func (o deviceOperations) mayAdd(by meta.Share) bool {
	return o.session.shares.memoryOf(meta.Share{ID: by.Person}).newDevices.Allow()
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
