package meta

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// folderWriter changes the records of folders, and their tags.
type folderWriter struct {
	txn     *txn
	actions *announcer
	shares  shareWriter  // revokes those of a removed folder
	keepers keeperWriter // drops those of a destroyed folder
}

func (w folderWriter) folderCmd(e logEntry, c command.FolderCmd) (Outcome, error) {
	if reason := checkOptions(c.Options); reason != "" {
		return refused("%s", reason), nil
	}
	if c.Op != command.FolderCreate && c.Options[OptionMirror] != "" {
		return refused("an existing folder cannot become a mirror"), nil
	}
	old, ok, err := reader{w.txn}.folder(c.ID)
	if err != nil {
		return Outcome{}, err
	}
	switch c.Op {
	case command.FolderCreate:
	case command.FolderRestore, command.FolderDestroy:
		if !old.Restorable {
			return refused("the folder is not removed, or has been destroyed"), nil
		}
	default:
		if !ok || old.Removed {
			return refused("no such folder"), nil
		}
	}
	n := old
	switch c.Op {
	case command.FolderCreate:
		if ok || c.ID.IsZero() {
			return refused("folder ID is missing or already in use"), nil
		}
		n = Folder{ID: c.ID, Name: c.Name, Created: e.timestamp(), CreatedBy: e.env.Node}
	case command.FolderRemove:
		n.Removed = true
		n.Restorable = true
		n.RemovedAt = e.timestamp()
		n.RemovedBy = e.env.Node
	case command.FolderRestore:
		n.Removed = false
		n.Restorable = false
		n.RemovedAt = time.Time{}
		n.RemovedBy = id.Node{}
		n.Name = cmp.Or(c.Name, n.Name)
	case command.FolderDestroy:
		if !c.RemovedAt.Equal(old.RemovedAt) {
			return refused("the folder has been restored and removed again"), nil
		}
		n.Purges++
		if err := w.keepers.dropKeepersOf(n.ID); err != nil {
			return Outcome{}, err
		}
		n.Restorable = false
		// The options would count against maxFoldersWeight forever.
		old.Options = nil
		c.Options = nil
	case command.FolderSet:
		if c.Name != "" {
			n.Name = c.Name
		}
	default:
		return refused("unknown folder operation %d", c.Op), nil
	}
	if reason, err := w.checkFolderName(n, old); err != nil || reason != "" {
		return refused("%s", reason), err
	}
	n.Options = mergeOptions(old.Options, c.Options)
	if len(n.Options) > maxOptions {
		return refused("a folder can have at most %d options", maxOptions), nil
	}
	if ok, err := w.folderFits(n, old); err != nil || !ok {
		return refused("the cluster's folder records and options would exceed the limit of %d MiB", maxFoldersWeight>>20), err
	}
	for _, a := range folderActions(c.Op, old, n) {
		if err := w.actions.announce(e, a); err != nil {
			return Outcome{}, err
		}
	}
	if c.Op == command.FolderRemove {
		if err := w.shares.revokeSharesOf(n.ID); err != nil {
			return Outcome{}, err
		}
	}
	w.txn.set(folderKey(keyFolder, n.ID), packRow(n.row()))
	out := acceptedOutcome
	out.Detail = wire.PutFixed(n.ID)
	return out, nil
}

// Directory returns the name that is suggested for the folder's directory, or "". Any member can store any text
// there. It is checked here, and not by the state machine, because the result depends on the version of Unicode.
func (f Folder) Directory() string {
	if name := f.Options[command.OptionDirectory]; spelling.IsDirectory(name) {
		return name
	}
	return ""
}

// Person returns the name of the person whose own folder this is, or "". The name stays when the person is removed,
// so that their files do not turn up in everyone's searches.
func (f Folder) Person() string {
	if name := f.Options[command.OptionPerson]; id.CheckName(name) == nil {
		return name
	}
	return ""
}

// weight estimates the record's memory use in bytes. It is 0 for the zero Folder.
func (f Folder) weight() (sum int) {
	if !f.ID.IsZero() {
		sum = 256
	}
	for k, v := range f.Options {
		sum += 64 + len(k) + len(v)
	}
	return sum
}

// folderFits reports whether replacing old with n stays within maxFoldersWeight.
func (w folderWriter) folderFits(n, old Folder) (bool, error) {
	sum := n.weight() - old.weight()
	if sum <= 0 {
		return true, nil
	}
	all, err := reader{w.txn}.folders()
	for _, f := range all {
		sum += f.weight()
	}
	return sum <= maxFoldersWeight, err
}

// checkFolderName returns the reason why n.Name cannot be used, or "".
func (w folderWriter) checkFolderName(n, old Folder) (string, error) {
	keepsName := n.Name == old.Name && n.ID == old.ID && !old.Removed
	if n.Removed || keepsName {
		return "", nil
	}
	if err := id.CheckName(n.Name); err != nil {
		return err.Error(), nil
	}
	if err := w.txn.flush(); err != nil {
		return "", err
	}
	all, err := reader{w.txn.db}.folders()
	if err != nil {
		return "", err
	}
	for _, f := range all {
		if f.ID != n.ID && !f.Removed && f.Name == n.Name {
			return fmt.Sprintf("a folder named %q already exists", n.Name), nil
		}
	}
	return "", nil
}

func checkOptions(o map[string]string) string {
	if len(o) > maxOptions {
		return fmt.Sprintf("a folder can have at most %d options", maxOptions)
	}
	for k, v := range o {
		if k == "" || len(k) > maxOptionName || len(v) > maxOptionValue {
			return "option name is empty, or its name or value is too long"
		}
	}
	if v := o[optionConflicts]; v != "" && v != "copy" && v != conflictsHistory {
		return fmt.Sprintf("invalid option conflicts=%s: use copy or history", v)
	}
	if !IsValidCopies(o[OptionCopies]) {
		return fmt.Sprintf("invalid option copies=%s: use a number from 1 to %d", o[OptionCopies], MaxCopies)
	}
	if v := o[OptionMerge]; v != "" && v != "none" && v != MergeText {
		return fmt.Sprintf("invalid option %s=%s: use none or %s", OptionMerge, v, MergeText)
	}
	return ""
}

// mergeOptions returns a copy of old with updates applied. An empty value removes an option.
func mergeOptions(old, updates map[string]string) map[string]string {
	out := maps.Clone(old)
	for k, v := range updates {
		if v == "" {
			delete(out, k)
			continue
		}
		if out == nil {
			out = make(map[string]string)
		}
		out[k] = v
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// tag sets or removes a tag.
func (w folderWriter) tag(e logEntry, c command.TagCmd) (Outcome, error) {
	if err := id.CheckName(c.Name); err != nil {
		return refused("tag: %v", err), nil
	}
	key := tagKey(c.Folder, c.Name)
	if _, ok, err := w.txn.Get(key); err != nil {
		return Outcome{}, err
	} else if ok != c.Remove {
		if ok {
			return refused("tag %q already exists", c.Name), nil
		}
		return refused("tag %q does not exist", c.Name), nil
	}
	if c.Remove {
		if err := w.actions.announce(e, Action{Kind: ActionTagRemove, Folder: c.Folder, Tag: c.Name}); err != nil {
			return Outcome{}, err
		}
		w.txn.delete(key)
		return Outcome{Kind: Accepted}, nil
	}
	s, err := reader{w.txn}.state(c.Folder)
	if err != nil {
		return Outcome{}, err
	}
	if c.Revision == 0 || uint64(c.Revision) > s.Revision {
		return refused("revision %s does not exist", c.Revision), nil
	}
	if _, pruned, err := (reader{w.txn}).pruned(c.Folder); err != nil {
		return Outcome{}, err
	} else if run, ok := pruned.find(c.Revision); ok {
		return refused("%s", prunedRefusal(run, c.Revision)), nil
	}
	w.txn.set(key, packRow(&rowTag{Revision: uint64(c.Revision), Time: e.time, Node: wire.PutFixed(e.env.Node)}))
	return Outcome{Kind: Accepted}, nil
}
