package rejoin

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// restrictionsNote is the key of the carriedRestrictions in the local store.
const restrictionsNote = "restrictions"

// carriedRestrictions are those of the history that a node has left by rejoining.
type carriedRestrictions struct {
	meta.Restrictions
	// Key is the one that the node had in that history.
	Key id.Node `json:"key"`
	// Admitter is the member that has admitted its new key.
	Admitter id.Node `json:"admitter"`
	// RemovedOthers is true if it had removed all other machines at once, and not each for a reason of its own.
	RemovedOthers bool `json:"removed_others,omitempty"`
}

// noteRestrictions stores the restrictions of the history that the node is about to leave, for Restrict.
// admitter is the member that has admitted its new key.
func (n *stoppedNode) noteRestrictions(db *local.DB, admitter id.Node) error {
	// They are still there if this rejoin was interrupted after it had set the old history aside, or if the
	// previous one ended before Restrict could run.
	pending, err := db.Note(restrictionsNote)
	if err != nil || len(pending) > 0 {
		return err
	}
	var last cluster.RejoinRecord
	if _, err := db.ReadNote(cluster.RejoinNote, &last); err != nil {
		return err
	}
	return n.withMachine(func(m *meta.StateMachine, _ *store.Store) error {
		v := m.View()
		defer v.Close()
		r, err := v.Restrictions()
		if err != nil {
			return err
		}
		// A node that rejoins by itself is normally just behind, and would lower rights that were raised since.
		// Revocations and removals are final, so they cannot be out of date.
		if _, err := os.Lstat(contactsFile(n.home)); err != nil {
			r.Rights = nil
		}
		note, err := json.Marshal(carriedRestrictions{
			Restrictions: r, Key: n.self, Admitter: admitter, RemovedOthers: last.RemovedOthers,
		})
		if err != nil {
			return err
		}
		return db.SetNote(restrictionsNote, note, true)
	})
}

// Restrictor makes the revocations and removals of the history that a node has left hold in the one that it has
// joined. All fields are required.
type Restrictor struct {
	Local    *local.DB
	Machine  *meta.StateMachine
	Proposer *propose.Proposer
	// WaitReplayed waits until the node has the history up to its admission.
	WaitReplayed func(context.Context) error
	// OnlyVoter returns the only voter, or zero if there are several.
	OnlyVoter func() id.Node
	// Raise raises alerts.
	Raise func(...*reason.Reason)
}

// Restrict does nothing unless the node has rejoined. It then blocks until the restrictions are committed. If ctx
// is done first, it returns nil, and the next call continues.
func (r Restrictor) Restrict(ctx context.Context) error {
	var carried carriedRestrictions
	if found, err := r.Local.ReadNote(restrictionsNote, &carried); err != nil || !found {
		return err
	}
	if r.WaitReplayed(ctx) != nil {
		return nil // shutting down
	}
	missing, folderNames, err := r.findMissing(carried)
	if err != nil {
		return fmt.Errorf("compare the revocations of two histories: %w", err)
	}
	r.Raise(describeNarrowing(missing, folderNames)...) // A later call would no longer find all of them.
	for _, cmd := range missing.Commands {
		// A refusal means that the access has ended in another way.
		if _, err := r.Proposer.Do(ctx, cmd); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("repeat a revocation: %w", err)
		}
	}
	return r.Local.SetNote(restrictionsNote, nil, true)
}

func (r Restrictor) findMissing(carried carriedRestrictions) (none meta.Narrowing, _ map[id.Folder]string, _ error) {
	var state clusterState
	if err := state.read(r.Machine); err != nil {
		return none, nil, err
	}
	v := r.Machine.View()
	defer v.Close()
	// A thief may have used the machine while it was removed.
	if _, wasRemoved, err := v.Members().Removal(carried.Key); err != nil || wasRemoved {
		return none, nil, err
	}
	// The user has probably chosen to trust the admitter again, and all those that were only removed wholesale.
	// Without its only voter, the cluster would stand still.
	spare := func(member id.Node) bool {
		return member == carried.Admitter || carried.RemovedOthers || member == r.OnlyVoter()
	}
	missing, err := carried.Missing(v, spare)
	return missing, state.folderNames, err
}

// describeNarrowing returns the alerts that tell the user of n.
func describeNarrowing(n meta.Narrowing, folderNames map[id.Folder]string) (alerts []*reason.Reason) {
	if len(n.Names) > 0 {
		alerts = append(alerts, reason.AccessNarrowed(n.Names))
	}
	if len(n.Doubtful) > 0 {
		alerts = append(alerts, reason.AccessInDoubt(n.Doubtful))
	}
	for _, p := range n.Purges {
		if name, exists := folderNames[p.Folder]; exists {
			alerts = append(alerts, reason.PurgeNotRepeated(name, string(p.Path), p.Time))
		}
	}
	return alerts
}
