package ingest

import (
	"maps"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// IsRefusal reports whether cause is one of those in Status.Refused.
func IsRefusal(cause *reason.Reason) bool {
	return cause.Is(reason.GuestMayNotChange) || cause.Is(reason.ExceedsQuota) ||
		cause.Is(reason.OwnerRefused) || cause.Is(reason.PrivateEdit) ||
		cause.Is(reason.HookNotAllowed) || cause.Is(reason.NamedLikeSidecar) || cause.Is(reason.NameWithheld)
}

var (
	hookCause    = reason.HookNotAllowed()
	sidecarCause = reason.NamedLikeSidecar()
)

// parkedCause is like parkedCauses, but tells apart the forbidden paths that have a remedy of their own.
func parkedCause(wait reconcile.Reason, p id.Path) *reason.Reason {
	switch {
	case wait != reconcile.Forbidden:
	case meta.HasSidecarName(p):
		return sidecarCause
	case meta.IsHookPath(p):
		return hookCause
	}
	return parkedCauses[wait]
}

// SetReceiveOnly changes Options.ReceiveOnly.
func (in *Ingester) SetReceiveOnly(receiveOnly bool) { in.opts.ReceiveOnly = receiveOnly }

// rereadAdmitted has the files read again that were refused and no longer are, and reports whether there
// are any. Their content is known but may have been collected, so the plan must not be recorded.
func (p *pass) rereadAdmitted(paths []id.Path) (found bool) {
	if p.in.opts.ReceiveOnly {
		return false
	}
	for _, path := range paths {
		it := p.in.items[path]
		if it == nil || it.reading == nil || !IsRefusal(it.cause) || IsRefusal(parkedCauses[p.plan.Waiting[path]]) {
			continue
		}
		it.reading = nil
		p.plan.Waiting[path] = reconcile.Unread
		found = true
	}
	return found
}

// topmost returns the paths whose directories are not listed too.
func topmost(causes map[id.Path]*reason.Reason) map[id.Path]*reason.Reason {
	tops := maps.Clone(causes)
	maps.DeleteFunc(tops, func(p id.Path, _ *reason.Reason) bool { return causes[p.Dir()] != nil })
	return tops
}
