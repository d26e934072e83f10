package peers

import (
	"context"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// An Origin supplies objects in the way that Objects.Pull does, to a node that has no peers.
type Origin interface {
	Pull(ctx context.Context, folder id.Folder, prefer []id.Node, want []Want, got func(i int, data []byte) error) (missing []int, err error)
}

// OriginChanged tells the watchers that Options.Origin may have objects that were missing.
func (o *Objects) OriginChanged() { o.watchers.notify() }

func (o *Objects) pullFromOrigin(
	ctx context.Context, folder id.Folder, want []Want, got func(int, Object) error,
) ([]int, error) {
	meter := o.traffic.counters(folder)
	return o.origin.Pull(ctx, folder, nil, want, func(i int, data []byte) error {
		meter.received.Add(uint64(len(data)))
		meter.objectsIn.Add(1)
		return got(i, Object{Data: data})
	})
}
