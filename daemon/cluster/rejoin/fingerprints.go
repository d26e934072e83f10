package rejoin

import (
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// shownFolder is what a person's apps may have seen of one folder, in a history that the node has left by rejoining.
type shownFolder struct {
	Person command.ShareID `json:"person"`
	// Fingerprint is the person's meta.Share.DataFingerprint.
	Fingerprint string    `json:"fingerprint"`
	Folder      id.Folder `json:"folder"`
	// Revision and Hash identify the folder's head.
	Revision id.Revision `json:"revision"`
	Hash     id.Digest   `json:"hash"`
}

// shownFolders describes each folder of each person in v.
func shownFolders(v *meta.View) (shown []shownFolder, _ error) {
	fingerprints, err := v.Shares().DataFingerprints()
	if err != nil {
		return nil, err
	}
	for person, fingerprint := range fingerprints {
		shares, err := v.Shares().FoldersOf(person)
		if err != nil {
			return nil, err
		}
		for _, share := range shares {
			head, err := v.In(share.Folder).Head()
			if err != nil {
				return nil, err
			}
			shown = append(shown, shownFolder{
				Person: person, Fingerprint: fingerprint, Folder: share.Folder, Revision: head.Revision, Hash: head.Hash,
			})
		}
	}
	return shown, nil
}

// needsRenewal reports whether v lacks something that apps were shown, and still has the fingerprint that they know.
// The apps would then delete files. The two sides of most splits have different fingerprints already, because one of
// them has recovered.
func needsRenewal(v *meta.View, shown []shownFolder) (bool, error) {
	fingerprints, err := v.Shares().DataFingerprints()
	if err != nil {
		return false, err
	}
	for _, s := range shown {
		head := peers.FolderState{Folder: s.Folder, Revision: s.Revision, Hash: s.Hash}
		if fingerprints[s.Person] == s.Fingerprint && lacksHead(v, head, true) {
			return true, nil
		}
	}
	return false, nil
}
