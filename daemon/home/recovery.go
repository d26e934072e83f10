package home

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Names of the entries that a rejoin or recovery creates in the home directory.
const (
	nextName  = "identity.next" // the new key, while a rejoin is in progress
	whyName   = "why.txt"       // the reason for the rejoin, next to the new key
	aloneName = "recovering"    // exists while a recovery is in progress

	// BranchPrefix starts the name of a metadata store archived by a rejoin.
	BranchPrefix = "branch-"
)

// PendingRejoin reports whether a rejoin was started but not finished. The
// reason is empty if it cannot be read.
func (h Dir) PendingRejoin() (reason string, ok bool) {
	if _, err := os.Lstat(filepath.Join(h.NextIdentityDir(), transport.KeyFile)); err != nil {
		return "", false
	}
	data, _ := atomicfile.ReadSmall(filepath.Join(h.NextIdentityDir(), whyName))
	return strings.TrimSpace(string(data)), true
}

// PendingRecover reports whether a recovery was started but not finished.
func (h Dir) PendingRecover() (reason string, ok bool) {
	data, err := atomicfile.ReadSmall(h.Path(aloneName))
	return strings.TrimSpace(string(data)), err == nil
}

// nextIdentity is the key that the node re-joins with: drawn once, and kept until that is
// done, for the cluster may have admitted it already.
func (h Dir) BeginRejoin(why string) (*transport.Identity, error) {
	ident, err := transport.LoadIdentity(h.NextIdentityDir())
	if !errors.Is(err, fs.ErrNotExist) {
		return ident, err
	}
	if ident, err = transport.NewIdentity(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(h.NextIdentityDir(), 0o700); err != nil {
		return nil, fmt.Errorf("make room for a new key: %w", err)
	}
	if err := atomicfile.Write(filepath.Join(h.NextIdentityDir(), whyName), []byte(why+"\n"), 0o600); err != nil {
		return nil, err
	}
	if err := transport.SaveIdentity(h.NextIdentityDir(), ident); err != nil {
		return nil, err
	}
	return ident, atomicfile.SyncDir(string(h))
}

// dropNext gives a re-join up that is under way.
func (h Dir) EndRejoin() error {
	if err := os.RemoveAll(h.NextIdentityDir()); err != nil {
		return fmt.Errorf("give the new key up: %w", err)
	}
	return atomicfile.SyncDir(string(h))
}

// beginAlone and endAlone enclose what makes the node the only member.
func (h Dir) BeginRecover(why string) error {
	return atomicfile.Write(h.Path(aloneName), []byte(why+"\n"), 0o600)
}
func (h Dir) EndRecover() error { return atomicfile.Remove(h.Path(aloneName)) }

// leaveBranch moves away what the node held of the cluster. Where that is done already, for
// this is a repetition, only an empty state is there.
func (h Dir) ArchiveMeta(next id.Node) error {
	aside := h.Path(BranchPrefix + next.Short())
	var err error
	if _, serr := os.Lstat(aside); serr == nil {
		err = os.RemoveAll(h.MetaDir())
	} else {
		err = os.Rename(h.MetaDir(), aside)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("set the old metadata aside: %w", err)
	}
	if err := os.RemoveAll(h.RaftDir()); err != nil {
		return fmt.Errorf("remove the old raft state: %w", err)
	}
	return atomicfile.SyncDir(string(h))
}

// Branches returns the paths of the metadata stores archived by rejoins.
func (h Dir) Branches() []string {
	all, _ := filepath.Glob(h.Path(BranchPrefix) + "*")
	return all
}
