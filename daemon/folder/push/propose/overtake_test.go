package propose

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// removeBetween removes the folder just before one proposal arrives, and restores it just before another.
func (f *farLeader) removeBetween(removed, restored id.Sequence, r *run) {
	ops := map[id.Sequence]command.FolderCmd{
		removed:  {Op: command.FolderRemove, ID: folder},
		restored: {Op: command.FolderRestore, ID: folder},
	}
	f.arriving = func(s id.Sequence) (err error) {
		if cmd, ok := ops[s]; ok {
			_, err = r.p.Do(f.t.Context(), cmd)
		}
		return err
	}
}

// The rules ignore a change whose entry or parent they do not know, and only the queue has an appended save.
func TestSaveThatPassesARefusedOneIsNotLost(t *testing.T) {
	for _, restartAfter := range []time.Duration{5, 6, 20, 1000} {
		t.Run(fmt.Sprint("restart after round trip ", int(restartAfter)), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &farLeader{leader: newLeader(t)}
				r := l.startFar()
				l.removeBetween(50, 53, r)
				last, at := r.appendChain(t)
				time.Sleep(restartAfter * roundTrip)
				check(t, r.stop())
				r = l.startFar()
				r.drain(t)
				check(t, r.stop())
				l.expectPath(last, at)
			})
		})
	}
}

// The search for overtakers must not wait for a proposal that a recovered history lacks.
func TestAppendedSaveFollowsAGapAfterARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &farLeader{leader: newLeader(t)}
		l.must(meta.Envelope{Node: self, Session: id.Session{9}}, command.RecoverCmd{Recoveries: 1})
		r := l.open()
		b := r.l.NewBatch()
		b.Enqueue(local.Item{Lane: folder, Sequence: 7})
		b.Dequeue(folder, 7)
		check(t, errors.Join(b.Commit(true), r.stop()))

		r = l.startFar()
		last, at := r.appendChain(t)
		r.drain(t)
		check(t, r.stop())
		l.expectPath(last, at)
	})
}

// appendEdits appends a new file and two edits of it, and returns the last change.
func (r *run) appendEdits(t *testing.T, name string) entry.Change {
	t.Helper()
	c := change(name).Changes[0]
	c.New.Kind = entry.File
	for i := range 3 {
		if i > 0 {
			c.Old = c.New
			c.Base = c.Version
			c.Version[0]++
		}
		c.New.Content = entry.Content{Size: 1, Hash: id.Sum(c.Version[:])}
		check(t, r.p.Append(folder, "", []entry.Change{c}))
	}
	return c
}

// One file's edits pass its creation. The saves of the next files must not be merged twice.
func TestEditThatPassesARefusedSaveIsNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &farLeader{leader: newLeader(t)}
		r := l.startFar()
		l.removeBetween(10, 11, r)
		var edits []entry.Change
		for i := range 20 {
			edits = append(edits, r.appendEdits(t, fmt.Sprint(i)))
		}
		r.drain(t)
		check(t, r.stop())
		v := l.machine.View()
		defer v.Close()
		tree := v.In(folder).Entries()
		for _, c := range edits {
			if tree.Head(c.ID).Entry != c.New {
				t.Errorf("file %s lacks its last edit", c.New.Name)
			}
		}
		if files := slices.Collect(tree.Children(entry.Root)); len(files) != len(edits) {
			t.Errorf("%d files, want %d", len(files), len(edits))
		}
	})
}

// An owner queues the same saves again, so history must not have the ID of one whose changes it ignored.
func TestSaveInAnOwnedLaneWaitsForWhatItBuildsOn(t *testing.T) {
	for name, appendSaves := range map[string]func(*testing.T, *run){
		"parent": func(t *testing.T, r *run) { r.appendChain(t) },
		"entry": func(t *testing.T, r *run) {
			for i := range 5 {
				r.appendEdits(t, fmt.Sprint(i))
			}
		},
	} {
		for _, lost := range []id.Sequence{0, 10} {
			t.Run(fmt.Sprint(name, ", lost response ", lost), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := &farLeader{leader: newLeader(t)}
					r := l.startWith(responseLoser{l, lost})
					_, err := r.p.Lane(folder)
					check(t, err)
					l.removeBetween(10, 11, r)
					appendSaves(t, r)
					next, err := r.p.waitForOutcome(t.Context(), folder, 11)
					check(t, errors.Join(err, r.stop()))
					if next.Kind != meta.Refused {
						t.Errorf("the save after the refused one has the outcome %+v", next)
					}
				})
			})
		}
	}
}

// responseLoser drops the responses to one proposal.
type responseLoser struct {
	Sender
	lost id.Sequence
}

func (r responseLoser) Propose(ctx context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error) {
	out, err := r.Sender.Propose(ctx, env, body)
	if env.Lane == folder && env.Sequence == r.lost {
		return meta.Outcome{}, errors.New("connection lost")
	}
	return out, err
}

func TestIndependentSavesInAnOwnedLaneOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &farLeader{leader: newLeader(t)}
		r := l.startFar()
		_, err := r.p.Lane(folder)
		check(t, err)
		for i := range 20 {
			check(t, r.p.Append(folder, "", change(fmt.Sprint(i)).Changes))
		}
		check(t, r.p.WaitAppended(t.Context(), folder))
		check(t, r.stop())
		if l.peak != maxInFlight {
			t.Errorf("%d requests at once, want %d", l.peak, maxInFlight)
		}
	})
}

// unsteadyLeader reorders proposals, loses them or their responses, and applies some after it has reported a failure.
type unsteadyLeader struct {
	*leader
	late sync.WaitGroup

	drawing sync.Mutex // guards random
	random  *rand.Rand
}

func (u *unsteadyLeader) draw(n int) int {
	u.drawing.Lock()
	defer u.drawing.Unlock()
	return u.random.IntN(n)
}

func (u *unsteadyLeader) Propose(ctx context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error) {
	time.Sleep(roundTrip + time.Duration(u.draw(2500))*time.Microsecond)
	switch u.draw(40) {
	case 0:
	case 1:
		_, _ = u.leader.Propose(ctx, env, body)
	case 2:
		u.late.Go(func() {
			time.Sleep(time.Duration(u.draw(5)) * roundTrip)
			_, _ = u.leader.Propose(ctx, env, body)
		})
	default:
		return u.leader.Propose(ctx, env, body)
	}
	return meta.Outcome{}, errors.New("leadership lost")
}

func TestOverlappingSavesOutlastAnUnsteadyLeader(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			l := &unsteadyLeader{leader: newLeader(t), random: rand.New(rand.NewPCG(seed, 0))}
			r := l.startWith(l)
			last, at := r.appendChain(t)
			time.Sleep(time.Duration(l.draw(20)) * roundTrip)
			check(t, r.stop())
			l.late.Wait() // A late start of the old session would end the new one.
			r = l.startWith(l)
			r.drain(t)
			check(t, r.stop())
			l.late.Wait()
			l.expectPath(last, at)
		})
	}
}
