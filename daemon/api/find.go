package api

import (
	"cmp"
	"slices"
	"time"
)

// Operations over the files of all folders, including those that this machine does not sync.
var (
	OpFind = unary[FindRequest, FindResult](Operation{
		Name: "find", Timeout: scanTimeout,
		Summary: "Find files by name, including deleted files and earlier names",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpRecent = unary[RecentRequest, RecentResult](Operation{
		Name: "recent", Timeout: scanTimeout,
		Summary: "List the files that changed last, with one item for many that changed together",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
)

// DefaultFindLimit is the default number of items in a FindResult or a RecentResult.
const DefaultFindLimit = 50

// FindLimit returns the number of items that a request with the given Limit gets at most.
func FindLimit(requested int) int {
	if requested <= 0 {
		return DefaultFindLimit
	}
	return min(requested, MaxListLimit)
}

// FindRequest searches names. Temporary and purged files are never found.
type FindRequest struct {
	// Query has words and patterns such as *.pdf. All must match, in any order, without regard to case or
	// accents. If one matches the name, the other words may match the directories above it.
	Query string `json:"query"`
	// Folder is empty for all folders.
	Folder string `json:"folder,omitempty"`
	// Folders, unless it is nil, leaves out every other folder, and the shares that this machine has accepted.
	Folders []string `json:"folders,omitzero"`
	// Limit is described at FindLimit.
	Limit int `json:"limit,omitempty"`
}

// FindResult has the best matches first.
type FindResult struct {
	Items []Found `json:"items" nullable:"false"`
	More  bool    `json:"more"`
	// Notice names the accepted shares that did not answer.
	Notice string `json:"notice,omitempty"`
}

// Found is an existing path that matches, or a deleted one that can be recovered.
type Found struct {
	Folder string `json:"folder"`
	ListEntry
	// EarlierPath is set if only a name that the entry had before matches.
	EarlierPath    string `json:"earlier_path,omitempty"`
	EarlierPathB64 string `json:"earlier_path_b64,omitempty"`
	// Score is higher for a better match. Only its order has a meaning.
	Score int `json:"score"`
}

func (f *Found) modified() time.Time {
	if f.MTime == nil {
		return time.Time{}
	}
	return *f.MTime
}

// Merge adds the matches in other folders. limit is that of the request.
func (r *FindResult) Merge(other FindResult, limit int) {
	r.Items = append(r.Items, other.Items...)
	slices.SortStableFunc(r.Items, func(a, b Found) int {
		return cmp.Or(cmp.Compare(b.Score, a.Score), b.modified().Compare(a.modified()))
	})
	kept := min(len(r.Items), FindLimit(limit))
	r.More = r.More || other.More || kept < len(r.Items)
	r.Items = r.Items[:kept]
}

// RecentRequest asks for the latest changes. Its fields are as in FindRequest.
type RecentRequest struct {
	Folder  string   `json:"folder,omitempty"`
	Folders []string `json:"folders,omitzero"`
	Limit   int      `json:"limit,omitempty"`
}

// RecentResult has the newest changes first. It omits temporary and purged files, the contents of hidden
// directories such as .git, and changes of attributes. Directories appear only when they are moved.
type RecentResult struct {
	Items []RecentChange `json:"items" nullable:"false"`
	More  bool           `json:"more"`
	// Notice is as in FindResult.
	Notice string `json:"notice,omitempty"`
}

// ActionMixed is the action of a burst that has several, or is too large to examine.
const ActionMixed = "mixed"

// RecentChange is the last change of one file, or a burst: many changes of one kind that one machine made
// without a pause. The Path of a burst is the directory that has all of them. Action can also be "recover".
// A move between two folders that the client may read is one change, which has Move.
type RecentChange struct {
	Folder string `json:"folder"`
	LogVersion
	// CurrentPath is where the file is now, if a directory above it has moved since.
	CurrentPath    string `json:"current_path,omitempty"`
	CurrentPathB64 string `json:"current_path_b64,omitempty"`
	// Count and FirstRevision are set for a burst, whose last revision is Revision. Count is as Tally.Files.
	Count         uint64 `json:"count,omitempty"`
	FirstRevision uint64 `json:"first_revision,omitempty"`
	// IsWholeRevision is true if the burst is all of one revision, so that undoing that takes back nothing else.
	IsWholeRevision bool `json:"whole_revision,omitempty"`
	// IsEstimate is true if the burst was too large to count.
	IsEstimate bool `json:"estimate,omitempty"`
}

// Merge adds the changes in other folders. limit is that of the request.
func (r *RecentResult) Merge(other RecentResult, limit int) {
	r.Items = append(r.Items, other.Items...)
	slices.SortStableFunc(r.Items, func(a, b RecentChange) int {
		return cmp.Or(b.Saved, b.Time).Compare(cmp.Or(a.Saved, a.Time))
	})
	kept := min(len(r.Items), FindLimit(limit))
	r.More = r.More || other.More || kept < len(r.Items)
	r.Items = r.Items[:kept]
}
