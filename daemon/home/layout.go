package home

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/mounts"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
)

// Dir is the path of a node's home directory.
type Dir string

// Path returns the path of an entry in the home directory.
func (h Dir) Path(name string) string { return filepath.Join(string(h), name) }

// IdentityDir holds the node's private key.
func (h Dir) IdentityDir() string { return h.Path("identity") }

// ConfigFile is node.json; see Config.
func (h Dir) ConfigFile() string { return h.Path("node.json") }

// LockFile is locked by the daemon and records how its last run ended.
func (h Dir) LockFile() string { return api.LockPath(string(h)) }

// MetaDir holds the replicated metadata.
func (h Dir) MetaDir() string { return h.Path("meta") }

// CheckpointsDir holds copies of the metadata from before history was destroyed.
func (h Dir) CheckpointsDir() string { return h.Path("checkpoints") }

// BranchDir is where an abandoned metadata store is set aside. The next start makes it a checkpoint.
func (h Dir) BranchDir(name string) string { return h.Path(branchPrefix + name) }

const branchPrefix = "branch-"

// Branches returns the paths of the stores that are in a BranchDir.
func (h Dir) Branches() (paths []string) {
	entries, _ := os.ReadDir(string(h))
	for _, e := range entries {
		if e.IsDir() && strings.HasPrefix(e.Name(), branchPrefix) {
			paths = append(paths, h.Path(e.Name()))
		}
	}
	return paths
}

// RaftDir holds the Raft log and snapshots.
func (h Dir) RaftDir() string { return h.Path("raft") }

// LocalDir holds the local store: the file index and the proposal queue.
func (h Dir) LocalDir() string { return h.Path("local") }

// PacksDir holds the chunk packs.
func (h Dir) PacksDir() string { return h.Path("packs") }

// ClonesDir holds copy-on-write clones of synced files.
func (h Dir) ClonesDir() string { return h.Path("clones") }

// ReadCacheDir holds content that was fetched only to be read. It can be deleted at any time.
func (h Dir) ReadCacheDir() string { return h.Path("read-cache") }

// AddressBookFile is addresses.json, which caches the members' network addresses.
func (h Dir) AddressBookFile() string { return h.Path("addresses.json") }

// QuarantineDir holds stores that were found to be corrupt.
func (h Dir) QuarantineDir() string { return h.Path("damaged") }

// SettingsFile is config.toml, which the user edits.
func (h Dir) SettingsFile() string { return config.Path(string(h)) }

// ScratchDir holds unfinished uploads and stores being deleted. It is emptied at startup.
func (h Dir) ScratchDir() string { return h.Path("backing-up") }

// RestoreDir holds a backup while it is being restored.
// Finding it allows deleting the stores beside it, so it has a name that no directory of the user's has.
func (h Dir) RestoreDir() string { return h.Path("lockstep-restoring") }

// DownloadDir holds what a recovery has downloaded from a backup, so that the next attempt can continue with it.
func (h Dir) DownloadDir() string { return h.Path("lockstep-downloading") }

// The other entries of a home directory, each of which belongs to one component. Pass them to Dir.Path.
const (
	// MappingsFile is a backup of the folder roots and settings.
	MappingsFile = "folders.json"
	// AnnexDir holds the .lockstep directories of the folders whose own directories are read-only.
	AnnexDir = "read-only"
	// PendingFoldersFile lists the folders that the node has yet to add.
	PendingFoldersFile = "pending-folders.json"
	// PauseFile says whether the whole machine is paused.
	PauseFile = "pause.json"
	// UptimeFile records how much of the time this node is available.
	UptimeFile = "uptime.json"
	// IntroductionFile lists the members that the node learned from an invite, until it has the log.
	IntroductionFile = "introduced.json"
	// NextIdentityDir holds the new key during a rejoin.
	NextIdentityDir = "identity.next"
	// RecoveringFile exists while a recovery is in progress.
	RecoveringFile = "recovering"
	// CopyFile exists while the node is halted because it is a copy of another machine.
	CopyFile = "copy.json"
	// BackupsFile lists the backups that this node writes.
	BackupsFile = "remotes.json"
	// BackupsDir holds the local indexes of the backups, which are caches.
	BackupsDir = "remotes"
	// SSHKeyFile is the private key for the SFTP servers that were set up in the web UI.
	SSHKeyFile = "ssh-key"
	// BackupRecoveryFile exists until a node that was recovered from a backup has written its files.
	BackupRecoveryFile = "bucket-recovery.json"
	// PublicDir holds the settings, certificates and ACME accounts of the web site on the sync port.
	PublicDir = "public"
	// AlertsFile lists the destructive actions and mass rewrites that the node has noticed.
	AlertsFile = "alerts.json"
	// JoinedFile holds a Joined, from when the user joins an existing node with an invite until the node has caught up.
	JoinedFile = "joined.json"
	// TitleFile holds the machine's name as it was written at set-up. It is not in node.json, because a release of a lower
	// level would refuse that.
	TitleFile = "title.json"
	// NotifiedFile records what was reported to notify_command.
	NotifiedFile = "notified.json"
	// StoppedFile is written at a clean stop, once apps have been served. A copy of the home has another such file.
	StoppedFile = "stopped"
	// ShownFile records what was shown on the desktop.
	ShownFile = "shown.json"
	// PreviousPrefix starts the names of the home directories that earlier nodes were moved to.
	PreviousPrefix = "previous-"
	// SharesDir holds a home directory for each share that this machine has accepted.
	SharesDir = "shares"
	// RemovedSharesDir holds the home directories of the shares that it has given up.
	RemovedSharesDir = "removed-shares"
	// MountsDir holds a record of each mount, and the files that are being written through it.
	MountsDir = mounts.DirName
	// RelayDir has the key and the settings of a relay that runs on this machine.
	RelayDir = "relay"
	// SpaceProbeFile exists for a moment, to test whether a full disk has room again.
	SpaceProbeFile = "space-probe"
	// UploadsDir holds the unfinished uploads from browsers: the administrator's, and those of shares.
	UploadsDir       = "uploads"
	OwnUploadsDir    = UploadsDir + "/own"
	SharedUploadsDir = UploadsDir + "/shares"
	// UITokenFile holds the secret that gives access to the web UI.
	UITokenFile = "ui-token"
	// UICertificateFile holds the key and the certificate of a web UI that listens on the local network.
	UICertificateFile = "ui-certificate.pem"
	// LogDir holds the logs of a daemon that runs in the background.
	LogDir = "logs"
	// LogFile is the current log.
	LogFile = LogDir + "/daemon.log"
	// CrashLogFile receives the fatal errors and stack traces of a detached daemon.
	CrashLogFile = LogDir + "/crash.log"
)
