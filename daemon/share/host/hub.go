package host

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Rate limits on the requests of one guest. Each rate is per second, and each burst is the number of requests allowed
// before the rate applies. Package protocol separately limits a guest's connections and concurrent calls.
const (
	commitRate  = 50
	commitBurst = 200
	// New feeds have a low rate, because each may have to read the whole folder.
	followRate  = 2
	followBurst = 20
	// Tell calls have a low rate, because recording a condition decodes the reports of all members.
	tellRate  = 2
	tellBurst = 10
	// A barrier checks with the leader whether a guest's cursor is really beyond the head; see confirmHead. Barriers
	// must be rare, because each costs a log entry.
	barrierInterval = time.Minute
	barrierBurst    = 3

	logInterval = time.Minute
	logBurst    = 5
)

// guest is what a member keeps about an active share whose guest has connected.
type guest struct {
	name   string
	folder id.Folder
	// access ends when the share does, with the error for the guest as its cause.
	access context.Context
	end    context.CancelCauseFunc

	commits, follows, tells, barriers, logLines *rate.Limiter

	turns *semaphore.Weighted // limits the runs of items being sent at once; see sendRun
	feeds []*openFeed         // oldest first; guarded by Server.mu
}

func newGuest(share meta.Share) *guest {
	g := &guest{
		name:     share.Name,
		folder:   share.Folder,
		turns:    semaphore.NewWeighted(feedsPerGuest),
		commits:  rate.NewLimiter(commitRate, commitBurst),
		follows:  rate.NewLimiter(followRate, followBurst),
		tells:    rate.NewLimiter(tellRate, tellBurst),
		barriers: rate.NewLimiter(rate.Every(barrierInterval), barrierBurst),
		logLines: rate.NewLimiter(rate.Every(logInterval), logBurst),
	}
	g.access, g.end = context.WithCancelCause(context.Background())
	return g
}

func (g *guest) wakeFeeds() {
	for _, f := range g.feeds {
		signal(f.wake)
	}
}

// folderMark summarizes the state of a folder that its feeds depend on. If the mark has not changed, the feeds have no
// new revisions, purges or conflicts to send, and need not be woken.
type folderMark struct {
	head      command.Base
	purges    uint64
	conflicts id.Digest
}

func markOf(v *meta.View, f id.Folder) (folderMark, error) {
	folderView := v.In(f)
	head, headErr := folderView.Head()
	folder, _, folderErr := v.Folder(f)
	conflicts, conflictsErr := folderView.ConflictsDigest()
	mark := folderMark{head: head.Base(), purges: folder.Purges, conflicts: conflicts}
	return mark, errors.Join(headErr, folderErr, conflictsErr)
}

// runHub watches the state until ctx is done. It wakes the feeds that may have something new to send, and ends the
// access of guests whose shares have ended. Waking a feed needlessly is harmless, because a feed without news sends
// nothing. runHub stays idle until s.recheck is first signalled.
func (s *Server) runHub(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-s.recheck:
	}
	applied, stopApplied := s.opts.Machine.Watch()
	defer stopApplied()
	records, stopRecords := s.opts.Machine.WatchRecords()
	defer stopRecords()
	pauses, stopPauses := s.opts.Peers.WatchPresence()
	defer stopPauses()
	var marks map[id.Folder]folderMark
	addresses := s.opts.Addresses.Changed()
	expiry := s.checkGuests()
	for {
		marks = s.checkFolders(marks)
		select {
		case <-ctx.Done():
			return
		case <-applied:
			continue
		case <-addresses:
			addresses = s.opts.Addresses.Changed()
		case <-records:
		case <-pauses:
		case <-expiry:
		case <-s.recheck:
		}
		expiry = s.checkGuests()
	}
}

// checkFolders wakes the feeds of the folders whose marks differ from old, and returns the new marks.
func (s *Server) checkFolders(old map[id.Folder]folderMark) map[id.Folder]folderMark {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.opts.Machine.View()
	defer v.Close()
	marks := make(map[id.Folder]folderMark)
	for _, g := range s.guests {
		mark, known := marks[g.folder]
		if !known {
			// Ignore the error here. A failure changes the mark, which wakes the feeds, and they report it when their
			// own reads fail.
			mark, _ = markOf(v, g.folder)
			marks[g.folder] = mark
		}
		if before, ok := old[g.folder]; !ok || before != mark {
			g.wakeFeeds()
		}
	}
	return marks
}

// checkGuests ends the access of the guests that may no longer be served. It wakes the feeds of all other guests, so
// that each sends its grant again if the grant has changed. The returned channel fires when the next of their shares
// expires, and is nil if none will.
func (s *Server) checkGuests() <-chan time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.opts.Machine.View()
	defer v.Close()
	var next time.Time
	for key, g := range s.guests {
		share, err := s.servedShare(v, key)
		if err != nil {
			g.end(err)
			delete(s.guests, key)
			continue
		}
		g.wakeFeeds()
		if share.Expires.IsZero() {
			continue
		}
		if next.IsZero() || share.Expires.Before(next) {
			next = share.Expires
		}
	}
	if next.IsZero() {
		return nil
	}
	return time.After(next.Sub(s.now()))
}

// followLeader maintains s.current until ctx is done.
func (s *Server) followLeader(ctx context.Context) {
	changed, stop := s.opts.Raft.WatchLeader()
	defer stop()
	for {
		s.setCurrent(s.catchUp(ctx))
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// catchUp waits until this member has applied everything that the leader is known to have applied. It returns false if
// there is no leader, or if the leader changes or ctx ends first.
func (s *Server) catchUp(ctx context.Context) bool {
	leader := s.opts.Raft.Leader()
	if leader.IsZero() {
		return false
	}
	ctx, cancel := s.opts.Raft.WhileLeader(ctx, leader)
	defer cancel()
	return s.opts.Raft.WaitApplied(ctx, s.opts.Quorum.AppliedIndex(leader)) == nil
}

func (s *Server) setCurrent(current bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current.Store(current)
	if len(s.guests) > 0 {
		signal(s.recheck)
	}
}
