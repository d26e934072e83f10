// Package archive reads the unencrypted backup files that Lockstep wrote up to version 0.4, for package recovery.
//
// An archive is a header followed by frames. Integers are little-endian and checksums are CRC-32C.
//
//	header (24 bytes):    "LSBACKUP", version u32, archive ID u64, checksum u32
//	frame (36 + n bytes): "LsB1", kind u8, 3 zero bytes, archive ID u64,
//	                      frame number u64, n u32, payload checksum u32,
//	                      header checksum u32, payload
//
// The version is the format of the home that wrote the archive. The payload depends on the kind:
//
//	1 info     JSON that describes the machine and its folders
//	2 file     name length u16, name, file size u64, offset u64, up to 1 MiB of data
//	3 objects  whole pack records (see package chunks/pack)
//	4 trailer  JSON with the BLAKE3-256 hash of all bytes before this frame
//
// The files are the machine's key and a checkpoint of its metadata. They and the info appear both before and after
// the objects.
package archive

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"time"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

// Frame kinds.
const (
	kindInfo = iota + 1
	kindFile
	kindObjects
	kindTrailer
)

const (
	headerLen  = 24
	frameLen   = 36
	fileMagic  = "LSBACKUP"
	frameMagic = "LsB1"
	maxPayload = 8 << 20
	// pathFormat is the version of the archives whose history is keyed by path.
	pathFormat = 1
)

var (
	errForeign   = errors.New("the file is not a Lockstep backup")
	errDamaged   = errors.New("the file is damaged")
	errTruncated = errors.New("the file is cut short")
)

// info describes an archive and the node that wrote it.
type info struct {
	Created time.Time  `json:"made"`
	Cluster id.Cluster `json:"cluster"`
	Node    struct {
		Name string `json:"name"`
	} `json:"node"`
	Folders []struct {
		Name string `json:"name"`
		// Path is the folder's root on the node, or empty if the node did not sync it.
		Path string `json:"path"`
	} `json:"folders"`
}

// piece is a part of a file of the metadata checkpoint.
type piece struct {
	name   string // without a directory
	offset int64
	data   []byte
}

// visitor receives the content of an archive. The slices that it gets are valid until it returns.
type visitor struct {
	piece  func(piece) error
	object func(chunks.Kind, id.Digest, []byte) error
	// progress is called after each frame, with the number of bytes read so far.
	progress func(int64) error
}

// reader reads one archive.
type reader struct {
	in      *bufio.Reader
	visit   visitor
	hash    *blake3.Hasher // of the bytes before the current frame
	offset  int64
	version uint32
	info    *info
	// isRepeating is true once the second copy of the info and the files has begun.
	isRepeating bool
	// lengths has the number of bytes that each file has had so far.
	lengths map[string]int64
}

// decodeArchive reads and checks a whole archive. It returns its version and its description.
func decodeArchive(in io.Reader, visit visitor) (uint32, *info, error) {
	r := reader{in: bufio.NewReader(in), visit: visit, hash: blake3.New(), lengths: map[string]int64{}}
	if err := r.readHeader(); err != nil {
		return 0, nil, err
	}
	for {
		start := r.offset
		isLast, err := r.readFrame()
		if errors.Is(err, errDamaged) {
			return 0, nil, fmt.Errorf("%w, after byte %d", err, start)
		}
		if err != nil {
			return 0, nil, err
		}
		if isLast {
			return r.version, r.info, nil
		}
		if err := visit.progress(r.offset); err != nil {
			return 0, nil, err
		}
	}
}

func (r *reader) read(n int) ([]byte, error) {
	b := make([]byte, n)
	got, err := io.ReadFull(r.in, b)
	r.offset += int64(got)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, fmt.Errorf("%w, after %d bytes", errTruncated, r.offset)
	}
	return b, err
}

// endsInChecksum reports whether the last four bytes of b are the checksum of the others.
func endsInChecksum(b []byte) bool {
	return pack.Checksum(b[:len(b)-4]) == binary.LittleEndian.Uint32(b[len(b)-4:])
}

func (r *reader) readHeader() error {
	magic, err := r.in.Peek(len(fileMagic))
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if string(magic) != fileMagic {
		return errForeign
	}
	header, err := r.read(headerLen)
	if err != nil {
		return err
	}
	if !endsInChecksum(header) {
		return fmt.Errorf("%w at its start", errDamaged)
	}
	r.version = binary.LittleEndian.Uint32(header[len(fileMagic):])
	if r.version == 0 || r.version > uint32(level.Floor) {
		return fmt.Errorf("%w: it has the unknown format %d", errForeign, r.version)
	}
	_, err = r.hash.Write(header)
	return err
}

// readFrame passes the next frame on, and reports whether it is the trailer.
func (r *reader) readFrame() (isLast bool, err error) {
	header, err := r.read(frameLen)
	if err != nil {
		return false, err
	}
	length := binary.LittleEndian.Uint32(header[24:])
	if string(header[:4]) != frameMagic || !endsInChecksum(header) || length > maxPayload {
		return false, errDamaged
	}
	payload, err := r.read(int(length))
	if err != nil {
		return false, err
	}
	if pack.Checksum(payload) != binary.LittleEndian.Uint32(header[28:]) {
		return false, errDamaged
	}
	switch header[4] {
	case kindInfo:
		err = r.readInfo(payload)
	case kindFile:
		err = r.readPiece(payload)
	case kindObjects:
		err = r.readObjects(payload)
	case kindTrailer:
		return true, r.readTrailer(payload)
	default:
		err = errDamaged
	}
	_, _ = r.hash.Write(header)
	_, _ = r.hash.Write(payload)
	return false, err
}

func (r *reader) readInfo(payload []byte) error {
	if r.info != nil {
		r.isRepeating = true
		return nil
	}
	r.info = new(info)
	if err := json.Unmarshal(payload, r.info); err != nil {
		return fmt.Errorf("%w (%w)", errDamaged, err)
	}
	return nil
}

// checkpointFile matches the names of the files of the metadata. None of those can lead out of their directory.
var checkpointFile = regexp.MustCompile(`^meta/([\w-][\w.-]*)$`)

// keyFile is the name of the machine's key. A recovered machine gets a new one.
const keyFile = "identity/key.pem"

func (r *reader) readPiece(payload []byte) error {
	if len(payload) < 2 {
		return errDamaged
	}
	nameEnd := 2 + int(binary.LittleEndian.Uint16(payload))
	if len(payload) < nameEnd+16 {
		return errDamaged
	}
	name := string(payload[2:nameEnd])
	if name == keyFile {
		return nil
	}
	match := checkpointFile.FindStringSubmatch(name)
	if match == nil {
		return fmt.Errorf("%w: it contains the file %.100q", errForeign, name)
	}
	if r.isRepeating {
		return nil
	}
	p := piece{name: match[1], offset: int64(binary.LittleEndian.Uint64(payload[nameEnd+8:])), data: payload[nameEnd+16:]}
	if p.offset != r.lengths[p.name] {
		return errDamaged
	}
	r.lengths[p.name] += int64(len(p.data))
	return r.visit.piece(p)
}

func (r *reader) readObjects(payload []byte) error {
	maxLen := func(kind uint8) int { return chunks.Kind(kind).MaxLen() }
	for len(payload) > 0 {
		record, err := pack.ParseRecord(payload, maxLen)
		if err != nil || int64(len(payload)) < record.Len() {
			return errDamaged
		}
		kind := chunks.Kind(record.Kind)
		data, err := chunks.Decode(kind, record.ID, payload[pack.RecordHeaderLen:record.Len()], record.Zstd(), int(record.Raw), nil)
		payload = payload[record.Len():]
		if err != nil {
			continue // The frame is intact, so the writer's own copy was not. The recovery names the versions that need it.
		}
		if err := r.visit.object(kind, record.ID, data); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) readTrailer(payload []byte) error {
	var trailer struct {
		Sum string `json:"sum"`
	}
	if err := json.Unmarshal(payload, &trailer); err != nil {
		return fmt.Errorf("%w (%w)", errDamaged, err)
	}
	isWhole := trailer.Sum == hex.EncodeToString(r.hash.Sum(nil))
	if !isWhole || r.info == nil || len(r.lengths) == 0 {
		return errDamaged
	}
	return nil
}
