package meta

import (
	"encoding/binary"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Key prefixes. Each comment gives the rest of the key and the value. Paths cannot contain NUL,
// so version keys sort by path and then from newest to oldest.
const (
	keyApplied   = 'a' // -> applied index, 8 bytes
	keyCluster   = 'c' // -> rowCluster
	keyFolder    = 'f' // folder -> rowFolder
	keyState     = 'h' // folder -> rowState
	keyVersion   = 'v' // folder path NUL ^revision -> version row
	keyRevision  = 'r' // folder revision path -> empty (the revision index)
	keyCommit    = 'C' // folder revision -> rowCommit
	keyTime      = 't' // folder level revision -> timeRange of the block ending at revision
	keyConflict  = 'x' // folder number -> rowConflict
	keyOpen      = 'y' // folder path -> rowOpen
	keyTag       = 'T' // folder name -> rowTag
	keyPruned    = 'd' // folder -> rowPruned
	keyNode      = 'n' // node -> wireNode
	keySession   = 's' // node -> rowSession
	keyLane      = 'l' // node lane -> rowLane
	keyOutcome   = 'o' // node lane sequence -> rowOutcome; node lane sequence page -> rowOutcomePage
	keyPart      = 'p' // node lane part -> part of an incomplete body
	keyInvite    = 'i' // hash -> rowInvite
	keyFormerIDs = 'w' // node -> rowFormerIDs
	keyLost      = 'L' // node -> wireNode of a member removed by a recovery
)

// isRecord reports whether writing key should wake WatchRecords watchers.
func isRecord(key string) bool {
	switch key[0] {
	case keyCluster, keyFolder, keyNode, keySession:
		return true
	}
	return false
}

func appendUint64(b []byte, n uint64) []byte { return binary.BigEndian.AppendUint64(b, n) }

func folderKey(kind byte, f id.Folder) []byte {
	return appendFolderKey(make([]byte, 0, 64), kind, f)
}

func appendFolderKey(b []byte, kind byte, f id.Folder) []byte {
	return append(append(b, kind), f[:]...)
}

// versionPrefix returns the key prefix of the versions of p, excluding its descendants.
func versionPrefix(f id.Folder, p id.Path) []byte {
	return appendVersionPrefix(make([]byte, 0, 1+len(f)+len(p)+1+8), f, p)
}

func appendVersionPrefix(b []byte, f id.Folder, p id.Path) []byte {
	return append(append(appendFolderKey(b, keyVersion, f), p...), 0)
}

// versionKey inverts r so that newer versions sort first.
func versionKey(f id.Folder, p id.Path, r id.Revision) []byte {
	return appendUint64(versionPrefix(f, p), ^uint64(r))
}

// descendantsPrefix returns the key prefix of the versions of all paths below dir.
func descendantsPrefix(f id.Folder, dir id.Path) []byte {
	k := folderKey(keyVersion, f)
	if dir == "" {
		return k
	}
	return append(append(k, dir...), '/')
}

// parseVersionKey is the inverse of versionKey. It does not check the prefix byte.
func parseVersionKey(k []byte) (id.Path, id.Revision, bool) {
	if len(k) < 17+1+9 || k[len(k)-9] != 0 {
		return "", 0, false
	}
	return id.Path(k[17 : len(k)-9]), id.Revision(^binary.BigEndian.Uint64(k[len(k)-8:])), true
}

func revisionPrefix(f id.Folder, r id.Revision) []byte {
	return appendUint64(folderKey(keyRevision, f), uint64(r))
}

func revisionKey(f id.Folder, r id.Revision, p id.Path) []byte {
	return append(revisionPrefix(f, r), p...)
}

func commitKey(f id.Folder, r id.Revision) []byte {
	return appendUint64(folderKey(keyCommit, f), uint64(r))
}

func timeKey(f id.Folder, level byte, r id.Revision) []byte {
	return appendUint64(append(folderKey(keyTime, f), level), uint64(r))
}

func conflictKey(f id.Folder, n uint64) []byte { return appendUint64(folderKey(keyConflict, f), n) }

func openKey(f id.Folder, p id.Path) []byte { return append(folderKey(keyOpen, f), p...) }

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

// pageKey returns the key of one page of an outcome, given the outcome's key.
func pageKey(outcome []byte, page int) []byte {
	return appendUint64(outcome[:len(outcome):len(outcome)], uint64(page))
}

func partKey(n id.Node, lane id.Folder, part int) []byte {
	return appendUint64(laneKey(keyPart, n, lane), uint64(part))
}

func inviteKey(h id.Digest) []byte { return append([]byte{keyInvite}, h[:]...) }
