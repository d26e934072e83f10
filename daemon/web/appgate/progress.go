package appgate

import (
	"maps"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// The desktop client does not try a failed file again for 25 seconds, and for five times as long after each further
	// failure, up to a day. These values are a little longer.
	firstRetry, retryFactor, lastRetry = time.Minute, 5, 25 * time.Hour
	// maxOwed limits progress.Owed. Further paths share the key anyPath, which only time removes.
	maxOwed = 256
	anyPath = ""
)

// revisions has one revision for each folder.
type revisions = map[id.Folder]id.Revision

// progress follows the syncs of one directory by one desktop client. The client says nothing of how a sync has ended,
// so each is judged when the next begins.
//
// In a sync with a new fingerprint, the client uploads the files that others have deleted, and the old versions of those
// that they have edited. Such an upload is an echo: it is answered as if it were saved, and the client removes it in the
// next ordinary sync that lists its directory. Version 3.7 has no ordinary sync for as long as any file fails.
type progress struct {
	// Taken has the revisions whose deletions and edits the client has applied to its disk. Listed has the newest that it
	// has been shown in a listing.
	Taken  revisions `json:"taken,omitempty"`
	Listed revisions `json:"listed,omitempty"`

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
	// Echoes is a checksum of the echoes in the last sync that had any. It is a part of the epoch, so that the client
	// looks at them again. A counter would keep a client that repeats its echoes syncing for ever.
	Echoes uint64 `json:"echoes,omitempty"`

	// Owed has the paths, by their hash, that the server has failed to save or list during a recovery. Newer clients end
	// their recovery all the same, and would then delete those paths.
	Owed map[string]failure `json:"owed,omitempty"`
}

// failure says when a path has last failed, and how long the client may then wait before it tries again.
type failure struct {
	At   time.Time     `json:"at"`
	Wait time.Duration `json:"wait"`
}

// isOwing reports whether the next sync must have a new fingerprint. It forgets the paths that the latest sync has not tried
// although they were due, because their user has deleted or renamed them.
func (p *progress) isOwing() bool {
	maps.DeleteFunc(p.Owed, func(_ string, f failure) bool { return p.Began.Sub(f.At) > f.Wait })
	return len(p.Owed) > 0
}

// begin ends the latest sync, and starts the next.
func (p *progress) begin(now time.Time, fingerprint, epoch string) {
	wasOrdinary := !p.HasEchoed && !p.Began.Equal(p.Renewed) && len(p.Owed) == 0
	leftStrays := p.HasStrays && !p.IsThorough
	if wasOrdinary && !leftStrays {
		p.Taken = maps.Clone(p.Listed)
		p.HasStrays = false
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

// noteEcho adds an echo, given by any number that identifies it, to the latest sync.
func (p *progress) noteEcho(echo uint64) {
	if !p.HasEchoed {
		p.Echoes = 0
	}
	p.Echoes += echo
	p.HasEchoed = true
	p.HasStrays = true
}

// noteFailure records that a path could not be saved or listed, for a cause that may pass.
func (p *progress) noteFailure(now time.Time, path string) {
	if !p.IsRecovering {
		return
	}
	if _, isKnown := p.Owed[path]; !isKnown && len(p.Owed) >= maxOwed {
		path = anyPath
	}
	if p.Owed == nil {
		p.Owed = map[string]failure{}
	}
	p.Owed[path] = failure{At: now, Wait: min(max(retryFactor*p.Owed[path].Wait, firstRetry), lastRetry)}
}
