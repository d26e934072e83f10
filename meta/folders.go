package meta

import (
	"fmt"
	"maps"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func (t *txn) folderCmd(e logEntry, c FolderCmd) (outcome, error) {
	if reason := checkOptions(c.Options); reason != "" {
		return refused("%s", reason), nil
	}
	old, ok, err := reads{t}.folder(c.ID)
	if err != nil {
		return outcome{}, err
	}
	if c.Op != FolderCreate && (!ok || old.Removed) {
		return refused("no such folder"), nil
	}
	n := old
	switch c.Op {
	case FolderCreate:
		if ok || c.ID.IsZero() {
			return refused("the folder's ID is taken or zero"), nil
		}
		n = Folder{ID: c.ID, Name: c.Name, Created: e.stamp(), CreatedBy: e.env.Node}
	case FolderRemove:
		n.Removed, old.Options, c.Options = true, nil, nil // nobody can take them away later, to make room
	case FolderSet:
		if c.Name != "" {
			n.Name = c.Name
		}
	default:
		return refused("unknown operation %d on a folder", c.Op), nil
	}
	if reason, err := t.checkFolderName(n, old); err != nil || reason != "" {
		return refused("%s", reason), err
	}
	n.Options = mergeOptions(old.Options, c.Options)
	if len(n.Options) > maxOptions {
		return refused("over %d options", maxOptions), nil
	}
	if ok, err := t.roomFor(n, old); err != nil || !ok {
		return refused("the cluster's folders and their options would take over %d MiB", maxFoldersWeight>>20), err
	}
	t.set(folderKey(keyFolder, n.ID), packRow(n.row()))
	out := done
	out.Detail = putFixed(n.ID)
	return out, nil
}

// weight is about what the record takes in memory, in bytes; 0 for none.
func (f Folder) weight() (sum int) {
	if !f.ID.IsZero() {
		sum = 256
	}
	for k, v := range f.Options {
		sum += 64 + len(k) + len(v)
	}
	return sum
}

// roomFor reports whether a folder's record may take the place of old.
func (t *txn) roomFor(n, old Folder) (bool, error) {
	sum := n.weight() - old.weight()
	if sum <= 0 {
		return true, nil
	}
	all, err := reads{t}.folders()
	for _, f := range all {
		sum += f.weight()
	}
	return sum <= maxFoldersWeight, err
}

// checkFolderName says why n cannot have its name.
func (t *txn) checkFolderName(n, old Folder) (string, error) {
	if n.Removed || n.Name == old.Name && n.ID == old.ID {
		return "", nil
	}
	if err := id.CheckName(n.Name); err != nil {
		return err.Error(), nil
	}
	if err := t.flush(); err != nil {
		return "", err
	}
	all, err := reads{t.db}.folders()
	if err != nil {
		return "", err
	}
	for _, f := range all {
		if f.ID != n.ID && !f.Removed && f.Name == n.Name {
			return fmt.Sprintf("a folder %q exists", n.Name), nil
		}
	}
	return "", nil
}

func checkOptions(o map[string]string) string {
	if len(o) > maxOptions {
		return fmt.Sprintf("over %d options", maxOptions)
	}
	for k, v := range o {
		if k == "" || len(k) > maxOptionName || len(v) > maxOptionValue {
			return "an option's name or value is empty or too long"
		}
	}
	if v := o[optionConflicts]; v != "" && v != "copy" && v != conflictsHistory {
		return fmt.Sprintf("conflicts=%s: want copy or history", v)
	}
	if v := o[OptionMerge]; v != "" && v != "none" && v != MergeText {
		return fmt.Sprintf("%s=%s: want none or %s", OptionMerge, v, MergeText)
	}
	return ""
}

// mergeOptions returns old with the options of n; an empty value removes one.
func mergeOptions(old, n map[string]string) map[string]string {
	out := maps.Clone(old)
	for k, v := range n {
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
