package propose

import (
	"context"
	"errors"
	"fmt"
	"path"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// roundTrip passes on the clock of synctest.
const roundTrip = 100 * time.Millisecond

// farLeader delays the proposals of the test folder.
type farLeader struct {
	*leader
	// delaysCluster makes it delay those of the cluster lane too.
	delaysCluster bool
	// arriving is called when a sequence number first arrives. An error takes the place of the proposal.
	arriving func(id.Sequence) error
	seen     sync.Map

	counting      sync.Mutex // guards the fields below
	waiting, peak int
}

func (f *farLeader) count(n int) {
	f.counting.Lock()
	defer f.counting.Unlock()
	f.waiting += n
	f.peak = max(f.peak, f.waiting)
}

func (f *farLeader) Propose(ctx context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error) {
	if env.Lane != folder && !f.delaysCluster {
		return f.leader.Propose(ctx, env, body)
	}
	f.count(1)
	defer f.count(-1)
	time.Sleep(roundTrip / 2)
	defer time.Sleep(roundTrip / 2)
	if _, seen := f.seen.LoadOrStore(env.Sequence, true); !seen && f.arriving != nil {
		if err := f.arriving(env.Sequence); err != nil {
			return meta.Outcome{}, err
		}
	}
	return f.leader.Propose(ctx, env, body)
}

func (f *farLeader) startFar() *run { return f.startWith(f) }

func (l *leader) startWith(sender Sender) *run {
	r := l.open()
	r.p.opts.Sender = sender
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.p.Run(ctx) }()
	r.stop = func() error {
		cancel()
		return errors.Join(<-done, r.l.Close())
	}
	return r
}

// appendChain appends 200 saves, of which each needs the one before, and returns the last entry and its path.
func (r *run) appendChain(t *testing.T) (last entry.ID, at id.Path) {
	t.Helper()
	for i := range 200 {
		changes := change(fmt.Sprint(i)).Changes
		changes[0].New.Parent = last
		check(t, r.p.Append(folder, "", changes))
		last = changes[0].ID
		at = id.Path(path.Join(string(at), fmt.Sprint(i)))
	}
	return last, at
}

// drain returns the number of round trips until the queue has no saves.
func (r *run) drain(t *testing.T) (trips int) {
	t.Helper()
	for ; r.unsentSaves(t) > 0 && trips < 1000; trips++ {
		time.Sleep(roundTrip)
	}
	return trips
}

func TestSavesOfGuestsShareRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &farLeader{leader: newLeader(t), delaysCluster: true}
		r := l.startFar()
		do := func(cmd command.Command) {
			if out, err := r.p.Do(t.Context(), cmd); err != nil || out.Kind == meta.Refused {
				t.Errorf("a %T has the outcome %+v and the error %v", cmd, out, err)
			}
		}
		share, guest, invitation := command.ShareID{1}, id.Node{0xbb}, id.Digest{1}
		do(command.ShareCmd{Op: command.ShareAdd, ID: share, Folder: folder, Name: "friend", Invitation: invitation, Write: true})
		do(command.ShareCmd{Op: command.ShareAccept, Invitation: invitation, Guest: guest})
		var saves sync.WaitGroup
		for i := range 200 {
			saves.Go(func() { do(command.GuestCommitCmd{Share: share, Guest: guest, Save: [16]byte{1, byte(i)}}) })
		}
		saves.Wait()
		check(t, r.stop())
		if l.peak != maxRequests {
			t.Errorf("%d requests at once, want %d", l.peak, maxRequests)
		}
	})
}

func TestAppendedSavesShareRoundTrips(t *testing.T) {
	for name, c := range map[string]struct {
		lost            id.Sequence
		requests, trips int
	}{
		"current":       {requests: 32, trips: 10},
		"lost proposal": {lost: 50, requests: 32, trips: 15},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &farLeader{leader: newLeader(t), arriving: func(s id.Sequence) error {
					if s == c.lost {
						return errors.New("lost")
					}
					return nil
				}}
				r := l.startFar()
				last, at := r.appendChain(t)
				trips := r.drain(t)
				check(t, r.stop())
				l.expectPath(last, at)
				if trips > c.trips || l.peak != c.requests {
					t.Errorf("%d round trips, %d requests at once; want %d and %d", trips, l.peak, c.trips, c.requests)
				}
			})
		})
	}
}

func TestOverlappingSavesKeepTheirOrderAfterARefusal(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprint("restarts=", restarts), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &farLeader{leader: newLeader(t)}
				first := l.startFar()
				l.arriving = func(s id.Sequence) (err error) {
					switch s {
					case 50:
						_, err = first.p.Do(t.Context(), command.FolderCmd{Op: command.FolderRemove, ID: folder})
					case 60: // A retry of this one would be accepted once the folder is back.
						err = errors.New("lost")
					}
					return err
				}
				r := first
				last, at := r.appendChain(t)
				time.Sleep(20 * roundTrip)
				if len(r.p.Refusals()) != 1 {
					t.Error("no save was refused")
				}
				if restarts {
					check(t, r.stop())
					r = l.startFar()
				}
				_, err := r.p.Do(t.Context(), command.FolderCmd{Op: command.FolderRestore, ID: folder})
				check(t, err)
				r.drain(t)
				check(t, r.stop())
				l.expectPath(last, at)
			})
		})
	}
}
