package raftnode

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// oneSnapshot is a snapshot store with a single snapshot of term 1, or none if at is 0.
type oneSnapshot struct {
	raft.SnapshotStore
	at uint64
}

func (s oneSnapshot) List() ([]*raft.SnapshotMeta, error) {
	if s.at == 0 {
		return nil, nil
	}
	return []*raft.SnapshotMeta{{Index: s.at, Term: 1}}, nil
}

func TestSkipCompacted(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		snapshot, first, last uint64 // the follower's snapshot index and log range
		prev, to, term        uint64 // the request has entries (prev, to]; those from 13 on have this term
		want                  string
	}{
		{0, 1, 15, 12, 17, 1, "after 12: 13 to 17"},
		{0, 0, 0, 0, 3, 1, "after 0: 1 to 3"},
		{10, 9, 15, 9, 17, 1, "after 9: 10 to 17"},
		{10, 11, 15, 5, 17, 1, "after 15: 16 to 17"},
		{10, 11, 15, 0, 17, 1, "after 15: 16 to 17"},
		{10, 11, 15, 10, 17, 1, "after 15: 16 to 17"},
		{10, 11, 15, 5, 12, 1, "after 12"},
		{10, 11, 15, 5, 8, 1, "after 0"},
		{10, 11, 15, 5, 17, 2, "after 12: 13 to 17"},
		{10, 0, 0, 10, 12, 1, "after 0: 11 to 12"},
		{10, 11, 15, 16, 17, 1, "after 16: 17 to 17"},
		{10, 11, 15, 0, 0, 1, "after 0"},
	} {
		logs := newMemLog()
		for i := c.first; i != 0 && i <= c.last; i++ {
			if err := logs.StoreLog(&raft.Log{Index: i, Term: 1}); err != nil {
				t.Fatal(err)
			}
		}
		req := &raft.AppendEntriesRequest{PrevLogEntry: c.prev, PrevLogTerm: 1}
		for i := c.prev + 1; i <= c.to; i++ {
			e := &raft.Log{Index: i, Term: 1}
			if i >= 13 {
				e.Term = c.term
			}
			req.Entries = append(req.Entries, e)
		}
		out := skipCompacted(req, logs, oneSnapshot{at: c.snapshot})
		got := fmt.Sprint("after ", out.PrevLogEntry)
		if n := len(out.Entries); n > 0 {
			got += fmt.Sprintf(": %d to %d", out.Entries[0].Index, out.Entries[n-1].Index)
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// Requests that would panic the library must be rejected before they reach the log.
func TestBadRequests(t *testing.T) {
	t.Parallel()
	b := &addressBook{addr: map[raft.ServerAddress]string{}}
	self, other := id.Node{1}, id.Node{2}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b.addr[serverAddress(self)] = l.Addr().String()
	dir := t.TempDir()
	st, err := store.Open(filepath.Join(dir, "meta"), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	m, err := newFake(st)
	if err != nil {
		t.Fatal(err)
	}
	// Like a joining node, this one has no configuration and accepts any leader.
	n, err := Open(Options{
		Dir: filepath.Join(dir, "raft"), Self: self, Store: st, Stream: &tcpStream{l, b},
		Online: func(id.Node) bool { return true }, machine: m, Log: testLog(),
	})
	if err != nil {
		t.Fatal(err)
	}
	ran := make(chan error, 1)
	go func() { ran <- n.Run(context.Background()) }()

	remote, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	from := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: &tcpStream{remote, b}, MaxPool: 1, Timeout: 20 * time.Second,
		Logger: newRaftLogger(testLog()), MsgpackUseNewTimeFormat: true,
	})
	head := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(serverID(other)), Addr: []byte(serverAddress(other))}
	entries := func(prev uint64, e ...*raft.Log) raft.AppendEntriesRequest {
		return raft.AppendEntriesRequest{RPCHeader: head, Term: 9, PrevLogEntry: prev, Entries: e, LeaderCommitIndex: 1 << 40}
	}
	for name, req := range map[string]raft.AppendEntriesRequest{
		"no entry":      entries(0, nil),
		"a gap":         entries(0, &raft.Log{Index: 1, Term: 9, Type: raft.LogNoop}, &raft.Log{Index: 7, Term: 9, Type: raft.LogNoop}),
		"a late start":  entries(0, &raft.Log{Index: 7, Term: 9, Type: raft.LogNoop}),
		"unknown type":  entries(0, &raft.Log{Index: 1, Term: 9, Type: 77}),
		"configuration": entries(0, &raft.Log{Index: 1, Term: 9, Type: raft.LogConfiguration, Data: []byte("\xc1")}),
	} {
		var answer raft.AppendEntriesResponse
		err := from.AppendEntries(serverID(self), serverAddress(self), &req, &answer)
		if err == nil || !strings.Contains(err.Error(), "bad request") {
			t.Errorf("%s: %v", name, err)
		}
	}
	var answer raft.InstallSnapshotResponse
	err = from.InstallSnapshot(serverID(self), serverAddress(self), &raft.InstallSnapshotRequest{
		RPCHeader: head, SnapshotVersion: 1, Term: 9, LastLogIndex: 5, LastLogTerm: 9, Configuration: []byte("\xc1"),
	}, &answer, strings.NewReader(""))
	if err == nil || !strings.Contains(err.Error(), "bad request") {
		t.Errorf("snapshot: %v", err)
	}
	if last, err := n.logs.LastIndex(); last != 0 || err != nil {
		t.Errorf("LastIndex() = %d, %v; want an empty log", last, err)
	}
	// A valid request still succeeds.
	good := entries(0, &raft.Log{Index: 1, Term: 9, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{
		Servers: []raft.Server{{ID: serverID(other), Address: serverAddress(other)}, {ID: serverID(self), Address: serverAddress(self)}},
	})}, &raft.Log{Index: 2, Term: 9, Type: raft.LogNoop})
	var ok raft.AppendEntriesResponse
	if err := from.AppendEntries(serverID(self), serverAddress(self), &good, &ok); err != nil || !ok.Success {
		t.Errorf("good entries: %+v, %v", ok, err)
	}

	if err := from.Close(); err != nil {
		t.Error(err)
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}
	if err := <-ran; err != nil {
		t.Error(err)
	}
	if err := st.Close(); err != nil {
		t.Error(err)
	}
}

// FuzzRequests checks that every request accepted by raftnet.CheckRequest has contiguous entries and
// decodable configurations.
func FuzzRequests(f *testing.F) {
	add := func(v any) {
		var b bytes.Buffer
		if err := codec.NewEncoder(&b, &codec.MsgpackHandle{}).Encode(v); err != nil {
			f.Fatal(err)
		}
		f.Add(b.Bytes())
	}
	good := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}})
	add(&raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 4, Entries: []*raft.Log{
		{Index: 5, Type: raft.LogConfiguration, Data: good}, {Index: 6, Data: []byte("x")}, {Index: 7, Type: raft.LogNoop},
	}})
	add(&raft.AppendEntriesRequest{Entries: []*raft.Log{nil, {Type: 9}}})
	add(&raft.InstallSnapshotRequest{SnapshotVersion: 1, Configuration: good})
	add(&raft.InstallSnapshotRequest{SnapshotVersion: 1, Configuration: []byte("\xc1")})
	f.Fuzz(func(t *testing.T, b []byte) {
		decode := func(v any) bool { return codec.NewDecoder(bytes.NewReader(b), &codec.MsgpackHandle{}).Decode(v) == nil }
		var a raft.AppendEntriesRequest
		if decode(&a) && raftnet.CheckRequest(&a) == nil {
			a = *skipCompacted(&a, newMemLog(), oneSnapshot{at: 5})
			before := a.PrevLogEntry
			if before == 0 && len(a.Entries) > 0 && a.Entries[0].Index == 6 {
				before = 5 // skipCompacted clears PrevLogEntry at the snapshot boundary
			}
			for i, e := range a.Entries {
				if e.Index != before+1+uint64(i) {
					t.Fatalf("entry %d after %d", e.Index, before)
				}
				if e.Type == raft.LogConfiguration {
					raft.DecodeConfiguration(e.Data)
				}
			}
		}
		var s raft.InstallSnapshotRequest
		if decode(&s) && raftnet.CheckRequest(&s) == nil && s.SnapshotVersion > 0 {
			raft.DecodeConfiguration(s.Configuration)
		}
	})
}

// asVoter must not modify its argument, because an in-memory sender may reuse it.
func TestAsVoterCopies(t *testing.T) {
	known := raft.Configuration{Servers: []raft.Server{
		{Suffrage: raft.Nonvoter, ID: "learner"}, {Suffrage: raft.Voter, ID: "voter"},
	}}
	for _, candidate := range []string{"learner", "unknown"} {
		vote := &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte(candidate), Addr: []byte("a")}, Term: 7}
		got := asVoter(vote, known).(*raft.RequestVoteRequest)
		if string(got.ID) != "voter" || string(got.Addr) != "a" || got.Term != 7 || string(vote.ID) != candidate {
			t.Errorf("vote for %s: got %+v from %+v", candidate, got, vote)
		}
		pre := &raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte(candidate), Addr: []byte("a")}, Term: 7}
		if got := asVoter(pre, known).(*raft.RequestPreVoteRequest); string(got.ID) != "voter" || string(got.Addr) != "a" || got.Term != 7 || string(pre.ID) != candidate {
			t.Errorf("pre-vote for %s: got %+v from %+v", candidate, got, pre)
		}
	}
	vote := &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte("x")}}
	if got := asVoter(vote, raft.Configuration{}); got != any(vote) {
		t.Errorf("empty configuration: got %+v, want the original request", got)
	}
}
