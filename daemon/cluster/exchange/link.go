package exchange

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// electionGrace is how long a link waits at first if enough voters are online to elect a leader. Saves
	// that are about to be committed then need not be copied and proposed twice.
	electionGrace = 3 * time.Second
	// firstPause and maxPause bound the delay after a failed pull.
	firstPause = 100 * time.Millisecond
	maxPause   = 30 * time.Second
	// maxBatchChanges bounds the changes in a batch. A sender adds no save once it has command.MaxChanges.
	maxBatchChanges = 2 * command.MaxChanges
)

var (
	errNotPortable = errors.New("the next save was queued by an older version, so only its author can propose it")
	errNotAllowed  = errors.New("the machine is no longer a member, or its history differs")
)

// A link takes the saves of one folder from one run of a peer.
type link struct {
	service *Service
	folder  id.Folder
	engine  *folder.Engine
	stocker *stocker
	peer    id.Node
	run     uint64
	cancel  context.CancelFunc

	mu sync.Mutex // guards the fields below
	// taken, fetched and obstacle are described at peers.SaveState.
	taken    position
	fetched  id.Sequence
	obstacle peers.Obstacle
	// unfetched has the positions after fetched that the link has reached, oldest first.
	unfetched []position
	// given has the saves that came from the peer, which need not be sent back to it.
	given map[command.CommitID]bool
}

// position says that the saves up to theirs in the peer's queue are, if queued here, no later than ours.
type position struct{ theirs, ours id.Sequence }

// follow pulls whenever the peer announces more than has been taken, until ctx is done.
func (l *link) follow(ctx context.Context) {
	l.service.progressed()
	if l.service.isElectionPossible() && ctxutil.Sleep(ctx, electionGrace) != nil {
		return
	}
	pauses := retry.Doubling(firstPause, maxPause)
	for l.awaitSaves(ctx) {
		before := l.circumstances()
		obstacle, err := l.pull(ctx)
		if ctx.Err() != nil {
			return
		}
		l.setObstacle(obstacle, err)
		if err == nil {
			pauses.Reset()
			continue
		}
		_ = ctxutil.Sleep(ctx, pauses.NextBackOff()) // awaitSaves notices the end of ctx.
		if obstacle != peers.NoObstacle {
			l.awaitChange(ctx, before)
		}
	}
}

// isElectionPossible reports whether a majority of the voters is online.
func (s *Service) isElectionPossible() bool {
	voters, online := 0, 0
	for _, server := range s.opts.Raft.Status().Servers {
		if server.Voter {
			voters++
		}
		if server.Voter && server.Online {
			online++
		}
	}
	return 2*online > voters
}

// awaitSaves waits until the peer has saves to take. It returns false once ctx is done.
func (l *link) awaitSaves(ctx context.Context) bool {
	for ctx.Err() == nil {
		woken := l.service.nextWake()
		st, _ := l.service.lastState(l.peer, l.folder)
		hasMore := st.Saves.Run == l.run && st.Saves.Queued > l.position()
		if hasMore && l.service.isTrusted(l.peer) {
			return true
		}
		select {
		case <-ctx.Done():
		case <-woken:
		}
	}
	return false
}

func (s *Service) isTrusted(peer id.Node) bool {
	return s.opts.Peers.Online(peer) && s.opts.Allowed(peer)
}

// circumstances is what must change before an obstacle can be gone.
type circumstances struct {
	applied uint64
	queued  int
}

func (l *link) circumstances() circumstances {
	saves := l.engine.Inspect().Tentative()
	return circumstances{applied: l.service.opts.Machine.AppliedIndex(), queued: saves.OwnSaves + saves.CarriedSaves}
}

// awaitChange waits until the log or this node's queue has changed, or ctx is done.
func (l *link) awaitChange(ctx context.Context, before circumstances) {
	applied, stop := l.service.opts.Machine.Watch()
	defer stop()
	for ctx.Err() == nil {
		changed := l.engine.Inspect().Changed()
		if l.circumstances() != before {
			return
		}
		select {
		case <-ctx.Done():
		case <-applied:
		case <-changed:
		}
	}
}

// pull takes one batch. An error comes with an obstacle if repeating the request cannot help.
func (l *link) pull(ctx context.Context) (peers.Obstacle, error) {
	s := l.service
	after := l.position()
	request := peers.SavesRequest{Folder: l.folder, Run: s.run, Of: l.run, After: after}
	batch, err := s.opts.Requests.Saves(ctx, l.peer, request)
	if err != nil {
		return peers.NoObstacle, err
	}
	commits, err := verifiedCommits(l.folder, batch.Saves)
	if err != nil {
		return peers.Untakeable, err
	}
	if err := s.opts.Raft.WaitApplied(ctx, batch.Applied); err != nil {
		return peers.NoObstacle, err
	}
	if err := l.checkPeer(); err != nil {
		return peers.NoObstacle, err
	}
	if err := l.carry(ctx, commits); errors.Is(err, folder.ErrQueueFull) {
		return peers.QueueFull, err
	} else if err != nil {
		return peers.Untakeable, err
	}
	if batch.Next > after {
		l.advance(batch.Next)
	}
	switch {
	case batch.Blocked:
		return peers.Untakeable, errNotPortable
	case batch.Next <= after:
		return peers.NoObstacle, errors.New("the machine did not send the saves that it announced")
	}
	return peers.NoObstacle, nil
}

// checkPeer fails if catching up has shown that the peer was removed or has diverged.
func (l *link) checkPeer() error {
	v := l.service.opts.Machine.View()
	defer v.Close()
	_, isMember, err := v.Members().Get(l.peer)
	if err != nil {
		return err
	}
	if !isMember || !l.service.opts.Allowed(l.peer) {
		return errNotAllowed
	}
	return nil
}

// verifiedCommits decodes saves, and fails unless each is an edit of folder f that its author has signed.
func verifiedCommits(f id.Folder, saves []command.Body) ([]command.CommitCmd, error) {
	commits := make([]command.CommitCmd, 0, len(saves))
	changes := 0
	for _, save := range saves {
		cmd, err := save.Command()
		if err != nil {
			return nil, fmt.Errorf("decode a save: %w", err)
		}
		commit, isCommit := cmd.(command.CommitCmd)
		if !isCommit || commit.Folder != f || len(command.Edits(commit)) == 0 {
			return nil, errors.New("the machine sent a command that is not an edit of this folder")
		}
		changes += len(commit.Changes)
		if changes > maxBatchChanges {
			return nil, fmt.Errorf("the machine sent over %d changes at once", maxBatchChanges)
		}
		if err := commit.Verify(); err != nil {
			return nil, fmt.Errorf("verify a save: %w", err)
		}
		commits = append(commits, commit)
	}
	return commits, nil
}

func (l *link) carry(ctx context.Context, commits []command.CommitCmd) error {
	if len(commits) == 0 {
		return nil
	}
	for _, c := range commits { // This comes first, because the peer may ask as soon as they are queued.
		commitID := c.ID()
		l.mu.Lock()
		l.given[commitID] = true
		l.mu.Unlock()
	}
	if err := l.engine.NoteSource(ctx, l.peer); err != nil {
		return err
	}
	_, err := l.engine.Carry(ctx, commits)
	return err
}

// cameFrom reports whether the given run of the peer has sent this node a save. l may be nil.
func (l *link) cameFrom(run uint64, c command.CommitCmd) bool {
	if l == nil || l.run != run {
		return false
	}
	commitID := c.ID()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.given[commitID]
}

func (l *link) position() id.Sequence {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.taken.theirs
}

// advance records that all saves up to a position in the peer's queue have been taken.
func (l *link) advance(theirs id.Sequence) {
	ours := l.service.opts.Proposer.Extent(l.folder).Last
	l.mu.Lock()
	l.taken = position{theirs: theirs, ours: ours}
	l.unfetched = append(l.unfetched, l.taken)
	l.mu.Unlock()
	l.service.progressed()
}

// setObstacle records the result of a pull. It warns once of each obstacle.
func (l *link) setObstacle(obstacle peers.Obstacle, err error) {
	l.mu.Lock()
	changed := l.obstacle != obstacle
	l.obstacle = obstacle
	l.mu.Unlock()
	if changed {
		l.service.progressed()
	}
	if err == nil {
		return
	}
	log := l.service.log.Debug
	if changed && obstacle != peers.NoObstacle {
		log = l.service.log.Warn
	}
	log("cannot take more saves from a machine for now", "folder", l.folder, "node", l.service.opts.Members.Name(l.peer), "error", err)
}

// describe fills in what st says about the peer's queue.
func (l *link) describe(st *peers.SaveState) {
	st.Of = l.run
	l.describeContent(st, l.stocker.progress())
	// These come after Taken, so that they cover those saves.
	st.Installed = l.engine.Inspect().InstallState() == folder.Installed
	waiting := l.engine.Inspect().Tentative().Waiting
	st.Waiting = len(waiting)
	for i, w := range waiting[:min(len(waiting), peers.SampleSize)] {
		st.WaitingSample[i] = peers.PathProblem{Path: string(w.Path), Reason: api.Message(w.Reason)}
	}
}

func (l *link) describeContent(st *peers.SaveState, stock stock) {
	l.mu.Lock()
	for len(l.unfetched) > 0 && l.unfetched[0].ours <= stock.tried {
		l.fetched = l.unfetched[0].theirs
		l.unfetched = l.unfetched[1:]
	}
	st.Taken = l.taken.theirs
	st.Lacking = stock.lacks(l.peer, l.taken.ours)
	st.Fetched = l.fetched
	st.Obstacle = l.obstacle
	l.mu.Unlock()

	if st.Obstacle == peers.NoObstacle && st.Lacking && stock.noRoom {
		st.Obstacle = peers.NoRoom
	}
}
