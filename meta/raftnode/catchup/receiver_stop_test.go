package catchup

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

// A node closes its transport before it has stopped, so a catch-up that waits for the stop must not hold that up.
func TestTransportClosesDuringCatchUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, network := raft.NewInmemTransport("")
		stopped := make(chan struct{})
		never := func() bool { return false }
		r := &Receiver{
			Raft: new(raft.Raft), Requests: raftnet.NewInterceptor(network, nil, nil),
			IsSoleVoter: never, HasLeader: never, Stopped: stopped,
		}
		result := make(chan error, 1)
		go func() { result <- r.asLeaderlessFollower(t.Context(), 1, nil) }()
		<-r.Requests.Consumer() // Take the first request, and leave it unanswered.

		if err := r.Requests.Close(); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if len(result) > 0 {
			t.Error("the catch-up ended while Raft could still be using its request")
		}
		close(stopped)
		if err := <-result; !errors.Is(err, raftnet.ErrStopped) {
			t.Errorf("error = %v, want ErrStopped", err)
		}
	})
}
