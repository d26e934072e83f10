package history

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

func purgedError(folder string, x meta.Version) error {
	return reason.Errorf(reason.ContentPurged, "the content of %s at revision %d was purged", displayPath(x.Path), x.Revision).
		WithFolder(folder)
}

// notePurged adds the number of skipped files to a notice.
func (s *reader) notePurged(notice string, files int) string {
	if files == 0 {
		return notice
	}
	notice = joinNotices(notice, fmt.Sprintf("files skipped because their content was purged: %d", files))
	if s.hasCheckpoints() {
		notice = joinNotices(notice, api.Message(reason.New(reason.CheckpointsExist)))
	}
	return notice
}

// countPurged counts the purged files that a rollback of p skips. It fails if p itself is one.
func countPurged(v *meta.View, f meta.Folder, p id.Path, target, head id.Revision) (files int, err error) {
	if f.Purges == 0 {
		return 0, nil
	}
	err = v.Compare(f.ID, p, target, head, func(then, _ meta.Version) error {
		if !then.Purged {
			return nil
		}
		files++
		if then.Path == p {
			return purgedError(f.Name, then)
		}
		return nil
	})
	return files, err
}
