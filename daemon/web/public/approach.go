package public

import (
	"context"
	"errors"

	"github.com/mholt/acmez/v3/acme"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/reach"
)

// approach is the way from the internet to the sync port: it has the router open it, and explains where it ends.
type approach struct {
	opts    Options
	checker *reach.Checker

	// These belong to Run.
	mapped    bool   // the router has been asked for port 443
	objection string // the last obstacle that the user was told of
}

func newApproach(o Options) *approach {
	checker := reach.New(reach.Options{Self: o.Self, Listen: o.Listen, Survey: o.Mapper.Survey, Relay: o.Relay})
	return &approach{opts: o, checker: checker}
}

func (a *approach) needsMapping(site internet) bool {
	allowed := site.MapPort || a.opts.Mapper.Enabled()
	return allowed && !site.Relayed
}

// open asks the router for port 443 if site needs that. A refusal is not an error, because the user may have
// forwarded the port by hand.
func (a *approach) open(ctx context.Context, site internet) {
	if a.needsMapping(site) {
		a.mapped = true
		a.opts.Mapper.MapWeb(ctx, true)
	}
}

// follow makes the mapping suit what is being served. That includes undoing open after a failure.
func (a *approach) follow(ctx context.Context, st state) {
	wanted := st.Mode == api.PublicInternet && a.needsMapping(st.Internet)
	if wanted != a.mapped {
		a.mapped = wanted
		a.opts.Mapper.MapWeb(ctx, wanted)
	}
}

// isLocal reports whether only programs on this machine can connect. Then DNS and the router explain nothing.
func (a *approach) isLocal() bool {
	return a.opts.Listen.Addr().IsLoopback() && a.opts.Relay() == ""
}

// object returns a reason not to spend one of the few validations that an authority allows, or nil. The view from
// inside can mislead, so it does not make the same objection twice in a row.
func (a *approach) object(ctx context.Context, host string) *reason.Reason {
	if a.isLocal() {
		return nil
	}
	obstacle := a.checker.Gather(ctx, host).Obstacle()
	previous := a.objection
	a.objection = host + " " + obstacle.String()
	if obstacle == nil || a.objection == previous {
		return nil
	}
	return reason.ValidationSkipped(obstacle)
}

// explain returns the reason for a failed order, with the cause on the way here if there is one.
func (a *approach) explain(ctx context.Context, host string, err error) *reason.Reason {
	problem, answered := errors.AsType[acme.Problem](err)
	if !answered || a.isLocal() {
		return explain(err)
	}
	cause := a.checker.Gather(ctx, host).Failure(reach.Problem{Type: problem.Type, Detail: problem.Detail})
	if cause == nil {
		return explain(err)
	}
	return reason.ValidationFailed(shorten(problem.Detail), cause)
}

// checked returns status with a warning if its name does not lead here now.
func (a *approach) checked(ctx context.Context, status api.PublicStatus) api.PublicStatus {
	if status.Mode != api.PublicInternet || a.isLocal() {
		return status
	}
	if status.Problem.Is(reason.SiteCutOff) {
		return status // A probe could only guess at what is already known.
	}
	status.Warning = a.checker.Gather(ctx, status.Host).Warning()
	if status.Warning != nil {
		status.Notice = api.NewError(status.Warning).Error()
	}
	return status
}
