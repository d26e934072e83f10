package peers

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestWantsGolden(t *testing.T) {
	t.Parallel()
	got := encodeWants([]Want{{Kind: chunks.Chunk, ID: id.Digest{1, 2}}, {Kind: chunks.Node, ID: id.Digest{3}}})
	want := append([]byte{0, 2, 1, 1, 2}, make([]byte, 30)...)
	want = append(append(want, 2, 3), make([]byte, 31)...)
	if !bytes.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
	if f := (frame{state: frameZstd, index: 258, size: 1 << 20}).append(nil); !bytes.Equal(f, []byte{2, 1, 2, 0, 16, 0, 0}) {
		t.Errorf("frame %x", f)
	}
}

func TestProposalRoundTrip(t *testing.T) {
	t.Parallel()
	body, err := command.Encode(command.RollbackCmd{Folder: id.Folder{4}, Target: 5, Message: "back"})
	if err != nil {
		t.Fatal(err)
	}
	env := meta.Envelope{Node: id.Node{1}, Session: id.Session{2}, Lane: id.Folder{4}, Sequence: 1 << 40}
	gotEnv, gotBody, err := decodeProposal(encodeProposal(env, body))
	if err != nil || gotEnv != env || !reflect.DeepEqual(gotBody, body) {
		t.Errorf("got %+v, %+v, %v", gotEnv, gotBody, err)
	}
}

func drawOutcome(t *rapid.T) meta.Outcome {
	digest := rapid.SliceOfN(rapid.Byte(), 32, 32)
	hash := rapid.SliceOfN(rapid.Byte(), 8, 8)
	o := meta.Outcome{
		Sequence: id.Sequence(rapid.Uint64().Draw(t, "sequence")),
		Entry:    id.Digest(digest.Draw(t, "entry")),
		Kind:     meta.OutcomeKind(rapid.Byte().Draw(t, "kind")),
		Reason:   rapid.String().Draw(t, "reason"),
		Revision: id.Revision(rapid.Uint64().Draw(t, "revision")),
		Hash:     [8]byte(hash.Draw(t, "hash")),
	}
	if d := rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(t, "detail"); len(d) > 0 {
		o.Detail = d
	}
	return o
}

func TestResponseRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		o := drawOutcome(t)
		got, leader, err := decodeResponse(encodeResponse(o, id.Node{3}, nil))
		if err != nil || leader != (id.Node{3}) || !reflect.DeepEqual(got, o) {
			t.Fatalf("got %+v, %v, want %+v", got, err, o)
		}
	})
	if _, leader, err := decodeResponse(encodeResponse(meta.Outcome{}, id.Node{3}, ErrNotLeader)); !errors.Is(err, ErrNotLeader) || leader != (id.Node{3}) {
		t.Errorf("not leader: %v, %v", leader, err)
	}
	if _, _, err := decodeResponse(encodeResponse(meta.Outcome{}, id.Node{}, io.ErrClosedPipe)); !errors.Is(err, ErrProposal) || errors.Is(err, ErrNotLeader) {
		t.Errorf("unknown: %v", err)
	}
}

func FuzzDecodeWants(f *testing.F) {
	f.Add(encodeWants([]Want{{Kind: chunks.Chunk}}))
	f.Add([]byte{255, 255})
	f.Fuzz(func(t *testing.T, b []byte) {
		want, err := decodeWants(b)
		if err != nil {
			return
		}
		if len(want) == 0 || len(want) > MaxBatch || !bytes.Equal(encodeWants(want), b) {
			t.Errorf("%d objects from %x", len(want), b)
		}
	})
}

func FuzzFrames(f *testing.F) {
	f.Add([]byte{1, 0, 0, 0, 0, 0, 3, 'a', 'b', 'c', 0, 0, 1, 0, 0, 0, 0})
	f.Add([]byte{2, 0, 1, 255, 255, 255, 255})
	f.Fuzz(func(t *testing.T, b []byte) {
		want := []Want{{Kind: chunks.Chunk, Len: 3}, {Kind: chunks.Node}, {Kind: chunks.Chunk}}
		r := bytes.NewReader(b)
		fr := newFrameReader(r, want)
		seen := 0
		for {
			h, err := fr.next()
			if err != nil {
				return
			}
			if seen++; seen > len(want) {
				t.Fatal("more frames than objects")
			}
			if h.size < 0 || h.size > want[h.index].Kind.MaxLen() {
				t.Fatalf("frame %+v", h)
			}
			if _, err := io.CopyN(io.Discard, r, int64(h.size)); err != nil {
				return
			}
		}
	})
}

func FuzzDecodeProposal(f *testing.F) {
	body, _ := command.Encode(command.RollbackCmd{Target: 1})
	f.Add(encodeProposal(meta.Envelope{Node: id.Node{1}}, body))
	f.Add(make([]byte, envelopeLen))
	f.Fuzz(func(t *testing.T, b []byte) {
		if env, body, err := decodeProposal(b); err == nil && !bytes.Equal(encodeProposal(env, body), b) {
			t.Error("proposal encoding is not canonical")
		}
	})
}

func FuzzDecodeAnswer(f *testing.F) {
	f.Add(encodeResponse(meta.Outcome{Reason: "x"}, id.Node{1}, nil))
	f.Add(encodeResponse(meta.Outcome{}, id.Node{1}, ErrNotLeader))
	f.Fuzz(func(t *testing.T, b []byte) { _, _, _ = decodeResponse(b) })
}

func FuzzDecodeHeartbeat(f *testing.F) {
	f.Add([]byte(`{"node":"","version":"1","folders":[{"revision":1}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := decodeHeartbeat(id.Node{1}, b); err == nil && h.Node != (id.Node{1}) {
			t.Error("heartbeat overrode the authenticated node ID")
		}
	})
}

func TestBuffers(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 4096, 4097, 65536, 65537, chunks.MaxChunk} {
		b := getBuffer(n)
		if len(*b) != n || cap(*b) < n || cap(*b) >= 2*max(n, 4096) {
			t.Errorf("getBuffer(%d): len %d, cap %d", n, len(*b), cap(*b))
		}
		putBuffer(b)
	}
}

// TestGoldenFrames pins the wire format and checks that truncated messages are rejected.
func TestGoldenFrames(t *testing.T) {
	t.Parallel()
	want := []Want{{Kind: chunks.Chunk, ID: id.Sum([]byte("a"))}, {Kind: chunks.Node, ID: id.Sum([]byte("b"))}, {Kind: chunks.Chunk, ID: id.Sum([]byte("c"))}, {Kind: chunks.Chunk}}
	frames := []frame{{frameZstd, 2, 1 << 16}, {frameMissing, 0, 0}, {frameRaw, 1, 300}, {frameFailed, 3, 0}}
	var heads []byte
	for _, f := range frames {
		heads = f.append(heads)
	}
	rollback := command.RollbackCmd{Folder: id.Folder{4}, Target: 5, Message: "back"}
	body, err := command.Encode(rollback)
	if err != nil {
		t.Fatal(err)
	}
	env := meta.Envelope{Node: id.Node{1}, Session: id.Session{2}, Lane: id.Folder{4}, Sequence: 1 << 40}
	out := meta.Outcome{Sequence: 9, Entry: id.Sum([]byte("e")), Kind: 1, Reason: "why", Revision: 300, Hash: [8]byte{1, 7: 8}, Detail: []byte{0xff}}
	var lines []string
	for _, b := range [][]byte{encodeWants(want), heads, encodeProposal(env, body), encodeResponse(out, id.Node{3}, nil), encodeResponse(meta.Outcome{}, id.Node{3}, ErrNotLeader)} {
		lines = append(lines, hex.EncodeToString(b))
	}
	var stored [][]byte
	for line := range strings.Lines(golden.Text(t, "wire.golden", strings.Join(lines, "\n")+"\n")) {
		b, err := hex.DecodeString(strings.TrimSpace(line))
		if err != nil {
			t.Fatal(err)
		}
		stored = append(stored, b)
	}
	if got, err := decodeWants(stored[0]); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("wants: %+v, %v", got, err)
	}
	r := newFrameReader(bytes.NewReader(stored[1]), want)
	for _, f := range frames {
		if got, err := r.next(); err != nil || got != f {
			t.Errorf("frame: %+v, %v; want %+v", got, err, f)
		}
	}
	if _, err := r.next(); err != io.EOF {
		t.Errorf("after the last frame: %v", err)
	}
	if e, b, err := decodeProposal(stored[2]); err != nil || e != env || !reflect.DeepEqual(b, body) {
		t.Errorf("proposal: %+v, %+v, %v", e, b, err)
	}
	if got, leader, err := decodeResponse(stored[3]); err != nil || leader != (id.Node{3}) || !reflect.DeepEqual(got, out) {
		t.Errorf("answer: %+v, %v", got, err)
	}
	listed, err := hex.DecodeString(legacyResponse)
	if got, _, derr := decodeResponse(listed); err != nil || derr != nil || !reflect.DeepEqual(got, out) {
		t.Errorf("answer of an earlier version: %+v, %v, %v", got, err, derr)
	}
	if _, leader, err := decodeResponse(stored[4]); !errors.Is(err, ErrNotLeader) || leader != (id.Node{3}) {
		t.Errorf("not leader: %v, %v", leader, err)
	}
	for n := range stored[0] {
		if _, err := decodeWants(stored[0][:n]); !errors.Is(err, errFrame) {
			t.Errorf("request truncated to %d bytes: %v", n, err)
		}
	}
	for n := range stored[3] {
		if _, _, err := decodeResponse(stored[3][:n]); err == nil {
			t.Errorf("accepted a response truncated to %d bytes", n)
		}
	}
}

// legacyResponse is the response in TestGoldenFrames as encoded by older versions, which
// included per-change results.
const legacyResponse = "83a4636f6465a76f7574636f6d65a66c6561646572c4200300000000000000000000000000000000000000000000000000000000000000a76f757463" +
	"6f6d6588a76368616e6765739187a8636f6e666c69637403a468617368c4080600000000000000a46b696e6402a36f776e04a470617468c40162a870" +
	"726f706f736564c40261ffa87265766973696f6e05a664657461696cc401ffa5656e747279c42027bb492e108bf5e9c724176d7ae75d4cedc422fe40" +
	"65020bd6140c3fcad3a9e7a468617368c4080100000000000008a46b696e6401a6726561736f6ea3776879a87265766973696f6ecd012ca873657175" +
	"656e636509"

// A small malicious message must be rejected before it causes a large allocation.
func TestDecodeBoundsAllocation(t *testing.T) {
	response := append([]byte("\x82\xa4code\xa7outcome\xa7outcome\x81\xa7changes\xdd"), binary.BigEndian.AppendUint32(nil, maxOutcome-64)...)
	response = append(response, bytes.Repeat([]byte{0x80}, maxOutcome-64)...)
	beat := append([]byte(`{"folders":[{}`), bytes.Repeat([]byte(",{}"), (maxHeartbeat-32)/3)...)
	beat = append(beat, "]}"...)
	for name, c := range map[string]struct {
		decode func() error
		most   uint64
	}{
		"answer":    {func() error { _, _, err := decodeResponse(response); return err }, maxOutcome},
		"heartbeat": {func() error { _, err := decodeHeartbeat(id.Node{1}, beat); return err }, 4 * maxHeartbeat},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := c.decode()
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; err == nil || took > c.most {
			t.Errorf("%s: took %d MiB, %v", name, took>>20, err)
		}
	}
}
