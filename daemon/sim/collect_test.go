package sim

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/liveset"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// collect frees chunks now and then, whatever else happens: what history names and was in packs
// before is in packs afterwards.
func (p *process) collect(boots int) func(context.Context) error {
	rng := rand.New(rand.NewPCG(uint64(p.m.id[0]), uint64(boots)))
	return func(ctx context.Context) error { return p.collects(ctx, rng) }
}

func (p *process) collects(ctx context.Context, rng *rand.Rand) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Duration(rng.IntN(30_000)) * time.Millisecond):
		}
		if p.caught(ctx) != nil {
			return nil
		}
		had := p.named()
		_, err := p.chunks.Collect(ctx, chunks.Collection{Mark: func(ctx context.Context, l *chunks.Live) error {
			return liveset.Mark(ctx, l, p.local, p.machine, nil)
		}})
		if err != nil {
			continue // its disk fails, or it ends
		}
		for _, f := range had {
			if !p.packed(f) && ctx.Err() == nil {
				p.m.w.t.Errorf("a collection on %s has taken %s, which history names", p.m.name, f.Content.Short())
			}
		}
	}
}

// packed reports whether packs have all of a file. What only files of the folder hold its user may
// take at any moment.
func (p *process) packed(f chunks.File) bool {
	n, err := p.chunks.Unpacked(context.Background(), f)
	return n == 0 && err == nil
}

// named are the contents that history names and that are in packs here.
func (p *process) named() (out []chunks.File) {
	v := p.machine.View()
	defer v.Close()
	p.m.w.must(v.Contents(func(_ id.Folder, x meta.Version) error {
		for _, e := range []meta.Entry{x.Entry, x.Lost} {
			if f := (chunks.File{Size: e.Size, Content: e.Content, Manifest: e.Manifest}); e.Kind == meta.File && p.packed(f) {
				out = append(out, f)
			}
		}
		return nil
	}))
	return out
}
