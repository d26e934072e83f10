package archive

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

// Kind identifies the payload of a frame. The values are part of the format.
type Kind uint8

// Frame kinds.
const (
	KindInfo Kind = iota + 1
	KindFile
	KindObjects
	KindTrailer
)

const (
	headerLen    = 24
	frameLen     = 36
	floorVersion = 2 // see level.Level.Format
	fileMagic    = "LSBACKUP"
	frameMagic   = "LsB1"
	pieceLen     = 1 << 20 // files are split into pieces of this size
	objectBytes  = 1 << 20 // buffered objects are flushed at this size
	// maxPayload leaves room for a nearly full object buffer plus the largest possible object,
	// 4 MiB.
	maxPayload = 8 << 20
	// maxName is the maximum length of a file name in bytes.
	maxName = 255
)

var (
	// ErrNotBackup means that the input does not start with the archive header.
	ErrNotBackup = errors.New("not a Lockstep backup file")
	// ErrVersion means that the archive uses an unknown format version.
	ErrVersion = errors.New("unsupported backup format version")
	// ErrCorrupt means that part of the archive failed validation. Reading can continue after
	// it.
	ErrCorrupt = errors.New("corrupt data")
	// ErrTruncated means that the input ended before the trailer.
	ErrTruncated = errors.New("backup file is truncated")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Info describes a backup and the node that created it.
type Info struct {
	Program string     `json:"program"` // Lockstep version
	Created time.Time  `json:"made"`
	Cluster id.Cluster `json:"cluster"`
	Node    Member     `json:"node"`
	Listen  string     `json:"listen"`
	// Members lists the other cluster members at the time of the backup.
	Members []Member `json:"members"`
	Folders []Folder `json:"folders"`
	// Level is that of the node, or zero for level.Floor. The header has it too, but may be damaged.
	Level level.Level `json:"level,omitempty"`
}

// Member identifies a cluster member.
type Member struct {
	ID      id.Node `json:"id"`
	Name    string  `json:"name"`
	Address string  `json:"address"`
	// Addresses holds the member's entries in the address book. Older backups have only Address.
	Addresses []string `json:"addresses,omitempty"`
}

// AllAddresses returns the addresses at which the member may be reached.
func (m Member) AllAddresses() []string {
	if len(m.Addresses) == 0 {
		return []string{m.Address}
	}
	return m.Addresses
}

// Folder describes a folder whose history is in the backup.
type Folder struct {
	Name     string      `json:"name"`
	Revision id.Revision `json:"revision"`
	Files    int64       `json:"files"`
	Bytes    int64       `json:"bytes"`
	// Path is the folder's root on the node, or empty if the node did not sync it.
	Path string `json:"path,omitempty"`
}

// Trailer is the payload of the last frame.
type Trailer struct {
	Objects uint64 `json:"objects"`
	// Incomplete counts the versions whose content was not available from any online member.
	// Names lists the first few.
	Incomplete uint64   `json:"lacking"`
	Names      []string `json:"names,omitempty"`
	// Sum is the hex-encoded BLAKE3-256 hash of all bytes before the trailer frame.
	Sum string `json:"sum"`
}

// frame is a decoded frame header.
type frame struct {
	kind      Kind
	archiveID uint64 // random ID shared by all frames of an archive
	number    uint64
	length    uint32
	sum       uint32
}

func appendHeader(b []byte, archiveID uint64, l level.Level) []byte {
	i := len(b)
	b = append(b, fileMagic...)
	b = binary.LittleEndian.AppendUint32(b, uint32(l.Format(floorVersion)))
	b = binary.LittleEndian.AppendUint64(b, archiveID)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[i:], castagnoli))
}

// parseHeader validates the archive header and returns the archive ID.
func parseHeader(b []byte) (uint64, error) {
	if len(b) < headerLen || string(b[:8]) != fileMagic {
		return 0, ErrNotBackup
	}
	if crc32.Checksum(b[:headerLen-4], castagnoli) != binary.LittleEndian.Uint32(b[headerLen-4:]) {
		return 0, fmt.Errorf("%w: bytes 0 to %d", ErrCorrupt, headerLen)
	}
	v := binary.LittleEndian.Uint32(b[8:])
	if v < floorVersion {
		return 0, reason.Errorf(reason.BackupTooOld, "%w %d", ErrVersion, v)
	}
	if _, supported := level.OfFormat(int(v), floorVersion); !supported {
		return 0, fmt.Errorf("%w %d; upgrade Lockstep to read this file", ErrVersion, v)
	}
	return binary.LittleEndian.Uint64(b[12:]), nil
}

func (f frame) append(b []byte) []byte {
	i := len(b)
	b = append(b, frameMagic...)
	b = append(b, byte(f.kind), 0, 0, 0)
	b = binary.LittleEndian.AppendUint64(b, f.archiveID)
	b = binary.LittleEndian.AppendUint64(b, f.number)
	b = binary.LittleEndian.AppendUint32(b, f.length)
	b = binary.LittleEndian.AppendUint32(b, f.sum)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[i:], castagnoli))
}

// parseFrame decodes a frame header and reports whether it is valid.
func parseFrame(b []byte) (frame, bool) {
	if len(b) < frameLen || string(b[:4]) != frameMagic || crc32.Checksum(b[:frameLen-4], castagnoli) != binary.LittleEndian.Uint32(b[frameLen-4:]) {
		return frame{}, false
	}
	f := frame{
		kind: Kind(b[4]), archiveID: binary.LittleEndian.Uint64(b[8:]), number: binary.LittleEndian.Uint64(b[16:]),
		length: binary.LittleEndian.Uint32(b[24:]), sum: binary.LittleEndian.Uint32(b[28:]),
	}
	return f, f.length <= maxPayload
}

// Piece is a segment of a state file, at most 1 MiB long.
type Piece struct {
	Name   string
	Size   int64 // size of the whole file
	Offset int64
	Data   []byte
}

func (p Piece) append(b []byte) []byte {
	b = binary.LittleEndian.AppendUint16(b, uint16(len(p.Name)))
	b = append(b, p.Name...)
	b = binary.LittleEndian.AppendUint64(b, uint64(p.Size))
	b = binary.LittleEndian.AppendUint64(b, uint64(p.Offset))
	return append(b, p.Data...)
}

// ParsePiece decodes the payload of a KindFile frame. The returned Data aliases b. Errors match
// ErrCorrupt.
func ParsePiece(b []byte) (Piece, error) {
	bad := fmt.Errorf("%w: invalid file segment", ErrCorrupt)
	if len(b) < 2 {
		return Piece{}, bad
	}
	n := int(binary.LittleEndian.Uint16(b))
	if n == 0 || n > maxName || len(b) < 2+n+16 {
		return Piece{}, bad
	}
	p := Piece{
		Name: string(b[2 : 2+n]), Size: int64(binary.LittleEndian.Uint64(b[2+n:])),
		Offset: int64(binary.LittleEndian.Uint64(b[10+n:])), Data: b[18+n:],
	}
	if !p.valid() {
		return Piece{}, bad
	}
	return p, nil
}

// valid reports whether p is one of the pieces into which a file of its size is cut.
func (p Piece) valid() bool {
	switch {
	case p.Size < 0 || p.Offset < 0 || p.Offset%pieceLen != 0:
		return false
	case p.Size == 0:
		return len(p.Data) == 0
	}
	return p.Offset < p.Size && int64(len(p.Data)) == min(pieceLen, p.Size-p.Offset)
}

// PieceCount returns the number of pieces in a file of size bytes. An empty file has one.
func PieceCount(size int64) int64 { return max(1, (size+pieceLen-1)/pieceLen) }

// Number returns the zero-based index of p within its file.
func (p Piece) Number() int64 { return p.Offset / pieceLen }
