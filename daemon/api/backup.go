package api

import "time"

// OpBackup streams the archive to the client.
var OpBackup = backup(Operation{
	Name:    "backup",
	Summary: "Write a consistent backup while the node keeps running",
})

// BackupRequest asks for a backup of the node as a single stream.
type BackupRequest struct{}

// BackupInfo precedes the backup data.
type BackupInfo struct {
	// Bytes is the estimated size: that of the packs or of the current files, whichever is larger.
	// The backup may be smaller or larger.
	Bytes int64 `json:"bytes"`
}

// BackupResult describes a completed backup.
type BackupResult struct {
	Created time.Time      `json:"time"`
	Bytes   int64          `json:"bytes"`
	Folders []BackupFolder `json:"folders"`
	// Uncommitted names the folders with uncommitted local changes, which are not in the
	// backup.
	Uncommitted []string `json:"uncommitted"`
	// Incomplete counts the versions whose content no online member has. IncompleteNames lists the first
	// few.
	Incomplete      uint64   `json:"incomplete"`
	IncompleteNames []string `json:"incomplete_names"`
}

// BackupFolder describes one folder in a backup.
type BackupFolder struct {
	Name     string `json:"name"`
	Revision uint64 `json:"revision"`
	Files    int64  `json:"files"`
	Size     int64  `json:"bytes"`
}
