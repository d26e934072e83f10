package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Operations on a folder's drive: its files as metadata and the chunk store have them, whether or not
// this machine syncs the folder. They keep no state for a client, so one can outlast the daemon.
// Failures that a file system has a name for carry a drive code, such as reason.DriveNotFound.
var (
	// OpDriveStat follows no symlinks. The root is a directory with a zero ID.
	OpDriveStat = unary[DriveStatRequest, DriveEntry](Operation{
		Name: "drive/stat", Timeout: quickTimeout,
		Summary: "Describe one path, without fetching content",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	// OpDriveLocate fails with reason.DriveNotFound for an entry that the state has never had.
	OpDriveLocate = unary[DriveLocateRequest, DrivePlace](Operation{
		Name: "drive/locate", Timeout: quickTimeout,
		Summary: "Find the path of an entry by its ID",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	OpDriveList = unary[DriveListRequest, DrivePage](Operation{
		Name: "drive/list", Timeout: quickTimeout,
		Summary: "List a part of a directory, without fetching content",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	// OpDriveIndex is the basis of a history mount.
	OpDriveIndex = unary[DriveIndexRequest, DriveIndex](Operation{
		Name: "drive/index", Timeout: quickTimeout,
		Summary: "List a folder's revisions, or the days on which it has changed",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	// OpDriveWatch first emits an event with All set.
	OpDriveWatch = list[DriveWatchRequest, DriveEvent](Operation{
		Name: "drive/watch", Live: true,
		Summary: "Follow the changes to a folder's paths",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	// OpDriveRead fails within seconds if content is neither cached nor reachable. Of CatInfo, only Size is
	// set. It is less than Length only at the end of the file.
	OpDriveRead = download[DriveReadRequest](Operation{
		Name:    "drive/read",
		Summary: "Read a range of one version, fetching only what is needed",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	// OpDrivePhoto fails like OpDriveRead. Its results are kept in the read cache.
	OpDrivePhoto = unary[DrivePhotoRequest, DrivePhoto](Operation{
		Name:    "drive/photo",
		Summary: "Get a photo's thumbnail or preview, or the date on which it was taken",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	// OpDriveChange returns once the change is durably queued, and the other operations show it. It needs
	// no quorum. The result is the entry as it was saved, or zero after DriveRemove. If the data ends
	// early, nothing changes.
	OpDriveChange = upload[DriveChange, DriveEntry](Operation{
		Name:    "drive/change",
		Summary: "Save, create, rename or remove one entry, as an ordinary versioned change",
		Route:   ByFolder, Guest: GuestAdapted,
	})
)

// DriveTree names one state of a folder.
type DriveTree struct {
	Folder string `json:"folder"`
	// Rev is zero for the head with this machine's queued saves, which is the only state that can change.
	Rev Rev `json:"rev,omitzero"`
}

// DriveKind is a file type.
type DriveKind string

// Kinds of entry.
const (
	DriveFile      DriveKind = "file"
	DriveDirectory DriveKind = "directory"
	DriveSymlink   DriveKind = "symlink"
)

// DriveContent identifies a file's bytes.
type DriveContent struct {
	Size int64     `json:"size,omitempty"`
	Hash id.Digest `json:"hash,omitzero"`
	// Manifest is the root of the chunk tree. It is zero if there is at most one chunk.
	Manifest id.Digest `json:"manifest,omitzero"`
}

// DriveEntry is one version of a file, directory or symlink.
type DriveEntry struct {
	// ID stays the same through renames and edits, and Version names this version. Both are hexadecimal.
	ID      string `json:"id,omitempty"`
	Version string `json:"version,omitempty"`
	// Name is the last component of the path. It is empty for the root.
	Name RawPath   `json:"name,omitempty"`
	Kind DriveKind `json:"kind,omitempty"`
	DriveContent
	// Target is that of a symlink.
	Target RawPath `json:"target,omitempty"`
	// Mode holds the permission bits. It is a default if the folder does not sync modes.
	Mode    uint32    `json:"mode,omitempty"`
	ModTime time.Time `json:"mod_time,omitzero"`
	// Revision is the number of the state that was read. Only OpDriveStat sets it, and only if Rev is not zero.
	Revision uint64 `json:"revision,omitempty"`
}

// DriveStatRequest asks for one path. Paths are relative to the folder's root, which is "".
type DriveStatRequest struct {
	DriveTree
	Path RawPath `json:"path,omitempty"`
}

// DriveLocateRequest asks for the path that Path has when it starts at the entry with an ID, or at the root.
type DriveLocateRequest struct {
	DriveTree
	Entry string  `json:"entry,omitempty"`
	Path  RawPath `json:"path,omitempty"`
}

// DrivePlace has a path that need not exist. Names that exist in another Unicode form are spelled as they are stored.
type DrivePlace struct {
	Path RawPath `json:"path,omitempty"`
	// Deleted is true if the entry is. Path then starts where it last was.
	Deleted bool `json:"deleted,omitempty"`
}

// DriveListRequest asks for the entries of a directory, in the order of their names' bytes.
type DriveListRequest struct {
	DriveTree
	Path RawPath `json:"path,omitempty"`
	// After is the last name of the previous page, or empty.
	After RawPath `json:"after,omitempty"`
	// Limit defaults to MaxListLimit, and is at most that.
	Limit int `json:"limit,omitempty"`
}

// DrivePage is a part of a directory. It leaves out purged files.
type DrivePage struct {
	Entries []DriveEntry `json:"entries"`
	More    bool         `json:"more,omitempty"`
}

// DriveIndexRequest asks for retained revisions, oldest first.
type DriveIndexRequest struct {
	Folder string `json:"folder"`
	// Zone, if set, selects only the last revision of each day in the time zone with this IANA name, or "Local".
	Zone string `json:"zone,omitempty"`
	// After is the last revision of the previous page, or 0.
	After uint64 `json:"after,omitempty"`
}

// DriveIndex is a page of revisions.
type DriveIndex struct {
	Revisions []DriveRevision `json:"revisions"`
	More      bool            `json:"more,omitempty"`
}

// DriveRevision is a committed revision, and the time at which it was saved.
type DriveRevision struct {
	Number uint64    `json:"number"`
	Time   time.Time `json:"time"`
}

// DriveWatchRequest names the folder to follow.
type DriveWatchRequest struct {
	Folder string `json:"folder"`
}

// DriveEvent says which paths may have changed, appeared or disappeared. A rename gives both.
type DriveEvent struct {
	Paths []RawPath `json:"paths,omitempty"`
	// All replaces Paths if they are too many or not known.
	All bool `json:"all,omitempty"`
}

// DriveReadRequest asks for bytes of the version that a client has opened.
type DriveReadRequest struct {
	Folder string `json:"folder"`
	// File is from OpDriveStat, OpDriveList or OpDriveChange. Path is where that was, and is only for messages.
	File DriveEntry `json:"file"`
	Path RawPath    `json:"path,omitempty"`
	// Offset and Length are in bytes. The daemon recognizes sequential reads, and then reads ahead.
	Offset int64 `json:"offset,omitempty"`
	Length int64 `json:"length"`
}

// PhotoPart is something that is derived from a photo or a video.
type PhotoPart string

// Parts of a photo.
const (
	// PhotoThumbnail fills a tile, and PhotoPreview a screen. For a video, both show one of its first frames.
	PhotoThumbnail PhotoPart = "thumbnail"
	PhotoPreview   PhotoPart = "preview"
	PhotoTaken     PhotoPart = "taken"
)

// DrivePhotoRequest asks about a version, which it names as a DriveReadRequest does.
type DrivePhotoRequest struct {
	Folder string     `json:"folder"`
	File   DriveEntry `json:"file"`
	Want   PhotoPart  `json:"want"`
}

// DrivePhoto has the part that was asked for.
type DrivePhoto struct {
	// Thumbnail is the JPEG of a PhotoThumbnail or a PhotoPreview. If none can be made of this content, Refusal says why.
	Thumbnail []byte `json:"thumbnail,omitempty"`
	Refusal   string `json:"refusal,omitempty"`
	// Taken is zero if the file does not say.
	Taken time.Time `json:"taken,omitzero"`
}

// DriveAction is a kind of change.
type DriveAction string

// Actions. Each is one commit. The parent of a new path must exist.
const (
	// DriveSave gives Path the data that follows as its content.
	DriveSave DriveAction = "save"
	// DriveMakeDirectory and DriveMakeSymlink fail if Path exists.
	DriveMakeDirectory DriveAction = "mkdir"
	DriveMakeSymlink   DriveAction = "symlink"
	// DriveSetAttributes changes only Mode and ModTime.
	DriveSetAttributes DriveAction = "set_attributes"
	// DriveRename moves From to Path. Moving a file over a file edits that one, and removes From.
	DriveRename DriveAction = "rename"
	// DriveCopy gives Path the content of the file From, without reading it.
	DriveCopy DriveAction = "copy"
	// DriveRemove fails for a directory that has entries, unless Recursive is set.
	DriveRemove DriveAction = "remove"
)

// DriveChange changes the current state of a folder.
type DriveChange struct {
	Folder string      `json:"folder"`
	Action DriveAction `json:"action"`
	Path   RawPath     `json:"path"`
	From   RawPath     `json:"from,omitempty"`
	// In, if set, is the ID of the directory at which Path starts, wherever that is now. The change fails with
	// reason.DriveNotFound if it is gone.
	In string `json:"in,omitempty"`
	// Key, if set, is a random text from the client. A request that repeats the key of the same principal has no
	// further effect, and gets the first answer.
	Key string `json:"key,omitempty"`
	// Base is the version of Path that the client has seen, so that a change since then is an ordinary
	// conflict. A save follows Base if that has been moved. Without Base, the change is based on what
	// Path has now. If Base has no ID, the client has seen no entry there.
	Base *DriveEntry `json:"base,omitempty"`
	// Exclusive fails the change if Path exists. Recursive also lets a rename replace a whole directory,
	// and a copy take one.
	Exclusive bool `json:"exclusive,omitempty"`
	Recursive bool `json:"recursive,omitempty"`
	// Size is the length of the data of a DriveSave. Only callers within the daemon can give -1, for unknown.
	Size int64 `json:"size,omitempty"`
	// Source is a file on this machine that has the data, which then does not follow. It must not change during
	// the call. It means nothing for a share.
	Source RawPath `json:"source,omitempty"`
	// Target is that of a new symlink.
	Target RawPath `json:"target,omitempty"`
	// Mode and ModTime keep their values if omitted, but a save or a new entry then gets the current time.
	Mode    *uint32   `json:"mode,omitempty"`
	ModTime time.Time `json:"mod_time,omitzero"`
	// FromMount gives the revision the message ThroughMount.
	FromMount bool `json:"from_mount,omitempty"`
}

func (c DriveChange) uploadSize() int64 {
	if c.Source != "" {
		return 0
	}
	return c.Size
}

// ThroughMount is the message of the revisions that mounts make. Undo and alerts recognize them
// by it, and it is stored in history, so it must not change.
const ThroughMount = "through a mount"
