package ingest

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Git checks out a commit in three steps: it creates an empty index.lock and changes the working files, it
// writes the new index into the lock and renames that, and it moves HEAD or the branch. Without a leader,
// other nodes install working files until they learn of the last step (see package tentative), so that step
// must be queued first. With a leader the Git directory follows within moments, and nothing is held.
const (
	// headPatience is how long Git may take from writing the index to moving HEAD.
	headPatience = time.Second
	// lockReportedAfter is the age of a lock from which the changes that wait for it are reported as blocked.
	lockReportedAfter = 10 * time.Second
	// lockAbandonedAfter is the age from which a lock is taken to be left over from a crash, and is ignored.
	lockAbandonedAfter = 10 * time.Minute
)

// checkout is how far Git may be with checking out a commit in a working tree.
type checkout struct {
	// lock is the lock file that Git holds, or "".
	lock    id.Path
	lockAge time.Duration
	// indexIsNew is true if HEAD may be about to move, and headIsUnqueued if it has.
	indexIsNew, headIsUnqueued bool
}

// checkouts examines each working tree of a pass once.
type checkouts struct {
	in    *Ingester
	fs    vfs.FS
	trees gitrepo.WorkTrees
	known map[gitrepo.WorkTree]checkout
}

// holdCheckouts delays or parks the candidates that may be part of an unfinished checkout, and returns them. It
// has those read again that were parked and need wait no longer. anyDelayed is true if some are not parked.
func (in *Ingester) holdCheckouts(f vfs.FS, candidates map[id.Path]*item) (held map[id.Path]bool, anyDelayed bool) {
	c := checkouts{in: in, fs: f, trees: gitrepo.NewWorkTrees(f), known: map[gitrepo.WorkTree]checkout{}}
	isNeeded := in.opts.HasLeader != nil && !in.opts.HasLeader() && !in.opts.ReceiveOnly
	held = map[id.Path]bool{}
	for path, it := range candidates {
		isReported := it.cause.Is(reason.GitLocked)
		if it.state != ready && it.state != delayed && !isReported {
			continue
		}
		if isReported {
			it.Settled = time.Now() // The lock may have gone only just now.
		}
		var awaited checkout
		if isNeeded {
			awaited = c.awaitedBy(it)
		}
		switch {
		case awaited.lockAge >= lockReportedAfter:
			if !isReported {
				in.setState(it, parked, reason.GitLocked(string(awaited.lock)))
			}
			held[path] = true
		case isReported:
			it.reading = nil // Parking gave up its content.
			in.admit(it)
			if it.state == ready {
				it.state = delayed // The next pass decides, once the files beside it have been read.
			}
			held[path] = true
		case awaited != checkout{}:
			if awaited.lock != "" {
				it.Settled = time.Now() // The shorter waits begin when the lock goes.
			}
			it.state = delayed
			held[path] = true
			anyDelayed = true
		}
	}
	return held, anyDelayed
}

// awaitedBy returns the checkout that an item waits for, or the zero checkout. Every wait is limited, so that
// neither a crash nor a program that keeps refreshing the index holds it for ever.
func (c checkouts) awaitedBy(it *item) (awaited checkout) {
	waited := time.Since(it.Settled)
	for _, tree := range c.trees.Around(it.Path) {
		state, known := c.known[tree]
		if !known {
			state = c.examine(tree)
			c.known[tree] = state
		}
		switch {
		case state.lock != "":
			return state
		case state.indexIsNew && waited < headPatience, state.headIsUnqueued && waited < scanPatience:
			awaited = state
		}
	}
	return awaited
}

// examine looks at the files in the order in which Git changes them, so that it cannot miss a checkout.
func (c checkouts) examine(tree gitrepo.WorkTree) (state checkout) {
	synced := c.in.ws.Local.Tree(c.in.ws.ID) // An error only ends the wait. The plan reads the same store.
	if !synced.Lookup(tree.GitDir.Join("HEAD")).Exists() {
		return state // Other nodes have no branch that the files could contradict.
	}
	indexLock, headLock := tree.GitDir.Join("index.lock"), tree.GitDir.Join("HEAD.lock")
	if st, age := c.stat(indexLock); st.Kind == vfs.File {
		// Once the lock has the new index, Git is done with the files. It stays so while "git commit -a"
		// waits for an editor.
		isWriting := st.Size == 0 || age < headPatience
		if isWriting && age < lockAbandonedAfter {
			return checkout{lock: indexLock, lockAge: age}
		}
	}
	if st, age := c.stat(tree.GitDir.Join("index")); st.Kind == vfs.File {
		state.indexIsNew = age < headPatience
	}
	if st, age := c.stat(headLock); st.Kind == vfs.File && age < lockAbandonedAfter {
		return checkout{lock: headLock, lockAge: age}
	}
	for _, p := range tree.HeadFiles(c.fs) {
		st, _ := c.stat(p)
		recorded := synced.Lookup(p).Stat
		isRecorded := st.SameFile(recorded) && st.MTime == recorded.MTime
		if st.Kind == vfs.File && !isRecorded && c.willBeQueued(p, st) {
			state.headIsUnqueued = true
		}
	}
	return state
}

// willBeQueued reports whether a changed file is neither ignored nor waiting for the user.
func (c checkouts) willBeQueued(p id.Path, st vfs.Stat) bool {
	if it := c.in.items[p]; it != nil {
		return it.state != parked
	}
	return !c.in.watch.Ignores(c.fs, p, st)
}

// stat also returns how long ago p was written. What cannot be examined counts as absent.
func (c checkouts) stat(p id.Path) (vfs.Stat, time.Duration) {
	st, _ := c.fs.Lstat(p)
	return st, time.Since(st.MTime.Time()).Abs()
}
