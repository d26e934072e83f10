package raftnode

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// checkRequest rejects malformed requests that would make the library panic. Some would be
// written to the log first and then cause a panic at every start.
func checkRequest(command any) error {
	switch r := command.(type) {
	case *raft.AppendEntriesRequest:
		for i, e := range r.Entries {
			if err := checkEntry(e, r.PrevLogEntry+1+uint64(i)); err != nil {
				return err
			}
		}
	case *raft.InstallSnapshotRequest:
		if r.SnapshotVersion > 0 {
			return checkConfiguration(r.Configuration)
		}
	}
	return nil
}

// checkEntry validates the entry expected at index. The library would notice a gap only when it
// applied the surrounding entries.
func checkEntry(e *raft.Log, index uint64) error {
	switch {
	case e == nil:
		return fmt.Errorf("bad request: no entry at %d", index)
	case e.Index != index || index == 0:
		return fmt.Errorf("bad request: entry %d at %d", e.Index, index)
	case e.Type > raft.LogConfiguration:
		return fmt.Errorf("bad request: entry %d of unknown type %d", index, e.Type)
	case e.Type == raft.LogConfiguration:
		return checkConfiguration(e.Data)
	}
	return nil
}

// checkConfiguration returns an error if raft.DecodeConfiguration would panic on b.
func checkConfiguration(b []byte) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("bad request: %v", r)
		}
	}()
	raft.DecodeConfiguration(b)
	return nil
}
