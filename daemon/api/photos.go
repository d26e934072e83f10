package api

// Operations on the photos and videos of several folders, by the date on which they were taken. They see committed
// files, except those that are hidden or in a hidden directory. They leave out the shares that this machine has accepted.
//
// Dates are what the camera's clock showed, and have no time zone. A file that does not say when it was taken counts as
// taken when it was last modified.
var (
	OpPhotoDays = unary[PhotoDaysRequest, PhotoDays](Operation{
		Name: "photos/days", Timeout: quickTimeout,
		Summary: "Count the photos and videos of each day",
		Web:     true,
	})
	OpPhotos = unary[PhotosRequest, PhotoPage](Operation{
		Name: "photos/list", Timeout: quickTimeout,
		Summary: "List photos and videos, newest first",
		Web:     true,
	})
)

// PhotoDaysRequest asks for an overview of some folders.
type PhotoDaysRequest struct {
	// Folders is nil for all folders, except other people's own. A name that no folder has is ignored, but a
	// person's device may name only its own folders.
	Folders []string `json:"folders,omitzero"`
	// Known is the Version of an earlier answer, or empty.
	Known string `json:"known,omitempty"`
}

// PhotoDays is an overview from which a page can work out the place of every photo.
type PhotoDays struct {
	// Version changes whenever a photo of these folders is added, changed, moved or removed. If it equals the request's
	// Known, Days and Counts are empty.
	Version string `json:"version"`
	// Days has each day with a photo, newest first, as the number YYYYMMDD. Counts has the number of photos of each.
	Days   []int `json:"days" nullable:"false"`
	Counts []int `json:"counts" nullable:"false"`
	// Reading is true while some files are still to be looked at, and so may be missing. Unread counts those that have
	// been found so far.
	Reading bool `json:"reading"`
	Unread  int  `json:"unread"`
}

// PhotosRequest asks for the photos from a place in the order on.
type PhotosRequest struct {
	// Folders is as in PhotoDaysRequest.
	Folders []string `json:"folders,omitzero"`
	// Day, as YYYYMMDD, leaves out all later days. Zero leaves out none. Skip then leaves out so many of the newest photos.
	Day  int `json:"day,omitempty"`
	Skip int `json:"skip,omitempty"`
	// Limit is described at FindLimit.
	Limit int `json:"limit,omitempty"`
}

// PhotoPage has photos and videos, newest first. It continues into earlier days.
type PhotoPage struct {
	Items []Photo `json:"items" nullable:"false"`
	More  bool    `json:"more"`
	// Version and Reading are as in PhotoDays.
	Version string `json:"version"`
	Reading bool   `json:"reading"`
}

// TakenLayout is the layout of Photo.Taken.
const TakenLayout = "2006-01-02T15:04:05"

// Photo is the current version of a photo or a video.
type Photo struct {
	// ID is as in PathState.
	ID      string `json:"id"`
	Folder  string `json:"folder"`
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Content is the hash of its bytes, and Size is their number.
	Content string `json:"content"`
	Size    int64  `json:"size"`
	// Taken has the layout TakenLayout.
	Taken string `json:"taken"`
	Video bool   `json:"video,omitempty"`
}
