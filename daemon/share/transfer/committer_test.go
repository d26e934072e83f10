package transfer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestOneShareCannotFillAGroup(t *testing.T) {
	var waiting []*pendingSave
	for range 2 * maxGroup {
		waiting = append(waiting, &pendingSave{share: command.ShareID{1}})
	}
	late := &pendingSave{share: command.ShareID{2}}
	group, rest := splitFairly(append(slices.Clone(waiting), late), maxGroup)
	if want := slices.Concat(waiting[:1], []*pendingSave{late}, waiting[1:maxGroup-1]); !slices.Equal(group, want) {
		t.Errorf("the save of the other share is at %d in a group of %d", slices.Index(group, late), len(group))
	}
	if !slices.Equal(rest, waiting[maxGroup-1:]) {
		t.Errorf("%d saves are left, or they are out of order", len(rest))
	}
}

// awaitWaiting returns once count saves are waiting for a group.
func (c *committer) awaitWaiting(count int) {
	for {
		c.mu.Lock()
		waiting := len(c.waiting)
		c.mu.Unlock()
		if waiting == count {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

func TestWaitingSavesFormOneGroup(t *testing.T) {
	const saves = 6
	w := newWorld(t)
	w.grant(0)
	c := w.receiver.committer
	groups := 0
	c.waitLeader = func(context.Context) error {
		groups++
		return nil
	}
	c.turn <- struct{}{}
	var clients sync.WaitGroup
	for i := range byte(saves) {
		data := []byte{'a' + i}
		changes := w.member.Plan(put(id.Path(data), ingest(t, w.member.Chunks, data))).Changes
		save, err := w.receiver.Begin(t.Context(), w.share())
		check(t, err)
		clients.Go(func() {
			wait, err := save.Propose(t.Context(), changes, 0)
			if err == nil {
				err = wait(t.Context())
			}
			if err != nil || save.Revision() != w.member.at(id.Path(data)).Revision {
				t.Errorf("the save of %s has revision %d: %v", data, save.Revision(), err)
			}
		})
	}
	c.awaitWaiting(saves)
	<-c.turn
	clients.Wait()
	if groups != 1 || c.underWay != 0 {
		t.Errorf("there were %d groups, and %d saves are still under way", groups, c.underWay)
	}
}

// Otherwise a client that keeps hanging up and retrying could fill the queue of proposals.
func TestNothingIsQueuedBehindAGroup(t *testing.T) {
	w := newWorld(t)
	w.grant(0)
	propose := func(ctx context.Context) (func(context.Context) error, error) {
		save, err := w.receiver.Begin(t.Context(), w.share())
		check(t, err)
		return save.Propose(ctx, nil, 0)
	}
	w.member.log.mu.Lock()
	resume := sync.OnceFunc(w.member.log.mu.Unlock)
	defer resume()
	wait, err := propose(t.Context())
	check(t, err)
	queued := w.member.proposer.Extent(id.Folder{}).Last

	impatient, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := propose(impatient); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a further save has not waited: %v", err)
	}
	if last := w.member.proposer.Extent(id.Folder{}).Last; last != queued {
		t.Errorf("the queue has grown from %d to %d", queued, last)
	}

	resume()
	check(t, wait(t.Context()))
	wait, err = propose(t.Context())
	check(t, err)
	check(t, wait(t.Context()))
	if last := w.member.proposer.Extent(id.Folder{}).Last; last != queued+1 {
		t.Errorf("the save that gave up was queued after all: the queue has grown from %d to %d", queued, last)
	}
}
