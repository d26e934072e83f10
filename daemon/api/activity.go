package api

import "time"

// OpActivity supplies the charts of the web UI.
var OpActivity = unary[ActivityRequest, Activity](Operation{
	Name: "activity", Timeout: quickTimeout,
	Summary: "Count a folder's revisions by time",
	Web:     true, Route: ByFolder, Guest: GuestAllowed,
})

// The default and maximum number of buckets in an Activity.
const (
	DefaultActivityBuckets = 60
	MaxActivityBuckets     = 1000
)

// ActivityRequest asks how a folder's retained revisions are distributed over time.
type ActivityRequest struct {
	Folder string `json:"folder"`
	// Since and Until are inclusive. Until defaults to now. Since defaults to Activity.First, but
	// is then at least a minute before Until.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// Buckets is the number of buckets. Zero means DefaultActivityBuckets.
	Buckets int `json:"buckets,omitempty"`
}

// Activity is a histogram of a folder's retained revisions.
type Activity struct {
	// First is the time of the oldest retained revision, or zero if there is none.
	First time.Time `json:"first,omitzero"`
	// Buckets are adjacent and of equal width, oldest first.
	Buckets []ActivityBucket `json:"buckets"`
}

// ActivityBucket counts the revisions in [Start, End). The last bucket includes its End. If clock
// skew gave a revision a later time than a newer revision, it is counted with the newer one.
type ActivityBucket struct {
	Start     time.Time `json:"start"`
	End       time.Time `json:"end"`
	Revisions uint64    `json:"revisions"`
}
