package meta

import (
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// MaxEntry is the maximum size of a log entry in bytes.
const MaxEntry = 256 << 10

// A log entry is a fixed header and one part of a body:
//
//	version 1 · node 32 · session 16 · lane 16 · sequence 8 · time 8 · hash 32 ·
//	part 2 · parts 2 · data
//
// Sizes are in bytes. Integers are big-endian, and the time is in Unix nanoseconds.
const (
	entryVersion = 1
	entryHeader  = 1 + 32 + 16 + 16 + 8 + 8 + 32 + 2 + 2
)

// logEntry is one decoded log entry.
type logEntry struct {
	env         Envelope
	time        int64
	hash        id.Digest
	part, parts int
	data        []byte
}

func (e logEntry) encode() []byte {
	b := make([]byte, 0, entryHeader+len(e.data))
	b = append(b, entryVersion)
	b = append(b, e.env.Node[:]...)
	b = append(b, e.env.Session[:]...)
	b = append(b, e.env.Lane[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(e.env.Sequence))
	b = binary.BigEndian.AppendUint64(b, uint64(e.time))
	b = append(b, e.hash[:]...)
	b = binary.BigEndian.AppendUint16(b, uint16(e.part))
	b = binary.BigEndian.AppendUint16(b, uint16(e.parts))
	return append(b, e.data...)
}

func decodeLogEntry(b []byte) (e logEntry, err error) {
	if len(b) == 0 {
		return e, fmt.Errorf("%w: empty log entry", ErrCorrupt)
	}
	if b[0] != entryVersion {
		return e, fmt.Errorf("log entry version %d: %w", b[0], wire.ErrNewer)
	}
	if len(b) <= entryHeader || len(b) > entryHeader+command.MaxPart {
		return e, fmt.Errorf("%w: log entry of %d bytes", ErrCorrupt, len(b))
	}
	r := b[1:]
	take := func(dst []byte) { copy(dst, r); r = r[len(dst):] }
	take(e.env.Node[:])
	take(e.env.Session[:])
	take(e.env.Lane[:])
	e.env.Sequence = id.Sequence(binary.BigEndian.Uint64(r))
	e.time = int64(binary.BigEndian.Uint64(r[8:]))
	r = r[16:]
	take(e.hash[:])
	e.part = int(binary.BigEndian.Uint16(r))
	e.parts = int(binary.BigEndian.Uint16(r[2:]))
	e.data = r[4:]
	if e.parts == 0 || e.parts > command.MaxParts || e.part >= e.parts {
		return e, fmt.Errorf("%w: log entry part %d of %d", ErrCorrupt, e.part, e.parts)
	}
	return e, nil
}

// validateMu serializes the decoding of proposals. They come from peers, and a few compressed
// kilobytes can expand to a hundred megabytes.
var validateMu sync.Mutex

// LogEntries returns the entries that the leader must append, in order, for a proposal. now is
// the leader's current time. LogEntries validates the body first, because an undecodable entry
// in the log would stop every node.
func LogEntries(env Envelope, body command.Body, now time.Time) ([][]byte, error) {
	validateMu.Lock()
	_, err := body.Command()
	validateMu.Unlock()
	if err != nil {
		return nil, fmt.Errorf("proposal %s of node %s: %w", env.Sequence, env.Node.Short(), err)
	}
	e := logEntry{env: env, time: now.UnixNano(), hash: body.Hash, parts: len(body.Parts)}
	out := make([][]byte, len(body.Parts))
	for i, p := range body.Parts {
		e.part = i
		e.data = p
		out[i] = e.encode()
	}
	return out, nil
}
