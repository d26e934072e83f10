package raftnet

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// A node closes its log after its transport, and Raft panics if a heartbeat then cannot store its term.
func TestCloseWaitsForRunningHeartbeat(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, network := raft.NewInmemTransport("")
		i := NewInterceptor(network, nil, nil)
		finish := make(chan struct{})
		go func() {
			_ = i.WithoutHeartbeats(func() error {
				<-finish
				return nil
			})
		}()
		synctest.Wait()

		closed := make(chan error, 1)
		go func() { closed <- i.Close() }()
		synctest.Wait()
		if len(closed) > 0 {
			t.Error("Close returned while a heartbeat was being handled")
		}
		close(finish)
		if err := <-closed; err != nil {
			t.Error(err)
		}
		if err := i.Close(); err != nil { // Raft closes its transport too.
			t.Error(err)
		}
	})
}
