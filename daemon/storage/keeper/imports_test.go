package keeper

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestRefusedImportIsNotMeasuredAtEachRetry(t *testing.T) {
	for name, c := range map[string]struct {
		wait                         time.Duration
		fits, peerConnected, retries bool
	}{
		"idle":            {wait: maxRetry},
		"space is freed":  {wait: maxRetry, fits: true, retries: true},
		"a peer connects": {wait: maxRetry, peerConnected: true, retries: true},
		"the size is old": {wait: refusalTime, retries: true},
	} {
		now := time.Unix(0, 0)
		j := &job{state: copying, refusedImport: true}
		j.tryAgain(now)
		j.retryVerdict.refused = true
		j.missing = []command.Span{command.SpanOf(0, 1)}
		j.scheduleMissing(now)

		now = now.Add(c.wait)
		o := observation{peerConnected: c.peerConnected, stillRefused: j.awaitsOnlyRoom(now) && !c.fits}
		j.observe(Config{}, o, now)
		if retries := len(j.retry) > 0; retries != c.retries || retries == j.backoff.scheduled {
			t.Errorf("%s: retries now: %v, later: %v", name, retries, j.backoff.scheduled)
		}
	}
}
