// Package deleteguard holds a mass deletion until the user allows or reverts it.
//
// A mass deletion arrives as a series of plans that may each look small. When deletions add up, the
// guard compares the whole synced tree with the disk, and decides once the result stops changing. It
// stores only the fact that it is holding, and since when. What it holds is whatever is missing from the disk.
//
// The deletions that were sent before that count as part of the mass deletion (accident.go). A revert brings
// them back, and so does the news that the folder was being moved to another disk (takeback.go).
package deleteguard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// minFiles is the size of the smallest mass deletion. Directories never count.
	minFiles = 50
	// window is how long a deletion counts together with later ones.
	window = 10 * time.Second
	// recountDelay is the time between counts while deletions wait, for up to maxDelay.
	recountDelay = 500 * time.Millisecond
	maxDelay     = 30 * time.Second
	// minBacklog is the number of unexamined changes that makes even a small deletion suspicious.
	minBacklog = 10
	// A folder with more than smallFolder rows is not counted until one in countRatio is deleted.
	smallFolder = 10_000
	countRatio  = 20
)

// Guard protects one folder. It is safe for concurrent use.
type Guard struct {
	ws      *workspace.Workspace
	changed func()
	held    atomic.Pointer[local.Held]
	// reviewed wakes Run, because an episode may have begun.
	reviewed chan struct{}

	mu sync.Mutex
	episode
}

// episode is the state of a series of deletions that are less than a window apart.
type episode struct {
	began, last time.Time
	// recent has the deletions that have passed within the window or, during a hold, before the hold.
	recent []deletion
	// hasReadSent is true once recent has been read from history for the current hold.
	hasReadSent bool
	// cleared has the files that pass without another count. message describes those that the user allowed.
	cleared IDs
	message string
	// waitingSince is set while deletions wait for the count to settle.
	waitingSince time.Time
	// counted is when gone was last determined or, during a hold, when it last changed.
	counted time.Time
	gone    int
	// knownFiles is a lower bound for the files of the folder, which was established at the time sized.
	knownFiles int
	sized      time.Time
}

type deletion struct {
	path id.Path
	hash uint64 // fingerprint of the content
	time time.Time
}

// New returns a Guard that calls changed when a hold ends or its size changes. changed must not block.
func New(ws *workspace.Workspace, changed func()) *Guard {
	return &Guard{ws: ws, changed: changed, reviewed: make(chan struct{}, 1)}
}

// Load restores the hold from before a restart.
func (g *Guard) Load() error {
	h, ok, err := g.ws.Local.Held(g.ws.ID)
	if ok {
		g.held.Store(&h)
	}
	return err
}

// Held returns the current hold, or nil. It does not block. The result must not be modified.
func (g *Guard) Held() *local.Held { return g.held.Load() }

// Review implements ingest.Options.Review.
func (g *Guard) Review(f vfs.FS, plan reconcile.LocalPlan, backlog int) (ingest.Verdict, error) {
	if g.Held() != nil {
		return ingest.Verdict{Held: true}, nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case g.reviewed <- struct{}{}:
	default:
	}
	g.expire()
	now := time.Now()
	defer func() { g.last = time.Now() }()
	start := cmp.Or(g.waitingSince, now).Add(-window)
	g.recent = slices.DeleteFunc(g.recent, func(d deletion) bool { return d.time.Before(start) })

	var verdict ingest.Verdict
	var deleted []deletion
	uncleared := 0
	for _, u := range plan.Updates {
		switch {
		case u.New.Exists() || u.Old.Kind == entry.Dir || u.Old.OffDisk() || g.isTemporary(u.Old, start):
		case g.cleared.has(u.Old.ID) && g.message != "":
			verdict.Message = g.message
		default:
			deleted = append(deleted, deletion{u.Path, fingerprint(u.Old.Hash), now})
			if !g.cleared.has(u.Old.ID) {
				uncleared++
			}
		}
	}
	if uncleared > 0 && g.needsCount(len(deleted)+len(g.recent), backlog) {
		if v, err := g.decide(f, plan, len(deleted), start); err != nil || v != (ingest.Verdict{}) {
			return v, err
		}
	}
	g.knownFiles -= len(plan.Updates) // Each may remove a file.
	if len(deleted) > 0 {
		g.began = cmp.Or(g.began, now)
		g.recent = append(g.recent, deleted...)
	}
	return verdict, nil
}

// expire ends the episode if there has been no deletion for a window, and reports whether it is over.
func (e *episode) expire() bool {
	if time.Since(e.last) > window {
		*e = episode{}
	}
	return e.last.IsZero()
}

// isTemporary reports whether a program on this machine wrote a file after start and while others were
// being deleted, as in a spool directory. A mass deletion removes what existed when it began.
func (g *Guard) isTemporary(r local.Row, start time.Time) bool {
	isRecent := !g.began.IsZero() && r.Stat.CTime > max(g.began.UnixNano(), start.UnixNano())
	return isRecent && g.isOwn(r.ID)
}

// isOwn reports whether an entry's latest version came from this machine's disk. The time of any other
// file only says when it was installed. It returns false if history cannot be read.
func (g *Guard) isOwn(e entry.ID) bool {
	v := g.ws.Machine.View()
	defer v.Close()
	folder := v.In(g.ws.ID)
	remote := folder.Entries()
	revision := remote.Revision(e)
	if revision == 0 { // It is still queued.
		return remote.Err() == nil
	}
	c, _, err := folder.Commit(revision)
	if err != nil || c.Origin != command.OriginEdit {
		return false
	}
	own, err := v.Members().SameNode(g.ws.Self, c.Node)
	return err == nil && own
}

func (g *Guard) needsCount(deleted, backlog int) bool {
	if !g.waitingSince.IsZero() {
		return true
	}
	moreMayFollow := backlog >= minBacklog && time.Since(g.counted) >= recountDelay
	if deleted < minFiles && !moreMayFollow {
		return false
	}
	return !g.hasMoreFiles(max(smallFolder, deleted*countRatio))
}

// hasMoreFiles reports whether the folder has more than n files. A long deletion asks for each of its plans, with a
// growing n. So this reads twice as many rows as it must, and answers the next calls from that.
func (g *Guard) hasMoreFiles(n int) bool {
	if g.knownFiles > n && time.Since(g.sized) < window {
		return true
	}
	g.sized = time.Now()
	g.knownFiles = 0
	for r := range g.ws.Local.Tree(g.ws.ID).All(entry.Location{}) {
		if r.Kind != entry.Dir {
			g.knownFiles++
		}
		if g.knownFiles > 2*n {
			break
		}
	}
	return g.knownFiles > n
}

// decide counts the missing files, of which the plan deletes the given number.
func (g *Guard) decide(f vfs.FS, plan reconcile.LocalPlan, deleted int, start time.Time) (ingest.Verdict, error) {
	first := g.waitingSince.IsZero()
	if wait := recountDelay - time.Since(g.counted); !first && wait > 0 {
		return ingest.Verdict{Wait: wait}, nil
	}
	c, err := g.count(f, plan, start)
	if err != nil {
		return ingest.Verdict{}, err
	}
	mass := c.gone >= minFiles && 2*c.gone > c.total
	// A falling count may be a checkout, which removes files before it writes others.
	fellBelowMass := c.gone < g.gone && !mass
	settled := c.gone == g.gone || fellBelowMass || time.Since(g.waitingSince) > maxDelay
	if first {
		settled = c.gone < minFiles && c.Deletes <= deleted
	}
	g.counted = time.Now()
	g.gone = c.gone
	switch {
	case !settled:
		g.waitingSince = start.Add(window)
		return ingest.Verdict{Wait: recountDelay}, nil
	case !mass:
		g.waitingSince = time.Time{}
		g.cleared = c.Files
		g.message = ""
		return ingest.Verdict{}, nil
	}
	return ingest.Verdict{Held: true}, g.hold(f, plan, c.Missing)
}

// hold starts to hold the missing files, and counts them together with the deletions that were sent.
func (g *Guard) hold(f vfs.FS, plan reconcile.LocalPlan, missing Missing) error {
	view, err := outbox.View(g.ws)
	if err != nil {
		return err
	}
	defer view.Close()
	h := local.Held{Since: g.waitingSince}
	end := ending{noticed: h.Since, onDisk: deletedAt(f, missing.Roots), pause: pauseBefore(missing.Deletes)}
	if h.Began, err = findStart(g.ws, view, end); err != nil {
		return fmt.Errorf("find the start of a mass deletion: %w", err)
	}
	g.episode = episode{}
	if _, err := g.readSent(h); err != nil {
		return err
	}
	c, err := g.count(f, plan, h.Since.Add(-window))
	if err != nil {
		return err
	}
	h.Deletes = c.Deletes + c.Sent
	h.Paths = c.total
	b := g.ws.Local.NewBatch()
	b.SetHeld(g.ws.ID, h)
	g.held.Store(&h)
	g.ws.Log.Warn("mass deletion detected; deletions are held for approval", "deletes", h.Deletes, "sent", c.Sent, "paths", h.Paths)
	return b.Commit(true)
}

// readSent has later counts include the deletions that were sent before a hold, and plans to take those back.
func (g *Guard) readSent(h local.Held) (plan TakeBack, err error) {
	plan, g.recent, err = planRevert(g.ws, h)
	g.hasReadSent = err == nil
	return plan, err
}

// Run calls Refresh periodically during a hold, and frees the memory of past episodes, until ctx is canceled.
func (g *Guard) Run(ctx context.Context) error {
	g.mu.Lock()
	g.hasReadSent = false // History may have been incomplete until now.
	g.mu.Unlock()
	for {
		began := time.Now()
		if err := g.Refresh(); err != nil {
			g.ws.Log.Warn("failed to count held deletions", "error", err)
		}
		delay := max(time.Second, 50*time.Since(began))
		if g.isIdle() {
			select {
			case <-ctx.Done():
			case <-g.reviewed:
			}
		}
		if ctxutil.Sleep(ctx, delay) != nil {
			return nil
		}
	}
}

func (g *Guard) isIdle() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.Held() == nil && g.expire()
}

// Refresh counts the held deletions again. The hold ends if all files are back, or if few are missing
// and the user has stopped putting them back.
func (g *Guard) Refresh() error {
	return g.whileHeld(func(h local.Held, c census) error {
		if c.gone != g.gone {
			g.counted = time.Now()
			g.gone = c.gone
		}
		fewStayMissing := c.gone < minFiles && time.Since(g.counted) >= window
		if c.gone == 0 || fewStayMissing {
			g.ws.Log.Info("deletions are no longer held because the files were restored or only moved", "missing", c.gone)
			return g.release(c.Files, "")
		}
		if deletes := c.Deletes + c.Sent; h.Deletes != deletes {
			h.Deletes = deletes
			h.Paths = max(h.Paths, c.total)
			g.held.Store(&h)
			g.changed()
		}
		return nil
	})
}

// Resolve calls fn with the held deletions, if there are any, and with the way to take back those that were
// sent. Unless fn fails or dryRun is set, the hold then ends. If fn returns a commit message, exactly the
// held deletions are allowed.
func (g *Guard) Resolve(dryRun bool, fn func(Missing, TakeBack) (message string, err error)) error {
	return g.whileHeld(func(h local.Held, c census) error {
		sent, err := g.readSent(h)
		if err != nil {
			return err
		}
		message, err := fn(c.Missing, sent)
		if err != nil {
			return err
		}
		if dryRun {
			return nil
		}
		if message == "" {
			c.Files = nil
		}
		return g.release(c.Files, message)
	})
}

func (g *Guard) whileHeld(fn func(local.Held, census) error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	h := g.Held()
	if h == nil {
		return nil
	}
	if !g.hasReadSent {
		if _, err := g.readSent(*h); err != nil {
			return err
		}
	}
	f, err := g.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	c, err := g.count(f, reconcile.LocalPlan{}, h.Since.Add(-window))
	if err != nil {
		return err
	}
	return fn(*h, c)
}

func (g *Guard) release(cleared IDs, message string) error {
	b := g.ws.Local.NewBatch()
	b.DropHeld(g.ws.ID)
	if err := b.Commit(true); err != nil {
		return err
	}
	g.episode = episode{last: time.Now(), cleared: cleared, message: message}
	g.held.Store(nil)
	g.changed()
	return nil
}
