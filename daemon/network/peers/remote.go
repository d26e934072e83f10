package peers

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// remoteQuery is the query parameter that asks for objects from the peer's buckets instead of its disk.
const remoteQuery = "remote"

// MaxRemotes limits the number of buckets that one node writes.
const MaxRemotes = 8

// RemoteState describes a bucket that a node writes.
type RemoteState struct {
	ID    id.Node `json:"id"`
	Name  string  `json:"name"`
	Bytes int64   `json:"bytes,omitempty"`
	// Saved is when metadata was last uploaded. Records is a hash of the part of that metadata
	// that changes without a new revision, such as tags.
	Saved      time.Time `json:"saved,omitzero"`
	Records    id.Digest `json:"records"`
	Collecting bool      `json:"collecting,omitempty"`
	Erasure    Erasure   `json:"erasure,omitzero"`
	// Removable is as in command.Keeper.
	Removable bool `json:"removable,omitempty"`
	// NewestCopy is when the bucket last held everything. It is before Saved if that was during a long upload.
	NewestCopy time.Time `json:"newest_copy,omitzero"`
	// Problem is empty while the bucket works.
	Problem reason.Code `json:"problem,omitempty"`
}

// Supersession reports that a bucket of the cluster is written by a node that has never been a member.
// The record with the highest Version applies. If only Version is set, the report was withdrawn.
type Supersession struct {
	Version uint64  `json:"version"`
	Bucket  id.Node `json:"bucket,omitzero"`
	Name    string  `json:"name,omitempty"` // the remote's name
	Writer  id.Node `json:"writer,omitzero"`
}

// remoteStates enforces MaxRemotes during decoding.
type remoteStates []RemoteState

// UnmarshalJSON implements json.Unmarshaler.
func (r *remoteStates) UnmarshalJSON(b []byte) error {
	var all [MaxRemotes]RemoteState // further elements are discarded
	err := json.Unmarshal(b, &all)
	*r = append(remoteStates(nil), slices.DeleteFunc(all[:], func(s RemoteState) bool { return s.ID.IsZero() })...)
	return err
}

// RemoteReader is an optional interface of a Backend that writes buckets.
type RemoteReader interface {
	// ReadRemotes is like Objects.Pull for this node's buckets. The objects of a bucket that fails or
	// stalls count as missing.
	ReadRemotes(ctx context.Context, want []Want, got func(i int, data []byte) error) (missing []int, err error)
}

// A Source delivers objects in the way that Objects.Pull does.
type Source[T any] func(ctx context.Context, want []Want, got func(i int, object T) error) (missing []int, err error)

// ReadFirst asks each source in turn for the objects that the earlier ones lack.
func ReadFirst[T any](ctx context.Context, sources []Source[T], want []Want, got func(i int, object T) error) (missing []int, err error) {
	missing = make([]int, len(want))
	for i := range missing {
		missing[i] = i
	}
	for _, read := range sources {
		if len(want) == 0 {
			break
		}
		index, asked := missing, want
		left, err := read(ctx, asked, func(i int, object T) error { return got(index[i], object) })
		if err != nil {
			return nil, err
		}
		missing, want = nil, nil
		for _, i := range left {
			missing = append(missing, index[i])
			want = append(want, asked[i])
		}
	}
	return missing, nil
}

// readRemotes reads from this node's buckets.
func (o *Objects) readRemotes(ctx context.Context, want []Want, got func(int, []byte) error) ([]int, error) {
	if r, ok := o.backend.(RemoteReader); ok {
		return r.ReadRemotes(ctx, want, got)
	}
	return ReadFirst(ctx, nil, want, got)
}

// bucketWriters returns the candidates that write a bucket.
func (o *Objects) bucketWriters(all []candidate) (out []candidate) {
	for _, c := range all {
		if h, _ := o.presence.Last(c.source.node); len(h.Remotes) > 0 {
			out = append(out, candidate{source: c.source})
		}
	}
	return out
}

// sendRemote answers a request from this node's buckets. It sends keepalives while they are slow,
// so that the peer does not stop pulling from this node.
func (a *objectResponse) sendRemote(want []Want) error {
	type object struct {
		index int
		data  []byte
	}
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithCancel(a.ctx)
	defer cancel()
	found := make(chan object)
	sent := make([]bool, len(want))
	reading.Go(func() {
		defer close(found)
		// It fails only when the response is abandoned.
		_, _ = a.objects.readRemotes(ctx, want, func(i int, data []byte) error {
			select {
			case found <- object{i, slices.Clone(data)}:
			case <-ctx.Done():
			}
			return ctx.Err()
		})
	})
	for more := true; more; {
		var o object
		f := frame{state: frameWait}
		select {
		case o, more = <-found:
			if more {
				f = frame{state: frameRaw, index: o.index}
				sent[o.index] = true
			}
		case <-time.After(turnTimeout):
		}
		if !slices.Contains(sent, false) && o.data == nil {
			break // nothing may follow the last object
		}
		if err := a.write(f, o.data); err != nil {
			return err
		}
		if err := errors.Join(a.out.Flush(), http.NewResponseController(a.body.w).Flush()); err != nil {
			return err
		}
	}
	for i := range want {
		if !sent[i] {
			if err := a.write(frame{state: frameMissing, index: i}, nil); err != nil {
				return err
			}
		}
	}
	return a.out.Flush()
}
