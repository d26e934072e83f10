package peers

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net/http"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	savesPath = "/v1/saves"
	// MaxSaves is the largest number of saves in a SaveBatch.
	MaxSaves = 512
	// SaveBatchBytes is the size from which a SaveBatch gets no further save.
	SaveBatchBytes = 256 << 10

	savesRequestLen = len(id.Folder{}) + 3*8
	savesHeaderLen  = 2*8 + 1
	maxSavesReply   = savesHeaderLen + 4*MaxSaves + SaveBatchBytes + maxProposal
)

// SaveState is what a node without a leader tells one peer about the queued saves of a folder.
// Positions in a queue are sequence numbers of its lane, and are compared only within one Run.
type SaveState struct {
	// Run is a random number, never zero, that the node chooses at startup.
	Run uint64 `json:"run"`
	// Queued is the end of the durable part of the node's queue.
	Queued id.Sequence `json:"queued,omitempty"`

	// Of is the Run of the recipient that the remaining fields are about, or zero.
	Of uint64 `json:"of,omitempty"`
	// Taken is the position in the recipient's queue up to which the node has queued or applied every save.
	Taken id.Sequence `json:"taken,omitempty"`
	// Fetched is the position up to which it has tried to store their content.
	Fetched id.Sequence `json:"fetched,omitempty"`
	// Lacking is true if that has failed for a version that the node had queued by then, whoever saved it.
	Lacking bool `json:"lacking,omitempty"`
	// Installed is true if the node has nothing left to download or install.
	Installed bool `json:"installed,omitempty"`
	// Waiting counts the paths that the node leaves as they are until there is a leader.
	Waiting int `json:"waiting,omitempty"`
	// WaitingSample lists the first of them. It is bounded like Problems.Sample.
	WaitingSample [SampleSize]PathProblem `json:"waiting_sample,omitzero"`
	// Obstacle is why Taken or Fetched does not advance.
	Obstacle Obstacle `json:"obstacle,omitempty"`
}

// Obstacle is what keeps a node from taking a peer's saves. The values are part of the protocol.
type Obstacle uint8

// Obstacles.
const (
	NoObstacle Obstacle = iota
	QueueFull           // the node's queue is at its limit
	NoRoom              // its disk has no room for the content
	Untakeable          // the next save was refused, or only its author can propose it
)

// SavesRequest asks for the saves of a folder that follow a position in the peer's queue.
type SavesRequest struct {
	Folder id.Folder
	// Run is the caller's SaveState.Run, and Of is the peer's. The request fails if the peer has restarted.
	Run, Of uint64
	After   id.Sequence
}

// SaveBatch is a part of a node's queue.
type SaveBatch struct {
	// Saves are signed commits in queue order. They have not been decoded or verified.
	Saves []command.Body
	// Next is the position to continue after.
	Next id.Sequence
	// Applied is the sender's applied log index after it read the queue. The saves may build on all of that.
	Applied uint64
	// Blocked is true if the save after Next cannot be handed on.
	Blocked bool
}

// SaveSource is an optional interface of a Backend that serves Requests.Saves.
type SaveSource interface {
	// Saves returns the next batch for a peer. An error declines the request.
	Saves(to id.Node, r SavesRequest) (SaveBatch, error)
}

// Saves asks a peer for a batch of its queued saves. It times out after two minutes.
func (q *Requests) Saves(ctx context.Context, node id.Node, r SavesRequest) (SaveBatch, error) {
	slots := q.saveSlots(node)
	if slots == nil {
		return SaveBatch{}, fmt.Errorf("machine %s is not a known peer", node.Short())
	}
	if err := slots.Acquire(ctx, 1); err != nil {
		return SaveBatch{}, err
	}
	defer slots.Release(1)

	ctx, cancel := context.WithTimeoutCause(ctx, writeTimeout, errStalled)
	defer cancel()
	data, err := call(ctx, q.client, node, savesPath, bytes.NewReader(encodeSavesRequest(r)), int64(maxSavesReply))
	if err != nil {
		return SaveBatch{}, fmt.Errorf("ask machine %s for its saves: %w", node.Short(), cause(ctx, err))
	}
	c := q.traffic.counters(r.Folder)
	c.sent.Add(uint64(savesRequestLen) + requestOverhead)
	c.received.Add(uint64(len(data)) + requestOverhead)
	batch, err := decodeSaveBatch(data)
	if err != nil {
		return SaveBatch{}, fmt.Errorf("decode the saves of machine %s: %w", node.Short(), err)
	}
	return batch, nil
}

func (q *Requests) serveSaves(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, int64(savesRequestLen))
	if !ok {
		return
	}
	source, ok := q.backend.(SaveSource)
	if !ok {
		http.NotFound(w, r)
		return
	}
	request, err := decodeSavesRequest(data)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	batch, err := source.Saves(caller(r), request)
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	reply := encodeSaveBatch(batch)
	c := q.traffic.counters(request.Folder)
	c.received.Add(uint64(len(data)) + requestOverhead)
	c.sent.Add(uint64(len(reply)) + requestOverhead)
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	_, _ = w.Write(reply) // fails only if the client has disconnected
}

func encodeSavesRequest(r SavesRequest) []byte {
	b := binary.BigEndian.AppendUint64(r.Folder[:], r.Run)
	b = binary.BigEndian.AppendUint64(b, r.Of)
	return binary.BigEndian.AppendUint64(b, uint64(r.After))
}

func decodeSavesRequest(b []byte) (SavesRequest, error) {
	if len(b) != savesRequestLen {
		return SavesRequest{}, fmt.Errorf("%w: request of %d bytes", errFrame, len(b))
	}
	numbers := b[len(id.Folder{}):]
	return SavesRequest{
		Folder: id.Folder(b),
		Run:    binary.BigEndian.Uint64(numbers),
		Of:     binary.BigEndian.Uint64(numbers[8:]),
		After:  id.Sequence(binary.BigEndian.Uint64(numbers[16:])),
	}, nil
}

func encodeSaveBatch(batch SaveBatch) []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(batch.Next))
	b = binary.BigEndian.AppendUint64(b, batch.Applied)
	b = appendBool(b, batch.Blocked)
	for _, save := range batch.Saves {
		body := save.Marshal()
		b = binary.BigEndian.AppendUint32(b, uint32(len(body)))
		b = append(b, body...)
	}
	return b
}

// decodeSaveBatch returns a batch whose saves alias b.
func decodeSaveBatch(b []byte) (SaveBatch, error) {
	if len(b) < savesHeaderLen || b[savesHeaderLen-1] > 1 {
		return SaveBatch{}, fmt.Errorf("%w: bad header in a batch of saves", errFrame)
	}
	batch := SaveBatch{
		Next:    id.Sequence(binary.BigEndian.Uint64(b)),
		Applied: binary.BigEndian.Uint64(b[8:]),
		Blocked: b[savesHeaderLen-1] == 1,
	}
	for rest := b[savesHeaderLen:]; len(rest) > 0; {
		if len(batch.Saves) == MaxSaves {
			return SaveBatch{}, fmt.Errorf("%w: over %d saves", errFrame, MaxSaves)
		}
		if len(rest) < 4 || uint64(binary.BigEndian.Uint32(rest)) > uint64(len(rest)-4) {
			return SaveBatch{}, fmt.Errorf("%w: truncated save", errFrame)
		}
		end := 4 + int(binary.BigEndian.Uint32(rest))
		save, err := command.UnmarshalBody(rest[4:end])
		if err != nil {
			return SaveBatch{}, fmt.Errorf("%w: %w", errFrame, err)
		}
		batch.Saves = append(batch.Saves, save)
		rest = rest[end:]
	}
	return batch, nil
}
