package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// RestoreResult describes a backup and the node restored from it.
type RestoreResult struct {
	Created time.Time        `json:"time"` // when the backup was created
	Node    string           `json:"node"`
	Home    string           `json:"home"`
	DryRun  bool             `json:"dry_run"` // always false
	Folders []RestoredFolder `json:"folders"`
	Objects uint64           `json:"objects"`
	Bytes   int64            `json:"bytes"` // bytes downloaded
	// Versions counts file versions, and Incomplete those with missing content. IncompleteNames lists the
	// first few of the latter.
	Versions        uint64   `json:"versions"`
	Incomplete      uint64   `json:"incomplete"`
	IncompleteNames []string `json:"incomplete_names"`
	Corruption      []string `json:"corruption"` // the first few corrupt objects
	// Outdated means that Recover fell back to an older snapshot, because a newer one is corrupt.
	Outdated bool `json:"outdated,omitempty"`
	// SoleMember is always true, and Members is empty. Scripts may still read them.
	SoleMember bool     `json:"sole_member"`
	Members    []string `json:"members"`
	// PublicURL is where one of the former machines served links and logins, if one did.
	PublicURL string `json:"public_url,omitempty"`
}

// RestoredFolder describes a folder in the backup. Path is its new root. A private folder gets none, and has
// its person's name in PrivateTo instead. Nor does one that is InBackup, whose content was not downloaded.
type RestoredFolder struct {
	Name      string `json:"name"`
	Revision  uint64 `json:"revision"`
	Files     int64  `json:"files"`
	Size      int64  `json:"bytes"`
	Path      string `json:"path,omitempty"`
	PrivateTo string `json:"private_to,omitempty"`
	InBackup  bool   `json:"in_backup,omitempty"`
}

// restoreJob holds the state of one Recover call.
type restoreJob struct {
	opts   RecoverOptions
	home   home.Dir
	result RestoreResult

	// These are set once the snapshot has been loaded.
	cluster id.Cluster
	level   level.Level
	self    command.NodeRecord
	folders []mappings.Pending
	newest  uint64 // the number of the backup's newest snapshot before the download
	// staysInBackup is true for the folders whose content is not downloaded.
	staysInBackup map[id.Folder]bool
	isOnlyCopy    bool // see backup.Config.OnlyCopy
}

func (r *restoreJob) leavesContent() bool {
	return r.isOnlyCopy || slices.ContainsFunc(r.result.Folders, func(f RestoredFolder) bool { return f.InBackup })
}

func newRestoreJob(o RecoverOptions) *restoreJob {
	return &restoreJob{opts: o, home: home.Dir(o.Home), staysInBackup: map[id.Folder]bool{}, result: RestoreResult{
		Home: o.Home, Folders: []RestoredFolder{}, IncompleteNames: []string{}, Corruption: []string{}, Members: []string{},
	}}
}

// build creates the node.
func (r *restoreJob) build(ctx context.Context) (err error) {
	if _, err := r.home.NewConfig(r.opts.Name, r.opts.Listen, r.opts.Advertise); err != nil {
		return err
	}
	stage := r.stage
	if r.opts.File != nil {
		stage = r.stageFile
		if err := r.checkFile(ctx); err != nil {
			return err
		}
	}
	release, err := startRestore(r.home, r.opts.Locked)
	if err != nil {
		return err
	}
	defer release()
	_, err = os.Lstat(r.home.DownloadDir())
	isContinued := err == nil
	done := false
	defer func() {
		if done {
			return
		}
		err = errors.Join(err, clearRestore(r.home))
		if !isContinued && r.result.Bytes == 0 { // There is nothing for the next attempt to continue.
			err = errors.Join(err, clearDownloads(r.home))
		}
	}()
	err = diskguard.Run(r.home, func(fatal func(error)) error {
		b, err := r.newStaging(fatal)
		if err != nil {
			return err
		}
		if err := stage(ctx, b); err != nil {
			_ = b.close() // The first error says more.
			return err
		}
		return b.close()
	})
	if err != nil {
		return err
	}
	if err := r.install(); err != nil {
		return err
	}
	done = true
	ctx, cancel := context.WithTimeout(ctx, resumeTimeout)
	defer cancel()
	if err := rejoin.Resume(ctx, r.home); err != nil {
		return fmt.Errorf("the data was restored, but starting the cluster failed and will be retried when the daemon starts: %w", err)
	}
	return nil
}

// resumeTimeout limits how long Recover tries to start the cluster. The daemon finishes the work otherwise.
const resumeTimeout = 20 * time.Second
