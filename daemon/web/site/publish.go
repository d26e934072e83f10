package site

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// recheckInterval is how soon Run notices what nothing announces, such as a finished upgrade.
const recheckInterval = time.Minute

// publishTimeout limits how long a request waits for its URL to be published.
const publishTimeout = 5 * time.Second

// Gateway is implemented by *gateway.Server.
type Gateway interface {
	URL() string
	URLChanged() <-chan struct{}
}

// Publisher keeps the PublicURL of this machine's record equal to the URL of its gateway. All fields are required.
// It is safe for concurrent use.
type Publisher struct {
	Self     id.Node
	Machine  *meta.StateMachine
	Proposer *propose.Proposer
	Gateway  Gateway
	Log      *slog.Logger
}

// Run publishes until ctx is done. It always returns nil, because a failure must not stop syncing.
func (p *Publisher) Run(ctx context.Context) error {
	records, stop := p.Machine.WatchRecords()
	defer stop()
	for {
		changed := records
		urlChanged := p.Gateway.URLChanged()
		if err := p.publish(ctx); err != nil && ctx.Err() == nil {
			p.Log.Warn("other machines cannot make links that this one serves", "error", err)
			changed = nil // A refusal must not trigger the next attempt.
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-urlChanged:
		case <-slowclock.After(recheckInterval):
		}
	}
}

// Publishing wraps a handler that changes the gateway's URL, so that the next link on any machine has the new one.
func Publishing[In, Out any](
	p *Publisher, handle func(context.Context, In) (Out, error),
) func(context.Context, In) (Out, error) {
	return func(ctx context.Context, request In) (Out, error) {
		out, err := handle(ctx, request)
		if err != nil {
			return out, err
		}
		ctx, cancel := context.WithTimeout(ctx, publishTimeout)
		defer cancel()
		_ = p.publish(ctx) // Run keeps trying. Without a quorum, nobody can make links meanwhile.
		return out, nil
	}
}

// publish corrects the record if that is needed. Without a quorum, it waits until ctx is done.
func (p *Publisher) publish(ctx context.Context) error {
	url := p.Gateway.URL()
	if api.AudienceOf(url) == api.AudienceMachine {
		url = ""
	}
	record, isMember, err := p.record()
	if err != nil {
		return err
	}
	if !isMember || record.PublicURL == url {
		return nil
	}
	cmd := command.NodeCmd{Op: command.NodeSetPublicURL, Record: command.NodeRecord{ID: p.Self, PublicURL: url}}
	out, err := p.Proposer.Do(ctx, cmd)
	if err != nil {
		return fmt.Errorf("publish URL %q: %w", url, err)
	}
	if out.Kind == meta.Refused {
		return fmt.Errorf("publish URL %q: %s", url, out.Reason)
	}
	return nil
}

func (p *Publisher) record() (command.NodeRecord, bool, error) {
	v := p.Machine.View()
	defer v.Close()
	return v.Members().Get(p.Self)
}
