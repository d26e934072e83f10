package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Operations that share single folders with guests, who are not members of the cluster.
var (
	// OpShareAdd replaces the guest's earlier invitation, if that was never accepted.
	OpShareAdd = unary[ShareAddRequest, ShareInvitation](Operation{
		Name: "share/add", Timeout: scanTimeout,
		Summary: "Create a single-use invitation to one folder, or a WebDAV login",
		Web:     true, Route: ByFolder, OwnerOnly: "share it",
	})
	// OpShareLink, like a WebDAV login, needs a Site.
	OpShareLink = unary[ShareLinkRequest, ShareLink](Operation{
		Name: "share/link", Timeout: scanTimeout,
		Summary: "Create a link to one file or directory",
		Web:     true, Route: ByFolder, OwnerOnly: "make links to it",
	})
	OpShareSet = unary[ShareSetRequest, ChangedShare](Operation{
		Name: "share/set", Timeout: quickTimeout,
		Summary: "Change the rights, quota or expiry of a guest, login or link, or resume it",
		Web:     true, Route: ByFolder, OwnerOnly: "change who it is shared with",
	})
	OpShareRemove = unary[ShareRemoveRequest, ChangedShare](Operation{
		Name: "share/rm", Timeout: quickTimeout,
		Summary: "Revoke a guest's access or invitation, a login or a link",
		Web:     true, Route: ByFolder, OwnerOnly: "change who it is shared with",
	})
	// OpShareRevoke never hits a later share that has the same name.
	OpShareRevoke = unary[ShareRevokeRequest, ShareRevokeResult](Operation{
		Name: "share/revoke", Timeout: quickTimeout,
		Summary: "Revoke the share or device that an alert reports",
		Web:     true,
	})
	OpShares = unary[SharesRequest, Shares](Operation{
		Name: "shares", Timeout: quickTimeout,
		Summary: "List the guests, logins and links of this cluster's folders, and the shares that this machine has accepted",
		Web:     true, Route: ByFolder,
	})
	// OpShareAccept returns once the folder is listed in the status. It needs a machine that is set up.
	OpShareAccept = unary[ShareAcceptRequest, ShareAcceptResult](Operation{
		Name: "share/accept", Timeout: joinTimeout,
		Summary: "Start syncing a folder that someone else shares",
		Web:     true,
	})
)

// GuestState says whether a guest can use its share.
type GuestState string

// Guest states.
const (
	GuestInvited GuestState = "invited" // the invitation has not been accepted yet
	GuestActive  GuestState = "active"
	GuestExpired GuestState = "expired"
	// GuestSuspended follows a recovery, or the removal of a machine or lost device that granted the share.
	GuestSuspended GuestState = "suspended"
	GuestRevoked   GuestState = "revoked"
)

// ShareKind says how a share is used.
type ShareKind string

// Kinds of share.
const (
	ShareKindGuest  ShareKind = "guest"
	ShareKindLogin  ShareKind = "login" // for WebDAV
	ShareKindLink   ShareKind = "link"
	ShareKindDevice ShareKind = "device" // one folder of a Device, or a person's Device
	ShareKindPerson ShareKind = "person" // one folder of a Person
)

// Guest describes a share as its owner sees it.
type Guest struct {
	Folder string `json:"folder"`
	// Name is plain, such as "sam-muller". Label is what was typed, such as "Sam Müller", if that differs.
	// Requests accept both.
	Name  string     `json:"name"`
	Label string     `json:"label,omitempty"`
	State GuestState `json:"state"`
	Kind  ShareKind  `json:"kind"`
	// Device names the device that made a link, if one did.
	Device string `json:"device,omitempty"`
	// Person names the person whose folder, device or link this is, if it is one's.
	Person string `json:"person,omitempty"`
	// PersonTitle is that person's name as it was written, if that differs.
	PersonTitle string `json:"person_title,omitempty"`
	// UploadOnly is true for a login or link that can add files, but not download any.
	UploadOnly bool `json:"upload_only,omitempty"`
	// Path is where the file or directory of a link or login is now, or was at Revision.
	// It is omitted for the whole folder.
	Path RawPath `json:"path,omitempty"`
	// Revision is omitted if the link follows the head.
	Revision uint64 `json:"revision,omitempty"`
	// Gone is true if a link or login shows nothing, because its file or directory has been deleted.
	Gone bool `json:"gone,omitempty"`
	// Replaced is true if a link or login is suspended because its file or directory may have been replaced by another.
	Replaced bool `json:"replaced,omitempty"`
	// Accepted is true once the invitation has been used, and always for a login or link.
	Accepted bool `json:"accepted"`
	Write    bool `json:"write"`
	// AllowHooks is true if a writer may change hooks and settings that run code, such as .husky and .vscode.
	AllowHooks bool `json:"allow_hooks,omitempty"`
	// Quota and Used are in bytes. A Quota of 0 is unlimited. Used counts all that the guest has ever
	// added, because history keeps it.
	Quota int64 `json:"quota"`
	Used  int64 `json:"used"`
	// Expires is omitted if the share does not expire.
	Expires time.Time `json:"expires,omitzero"`
	// AcceptBy is when the invitation stops working. It is omitted once it has been accepted.
	AcceptBy  time.Time `json:"accept_by,omitzero"`
	Created   time.Time `json:"created"`
	CreatedBy string    `json:"created_by"`
	// Online is true if the guest is connected to a member. LastContact is omitted if none remembers it.
	Online      bool      `json:"online"`
	LastContact time.Time `json:"last_contact,omitzero"`
	// Left is true if the guest says that it has given the share up. It keeps its access until that is revoked.
	Left bool `json:"left,omitempty"`
	// NeedsQuota is true if the guest says that it has files waiting for more quota.
	NeedsQuota bool `json:"needs_quota,omitempty"`
}

// ShareName identifies a share by its folder and its guest.
type ShareName struct {
	Folder string `json:"folder"`
	Name   string `json:"name"`
	// Title is what to call a person's share if Name does not show whose it is. FolderTitle is as Folder.Title.
	Title       string `json:"title,omitempty"`
	FolderTitle string `json:"folder_title,omitempty"`
	// LocksOut names the person whose folder or device the share is, if the suspension of the listed shares keeps them
	// from their own folder. A rollback or an undo leaves it empty.
	LocksOut string `json:"locks_out,omitempty"`
	// LocksOutTitle is that person's name as it was written, if that differs.
	LocksOutTitle string `json:"locks_out_title,omitempty"`
}

// ShareAddRequest invites a guest to a folder.
type ShareAddRequest struct {
	Folder string `json:"folder"`
	// Path limits a login to one directory.
	Path RawPath `json:"path,omitempty"`
	// Name is the name under which the guest's changes appear.
	Name  string `json:"name"`
	Write bool   `json:"write,omitempty"`
	// AllowHooks is as in Guest. It needs Write, and excludes UploadOnly.
	AllowHooks bool `json:"allow_hooks,omitempty"`
	// Expires and Quota are as in Guest.
	Expires time.Time `json:"expires,omitzero"`
	Quota   int64     `json:"quota,omitempty"`
	// WebDAV asks for a login in place of an invitation. UploadOnly needs it, and implies Write.
	WebDAV     bool `json:"webdav,omitempty"`
	UploadOnly bool `json:"upload_only,omitempty"`
}

// DefaultLinkLifetime is how long a link works, unless its creator chooses otherwise.
const DefaultLinkLifetime = 7 * 24 * time.Hour

// DefaultLinkQuota is how many bytes an upload-only link accepts, unless its request says otherwise.
const DefaultLinkQuota = 10_000_000_000

// ShareLinkRequest asks for a link to a file, a directory or a whole folder.
type ShareLinkRequest struct {
	Target Target `json:"target"`
	// Rev is zero for a link that follows the head.
	Rev Rev `json:"rev,omitzero"`
	// Name identifies the link in lists and in history. It is generated if empty.
	Name string `json:"name,omitempty"`
	// Expires and NeverExpires exclude each other. The default is DefaultLinkLifetime from now.
	Expires      time.Time `json:"expires,omitzero"`
	NeverExpires bool      `json:"never_expires,omitempty"`
	// UploadOnly makes a link that receives files into a directory and shows nothing.
	UploadOnly bool `json:"upload_only,omitempty"`
	// Quota limits such a link, in bytes. It and NoQuota exclude each other. The default is DefaultLinkQuota.
	Quota   int64 `json:"quota,omitempty"`
	NoQuota bool  `json:"no_quota,omitempty"`
	// DryRun makes no link. The result has only Folder, Path, File and Shows.
	DryRun bool `json:"dry_run,omitempty"`
}

// LinkContent says how much a link shows. It leaves out what stays hidden from a link.
type LinkContent struct {
	Files uint64 `json:"files"`
	Bytes int64  `json:"bytes"`
	// Private is true if the files are in a person's own folder.
	Private bool `json:"private,omitempty"`
}

// ShareLink is a new link. Its URL cannot be shown again.
type ShareLink struct {
	Guest
	Serving
	URL string `json:"url"`
	// File is true if the link leads to one file, and not to a directory or a whole folder.
	File bool `json:"file,omitempty"`
	// Shows is set only by a dry run.
	Shows *LinkContent `json:"shows,omitempty"`
}

// ShareInvitation is a new share and its single-use token, or a new login.
type ShareInvitation struct {
	Guest
	Token string `json:"token,omitempty"`
	// URL, User and Password replace Token for a login. The password cannot be shown again.
	URL      string `json:"url,omitempty"`
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	// BrowserURL is where the same login works in a browser.
	BrowserURL string `json:"browser_url,omitempty"`
	// Serving is set only for a login.
	Serving
	// Replaced is true if an earlier invitation for this name has stopped working.
	Replaced bool `json:"replaced,omitempty"`
	// Cause is set if the token may not work on other networks, and Notice is its text.
	Cause  *reason.Reason `json:"cause,omitempty"`
	Notice string         `json:"notice,omitempty"`
}

// ShareSetRequest changes a share. Omitted settings keep their values.
type ShareSetRequest struct {
	Folder string `json:"folder"`
	Name   string `json:"name"`
	Write  *bool  `json:"write,omitempty"`
	// AllowHooks is as in Guest. A link or an upload-only login cannot have it.
	AllowHooks *bool `json:"allow_hooks,omitempty"`
	// Quota is in bytes, and 0 removes the limit.
	Quota *int64 `json:"quota,omitempty"`
	// Expires and NeverExpires exclude each other.
	Expires      time.Time `json:"expires,omitzero"`
	NeverExpires bool      `json:"never_expires,omitempty"`
	// Resume ends a suspension.
	Resume bool `json:"resume,omitempty"`
}

// ChangedShare is a share that has just been changed or revoked.
type ChangedShare struct {
	Guest
	// Warnings names each machine that has not heard that access was taken away, and may go on granting it.
	Warnings []SiteWarning `json:"warnings,omitempty"`
}

// ShareRemoveRequest revokes a share for good.
type ShareRemoveRequest struct {
	Folder string `json:"folder"`
	Name   string `json:"name"`
}

// ShareRevokeRequest revokes a share, or all of a device, for good.
type ShareRevokeRequest struct {
	ID string `json:"id"` // from AlertShare
}

// ShareRevokeResult says what was revoked.
type ShareRevokeResult struct {
	Kind ShareKind `json:"kind"`
	Name string    `json:"name"`
	// Warnings is as in ChangedShare.
	Warnings []SiteWarning `json:"warnings,omitempty"`
}

// SharesRequest asks for the shares of one folder, or of all folders if Folder is empty.
type SharesRequest struct {
	Folder string `json:"folder,omitempty"`
}

// Shares lists shares in both directions.
type Shares struct {
	// Guests is sorted by folder and name. It leaves out revoked shares, and links that expired days ago.
	Guests   []Guest        `json:"guests"`
	Accepted []SharedFolder `json:"accepted"`
	// Serving describes the site that a new link would get.
	Serving
}

// SharedFolder is a folder that someone else shares with this machine.
type SharedFolder struct {
	// Name and Path are the folder's name and directory on this machine.
	Name  string        `json:"name"`
	Path  string        `json:"path"`
	Share AcceptedShare `json:"share"`
}

// ShareAcceptRequest redeems an invitation and starts syncing its folder.
type ShareAcceptRequest struct {
	Token string `json:"token"`
	// Path is absolute. The directory is created if necessary. If Path is empty, it is a new one in the user's
	// home directory, named like the owner's.
	Path RawPath `json:"path"`
	// Name is the folder's name on this machine. The default is the owner's name for it, or a variant
	// if that is in use.
	Name string `json:"name,omitempty"`
	// Only is as in FolderAddRequest.
	Only string `json:"only,omitempty"`
	// Trust installs the owner's symlinks, executable bits, hooks and Git directories.
	Trust bool `json:"trust,omitempty"`
	// SendExisting must be set if the directory has files, because the owner can allow writing at any time.
	SendExisting bool `json:"send_existing,omitempty"`
	// DryRun checks the request without contacting the owner or changing anything. It needs no SendExisting.
	DryRun bool `json:"dry_run,omitempty"`
}

// ShareAcceptResult describes an accepted share. In a dry run it has what the invitation claims.
type ShareAcceptResult struct {
	// Name and Path are the folder's name and directory on this machine.
	Name string `json:"name"`
	Path string `json:"path"`
	// Owner is the machine that created the share, and Folder is the folder's name there.
	Owner  string `json:"owner"`
	Folder string `json:"folder"`
	Write  bool   `json:"write"`
	// Existing counts the files that the directory already has. A large count may be too low.
	Existing int  `json:"existing"`
	DryRun   bool `json:"dry_run"`
}
