// Package retry spaces out repeated attempts.
package retry

import (
	"time"

	"github.com/cenkalti/backoff/v5"
)

// Backoff yields the pauses between attempts. NextBackOff returns the next one, and Reset starts over.
// It is not safe for concurrent use.
type Backoff = backoff.ExponentialBackOff

// Doubling returns pauses that begin with first and double up to limit, without end.
//
// They have no jitter unless the caller sets RandomizationFactor: a cluster is too small for its retries
// to pile up, and a simulation must repeat exactly.
func Doubling(first, limit time.Duration) *Backoff {
	return &Backoff{InitialInterval: first, Multiplier: 2, MaxInterval: limit}
}
