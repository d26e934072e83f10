package guest

import (
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
)

// leaveTimeout limits the total time that TellLeft spends on contacting the owner's machines.
const leaveTimeout = 3 * time.Second

// TellLeft tells one of the owner's machines that the user has given up the share whose home directory is h. The
// share's node must be stopped. TellLeft tries for a few seconds at most.
func TellLeft(ctx context.Context, h home.Dir) error {
	settings, err := LoadSettings(string(h))
	if err != nil {
		return err
	}
	if settings.Refused == protocol.Revoked {
		return nil
	}
	identity, err := transport.LoadIdentity(h.IdentityDir())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	contacts := settings.contacts()
	for {
		client, err := protocol.Dial(ctx, identity, contacts)
		if err != nil {
			return err
		}
		err = client.Tell(ctx, protocol.Left)
		_ = client.Close()
		contacts = without(contacts, client.Member())
		if err == nil || len(contacts) == 0 {
			return err
		}
	}
}

// Holdups lets TellQuota find out why the folder is not sending some of its local changes. Its functions must not
// block.
type Holdups struct {
	// Has reports whether any change is kept back for the given reason.
	Has func(reason.Code) bool
	// Changed returns a channel that is closed when the result of Has may have changed.
	Changed func() <-chan struct{}
}

// quotaNews is a report to one member of whether this guest needs more quota. TellQuota sends a new report whenever
// any field changes, so also after a reconnection or a change of the quota.
type quotaNews struct {
	to        *protocol.Client
	quota     int64
	condition protocol.Condition
}

// quotaNews returns the report that the connected member should have now. It returns zero if no member is connected,
// or if the share is read-only or has no quota.
func (s state) quotaNews(holdups Holdups) quotaNews {
	if s.client == nil || !s.Grant.Write || s.Grant.Quota == 0 {
		return quotaNews{}
	}
	news := quotaNews{to: s.client, quota: s.Grant.Quota, condition: protocol.Fine}
	refusedForQuota := s.saveRefusal == protocol.OverQuota && holdups.Has(reason.OwnerRefused.Code())
	if refusedForQuota || holdups.Has(reason.ExceedsQuota.Code()) {
		news.condition = protocol.NeedsQuota
	}
	return news
}

// TellQuota keeps the connected member informed of whether changes wait for quota, until ctx is done. It
// then returns nil.
func (s *ShareState) TellQuota(ctx context.Context, holdups Holdups) error {
	var told quotaNews
	pause := spreadPauses(minRetry, maxRetry)
	for {
		folderChanged := holdups.Changed()
		now, shareChanged := s.watch()
		var retry <-chan time.Time
		if news := now.quotaNews(holdups); news == told || news.send(ctx) {
			told = news
			pause.Reset()
		} else {
			retry = time.After(pause.NextBackOff())
			folderChanged = nil
		}
		select {
		case <-folderChanged:
		case <-shareChanged:
		case <-retry:
		case <-ctx.Done():
			return nil
		}
	}
}

// send tells the member the guest's condition, and returns false if that should be retried. A refusal is not retried,
// because it usually means that the member is too old to know the call.
func (n quotaNews) send(ctx context.Context) bool {
	if n.to == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	err := n.to.Tell(ctx, n.condition)
	_, isRefused := errors.AsType[*protocol.Refusal](err)
	return err == nil || isRefused
}
