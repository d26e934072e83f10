package keeper

// state is what a job is doing for its folder.
type state int

const (
	// starting is a job that has not read its keeper record yet.
	starting state = iota
	// standby is a job whose keeper is not assigned to the folder, or no longer offers to keep it.
	standby
	// anticipating is like standby, but the folder needs this node as a keeper. If the assignment has
	// not come by job.due, the job stores versions without claiming them.
	anticipating
	// copying is a job that passes versions to the target, and has nothing to commit.
	copying
	// uncommitted is like copying, but there is progress that the target must make durable by job.due.
	uncommitted
	// failed is a job that stores nothing until its next attempt.
	failed
	// voiding is a job that has lost packs, and does nothing until its record has no watermark.
	voiding
)

func (s state) String() string {
	return [...]string{"starting", "standby", "anticipating", "copying", "uncommitted", "failed", "voiding"}[s]
}

// storing reports whether a job in state s advances its watermark.
func (s state) storing() bool { return s == copying || s == uncommitted }

// event is something that can change the state of a job.
type event int

const (
	onRecordRead event = iota // the job has read its keeper record
	onAssigned                // the keeper is active and offers to keep the folder
	onNeeded                  // the keeper is not assigned, but should be
	onReleased                // the keeper is neither assigned nor needed
	onProgress                // the target has received more than it has committed
	onCommitted               // nothing is left to commit
	onFailure                 // an attempt has failed
	onRetry                   // it is time for another attempt
	onPacksLost               // packs that the watermark may cover are gone
	onVoided                  // the record has no watermark, and none is being proposed
)

// transitions lists every change of state. A state ignores the events that it does not list.
var transitions = map[state]map[event]state{
	starting: {
		onRecordRead: standby,
	},
	standby: {
		onAssigned:  copying,
		onNeeded:    anticipating,
		onPacksLost: voiding,
	},
	anticipating: {
		onAssigned:  copying,
		onReleased:  standby,
		onPacksLost: voiding,
	},
	copying: {
		onProgress:  uncommitted,
		onFailure:   failed,
		onNeeded:    anticipating,
		onReleased:  standby,
		onPacksLost: voiding,
	},
	uncommitted: {
		onCommitted: copying,
		onFailure:   failed,
		onNeeded:    anticipating,
		onReleased:  standby,
		onPacksLost: voiding,
	},
	failed: {
		onRetry:     copying,
		onNeeded:    anticipating,
		onReleased:  standby,
		onPacksLost: voiding,
	},
	voiding: {
		onVoided: standby,
	},
}

// after returns the state that follows s when e happens.
func (s state) after(e event) state {
	if next, ok := transitions[s][e]; ok {
		return next
	}
	return s
}
