package meta

import (
	"encoding/binary"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Key prefixes. Each comment gives the rest of the key and the value. Package history uses
// 'v', 'e', 'r', 'A', 'W' and 'X'.
const (
	keyApplied   = 'a' // -> applied index, 8 bytes
	keyCluster   = 'c' // -> rowCluster
	keyFolder    = 'f' // folder -> rowFolder
	keyState     = 'h' // folder -> rowState
	keyCommit    = 'C' // folder revision -> rowCommit
	keyTime      = 't' // folder level revision -> timeRange of the block ending at revision
	keyConflict  = 'x' // folder number -> rowConflict
	keyOpen      = 'y' // folder entry number -> nothing (the index of open conflicts)
	keyTag       = 'T' // folder name -> rowTag
	keyPurge     = 'P' // folder number -> rowPurge
	keyPruned    = 'd' // folder -> rowPruned
	keyKeeper    = 'k' // folder keeper -> Keeper
	keyNode      = 'n' // node -> rowNode
	keySession   = 's' // node -> rowSession
	keyLane      = 'l' // node lane -> rowLane
	keyOutcome   = 'o' // node lane sequence -> rowOutcome
	keyPart      = 'p' // node lane part -> part of an incomplete body
	keyInvite    = 'i' // hash -> rowInvite
	keyFormerIDs = 'w' // node -> rowFormerIDs
	keyLost      = 'L' // node -> rowNode of a member removed by a recovery
	keyRemoval   = 'g' // node -> rowRemoval
	keyCommitID  = 'I' // folder CommitID -> nothing
	keyLate      = 'R' // folder revision -> nothing (the index of revisions by removed authors)
	keyMove      = 'm' // folder MoveID revision -> nothing (the index of the revisions of moves)
	keyDoubt     = 'D' // folder entry -> revision, 8 bytes; see Doubts
	keyShare     = 'S' // share -> rowShare
	keyUsage     = 'H' // share -> rowUsage
	keyGuests    = 'G' // 'k' guest -> share; 'i' invitation -> share; 'r' folder time revision -> nothing
	keyPerson    = 'F' // person share -> nothing (the index of a person's folders)
	keyAbandoned = 'B' // hash -> nothing; see View.IsAbandoned
	keyGap       = 'J' // the log index that ends a gap -> the one before the gap, 8 bytes; see View.InGap
	keyHidden    = 'Y' // folder revision -> hiddenPart
)

// Key prefixes that only mirrors use.
const (
	keyAuthor  = 'M' // node -> name of one of the owner's authors
	keySource  = 'N' // folder hash entry -> nothing (the entries that may have had some content)
	keyStaged  = 'O' // folder page -> records of an unfinished revision; see command.EncodeRecords
	keyRefused = 'Q' // folder CommitID -> nothing (the saves that the owner has refused)
)

// isRecord reports whether writing key should wake WatchRecords watchers.
func isRecord(key string) bool {
	switch key[0] {
	case keyCluster, keyFolder, keyNode, keySession, keyShare, keyAuthor:
		return true
	}
	return false
}

func appendUint64(b []byte, n uint64) []byte { return binary.BigEndian.AppendUint64(b, n) }

func folderKey(kind byte, f id.Folder) []byte {
	return append(append(make([]byte, 0, 64), kind), f[:]...)
}

func commitKey(f id.Folder, r id.Revision) []byte {
	return appendUint64(folderKey(keyCommit, f), uint64(r))
}

func commitIDKey(f id.Folder, c command.CommitID) []byte {
	return append(folderKey(keyCommitID, f), c[:]...)
}

func lateKey(f id.Folder, r id.Revision) []byte {
	return appendUint64(folderKey(keyLate, f), uint64(r))
}

func moveKey(f id.Folder, m command.MoveID, r id.Revision) []byte {
	return appendUint64(append(folderKey(keyMove, f), m[:]...), uint64(r))
}

func hiddenPartKey(f id.Folder, r id.Revision) []byte {
	return appendUint64(folderKey(keyHidden, f), uint64(r))
}

func timeKey(f id.Folder, level byte, r id.Revision) []byte {
	return appendUint64(append(folderKey(keyTime, f), level), uint64(r))
}

func conflictKey(f id.Folder, n uint64) []byte { return appendUint64(folderKey(keyConflict, f), n) }

func openKey(f id.Folder, i entry.ID, n uint64) []byte {
	return appendUint64(append(folderKey(keyOpen, f), i[:]...), n)
}

func doubtKey(f id.Folder, i entry.ID) []byte { return append(folderKey(keyDoubt, f), i[:]...) }

func shareKey(kind byte, s command.ShareID) []byte { return append([]byte{kind}, s[:]...) }

func guestKey(n id.Node) []byte { return append([]byte{keyGuests, 'k'}, n[:]...) }

func invitationKey(h id.Digest) []byte { return append([]byte{keyGuests, 'i'}, h[:]...) }

func personFolderKey(person, s command.ShareID) []byte {
	return append(shareKey(keyPerson, person), s[:]...)
}

func guestRevisionPrefix(f id.Folder) []byte { return append([]byte{keyGuests, 'r'}, f[:]...) }

func guestRevisionKey(f id.Folder, t time.Time, r id.Revision) []byte {
	return appendUint64(appendUint64(guestRevisionPrefix(f), uint64(max(t.Unix(), 0))), uint64(r))
}

func tagKey(f id.Folder, name string) []byte { return append(folderKey(keyTag, f), name...) }

func nodeKey(kind byte, n id.Node) []byte {
	return append(append(make([]byte, 0, 64), kind), n[:]...)
}

func laneKey(kind byte, n id.Node, lane id.Folder) []byte {
	return append(nodeKey(kind, n), lane[:]...)
}

func outcomeKey(n id.Node, lane id.Folder, s id.Sequence) []byte {
	return appendUint64(laneKey(keyOutcome, n, lane), uint64(s))
}

func partKey(n id.Node, lane id.Folder, part int) []byte {
	return appendUint64(laneKey(keyPart, n, lane), uint64(part))
}

func abandonedKey(h id.Digest) []byte { return append([]byte{keyAbandoned}, h[:]...) }

func gapKey(end uint64) []byte { return appendUint64([]byte{keyGap}, end) }

func inviteKey(h id.Digest) []byte { return append([]byte{keyInvite}, h[:]...) }
