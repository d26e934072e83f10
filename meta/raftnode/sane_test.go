package raftnode

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/store"
)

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
