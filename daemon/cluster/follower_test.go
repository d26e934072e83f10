package cluster

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestChooseSource(t *testing.T) {
	now := time.Now()
	near, far := id.Node{1}, id.Node{2}
	ahead := map[id.Node]uint64{near: 10, far: 20}
	sources := make(map[id.Node]logSource)
	if got, _ := chooseSource(ahead, sources, now); got != far {
		t.Errorf("chose %v, want the peer that is furthest ahead", got)
	}
	sources[far] = logSource{retryAt: now.Add(time.Second)}
	if got, _ := chooseSource(ahead, sources, now); got != near {
		t.Errorf("chose %v, want the peer that has not failed", got)
	}
	sources[near] = logSource{retryAt: now.Add(time.Minute)}
	if got, at := chooseSource(ahead, sources, now); !got.IsZero() || !at.Equal(sources[far].retryAt) {
		t.Errorf("chose %v and %v, want to wait for the first retry", got, at)
	}
	if got, at := chooseSource(nil, sources, now); !got.IsZero() || !at.IsZero() {
		t.Errorf("chose %v and %v, want no timer while level", got, at)
	}
}
