package propose

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// reorderer delays proposal 2 of the test folder until proposal 3 has been answered.
type reorderer struct {
	*leader
	answered chan struct{}
	once     sync.Once
}

func (o *reorderer) Propose(ctx context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error) {
	if env.Lane == folder && env.Sequence == 2 {
		<-o.answered
	} else if env.Lane == folder && env.Sequence == 3 {
		defer o.once.Do(func() { close(o.answered) })
	}
	return o.leader.Propose(ctx, env, body)
}

func TestOverlappingProposalsApplyInOrder(t *testing.T) {
	l := newLeader(t)
	r := l.open()
	r.p.opts.Sender = &reorderer{leader: l, answered: make(chan struct{})}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- r.p.Run(ctx) }()
	lane, err := r.p.Lane(folder)
	check(t, err)
	const count = 20
	for i := range count {
		check(t, lane.Begin().Commit(r.l.NewBatch(), change(fmt.Sprint(i))))
	}
	outcome, err := r.p.waitForOutcome(ctx, folder, count)
	if err != nil || outcome.Revision != count {
		t.Errorf("the last proposal has the outcome %+v and error %v, want revision %d", outcome, err, count)
	}
	cancel()
	check(t, <-done)
	check(t, r.stop())
}
