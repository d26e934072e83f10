package local

import (
	"encoding/binary"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// The first bytes of the keys. 'C' belongs to package chunks, and 'X' to package appmeta.
const (
	keyRow       = 'R'
	keyLocation  = 'L'
	keyInode     = 'I'
	keyFile      = 'N'
	keyDisplaced = 'K'
	keyJournal   = 'P'
	keyLateWrite = 'B'
	keyQueue     = 'Q'
	keyFolder    = 'F'
	keyMisc      = 'M'

	keySettings = 'S'
	keyHeld     = 'H'
	keyDisk     = 'E'
	keyUndo     = 'U'
	keyCorrupt  = 'D'

	keyFilesystem  = 'V'
	keyTransaction = 'T'
	keyGeneration  = 'G'
	keyOrigin      = 'O'
	keyAside       = 'A'
)

func folderKey(kind byte, f id.Folder) []byte {
	k := make([]byte, 0, 64)
	k = append(k, kind)
	return append(k, f[:]...)
}

func fileKey(n uint64) []byte { return binary.BigEndian.AppendUint64([]byte{keyFile}, n) }

func displacedKey(f id.Folder, p id.Path) []byte { return append(folderKey(keyDisplaced, f), p...) }

func queueKey(lane id.Folder, s id.Sequence) []byte {
	return binary.BigEndian.AppendUint64(folderKey(keyQueue, lane), uint64(s))
}

func lateWriteKey(f id.Folder, p id.Path) []byte { return append(folderKey(keyLateWrite, f), p...) }

// committedName prefixes the keys of committed log indexes: one for the node and one per folder.
const committedName = "committed"

func committedKey(f id.Folder) []byte { return miscKey(committedName + "/" + f.String()) }

func miscKey(name string) []byte { return append([]byte{keyMisc}, name...) }

const lanePrefix = "lane/"

func laneKey(lane id.Folder) []byte { return miscKey(lanePrefix + lane.String()) }
