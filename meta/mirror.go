package meta

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// OptionMirror marks a folder as a mirror, whatever its value. Only FolderCreate can set it.
const OptionMirror = "mirror"

// IsMirror reports whether f is a guest's copy of a folder that belongs to another cluster. Its
// revisions come only from MirrorCmd, and are numbered from 1 with a hash chain of their own.
//
// A CommitCmd to a mirror must be proposed after the owner has decided it, and changes nothing. It is
// Unchanged, and Outcome.Revision is the revision that has its changes, if there is one. A Fork replays
// it by the ordinary rules. Rollbacks, resolutions, tags, purges and changes of options are refused.
func (f Folder) IsMirror() bool { return f.Options[OptionMirror] != "" }

// Values of Outcome.Reason that concern mirrors.
const (
	// ReasonOwnerRefused refuses the CommitCmd that MirrorCmd.Refused has named.
	ReasonOwnerRefused = "the folder's owner has refused the changes"
	// ReasonMirror refuses a command that only the owner can carry out.
	ReasonMirror = "only the folder's owner can do that"
	// ReasonOutOfPlace refuses a page that does not follow what the mirror has. The feed must be read
	// again from FolderView.MirrorCursor.
	ReasonOutOfPlace = "the page does not follow what this machine has"
)

// Limits on what an owner can put in a mirror.
const (
	// maxStaged is the size in bytes of an unfinished revision. A page counts as at least minPageCharge.
	maxStaged     = 2 << 30
	minPageCharge = 32 << 10
	// maxMirrorAuthors is the number of authors whose names are stored.
	maxMirrorAuthors = 4096
	// maxMirrorFile is the size of a file in bytes.
	maxMirrorFile = 1 << 56
)

// CheckMirrored returns an error if x cannot be in a mirror, whatever tree it is added to.
func CheckMirrored(x history.Record) error {
	removed := x.State == entry.Deleted || x.State == entry.Forgotten
	switch {
	case x.ID == entry.Root:
		return errors.New("the root cannot be changed")
	case x.Version.Version == entry.VersionID{}:
		return errors.New("a version has no name")
	case x.State < entry.Live || x.State > entry.Redirected:
		return fmt.Errorf("unknown state %d", x.State)
	case !x.Exists() && !removed:
		return errors.New("a version has no value")
	case (x.State == entry.Redirected) != (x.Redirect != entry.Root):
		return errors.New("invalid redirect")
	case x.State == entry.Hidden && x.Kind == entry.Dir:
		return errors.New("a directory cannot be hidden")
	case x.Mode > 0o777 || x.User != "" || x.Group != "" || x.Xattrs != "":
		return errors.New("a version has attributes that are not shared")
	case x.Size > maxMirrorFile:
		return fmt.Errorf("a file has %d bytes", x.Size)
	case x.Saved.Nanos >= 1e9:
		return errors.New("invalid time")
	}
	return x.Entry.Check()
}

// mirrorCmd applies a MirrorCmd.
func (w revisionWriter) mirrorCmd(e logEntry, cmd command.MirrorCmd) (Outcome, error) {
	f, ok, err := reader{w.txn}.folder(cmd.Folder)
	switch {
	case err != nil:
		return Outcome{}, err
	case !ok || f.Removed || !f.IsMirror():
		return refused("no such mirror"), nil
	case !cmd.Refused.IsZero():
		w.txn.set(refusedKey(f.ID, cmd.Refused), []byte{})
		return acceptedOutcome, nil
	case len(cmd.Purged) > 0:
		return w.eraser.purge(e, command.PurgeCmd{Folder: f.ID, Path: cmd.PurgedPath, Versions: cmd.Purged})
	}
	state, err := reader{w.txn}.state(f.ID)
	if err != nil {
		return Outcome{}, err
	}
	m := mirror{t: w.txn, folder: f, state: state, now: e.timestamp()}
	err = m.apply(cmd)
	w.txn.set(folderKey(keyState, f.ID), packRow(&m.state))
	if isRefusal(err) {
		return refused("%v", err), nil
	}
	return acceptedOutcome, err
}

// isForOwner reports whether c concerns a mirror and can only be carried out by its owner.
func (a *applier) isForOwner(c command.Command) (bool, error) {
	var folder id.Folder
	switch c := c.(type) {
	case command.RollbackCmd:
		folder = c.Folder
	case command.ResolveCmd:
		folder = c.Folder
	case command.TagCmd:
		folder = c.Folder
	case command.PurgeCmd:
		folder = c.Folder
	case command.FolderCmd:
		if len(c.Options) == 0 {
			return false, nil
		}
		folder = c.ID
	default:
		return false, nil
	}
	f, _, err := reader{a.txn}.folder(folder)
	return f.IsMirror(), err
}

// maxSaveLookback is how many of an entry's versions are searched for one of the guest's own.
const maxSaveLookback = 100

// mirroredAt returns the revision of a mirror that has the given save, or 0. The owner commits a save as a
// whole, so one of its versions is proof enough.
func mirroredAt(t *history.Tree, changes []entry.Change) id.Revision {
	for i := range changes {
		change := &changes[i]
		target := change.ID
		if alias, ok := t.Alias(change.Version); ok {
			target = alias.ID
		}
		if x := findVersion(t, target, change.Version, maxSaveLookback); x.Revision != 0 {
			return x.Revision
		}
	}
	return 0
}

// findVersion searches the newest versions of an entry for a name. If several have it, it returns the
// oldest of them.
func findVersion(t *history.Tree, i entry.ID, version entry.VersionID, limit int) (found history.Record) {
	for x := range t.Records(i, ^id.Revision(0)) {
		if x.Version.Version == version {
			found = x
		} else if found.Revision != 0 {
			break
		}
		limit--
		if limit <= 0 {
			break
		}
	}
	return found
}

// checkOwnerAccepted refuses a save that the owner has refused, once.
func (c *commit) checkOwnerAccepted(cmd command.CommitCmd) error {
	key := refusedKey(cmd.Folder, cmd.ID())
	_, wasRefused, err := c.t.Get(key)
	if err != nil || !wasRefused {
		return err
	}
	c.t.delete(key)
	return refusalError(ReasonOwnerRefused)
}

// MirrorCursor returns the owner's revision that a mirror has reached. It is zero at first.
func (v *FolderView) MirrorCursor() (command.Base, error) {
	s, err := v.d.state(v.folder)
	if err != nil {
		return command.Base{}, err
	}
	return s.cursor()
}

func (s *rowState) cursor() (command.Base, error) {
	hash, err := wire.GetFixed[[8]byte](s.CursorHash)
	return command.Base{Revision: id.Revision(s.Cursor), Hash: hash}, err
}

// MirrorSource returns a version of a mirror whose content has the given whole-file hash and is not
// purged. It prefers one that is at the head, since the owner may have pruned the others.
func (v *FolderView) MirrorSource(content id.Digest) (entry.ID, entry.VersionID, bool, error) {
	t := v.tree()
	var best history.Record
	errCurrent := errors.New("found a current version")
	prefix := sourcePrefix(v.folder, content)
	err := v.d.prefix(prefix, func(key, _ []byte) error {
		i, err := wire.GetFixed[entry.ID](key[len(prefix):])
		if err != nil {
			return err
		}
		for x := range t.Records(i, ^id.Revision(0)) {
			if x.Hash != content || !hasContent(x) {
				continue
			}
			if x.IsLive() && x.Revision == t.Revision(i) {
				best = x
				return errCurrent
			}
			if x.Revision > best.Revision {
				best = x
			}
			break
		}
		return nil
	})
	if errors.Is(err, errCurrent) {
		err = nil
	}
	return best.ID, best.Version.Version, best.Revision != 0, closeTree(t, err)
}

// addMirrorAuthors adds the authors of mirrored revisions to names. It replaces no name.
func (d reader) addMirrorAuthors(names map[id.Node]string) error {
	return d.prefix([]byte{keyAuthor}, func(key, name []byte) error {
		n, err := wire.GetFixed[id.Node](key[1:])
		if _, named := names[n]; !named {
			names[n] = string(name)
		}
		return err
	})
}

func refusedKey(f id.Folder, c command.CommitID) []byte {
	return append(folderKey(keyRefused, f), c[:]...)
}

func stagedKey(f id.Folder, page int) []byte {
	return appendUint64(folderKey(keyStaged, f), uint64(page))
}

func sourcePrefix(f id.Folder, content id.Digest) []byte {
	return append(folderKey(keySource, f), content[:]...)
}
