package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Operations on the backups that Status.Backups lists. Their messages hold secrets, so they are only for the
// administrator, and must not be logged.
var (
	// OpBackupAdd replaces the credentials if the node already has this backup.
	OpBackupAdd = unary[BackupAddRequest, BackupAddResult](Operation{
		Name: "remote/add", Timeout: storeTimeout,
		Summary: "Add a backup that this machine makes, or change its settings",
		Web:     true,
	})
	// OpBackupSSH also works before OpSetUp. It may create this machine's own SSH key.
	OpBackupSSH = unary[BackupSSHRequest, BackupSSHResult](Operation{
		Name: "remote/ssh", Timeout: joinTimeout,
		Summary: "Find out what this machine needs to log in to an SFTP server",
		Web:     true,
	})
	// OpBackupKey fails unless the backup has Backup.KeyUnconfirmed set.
	OpBackupKey = unary[BackupKeyRequest, BackupKeyResult](Operation{
		Name: "remote/key", Timeout: scanTimeout,
		Summary: "Show a new backup's recovery key again, until it is confirmed as stored",
		Web:     true,
	})
	// OpBackupConfirmKey clears Backup.KeyUnconfirmed for good.
	OpBackupConfirmKey = unary[BackupConfirmKeyRequest, BackupConfirmKeyResult](Operation{
		Name: "remote/confirm-key", Timeout: scanTimeout,
		Summary: "Confirm that a backup's recovery key is stored",
		Web:     true,
	})
	// OpBackupTest leaves the backup unchanged and reveals no secret. A success includes OpBackupConfirmKey.
	OpBackupTest = unary[BackupTestRequest, BackupTestResult](Operation{
		Name: "remote/test", Timeout: storeTimeout,
		Summary: "Check a recovery key, and restore a sample of files from a backup of this machine",
		Web:     true,
	})
	// OpBackupRemove leaves the backup's objects in place.
	OpBackupRemove = unary[BackupRemoveRequest, BackupRemoveResult](Operation{
		Name: "remote/rm", Timeout: scanTimeout,
		Summary: "Stop using a backup that this machine makes",
		Web:     true,
	})
)

// BackupAddRequest has the location and the credentials of a backup.
type BackupAddRequest struct {
	Name     string `json:"name"`
	URL      string `json:"url"` // an absolute path, sftp://USER@HOST/PATH or s3://BUCKET/PREFIX
	Endpoint string `json:"endpoint,omitempty"`
	Region   string `json:"region,omitempty"`
	Profile  string `json:"profile,omitempty"`
	// Key is the recovery key of a backup that already holds this cluster's history.
	Key string `json:"recovery_key,omitempty"`
	// Without an access key, the daemon uses its own AWS credential sources.
	AccessKey    string `json:"access_key,omitempty"`
	SecretKey    string `json:"secret_key,omitempty"`
	SessionToken string `json:"session_token,omitempty"`
	// SSHKey is the absolute path of the private key for an SFTP server. Without it, the daemon tries its user's
	// keys, the agent whose socket is SSHAgent, and its own agent.
	SSHKey   string `json:"ssh_key,omitempty"`
	SSHAgent string `json:"ssh_agent,omitempty"`
	// HostKey is a fingerprint that the user has confirmed. It identifies a server that is not among the known hosts.
	HostKey string `json:"host_key,omitempty"`
	// StaysAttached makes a directory count as a copy, and its absence a failure.
	StaysAttached bool `json:"stays_attached,omitempty"`
	// OnlyCopy, if it is true, leaves the folders that this server syncs to no directory to the backup. The server's disk
	// then only caches them. If it is absent, an existing backup keeps its choice. Without a URL, nothing else changes.
	OnlyCopy *bool `json:"only_copy,omitempty"`
	// ConfirmKeyLater sets Backup.KeyUnconfirmed if the request generates a recovery key.
	ConfirmKeyLater bool `json:"confirm_key_later,omitempty"`
}

// BackupKeyRequest names a backup that this node writes.
type BackupKeyRequest struct {
	Name string `json:"name"`
}

// BackupKeyResult has what the user must store to recover from a backup.
type BackupKeyResult struct {
	Name     string `json:"name"`
	URL      string `json:"url"`
	Endpoint string `json:"endpoint,omitempty"`
	Key      string `json:"recovery_key"`
	// SameDisk is as in BackupAddResult.
	SameDisk bool `json:"same_disk,omitempty"`
}

// BackupConfirmKeyRequest names a backup that this node writes, and has the recovery key that the user has stored.
type BackupConfirmKeyRequest struct {
	Name string `json:"name"`
	Key  string `json:"recovery_key"`
}

// BackupConfirmKeyResult is empty.
type BackupConfirmKeyResult struct{}

// BackupSSHRequest names an SFTP server as BackupAddRequest does.
type BackupSSHRequest struct {
	URL string `json:"url"`
}

// BackupSSHResult has the values for a BackupAddRequest. It is empty if the user's own SSH settings are enough.
type BackupSSHResult struct {
	// HostKey is the fingerprint of an unknown server. The user must confirm it.
	HostKey string `json:"host_key,omitempty"`
	// FormerHostKey is set if the server's key has changed. It is the fingerprint that a backup of this machine expects.
	FormerHostKey string `json:"former_host_key,omitempty"`
	// SSHKey is the path of this machine's own key. The server's owner must authorize PublicKey.
	SSHKey    string `json:"ssh_key,omitempty"`
	PublicKey string `json:"public_key,omitempty"`
}

// BackupAddResult describes a backup that was added.
type BackupAddResult struct {
	Name string `json:"name"`
	URL  string `json:"url"`
	// Action is "created", "attached" or "updated".
	Action string `json:"action"`
	// Versioned is true if the server is known to keep deleted objects.
	Versioned bool `json:"versioned,omitempty"`
	// Removable is as in Backup. SameDisk is true for a directory on the disk of the home or of a folder.
	Removable bool `json:"removable,omitempty"`
	SameDisk  bool `json:"same_disk,omitempty"`
	// OnlyCopy is as in BackupAddRequest.
	OnlyCopy bool `json:"only_copy,omitempty"`
	// Key is set only if the request generated it.
	Key string `json:"recovery_key,omitempty"`
	// Rescued is set if the backup's lost writer had stored files that this cluster lacked.
	Rescued []Rescued `json:"rescued,omitempty"`
}

// Rescued describes the files of one folder that only a backup had.
type Rescued struct {
	Folder string `json:"folder"`
	// Path is the directory on this machine that now has them. Synced is true if it is in the folder.
	Path   string `json:"path"`
	Synced bool   `json:"synced"`
	Files  int    `json:"files"`
	// Incomplete names further files, which the backup does not hold completely.
	Incomplete []string `json:"incomplete,omitempty"`
}

// BackupTestRequest names a backup that this node writes, and has the user's copy of its recovery key.
type BackupTestRequest struct {
	Name string `json:"name"`
	Key  string `json:"recovery_key"`
}

// BackupTestResult describes a test in which the key has opened the backup.
type BackupTestResult struct {
	Name string `json:"name"`
	// Saved is the time of the state that was tested.
	Saved time.Time `json:"saved"`
	// Files and Bytes count what was restored intact.
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`
	// Failed names the files of the sample that are missing or damaged, as FOLDER:PATH.
	Failed []string `json:"failed,omitempty"`
	// Outdated is true if a newer state is damaged.
	Outdated bool `json:"outdated,omitempty"`
}

// BackupRemoveRequest names the backup to remove.
type BackupRemoveRequest struct {
	Name string `json:"name"`
	// Force removes it even if it has the only copy of some versions. If the backup has superseded the
	// cluster, Force also ends that report, on any member.
	Force bool `json:"force,omitempty"`
}

// BackupRemoveResult describes a backup that was removed.
type BackupRemoveResult struct {
	Name string `json:"name"`
	URL  string `json:"url"` // empty if this node was not its writer
	// Lost is true if it was one of Status.LostBackups.
	Lost bool `json:"lost,omitempty"`
}

// BackupState summarizes the condition of a backup.
type BackupState string

// Backup states.
const (
	BackupCurrent   BackupState = "current"   // it holds all history and tags
	BackupBehind    BackupState = "behind"    // an upload or a collection is waiting or running
	BackupFailed    BackupState = "failed"    // see Backup.Cause
	BackupOffline   BackupState = "offline"   // its writer is offline
	BackupUnplugged BackupState = "unplugged" // it is removable, and its disk is absent
)

// Backup describes a disk, an SFTP server or an S3 bucket that stores the cluster's history.
type Backup struct {
	Name   string `json:"name"`
	Writer string `json:"writer"` // the node that has its credentials
	// URL is reported only by the writer.
	URL   string      `json:"url,omitempty"`
	State BackupState `json:"state"`
	// Cause says why it has failed. In another state, it is set if the backup has been behind for too long.
	Cause *reason.Reason `json:"cause,omitempty"`
	// Removable is true for a disk that may be unplugged. It does not count as a copy.
	Removable bool `json:"removable,omitempty"`
	// OnlyCopy is as in BackupAddRequest.
	OnlyCopy bool `json:"only_copy,omitempty"`
	// KeyUnconfirmed is true until the user confirms having stored the recovery key. Only the writer reports it.
	KeyUnconfirmed bool `json:"key_unconfirmed,omitempty"`
	// Behind is the number of revisions, over all folders, since the last that it holds completely.
	Behind uint64 `json:"revisions_behind"`
	// Bytes is the size of the stored content, and Saved is when metadata was last uploaded. They
	// are zero if unknown. While the writer is offline, they are the last that this node knows.
	Bytes int64     `json:"stored_bytes,omitempty"`
	Saved time.Time `json:"saved,omitzero"`
}
