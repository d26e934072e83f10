package transfer

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// requestParts and requestBytes limit one read, so that large pulls do not hold up a small one for long.
	requestParts = 512
	requestBytes = 8 << 20
	// maxRequests limits the reads of one pull at a time.
	maxRequests = 3
)

var errCorruptPart = errors.New("the owner's machine sent wrong content")

// Puller is the fetch.Puller of a guest. It is safe for concurrent use.
type Puller struct {
	Machine *meta.StateMachine
	Chunks  *chunks.Store
	// Folder is the ID of the mirror: the guest's copy of the shared folder, and the only folder of its node.
	Folder id.Folder
	// Owner returns a connection to one of the owner's machines. If none is connected, it fails instead of waiting for
	// long.
	Owner func(context.Context) (protocol.Owner, error)
	// Log may be nil.
	Log *slog.Logger
}

var _ fetch.Puller = (*Puller)(nil)

// Pull implements fetch.Puller. If the owner is unreachable, refuses, or sends wrong content, the objects concerned
// are reported in missing and err is nil, just as for a pull between members. Callers should set Want.File, because
// otherwise the whole history must be searched for a version that contains the object.
func (p *Puller) Pull(ctx context.Context, _ id.Folder, _ []id.Node, want []fetch.Want, got func(i int, data []byte) error) (missing []int, err error) {
	if len(want) == 0 {
		return nil, context.Cause(ctx)
	}
	d := download{want: want, got: got, arrived: make([]atomic.Bool, len(want))}
	if err := p.download(ctx, &d); err != nil {
		return nil, err
	}
	for i := range want {
		if !d.arrived[i].Load() {
			missing = append(missing, i)
		}
	}
	return missing, context.Cause(ctx)
}

// download is the state of one call of Pull.
type download struct {
	want    []fetch.Want
	got     func(i int, data []byte) error
	arrived []atomic.Bool
}

// request is one read. indexes has the position in download.want for each part.
type request struct {
	parts   []protocol.Part
	indexes []int
	bytes   int
}

func (p *Puller) download(ctx context.Context, d *download) error {
	owner, err := p.Owner(ctx)
	if err != nil {
		p.note(err)
		return nil
	}
	parts, err := p.locate(ctx, d.want)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxRequests)
	for _, r := range group(d.want, parts) {
		g.Go(func() error { return p.read(ctx, owner, d, r) })
	}
	return g.Wait()
}

// group divides the parts into read requests of limited size. It leaves out the parts for which locate found no
// version, since the owner cannot be asked for them.
func group(want []fetch.Want, parts []protocol.Part) []*request {
	var all []*request
	var r *request
	for i, part := range parts {
		if part.Of == (protocol.VersionRef{}) {
			continue
		}
		if r == nil || len(r.parts) == requestParts || r.bytes >= requestBytes {
			r = new(request)
			all = append(all, r)
		}
		r.parts = append(r.parts, part)
		r.indexes = append(r.indexes, i)
		r.bytes += sizeOf(want[i])
	}
	return all
}

// read sends one request to the owner, and passes the verified parts to d.got. It returns an error only if d.got does.
// Failures of the owner are logged, and leave the parts missing.
func (p *Puller) read(ctx context.Context, owner protocol.Owner, d *download, r *request) error {
	var failed atomic.Pointer[error]
	err := owner.Read(ctx, r.parts, func(k int, data []byte) error {
		if k < 0 || k >= len(r.parts) {
			return errCorruptPart
		}
		i := r.indexes[k]
		if !isContentOf(d.want[i], data) || d.arrived[i].Swap(true) {
			return errCorruptPart
		}
		if err := d.got(i, data); err != nil {
			failed.Store(&err)
			return err
		}
		return nil
	})
	if failure := failed.Load(); failure != nil {
		return *failure
	}
	if err != nil && ctx.Err() == nil {
		p.note(err)
	}
	return nil
}

// isContentOf reports whether data is the object that w asks for. It checks the length as well as the hash, because a
// hostile owner's chunk tree can list a chunk with the right hash and a wrong length.
func isContentOf(w fetch.Want, data []byte) bool {
	if w.Len > 0 && len(data) != w.Len {
		return false
	}
	return len(data) <= w.Kind.MaxLen() && chunks.Verify(w.Kind, w.ID, data) == nil
}

func (p *Puller) note(err error) {
	if p.Log != nil {
		p.Log.Debug("cannot read from the owner", "error", err)
	}
}
