package appgate

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// The desktop client does not try a failed file again for 25 seconds, and for five times as long after each further
	// failure, up to a day. These values are a little longer.
	firstRetry, retryFactor, lastRetry = time.Minute, 5, 25 * time.Hour
	// A client that goes on repeating its echoes would sync for ever if each made it list again. So after quickAttempts, the
	// pauses begin at a minute and double, up to maxDoublings times.
	quickAttempts, maxDoublings = 4, 8
)

// Revisions has one revision for each folder. It is never changed once it is made.
type Revisions = map[id.Folder]id.Revision

// progress follows the syncs of one directory by one desktop client. The client says nothing of how a sync has ended,
// so each is judged when the next begins.
//
// In a sync with a new fingerprint, the client uploads the files that others have deleted, and the old versions of those
// that they have edited. Such an upload is an echo: it is answered as if it were saved, and the client removes it in the
// next ordinary sync that lists its directory. Version 3.7 has no ordinary sync for as long as any file fails.
type progress struct {
	// Taken has the revisions whose deletions and edits the client has applied to its disk. Listed has the newest that it
	// has been shown in a listing.
	Taken  Revisions `json:"taken,omitempty"`
	Listed Revisions `json:"listed,omitempty"`
	// Earlier has what Listed was when the latest syncs began, newest first. A deleted directory is shown as empty in two
	// syncs, because the first may be interrupted. TakenDirectories is like Taken for those, and so lags behind it.
	Earlier          [3]Revisions `json:"earlier"`
	TakenDirectories Revisions    `json:"taken_directories,omitempty"`
	// emptied is that of the latest sync. A restart ends that sync.
	emptied Emptied

	// Began, Fingerprint and Epoch are those of the latest sync. See Visit.Epoch.
	Began       time.Time `json:"began"`
	Fingerprint string    `json:"fingerprint"`
	Epoch       string    `json:"epoch"`
	// Renewed is when a sync last began with a new fingerprint.
	Renewed time.Time `json:"renewed,omitzero"`
	// IsRecovering is true while the client may be uploading files that the server has forgotten.
	IsRecovering bool `json:"recovering,omitempty"`
	// IsThorough is true if the latest sync had a new epoch, and so has listed every directory.
	IsThorough bool `json:"thorough,omitempty"`

	// HasEchoed is true if the latest sync had an echo. HasStrays is true until the client must have removed all echoes.
	HasEchoed bool `json:"echoed,omitempty"`
	HasStrays bool `json:"strays,omitempty"`
	// Relistings is a part of the epoch, and grows so that the client looks at its strays again. Attempts counts that since
	// there were none, and the next is due at NextAttempt.
	Relistings  int       `json:"relistings,omitempty"`
	Attempts    int       `json:"attempts,omitempty"`
	NextAttempt time.Time `json:"next_attempt,omitzero"`

	// Failed is when the server has last failed to save or list something during a recovery. Newer clients end their recovery
	// all the same, and would then delete that. Wait is how long the client may take to try again, or 0 once it has.
	// FirstFailed is when Wait was last 0.
	Failed      time.Time     `json:"failed,omitzero"`
	FirstFailed time.Time     `json:"first_failed,omitzero"`
	Wait        time.Duration `json:"wait,omitempty"`
}

// isOwing reports whether the next sync must have a new fingerprint. That ends only once a sync has had no failure although
// all were due. The success of the file that has failed is not enough, because the client gives up larger files unasked.
func (p *progress) isOwing() bool {
	if p.Began.Sub(p.Failed) > p.Wait {
		p.Wait = 0
	}
	return p.Wait > 0
}

// begin ends the latest sync, and starts the next.
func (p *progress) begin(now time.Time, fingerprint, epoch string) {
	// A sync with a new fingerprint may have been interrupted before its echoes. The very first is trusted, because every
	// deletion since the app was added would otherwise count as not taken.
	mayHaveOmittedEchoes := p.Began.Equal(p.Renewed) && p.Taken != nil
	wasOrdinary := !mayHaveOmittedEchoes && p.Wait == 0
	p.Earlier = [...]Revisions{p.Listed, p.Earlier[0], p.Earlier[1]}
	if wasOrdinary && !p.hasLeftStrays() {
		p.Taken = p.Listed
		p.TakenDirectories = p.Earlier[2]
		p.HasStrays = false
		p.Attempts = 0
		p.NextAttempt = time.Time{}
	}
	// A sync that is interrupted leaves the client in its recovery, however long it then sleeps.
	p.IsRecovering = p.Began.Sub(p.Renewed) < lastRetry
	if fingerprint != p.Fingerprint {
		p.Renewed = now
		p.IsRecovering = true
	}
	p.IsThorough = epoch != p.Epoch
	p.HasEchoed = false
	p.Began = now
	p.Fingerprint = fingerprint
	p.Epoch = epoch
}

// hasLeftStrays reports whether the client may still have an echo on its disk after the latest sync.
func (p *progress) hasLeftStrays() bool {
	mayBeUnlisted := p.HasStrays && !p.IsThorough
	return p.HasEchoed || mayBeUnlisted
}

// noteEcho records the first echo of the latest sync.
func (p *progress) noteEcho(now time.Time) {
	p.HasEchoed = true
	p.HasStrays = true
	p.relistIfDue(now)
}

// relistIfDue changes the epoch, if the client has strays and it is time for another attempt to have them removed.
func (p *progress) relistIfDue(now time.Time) {
	isFutile := p.Wait > 0 // The next sync is a recovery again, and removes nothing.
	if !p.hasLeftStrays() || isFutile || now.Before(p.NextAttempt) {
		return
	}
	p.Relistings++
	p.Attempts++
	if p.Attempts >= quickAttempts {
		p.NextAttempt = now.Add(time.Minute << min(p.Attempts-quickAttempts, maxDoublings))
	}
}

// noteFailure records that something could not be saved or listed, for a cause that may pass.
func (p *progress) noteFailure(now time.Time) {
	if !p.IsRecovering {
		return
	}
	if p.Wait == 0 {
		p.FirstFailed = now
	}
	if isFirstOfSync := p.Failed.Before(p.Began); isFirstOfSync {
		// The client's pause grows only once it has sat out the previous one, so quick failures are of different files.
		longest := firstRetry + retryFactor*min(now.Sub(p.FirstFailed), lastRetry)
		p.Wait = min(max(retryFactor*p.Wait, firstRetry), longest, lastRetry)
	}
	p.Failed = now
}

// emptiedSince returns the revisions after which a deleted directory is shown as empty in the latest sync.
func (p *progress) emptiedSince() Revisions {
	if p.Earlier[1] == nil {
		return p.Earlier[0]
	}
	return p.Earlier[1]
}

// Emptied is a set of directories and all their parents. It has the names of those in each.
type Emptied map[id.Path][]string

// Has reports whether p is in the set.
func (e Emptied) Has(p id.Path) bool {
	_, ok := e[p]
	return ok
}

// Add adds p and its parents.
func (e Emptied) Add(p id.Path) {
	if e.Has(p) {
		return
	}
	e[p] = nil
	if p != "" {
		e.Add(p.Dir())
		e[p.Dir()] = append(e[p.Dir()], p.Base())
	}
}
