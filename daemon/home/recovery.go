package home

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Names of the entries that a rejoin or recovery creates in the home directory.
const (
	nextIdentityName = "identity.next" // the new key, while a rejoin is in progress
	reasonName       = "why.txt"       // the reason for the rejoin, next to the new key
	recoveringName   = "recovering"    // exists while a recovery is in progress

	// BranchPrefix starts the name of a metadata store archived by a rejoin.
	BranchPrefix = "branch-"
)

// PendingRejoin reports whether a rejoin was started but not finished. The
// reason is empty if it cannot be read.
func (h Dir) PendingRejoin() (reason string, ok bool) {
	if _, err := os.Lstat(filepath.Join(h.NextIdentityDir(), transport.KeyFile)); err != nil {
		return "", false
	}
	data, _ := atomicfile.ReadSmall(filepath.Join(h.NextIdentityDir(), reasonName))
	return strings.TrimSpace(string(data)), true
}

// PendingRecover reports whether a recovery was started but not finished.
func (h Dir) PendingRecover() (reason string, ok bool) {
	data, err := atomicfile.ReadSmall(h.Path(recoveringName))
	return strings.TrimSpace(string(data)), err == nil
}

// BeginRejoin durably records that a rejoin is in progress and returns the new key. Until
// EndRejoin it always returns the same key, because the cluster may already have admitted it.
func (h Dir) BeginRejoin(reason string) (*transport.Identity, error) {
	ident, err := transport.LoadIdentity(h.NextIdentityDir())
	if !errors.Is(err, fs.ErrNotExist) {
		return ident, err
	}
	if ident, err = transport.NewIdentity(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(h.NextIdentityDir(), 0o700); err != nil {
		return nil, fmt.Errorf("create directory for new key: %w", err)
	}
	if err := atomicfile.Write(filepath.Join(h.NextIdentityDir(), reasonName), []byte(reason+"\n"), 0o600); err != nil {
		return nil, err
	}
	if err := transport.SaveIdentity(h.NextIdentityDir(), ident); err != nil {
		return nil, err
	}
	return ident, atomicfile.SyncDir(string(h))
}

// RejoinContactsFile lists the members that a pending rejoin asks, if it uses an invite.
func (h Dir) RejoinContactsFile() string { return filepath.Join(h.NextIdentityDir(), "contacts.json") }

// EndRejoin removes the record of a finished or abandoned rejoin.
func (h Dir) EndRejoin() error {
	if err := os.RemoveAll(h.NextIdentityDir()); err != nil {
		return fmt.Errorf("remove pending key: %w", err)
	}
	return atomicfile.SyncDir(string(h))
}

// BeginRecover durably records that a recovery is in progress.
func (h Dir) BeginRecover(reason string) error {
	return atomicfile.Write(h.Path(recoveringName), []byte(reason+"\n"), 0o600)
}

// BucketRecoveryFile exists until a node that was recovered from a bucket has written its files.
func (h Dir) BucketRecoveryFile() string { return h.Path("bucket-recovery.json") }

// EndRecover removes the record written by BeginRecover.
func (h Dir) EndRecover() error { return atomicfile.Remove(h.Path(recoveringName)) }

// ArchiveMeta turns the metadata store into a branch named after the new key and deletes the
// Raft state. It is idempotent: if the branch exists, the current store is an empty one from an
// interrupted attempt.
func (h Dir) ArchiveMeta(next id.Node) error {
	branch := h.Path(BranchPrefix + next.Short())
	var err error
	if _, serr := os.Lstat(branch); serr == nil {
		err = os.RemoveAll(h.MetaDir())
	} else {
		err = os.Rename(h.MetaDir(), branch)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("archive old metadata: %w", err)
	}
	if err := os.RemoveAll(h.RaftDir()); err != nil {
		return fmt.Errorf("remove old Raft state: %w", err)
	}
	return atomicfile.SyncDir(string(h))
}

// Branches returns the paths of the metadata stores archived by rejoins.
func (h Dir) Branches() []string {
	all, _ := filepath.Glob(h.Path(BranchPrefix) + "*")
	return all
}
