package sim

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/storage/liveset"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// gcTask returns a task that collects garbage at random intervals and checks that no packed
// content referenced by history is freed.
func (p *process) gcTask(boots int) func(context.Context) error {
	rng := rand.New(rand.NewPCG(uint64(p.m.id[0]), uint64(boots)))
	return func(ctx context.Context) error { return p.gcLoop(ctx, rng) }
}

func (p *process) gcLoop(ctx context.Context, rng *rand.Rand) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Duration(rng.IntN(30_000)) * time.Millisecond):
		}
		if p.waitCaughtUp(ctx) != nil {
			return nil
		}
		had := p.referencedFiles()
		_, err := p.chunks.Collect(ctx, chunks.CollectOptions{Mark: func(ctx context.Context, l *chunks.Marker) error {
			return liveset.Mark(ctx, l, p.local, p.machine, nil)
		}})
		if err != nil {
			continue // disk fault or shutdown
		}
		for _, f := range had {
			if !p.packed(f) && ctx.Err() == nil {
				p.m.w.t.Errorf("garbage collection on %s freed %s, which history references", p.m.name, f.Content.Short())
			}
		}
	}
}

// packed reports whether all of f is in packs. Chunks that exist only in the folder can vanish
// at any time.
func (p *process) packed(f chunks.File) bool {
	n, err := p.chunks.Unpacked(context.Background(), f)
	return n == 0 && err == nil
}

// referencedFiles returns the fully packed files that history references.
func (p *process) referencedFiles() (out []chunks.File) {
	v := p.machine.View()
	defer v.Close()
	p.m.w.must(v.AllContents(func(_ id.Folder, x meta.Version) error {
		for _, e := range []entry.Entry{x.Entry, x.Lost} {
			if f := (chunks.File{Size: e.Size, Content: e.Hash, Manifest: e.Manifest}); e.Kind == entry.File && p.packed(f) {
				out = append(out, f)
			}
		}
		return nil
	}))
	return out
}
