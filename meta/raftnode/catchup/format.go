package catchup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

// The messages of catching up consist of the structs below, with big-endian integers and no padding.

// Request asks a member for what it has applied beyond an index.
type Request struct {
	After uint64
	// Committed lets the member check that the two logs have not diverged.
	Committed raftlog.Entry
}

// RequestLen is the length in bytes of an encoded Request.
const RequestLen = 8 + 8 + len(id.Digest{})

// responseKind says what follows a responseHeader.
type responseKind uint8

const (
	// entriesFollow announces an entryHeader and its data for each index after the request's, up to Last.
	entriesFollow responseKind = 1
	// snapshotFollows announces a snapshotHeader, the configuration and the archive.
	snapshotFollows responseKind = 2
)

// responseHeader starts every response.
type responseHeader struct {
	Kind responseKind
	// Term is the sender's current term. No entry of the response was committed in a later one.
	Term uint64
	// Last is the last index that the response covers.
	Last uint64
}

type entryHeader struct {
	Term   uint64
	Type   raft.LogType
	Length uint32
}

type snapshotHeader struct {
	LastTerm            uint64
	ConfigurationIndex  uint64
	ConfigurationLength uint32
	Size                int64 // of the archive, in bytes
}

var errBadResponse = errors.New("bad response")

// Encode returns the RequestLen bytes that Sender.Serve takes.
func (r Request) Encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, r.After)
	b = binary.BigEndian.AppendUint64(b, r.Committed.Index)
	return append(b, r.Committed.Hash[:]...)
}

func decodeRequest(b []byte) (r Request, err error) {
	if len(b) != RequestLen {
		return r, fmt.Errorf("bad request: %d bytes", len(b))
	}
	_, err = binary.Decode(b, binary.BigEndian, &r)
	return r, err
}

func writeEntry(w io.Writer, e *raft.Log) error {
	h := entryHeader{Term: e.Term, Type: e.Type, Length: uint32(len(e.Data))}
	if err := binary.Write(w, binary.BigEndian, h); err != nil {
		return err
	}
	_, err := w.Write(e.Data)
	return err
}

// decodeEntry reads and validates the entry at index of a response whose sender is in term.
func decodeEntry(r io.Reader, index, term uint64) (*raft.Log, error) {
	var h entryHeader
	if err := binary.Read(r, binary.BigEndian, &h); err != nil {
		return nil, err
	}
	if h.Term == 0 || h.Term > term {
		return nil, fmt.Errorf("%w: entry of term %d in term %d", errBadResponse, h.Term, term)
	}
	data, err := readField(r, h.Length)
	if err != nil {
		return nil, err
	}
	e := &raft.Log{Index: index, Term: h.Term, Type: h.Type, Data: data}
	return e, raftnet.CheckEntry(e, index)
}

func writeSnapshotHeader(w io.Writer, m *raft.SnapshotMeta) error {
	configuration := raft.EncodeConfiguration(m.Configuration)
	h := snapshotHeader{
		LastTerm: m.Term, ConfigurationIndex: m.ConfigurationIndex,
		ConfigurationLength: uint32(len(configuration)), Size: m.Size,
	}
	if err := binary.Write(w, binary.BigEndian, h); err != nil {
		return err
	}
	_, err := w.Write(configuration)
	return err
}

// decodeSnapshotHeader reads and validates what precedes the archive. The result has no term yet.
func decodeSnapshotHeader(r io.Reader, response responseHeader) (*raft.InstallSnapshotRequest, error) {
	var h snapshotHeader
	if err := binary.Read(r, binary.BigEndian, &h); err != nil {
		return nil, err
	}
	if h.LastTerm == 0 || h.LastTerm > response.Term || h.Size <= 0 {
		return nil, fmt.Errorf("%w: snapshot of term %d and %d bytes in term %d",
			errBadResponse, h.LastTerm, h.Size, response.Term)
	}
	configuration, err := readField(r, h.ConfigurationLength)
	if err != nil {
		return nil, err
	}
	req := &raft.InstallSnapshotRequest{
		RPCHeader: noLeader, SnapshotVersion: raft.SnapshotVersionMax,
		LastLogIndex: response.Last, LastLogTerm: h.LastTerm,
		Configuration: configuration, ConfigurationIndex: h.ConfigurationIndex, Size: h.Size,
	}
	return req, raftnet.CheckRequest(req)
}

func readField(r io.Reader, length uint32) ([]byte, error) {
	if length > raftnet.MaxField {
		return nil, fmt.Errorf("%w: field of %d bytes", errBadResponse, length)
	}
	data := make([]byte, length)
	_, err := io.ReadFull(r, data)
	return data, err
}
