package folder

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/materialize"
)

// tune gives an engine what the node has set for it.
func (n *node) tune(e *Engine) {
	if n.least != 0 {
		e.least = n.least
	}
	if n.calm != 0 {
		e.calm = n.calm
	}
	if n.hasty != 0 {
		e.haste.least, e.haste.after, e.haste.share = n.hasty, time.Millisecond, 0
	}
	if n.commitMax != 0 {
		e.commitMax = n.commitMax
	}
	if n.page != 0 {
		e.page, e.firstPage, e.portion = n.page, n.page, 3*n.page*pathWeight("d/file")
	}
	if n.saving != 0 {
		e.savingFor = n.saving
	}
	if n.syncFor != 0 {
		e.syncFor = n.syncFor
	}
	if n.beside != 0 {
		e.besideFrom, e.besideFor = n.from, n.beside
	}
	if n.openRoot != nil {
		e.openRoot = n.openRoot
	}
	e.firstFor = patience // however slow the machine is
	begun := time.Now()
	e.exec = materialize.New(materialize.Options{FS: e.openFS, Content: content{e}, Displaced: keeper{e}, OnRecovered: e.settlePlacements, OnCommitted: e.placed, Log: e.o.Log,
		Now: func() time.Time {
			if n.unswept.Load() {
				return begun
			}
			return time.Now()
		}})
}

// large is how files are read that are large, or many.
type large struct {
	from   int64         // bytes, the least of a file that is read so
	beside time.Duration // that a batch waits for a file, all of which are read beside it; 0: as ever
}
