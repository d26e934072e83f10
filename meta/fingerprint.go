package meta

import (
	"encoding/hex"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// DataFingerprint returns a string of hex digits that changes whenever history may have lost files that the person's
// apps have: in a recovery, in SkipTo, and with command.PersonRenew. An app that sees a new value uploads the files
// that the server lacks, where it would otherwise take them for deleted. It also brings back files that really were
// deleted since it last synced, so nothing else changes the value.
//
// s must be the share of a person's own folder; see IsPerson.
func (s Share) DataFingerprint() string {
	sum := id.Sum(slices.Concat(s.Person[:], s.Renewal[:]))
	return hex.EncodeToString(sum[:16])
}

// DataFingerprints returns the DataFingerprint of each person who has not been removed, by the person's ID.
func (v ShareView) DataFingerprints() (map[command.ShareID]string, error) {
	shares, err := v.records()
	if err != nil {
		return nil, err
	}
	fingerprints := make(map[command.ShareID]string)
	for _, s := range shares {
		if s.IsPerson() && !s.Revoked {
			fingerprints[s.ID] = s.DataFingerprint()
		}
	}
	return fingerprints, nil
}

// renewFingerprint gives s a new DataFingerprint if it is a person. The value comes from all of e, including its
// session and its time. A counter would not do: two recoveries from one backup would arrive at the same value.
func (s *Share) renewFingerprint(e logEntry) {
	if s.IsPerson() {
		s.Renewal = id.Sum(slices.Concat(s.Renewal[:], e.encode()))
	}
}

// renewFingerprints gives each person a new DataFingerprint.
func (w shareWriter) renewFingerprints(e logEntry) error {
	return w.updateShares(func(s *Share) { s.renewFingerprint(e) })
}
