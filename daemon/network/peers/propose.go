package peers

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	envelopeLen = 32 + 16 + 16 + 8
	maxProposal = envelopeLen + 32 + command.MaxPart*command.MaxParts
	// maxOutcome is the maximum size in bytes of a response to a proposal.
	maxOutcome = 64 << 10
	// maxHops limits the nodes that a proposal is sent to. An election can invalidate one
	// leader hint but rarely two.
	maxHops = 3
	// proposeTimeout limits one hop. Without a quorum, a commit would wait forever.
	proposeTimeout = 30 * time.Second
)

var (
	// ErrNotLeader means that none of the nodes contacted is the leader. Propose returns it
	// with the latest leader hint, which may be zero.
	ErrNotLeader = errors.New("not the leader")
	// ErrSelf is returned by Propose if the leader hint points to this node.
	ErrSelf = errors.New("this machine is the leader")
	// ErrProposal means that the proposal may or may not have been committed. Resend it with
	// the same sequence number.
	ErrProposal = errors.New("outcome of the proposal is unknown")
)

// Response codes. They are part of the protocol.
const (
	codeOutcome   = "outcome"
	codeNotLeader = "not_leader"
	codeUnknown   = "unknown"
)

// proposeResponse is the MessagePack response to a proposal. It omits per-change results, which
// the proposer gets from its own state machine.
type proposeResponse struct {
	Code    string       `codec:"code"`
	Leader  []byte       `codec:"leader,omitempty"`
	Message string       `codec:"message,omitempty"`
	Outcome *wireOutcome `codec:"outcome,omitempty"`
}

type wireOutcome struct {
	Sequence uint64 `codec:"sequence"`
	Entry    []byte `codec:"entry"`
	Kind     uint8  `codec:"kind"`
	Reason   string `codec:"reason,omitempty"`
	Revision uint64 `codec:"revision,omitempty"`
	Hash     []byte `codec:"hash,omitempty"`
	Detail   []byte `codec:"detail,omitempty"`
}

var msgpackHandle = func() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.WriteExt = true
	h.MaxInitLen = 1 << 12 // do not trust encoded lengths when allocating
	h.MaxDepth = 8
	return h
}()

// Propose sends this node's proposal to the given node, follows leader hints and returns the
// leader that responded. The outcome only means that the caller can stop resending; the local
// state machine is authoritative. After any error, the proposal may or may not have been
// committed.
func (q *Requests) Propose(
	ctx context.Context, to id.Node, env meta.Envelope, body command.Body,
) (out meta.Outcome, leader id.Node, err error) {
	if env.Node != q.transport.Self() {
		return meta.Outcome{}, to, fmt.Errorf("cannot propose on behalf of machine %s", env.Node.Short())
	}
	data := encodeProposal(env, body)
	for range maxHops {
		if to == q.transport.Self() {
			return meta.Outcome{}, to, ErrSelf
		}
		out, next, err := q.proposeTo(ctx, to, env.Lane, data)
		if err == nil {
			return out, to, nil
		}
		if !errors.Is(err, ErrNotLeader) || next.IsZero() || next == to {
			return meta.Outcome{}, next, fmt.Errorf("propose to machine %s: %w", to.Short(), err)
		}
		to = next
	}
	return meta.Outcome{}, to, fmt.Errorf("propose: %w after %d hints", ErrNotLeader, maxHops)
}

func (q *Requests) proposeTo(ctx context.Context, to id.Node, lane id.Folder, data []byte) (meta.Outcome, id.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout+sendTime(int64(len(data))))
	defer cancel()
	c := q.traffic.counters(lane)
	c.sent.Add(uint64(len(data)) + requestOverhead)
	raw, err := call(ctx, q.client, to, proposePath, bytes.NewReader(data), maxOutcome)
	if err != nil {
		return meta.Outcome{}, id.Node{}, err
	}
	c.received.Add(uint64(len(raw)) + requestOverhead)
	return decodeResponse(raw)
}

func (q *Requests) servePropose(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, maxProposal)
	if !ok {
		return
	}
	env, body, err := decodeProposal(data)
	if err != nil {
		http.Error(w, "bad proposal", http.StatusBadRequest)
		return
	}
	from := caller(r)
	if env.Node != from {
		http.Error(w, "cannot propose on behalf of another machine", http.StatusForbidden)
		return
	}
	c := q.traffic.counters(env.Lane)
	c.received.Add(uint64(len(data)) + requestOverhead)
	out, leader, err := q.backend.Propose(r.Context(), from, env, body)
	response := encodeResponse(out, leader, err)
	if err != nil && !errors.Is(err, ErrNotLeader) {
		q.log.Warn("cannot commit a peer's proposal", "node", from, "sequence", env.Sequence, "err", err)
	}
	c.sent.Add(uint64(len(response)) + requestOverhead)
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(requestTimeout))
	_, _ = w.Write(response)
}

// encodeProposal encodes a propose request: the node (32 bytes), session (16), lane (16) and
// sequence number (8), followed by the marshaled command.
func encodeProposal(env meta.Envelope, body command.Body) []byte {
	encoded := body.Marshal()
	b := make([]byte, 0, envelopeLen+len(encoded))
	b = append(b, env.Node[:]...)
	b = append(b, env.Session[:]...)
	b = append(b, env.Lane[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(env.Sequence))
	return append(b, encoded...)
}

func decodeProposal(b []byte) (env meta.Envelope, body command.Body, err error) {
	if len(b) < envelopeLen || len(b) > maxProposal {
		return env, body, fmt.Errorf("proposal of %d bytes", len(b))
	}
	copy(env.Node[:], b)
	copy(env.Session[:], b[32:])
	copy(env.Lane[:], b[48:])
	env.Sequence = id.Sequence(binary.BigEndian.Uint64(b[64:]))
	body, err = command.UnmarshalBody(b[envelopeLen:])
	return env, body, err
}

func encodeResponse(out meta.Outcome, leader id.Node, err error) []byte {
	a := proposeResponse{Code: codeOutcome}
	if !leader.IsZero() {
		a.Leader = leader[:]
	}
	switch {
	case err == nil:
		a.Outcome = toWire(out)
	case errors.Is(err, ErrNotLeader):
		a.Code = codeNotLeader
	default:
		a.Code = codeUnknown
		a.Message = err.Error()
		a.Message = a.Message[:min(len(a.Message), 200)]
	}
	var b []byte
	if err := codec.NewEncoderBytes(&b, msgpackHandle).Encode(&a); err != nil {
		panic("peers: encode response: " + err.Error()) // plain fields always encode
	}
	return b
}

func decodeResponse(b []byte) (out meta.Outcome, leader id.Node, err error) {
	var a proposeResponse
	if err := decodeMsgpack(b, &a); err != nil {
		return out, leader, fmt.Errorf("%w: invalid response: %w", ErrProposal, err)
	}
	if len(a.Leader) == len(leader) {
		copy(leader[:], a.Leader)
	}
	switch {
	case a.Code == codeOutcome && a.Outcome != nil:
		out, err = a.Outcome.outcome()
		return out, leader, err
	case a.Code == codeNotLeader:
		return out, leader, ErrNotLeader
	}
	return out, leader, fmt.Errorf("%w: %q", ErrProposal, a.Message[:min(len(a.Message), 200)])
}

func decodeMsgpack(b []byte, v any) (err error) {
	defer func() {
		if r := recover(); r != nil { // the codec panics on some malformed input
			err = fmt.Errorf("decode: %v", r)
		}
	}()
	return codec.NewDecoderBytes(b, msgpackHandle).Decode(v)
}

func toWire(o meta.Outcome) *wireOutcome {
	return &wireOutcome{
		Sequence: uint64(o.Sequence), Entry: o.Entry[:], Kind: uint8(o.Kind), Reason: o.Reason,
		Revision: uint64(o.Revision), Hash: o.Hash[:], Detail: o.Detail,
	}
}

func (w *wireOutcome) outcome() (o meta.Outcome, err error) {
	if len(w.Entry) != len(o.Entry) || len(w.Hash) != len(o.Hash) {
		return o, fmt.Errorf("%w: invalid response: hash of %d bytes", ErrProposal, len(w.Entry))
	}
	return meta.Outcome{
		Sequence: id.Sequence(w.Sequence), Entry: id.Digest(w.Entry), Kind: meta.OutcomeKind(w.Kind), Reason: w.Reason,
		Revision: id.Revision(w.Revision), Hash: [8]byte(w.Hash), Detail: w.Detail,
	}, nil
}
