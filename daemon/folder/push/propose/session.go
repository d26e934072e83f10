package propose

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// ErrDelayedSession is returned by Run if a session request from an earlier run of this daemon
// reached the leader after the current one and superseded it. The node must restart with a new
// session. No data is lost.
var ErrDelayedSession = errors.New("a delayed request from an earlier run of this machine replaced the current session")

const (
	sessionsNote        = "sessions"
	maxRecordedSessions = 16 // no request stays in flight across this many restarts
)

// recordSession adds the current session to the list of this home directory's sessions. It must
// be called before the session is proposed.
func (p *Proposer) recordSession() error {
	past, err := p.opts.Local.Note(sessionsNote)
	if err != nil {
		return fmt.Errorf("read previous sessions: %w", err)
	}
	n := len(id.Session{})
	past = slices.Concat(p.session[:], past)
	if err := p.opts.Local.SetNote(sessionsNote, past[:min(len(past)/n, maxRecordedSessions)*n], true); err != nil {
		return fmt.Errorf("record the current session: %w", err)
	}
	return nil
}

// FenceCause explains why the current session was superseded. It returns ErrDelayedSession if
// the new session came from this home directory, and ErrFenced otherwise. It waits up to ten
// seconds, even if ctx is cancelled, for the local state machine to apply the new session.
func (p *Proposer) FenceCause(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sendTimeout)
	defer cancel()
	changed, stop := p.opts.Machine.WatchRecords()
	defer stop()
	for {
		active, ended, err := p.sessionState()
		if err != nil {
			return errors.Join(ErrFenced, err)
		}
		if ended || ctx.Err() != nil {
			own, err := p.ownSession(active)
			if err != nil || !own || active == p.session {
				return errors.Join(ErrFenced, err)
			}
			return ErrDelayedSession
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

// sessionState returns the node's active session according to the state machine, and whether
// p's session has been superseded.
func (p *Proposer) sessionState() (active id.Session, ended bool, err error) {
	v := p.opts.Machine.View()
	lane, e1 := v.Lane(p.opts.Self, id.Folder{})
	ended, e2 := v.SessionEnded(p.opts.Self, p.session)
	return lane.Session, ended, errors.Join(e1, e2, v.Close())
}

func (p *Proposer) ownSession(s id.Session) (bool, error) {
	past, err := p.opts.Local.Note(sessionsNote)
	for c := range slices.Chunk(past, len(s)) {
		if len(c) == len(s) && id.Session(c) == s {
			return true, err
		}
	}
	return false, err
}
