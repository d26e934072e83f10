package raftnode

import (
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// machine is the part of meta.StateMachine that this package uses. Tests substitute a fake.
type machine interface {
	// AppliedIndex returns the last applied index. It is safe for concurrent use.
	AppliedIndex() uint64
	// ApplyBatch applies entries in order. An error is fatal.
	ApplyBatch(entries []meta.IndexedEntry) error
	// Reload rereads the state after the store has been restored.
	Reload() error
	// BeforeSnapshot is called before the store is restored, and may prevent that. AfterSnapshot is
	// called once the state has been reloaded.
	BeforeSnapshot(index uint64) error
	AfterSnapshot()
	// WatchRecords returns a channel that is signalled when the members may have changed.
	WatchRecords() (<-chan struct{}, func())
	// Result returns the outcome of the proposal completed by a recently applied entry,
	// including refusals that are not stored.
	Result(index uint64) (meta.Outcome, bool)
	// Outcome returns the stored result of a proposal.
	Outcome(env meta.Envelope) (meta.Outcome, bool, error)
	// Members returns the nodes that belong to the cluster.
	Members() (map[id.Node]command.NodeRecord, error)
	// LogEntries validates a proposal and returns its log entries.
	LogEntries(env meta.Envelope, body command.Body, now time.Time) ([][]byte, error)
}

// machineAdapter implements machine for a *meta.StateMachine.
type machineAdapter struct{ *meta.StateMachine }

// read calls fn with a view of the current state.
func (a machineAdapter) read(fn func(v *meta.View) error) error {
	v := a.View()
	return errors.Join(fn(v), v.Close())
}

// Outcome implements machine.
func (a machineAdapter) Outcome(env meta.Envelope) (out meta.Outcome, ok bool, err error) {
	err = a.read(func(v *meta.View) (err error) {
		out, ok, err = v.Outcome(env.Node, env.Lane, env.Sequence)
		return err
	})
	return out, ok, err
}

// Members implements machine. A member that has never started may be left over from a failed join,
// so it is not allowed to vote.
func (a machineAdapter) Members() (map[id.Node]command.NodeRecord, error) {
	out := map[id.Node]command.NodeRecord{}
	err := a.read(func(v *meta.View) error {
		nodes, err := v.Members().All()
		for _, n := range nodes {
			started, err := v.Members().HasStarted(n.ID)
			if err != nil {
				return err
			}
			if !started {
				n.Role = command.RoleLearner
			}
			out[n.ID] = n
		}
		return err
	})
	return out, err
}

// LogEntries implements machine.
func (a machineAdapter) LogEntries(env meta.Envelope, body command.Body, now time.Time) ([][]byte, error) {
	return meta.LogEntries(env, body, now)
}
