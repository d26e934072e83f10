package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Operations that take a machine out of its cluster, and set it up anew.
var (
	// OpLeave returns before the daemon archives the node and waits for OpSetUp.
	OpLeave = unary[LeaveRequest, LeaveResult](Operation{
		Name: "leave", Timeout: storeTimeout,
		Summary: "Take this machine out of its cluster",
		Web:     true,
	})
	// OpSetUp returns before the new node starts. Until then, other operations fail; see IsNotSetUp.
	OpSetUp = unary[SetUpRequest, SetUpResult](Operation{
		Name: "setup", Timeout: joinTimeout,
		Summary: "Begin or join a cluster on a machine that is not set up",
		Web:     true,
	})
	// OpSetUpRecover returns at once, because the download can take days. Follow it with OpSetUpProgress.
	OpSetUpRecover = unary[SetUpRecoverRequest, SetUpProgress](Operation{
		Name: "setup/recover", Timeout: joinTimeout,
		Summary: "Start to recover everything from a backup, on a machine that is not set up",
		Web:     true,
	})
	// OpSetUpProgress keeps working once the recovered node runs.
	OpSetUpProgress = unary[SetUpProgressRequest, SetUpProgress](Operation{
		Name: "setup/progress", Timeout: quickTimeout,
		Summary: "Describe the latest recovery from a backup",
		Web:     true,
	})
)

// SetUpRecoverRequest sets a machine up from a backup, which it then continues.
type SetUpRecoverRequest struct {
	// Backup has the location, the credentials and the recovery key. Its name is ignored.
	Backup BackupAddRequest `json:"backup"`
	// Name is the name of this machine. The default is that of the machine that made the backup.
	Name string `json:"name,omitempty"`
	// To is the directory that gets one subdirectory per folder. Without it, the folders get their former paths.
	To RawPath `json:"to,omitempty"`
}

// SetUpProgressRequest asks how far a recovery from a backup has come.
type SetUpProgressRequest struct{}

// SetUpProgress describes a recovery from a backup. It is empty if there has been none.
type SetUpProgress struct {
	Running bool `json:"running"`
	// Bytes have been downloaded, out of about TotalBytes.
	Bytes      int64 `json:"bytes"`
	TotalBytes int64 `json:"total_bytes"`
	// One of Failure and Recovered is set when the recovery has ended.
	Failure   *Error     `json:"failure,omitempty"`
	Recovered *Recovered `json:"recovered,omitempty"`
}

// Recovered describes what a backup has brought back. The node may still be writing the files.
type Recovered struct {
	// Saved is the time of the recovered state. Outdated is true if a newer state is damaged.
	Saved    time.Time `json:"saved"`
	Outdated bool      `json:"outdated,omitempty"`
	// Incomplete counts the versions whose content is lost. IncompleteNames has the first few, as FOLDER:PATH@REV.
	Incomplete      uint64   `json:"incomplete"`
	IncompleteNames []string `json:"incomplete_names,omitempty"`
	// InBackup names the folders that were not downloaded, because the backup holds their only copy.
	InBackup []string `json:"in_backup,omitempty"`
	// PublicURL is where one of the former machines served links and logins, if one did.
	PublicURL string `json:"public_url,omitempty"`
}

// SetUpRequest gives a daemon that waits to be set up its cluster.
type SetUpRequest struct {
	// Token is an invite. Without one, the machine begins a new cluster.
	Token string `json:"token,omitempty"`
	// Name is the name of this machine. The default is the host name.
	Name string `json:"name,omitempty"`
}

// SetUpResult describes a machine that has been set up.
type SetUpResult struct {
	// Name differs from the requested one if the cluster already has a machine of that name.
	Name string `json:"name"`
}

// IsNotSetUp reports whether err comes from a daemon that waits for OpSetUp.
func IsNotSetUp(err error) bool {
	return err != nil && AsError(err).Cause.Is(reason.NotSetUp)
}

// LeaveRequest takes this machine out of its cluster.
type LeaveRequest struct {
	// Force leaves even if the others lack some of this machine's data, or cannot be told.
	Force  bool `json:"force,omitempty"`
	DryRun bool `json:"dry_run,omitempty"`
}

// LeaveResult describes a departure, or what it would do in a dry run.
type LeaveResult struct {
	Name string `json:"name"`
	// Unsent names the folders that may have changes which this machine has not sent.
	Unsent []string `json:"unsent"`
	// FilesAtRisk, OnlyCopies and HistoryAtRisk are as in NodeRemoveResult.
	FilesAtRisk   []string   `json:"files_at_risk"`
	OnlyCopies    []OnlyCopy `json:"only_copies,omitempty"`
	HistoryAtRisk []string   `json:"history_at_risk"`
	// PublicURL is as in NodeRemoveResult.
	PublicURL string `json:"public_url,omitempty"`
	// CutOff is true if the other machines cannot be told, and so still count this one as a member.
	CutOff bool `json:"cut_off"`
	// Removed is true if the machine had been removed already, so that it could not check what the others have.
	Removed bool `json:"removed"`
	// HistoryLost is true if the machine had lost its history already, so that PreviousHome has only what was left.
	HistoryLost bool `json:"history_lost,omitempty"`
	// HandedOver is true if the others were found to have all of its files and history. It is false in a dry run.
	HandedOver bool `json:"handed_over"`
	// NotArchived names the folders with history that could not be moved from their directories to PreviousHome.
	NotArchived []string `json:"not_archived,omitempty"`
	// PreviousHome is a home directory with the machine's history. It is omitted in a dry run.
	PreviousHome string `json:"previous_home,omitempty"`
	DryRun       bool   `json:"dry_run"`
	// Last is true if the cluster has no other machine.
	Last bool `json:"last,omitempty"`
	// Shares names the folders that others share with this machine. They keep syncing, and the machine
	// continues in a new cluster of its own.
	Shares []string `json:"shares,omitempty"`
	// Suspended is as in NodeRemoveResult.
	Suspended []ShareName `json:"suspended_shares,omitempty"`
	// Warnings names the offline machines that still serve the suspended shares. It is omitted in a dry run.
	Warnings []SiteWarning `json:"warnings,omitempty"`
}
