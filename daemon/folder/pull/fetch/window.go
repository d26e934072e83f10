package fetch

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// A Destination receives the objects of a Window.
type Destination struct {
	// CopyLocal copies an object from this machine. If its error matches chunks.ErrMissing or
	// chunks.ErrCorrupt, the object is pulled instead.
	CopyLocal func(Want) error
	// PutPulled takes a verified object from a peer. Calls may be concurrent, and must not retain data.
	PutPulled func(w Want, data []byte) error
}

// A Missing object is one that neither this machine nor a reachable peer has.
type Missing[V any] struct {
	Want
	// NeededBy has the versions that are incomplete without it. One may appear several times.
	NeededBy []V
}

// A Window collects the objects of many versions, so that copying them takes few round trips. V identifies a
// version. The zero Window is empty. It is not safe for concurrent use.
type Window[V any] struct {
	objects  []Want // each once, in the order in which they were added
	neededBy map[objectKey][]V
	bytes    int
}

type objectKey struct {
	kind chunks.Kind
	id   id.Digest
}

// Add notes that a version needs an object.
func (w *Window[V]) Add(object Want, version V) {
	if w.neededBy == nil {
		w.neededBy = make(map[objectKey][]V)
	}
	key := objectKey{object.Kind, object.ID}
	if w.neededBy[key] == nil {
		w.objects = append(w.objects, object)
	}
	w.neededBy[key] = append(w.neededBy[key], version)
	// A repeated object counts again, so that a file of one repeated chunk cannot grow neededBy without limit.
	w.bytes += object.Len
}

// IsFull reports whether the window has reached either limit.
func (w *Window[V]) IsFull(maxObjects, maxBytes int) bool {
	return len(w.objects) >= maxObjects || w.bytes >= maxBytes
}

// Flush copies each object from this machine where possible, and pulls the rest. It returns those that nobody
// could supply, and leaves the window empty. After an error, some objects may have been copied.
func (w *Window[V]) Flush(ctx context.Context, from Puller, folder id.Folder, to Destination) ([]Missing[V], error) {
	objects, neededBy := w.objects, w.neededBy
	*w = Window[V]{}

	var toPull []Want
	for _, object := range objects {
		err := to.CopyLocal(object)
		if errors.Is(err, chunks.ErrMissing) || errors.Is(err, chunks.ErrCorrupt) {
			toPull = append(toPull, object)
		} else if err != nil {
			return nil, err
		}
	}
	if len(toPull) == 0 {
		return nil, nil
	}
	notPulled, err := from.Pull(ctx, folder, nil, toPull, func(i int, data []byte) error {
		return to.PutPulled(toPull[i], data)
	})
	if err != nil {
		return nil, err
	}
	var missing []Missing[V]
	for _, i := range notPulled {
		object := toPull[i]
		missing = append(missing, Missing[V]{Want: object, NeededBy: neededBy[objectKey{object.Kind, object.ID}]})
	}
	return missing, nil
}
