package meta

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Right is something that a save needs of its share. It is never stored.
type Right uint8

// The rights that a save can lack.
const (
	RightWrite   Right = iota + 1 // The share only reads.
	RightQuota                    // The save costs more than is left of Share.Quota.
	RightRoot                     // It reaches outside Share.Root.
	RightReplace                  // The share is UploadOnly, and the save does more than that allows.
	RightPath                     // It breaks a rule of GuestPaths.
)

// SaveRefusal says why a share may not make a save. The zero value means that it may.
type SaveRefusal struct {
	Lacks Right
	// Path is set only for RightPath. An entry that is out of the share's reach has none, because the share may not
	// learn what is in it.
	Path PathRefusal
	// detail is Outcome.Detail.
	detail id.Path
}

// reason returns the Outcome.Reason of a refusal.
func (r SaveRefusal) reason() string {
	switch r.Lacks {
	case RightWrite:
		return ReasonReadOnly
	case RightQuota:
		return ReasonOverQuota
	}
	return ReasonForbidden
}

// Rights decides which saves an active share may make. The member that takes a save asks about its plan, to refuse
// early and in clear words. The state machine has the last word, because it asks about what the conflict rules make of that.
type Rights struct {
	Share Share
	Paths GuestPaths
	// Shares must be of the same state as the trees that are judged.
	Shares ShareView
}

// Check judges changes that were planned on t, and cost charge bytes of the quota. t gets any read error.
func (r Rights) Check(t *history.Tree, changes []entry.Change, charge int64) SaveRefusal {
	versions := make([]entry.Version, 0, len(changes))
	for _, c := range changes {
		switch {
		case entry.OnlyDirTime(c.Old, c.New):
		case c.New.Exists():
			versions = append(versions, entry.Version{ID: c.ID, State: entry.Live, Entry: c.New})
		default:
			versions = append(versions, entry.Version{ID: c.ID, State: entry.Deleted, Entry: c.Old})
		}
	}
	_, refusal := r.decide(t, versions, charge)
	return refusal
}

// decide judges the versions that a save adds to base, and returns those to write. A version that only sets the time of
// a directory is left out instead of being refused. base may be nil if there are no versions.
func (r Rights) decide(base *history.Tree, versions []entry.Version, charge int64) ([]entry.Version, SaveRefusal) {
	switch {
	case !r.Share.Write || r.Share.Revision != 0:
		return nil, SaveRefusal{Lacks: RightWrite}
	case !r.Share.affords(charge):
		return nil, SaveRefusal{Lacks: RightQuota}
	case len(versions) == 0:
		return versions, SaveRefusal{}
	}
	places := newSaveCheck(r.Paths, base, versions)
	reach := newReachCheck(r, base, places.after.version, versions)
	// All places are judged before the reach of any, because existing logs have that order in their outcomes. It also
	// limits the depth through which reach has to climb.
	placed := make([]entry.Version, 0, len(versions))
	for _, v := range versions {
		if old := base.Head(v.ID); setsOnlyDirTime(old, v) && places.isClosed(old) {
			continue
		}
		if refusal, p := places.judge(v); refusal.Refuses() {
			if lacks := reach.judge(v); lacks != 0 {
				return nil, SaveRefusal{Lacks: lacks, detail: p}
			}
			return nil, SaveRefusal{Lacks: RightPath, Path: refusal, detail: p}
		}
		placed = append(placed, v)
	}
	allowed := placed[:0]
	for _, v := range placed {
		switch lacks := reach.judge(v); {
		case lacks == 0:
			allowed = append(allowed, v)
		case !setsOnlyDirTime(base.Head(v.ID), v):
			return nil, SaveRefusal{Lacks: lacks}
		}
	}
	return allowed, SaveRefusal{}
}

func (s Share) affords(charge int64) bool { return s.Quota == 0 || charge <= s.Quota-s.Used }

func setsOnlyDirTime(old, v entry.Version) bool {
	return old.State == v.State && entry.OnlyDirTime(old.Entry, v.Entry)
}

// reachCheck judges the versions of one save by Share.Root and Share.UploadOnly.
type reachCheck struct {
	Rights
	base  *history.Tree
	after func(entry.ID) entry.Version
	// arriving has the number of changed files that end up with each content.
	arriving map[entry.Content]int
}

func newReachCheck(r Rights, base *history.Tree, after func(entry.ID) entry.Version, versions []entry.Version) reachCheck {
	c := reachCheck{Rights: r, base: base, after: after}
	if !r.Share.UploadOnly {
		return c
	}
	c.arriving = make(map[entry.Content]int)
	for _, v := range versions {
		if v.IsLive() && v.Kind == entry.File && base.Head(v.ID).IsLive() {
			c.arriving[v.Content]++
		}
	}
	return c
}

// judge returns the right that v lacks, or 0. It must be called only once for each version.
func (c reachCheck) judge(v entry.Version) Right {
	if c.Share.Root == entry.Root && !c.Share.UploadOnly {
		return 0
	}
	old := c.base.At(v.ID, ^id.Revision(0))
	switch {
	case c.Share.UploadOnly && !c.isUpload(old, v):
		return RightReplace
	case !c.Share.Contains(v.Parent, c.after), old.Exists() && !c.Share.Contains(old.Parent, c.base.Head):
		return RightRoot
	}
	return 0
}

// isUpload reports whether v creates an entry, or replaces or renames a file that the share wrote last.
// A rename over another such file deletes one entry, and uses up an element of arriving.
func (c reachCheck) isUpload(old history.Record, v entry.Version) bool {
	if old.State == 0 {
		return true
	}
	if !old.IsLive() || old.Kind != entry.File {
		return false
	}
	own, err := c.Shares.Authored(c.Share, old)
	c.base.Fail(err)
	if !own || v.IsLive() {
		return own
	}
	c.arriving[old.Content]--
	return c.arriving[old.Content] >= 0
}
