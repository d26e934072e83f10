package node

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/home"
)

// damaged returns what a store tells that finds damage in itself: the node ends in order, and
// begins again without it.
func (n *Node) damaged(part string) func(error) {
	return func(err error) {
		select {
		case n.spoilt <- &home.CorruptError{Part: part, Err: err}:
		default: // it is ending for that already
		}
	}
}

// awaitDamage returns the first damage that is found.
func (n *Node) awaitDamage(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case d := <-n.spoilt:
		return d
	}
}
