package gateway

import (
	"net/http/httptest"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestSlowRequestsLeaveTurnsForOthers(t *testing.T) {
	t.Parallel()
	keys := func(method, target string, link, host byte) []queueKey {
		share := meta.Share{ID: command.ShareID{link}, Kind: command.ShareLink}
		from := connlimit.ClientAt(netip.AddrFrom4([4]byte{192, 0, 2, host}))
		return queuesFor(httptest.NewRequest(method, target, nil), share, from)
	}
	for name, tt := range map[string]struct{ slow, held, free []queueKey }{
		"downloads":  {keys("GET", "/", 1, 1), keys("GET", "/", 1, 1), keys("GET", "/", 1, 2)},
		"neighbours": {keys("GET", "/", 1, 1), keys("GET", "/", 1, 1), keys("GET", "/", 2, 1)},
		"zips":       {keys("GET", "/?zip", 1, 1), keys("GET", "/?zip", 1, 2), keys("GET", "/?zip", 2, 1)},
		"uploads":    {keys("POST", "/", 1, 1), keys("POST", "/", 1, 1), keys("POST", "/", 1, 2)},
	} {
		synctest.Test(t, func(t *testing.T) {
			var all turns
			finish := make(chan struct{})
			for range maxConnections {
				go all.run(t.Context(), tt.slow, func() { <-finish })
			}
			synctest.Wait()
			if !all.run(t.Context(), tt.free, func() {}) {
				t.Errorf("%s hold up others", name)
			}
			if all.run(t.Context(), tt.held, func() {}) {
				t.Errorf("%s are not limited", name)
			}
			close(finish)
			synctest.Wait()
			if len(all.queues) != 0 {
				t.Errorf("%s leave %d queues", name, len(all.queues))
			}
		})
	}
}
