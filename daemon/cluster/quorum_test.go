package cluster

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/peers"
)

func TestCheckFeatureLevel(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		h    peers.Heartbeat
		seen bool
		want string
	}{
		{peers.Heartbeat{Level: 2}, true, ""},
		{peers.Heartbeat{Level: 3}, true, ""},
		{peers.Heartbeat{Version: "0.0.9"}, true, "desk runs an older version (0.0.9)"},
		{peers.Heartbeat{}, false, "desk may run an older version"},
	} {
		err := checkFeatureLevel("desk", c.h, c.seen, 2)
		if (err == nil) != (c.want == "") || err != nil && !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%+v, seen %t: %v", c.h, c.seen, err)
		}
	}
}
