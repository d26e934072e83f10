package meta

import (
	"encoding/hex"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// DataFingerprint returns a string of hex digits that changes whenever the cluster knows that history may have lost files
// that the person's apps have: in a recovery, in SkipTo, and with command.PersonRenew or command.CommitCmd.Renew. It is one
// part of the value that apps are shown; see package appgate. s must be the share of a person's own folder; see IsPerson.
func (s Share) DataFingerprint() string {
	sum := id.Sum(slices.Concat(s.Person[:], s.Renewal[:]))
	return hex.EncodeToString(sum[:16])
}

// OfApps returns the shares through which people's apps sync, by folder. It includes suspended ones.
func (v ShareView) OfApps() (map[id.Folder][]Share, error) {
	all, err := v.All()
	if err != nil {
		return nil, err
	}
	hasApp := make(map[command.ShareID]bool)
	for _, s := range all {
		if s.Kind == command.ShareApp && !s.Revoked {
			hasApp[s.Person] = true
		}
	}
	byFolder := make(map[id.Folder][]Share)
	for _, s := range all {
		if s.Kind == command.SharePerson && !s.Revoked && hasApp[s.Person] {
			byFolder[s.Folder] = append(byFolder[s.Folder], s)
		}
	}
	return byFolder, nil
}

const removalMessage = "removed lost files, so that apps send them again"

// IsRemovalForApps reports whether c is from RemoveForApps.
func (c Commit) IsRemovalForApps() bool {
	return c.Origin == command.OriginTransaction && c.Message == removalMessage
}

// RemoveForApps returns the commands that take files out of a folder so that people's apps send them again. Each
// command is refused if one of its files has changed since. newID names the new versions.
func RemoveForApps(f id.Folder, files []entry.Version, newID func() [16]byte) []command.CommitCmd {
	var changes []entry.Change
	for _, x := range files {
		changes = append(changes, entry.Change{ID: x.ID, Version: newID(), Base: x.Version, Old: x.Entry})
	}
	empty := command.CommitCmd{
		Folder: f, Origin: command.OriginTransaction, Message: removalMessage, Renew: true,
	}
	return splitCommit(empty, changes)
}

// renewFingerprint gives s a new Renewal if it is a person, or a suspended folder of one. The value comes from all of e,
// including its session and its time. A counter would not do: two recoveries from one backup would arrive at the same value.
func (s *Share) renewFingerprint(e logEntry) {
	isSuspendedMount := s.Kind == command.SharePerson && s.Suspended
	if s.IsPerson() || isSuspendedMount {
		s.Renewal = id.Sum(slices.Concat(s.Renewal[:], e.encode()))
	}
}

// renewFingerprints gives each person a new DataFingerprint.
func (w shareWriter) renewFingerprints(e logEntry) error {
	return w.updateShares(func(s *Share) { s.renewFingerprint(e) })
}
