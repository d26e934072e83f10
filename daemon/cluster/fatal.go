package cluster

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/propose"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// remedy is what is done about a node that cannot go on as it is.
type Remedy uint8

const (
	// rejoin: it takes up its membership under a new key, with a new raft state, and keeps
	// its files, what it has queued, and its folders.
	Rejoin Remedy = iota + 1
	// alone: it goes on as the only member, with all that it has.
	Recover
	// halt: only a person can say what to do. It tells why, and does nothing else.
	Halt
)

// cannotGoOn ends a run of the node. The home is mended then, and the node runs again in
// the same process: whoever finds that what the home holds of the cluster is damaged,
// old, or of another history returns one with rejoin from anything that ends the run, or
// gives it to Node.end. why completes the sentence "this node stopped, for …".
type FatalError struct {
	Remedy Remedy
	Reason string
	Err    error // may be nil
}

func (c *FatalError) Error() string {
	if c.Err == nil {
		return c.Reason
	}
	return c.Reason + ": " + c.Err.Error()
}

func (c *FatalError) Unwrap() error { return c.Err }

// remedyFor finds what can be done about what ended a run, nil if nothing can.
func AsFatal(err error) *FatalError {
	if c, ok := errors.AsType[*FatalError](err); ok {
		return c
	}
	switch {
	case errors.Is(err, propose.ErrFenced):
		return &FatalError{Remedy: Halt, Reason: takenOver, Err: err}
	case errors.Is(err, raftnode.ErrStateBehind), errors.Is(err, raftnode.ErrLogGap), errors.Is(err, raftnode.ErrLogDamaged):
		return &FatalError{Remedy: Rejoin, Reason: "its record of the cluster's log was damaged or old", Err: err}
	}
	return nil
}

const takenOver = "another daemon with a copy of this home has started since, and goes on in its place"

// rejoined is what status says after a re-join, for a day.
type RejoinRecord struct {
	At    time.Time `json:"at"`
	Why   string    `json:"why"`
	Alone bool      `json:"alone,omitempty"` // it went on as the only member instead
}

// keepRejoined keeps what status is to say.
func SaveRejoinRecord(l *local.DB, r RejoinRecord) error {
	note, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return l.SetNote(RejoinNote, note, true)
}

const RejoinNoticePeriod = 24 * time.Hour

// RejoinNote is the key of the RejoinRecord in the local store.
const RejoinNote = "rejoined"
