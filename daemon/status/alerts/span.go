package alerts

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// span counts what a burst has done to the files of one base revision, and so what a rollback to that revision would
// bring back. Each change is judged against the file's state at Base. A file that changes many times is therefore
// counted once, without a list of the files that have been seen.
type span struct {
	// Base is the revision that files are compared with, and Files is the number of files in it. Own is how many of
	// those files the burst itself had created before Base.
	Base  id.Revision `json:"base"`
	Files int         `json:"files"`
	Own   int         `json:"own,omitempty"`
	// Rewritten counts the files of Base whose content or name has changed.
	Rewritten int `json:"rewritten,omitempty"`
	// Deleted counts the files of Base that are gone. DeletedOwn is how many of those the burst itself had created.
	// Created counts the files that the burst has added since Base.
	Deleted    int `json:"deleted,omitempty"`
	DeletedOwn int `json:"deleted_own,omitempty"`
	Created    int `json:"created,omitempty"`
}

// harmed returns the number of files of Base that are not intact.
func (s span) harmed() int { return s.Rewritten + s.Deleted }

// count returns the number of files that count towards a mass rewrite: all rewritten files, and some of the deleted
// ones.
//
// Files that the burst created and then deleted are taken for temporary files, and count only if it has also deleted at
// least half of the other files. Plain deletions are the job of package deleteguard. So unless the burst is unguarded,
// deletions count only up to the number of new files, which may be encrypted replacements.
func (s span) count(unguarded bool) int {
	deleted := s.Deleted
	if older := s.Deleted - s.DeletedOwn; 2*older < s.Files-s.Own {
		deleted = older
	}
	if unguarded {
		return s.Rewritten + deleted
	}
	return s.Rewritten + min(deleted, s.Created)
}

func (s span) isMassRewrite(unguarded bool) bool {
	n := s.count(unguarded)
	return n >= minRewritten && 2*n > s.Files
}

// change is a new version of a file by the author of a burst.
type change struct {
	id                entry.ID
	previous, current version
	// counted is the author's previous version of the file in this burst, or zero if there is none. The spans have
	// already counted that version, and must take it back before they count current.
	counted version
	// own is true if the burst itself had created the file. It is computed only if current deletes the file or brings
	// it back, because it matters only for span.DeletedOwn.
	own bool
}

// add counts change c in place of the author's earlier change to the same file, if there is one. It reports whether c
// harms a file that was not counted as harmed before.
func (s *span) add(t *history.Tree, c change) bool {
	original := c.previous
	if original.revision > s.Base {
		original = versionOf(t.At(c.id, s.Base))
	}
	was := intact
	if c.counted.revision > s.Base {
		was = fateOf(original, c.counted)
	}
	is := fateOf(original, c.current)
	s.tally(was, c.own, -1)
	s.tally(is, c.own, +1)
	return is.isHarm() && !was.isHarm()
}

// tally adds n to the counter for a file's fate.
func (s *span) tally(f fate, own bool, n int) {
	switch f {
	case rewritten:
		s.Rewritten += n
	case deleted:
		s.Deleted += n
		if own {
			s.DeletedOwn += n
		}
	case created:
		s.Created += n
	case intact:
	}
}
