package rejoin

import (
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/recovery"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// noteOrigins calls recovery.NoteOrigins with the history that the node is about to leave.
func (n *stoppedNode) noteOrigins(db *local.DB) error {
	return n.withMachine(func(m *meta.StateMachine, _ *store.Store) error { return recovery.NoteOrigins(db, m) })
}

// withMachine opens the metadata store for the duration of use.
func (n *stoppedNode) withMachine(use func(*meta.StateMachine, *store.Store) error) (err error) {
	st, err := store.Open(n.home.MetaDir(), store.Options{Log: n.log, Fatal: n.fatal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	machine, err := meta.NewStateMachine(st, n.log)
	if err != nil {
		return err
	}
	return use(machine, st)
}
