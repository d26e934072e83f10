package reconcile

import "github.com/lockstep-sync/lockstep/meta/entry"

// Check reports which operations of a list still fit the synced tree, given that the earlier ones
// that fit succeed. Call it just before running them, because downloads take time. It does not
// consult the head: installing a superseded version is still progress.
func Check(synced Synced, queued func(entry.ID) Queued, ops []Op) []bool {
	c := checker{
		synced: synced, paths: SyncedPaths(synced),
		existing: map[entry.ID]bool{entry.Root: true}, created: map[entry.ID]bool{}, removed: map[entry.ID]bool{},
	}
	fits := make([]bool, len(ops))
	for i, op := range ops {
		fits[i] = queued(op.ID()).allows(op.Kind) && c.sourceFits(op) && c.destinationFits(op)
		switch {
		case !fits[i]:
		case !op.New.Exists():
			c.removed[op.ID()] = true
		case !op.Old.Exists() && op.New.Kind == entry.Dir:
			c.created[op.ID()] = true
			c.paths.dirs[op.ID()] = op.Path
		}
	}
	return fits
}

// allows reports whether an operation may run despite q. Only a move leaves a queued update intact.
func (q Queued) allows(kind OpKind) bool {
	if q == QueuedUpdate {
		return kind == Move
	}
	return q == QueuedNothing
}

type checker struct {
	synced                     Synced
	paths                      Paths
	existing, created, removed map[entry.ID]bool
}

func (c checker) sourceFits(op Op) bool {
	if c.synced.Get(op.ID()) != op.Old {
		return false
	}
	if op.Kind == Move {
		return c.paths.Of(op.Old.Location) == op.From
	}
	if op.Kind != Install && op.Old.Kind == entry.Dir {
		for child := range c.synced.Children(op.Old.ID) {
			if !c.removed[child.ID] {
				return false
			}
		}
	}
	return !op.Old.Exists() || c.paths.Of(op.Old.Location) == op.Path
}

func (c checker) destinationFits(op Op) bool {
	to := op.New.Location
	if !op.New.Exists() || to == op.Old.Location || c.created[to.Parent] {
		return true
	}
	if c.removed[to.Parent] {
		return false
	}
	if !c.existing[to.Parent] && !c.synced.Get(to.Parent).Exists() {
		return false
	}
	c.existing[to.Parent] = true
	occupant := c.synced.At(to)
	vacant := !occupant.Exists() || c.removed[occupant.ID]
	return c.paths.Of(to) == op.Path && vacant
}
