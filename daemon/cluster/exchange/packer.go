package exchange

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// packRest makes the pause after a search for installed versions this many times as long as the search.
const packRest = 10

// A packer stores each carried version as soon as it is installed. The stocker works in queue order and
// waits for downloads, which can take hours. Until then the installed file would be the only copy here,
// and the user could save over it.
type packer struct {
	stocker *stocker
	// areInstalled is folder.Inspector.AreInstalled.
	areInstalled func([]meta.Content) ([]bool, error)
	grown        chan struct{} // has a value if the queue may have grown

	// These belong to run. waiting has the versions up to position read that are not known to be stored.
	read    id.Sequence
	waiting []*version
}

func newPacker(s *stocker) *packer {
	return &packer{stocker: s, areInstalled: s.engine.Inspect().AreInstalled, grown: make(chan struct{}, 1)}
}

func (p *packer) wake() { signal(p.grown) }

// run looks for installed versions whenever the queue grows or the engine has news, until ctx is done.
func (p *packer) run(ctx context.Context) {
	ctx = peers.WithPriority(ctx, peers.Background, 0)
	for ctx.Err() == nil {
		changed := p.stocker.engine.Inspect().Changed()
		var searched time.Duration
		err := p.readQueue()
		if err == nil {
			searched, err = p.packInstalled(ctx)
		}
		if err != nil { // The stocker tries the same versions, and reports what keeps failing.
			p.stocker.service.log.Debug("cannot store installed saves", "folder", p.stocker.folder, "error", err)
		}
		if len(p.waiting) == 0 {
			changed = nil
		}
		select {
		case <-ctx.Done():
		case <-p.grown:
		case <-changed:
		}
		_ = ctxutil.Sleep(ctx, max(settleDelay, packRest*searched)) // The loop notices the end of ctx.
	}
}

func (p *packer) readQueue() error {
	for {
		var list versionList
		next, err := p.stocker.service.opts.Proposer.ReadDurable(p.stocker.folder, p.read, list.take)
		if err != nil {
			return fmt.Errorf("read the queue: %w", err)
		}
		if next == p.read {
			return nil
		}
		p.read = next
		p.waiting = append(p.waiting, list.found...)
	}
}

// packInstalled stores the waiting versions that are installed, and leaves any failure to the stocker. It
// returns how long it took to find them.
func (p *packer) packInstalled(ctx context.Context) (searched time.Duration, err error) {
	started := time.Now()
	stock := p.stocker.progress()
	p.waiting = slices.DeleteFunc(p.waiting, func(v *version) bool { return stock.isCompleteUpTo(v.position) })
	if len(p.waiting) == 0 {
		return 0, nil
	}
	isInstalled, err := p.areInstalled(contentsOf(p.waiting))
	if err != nil {
		return 0, err
	}
	var installed, others []*version
	for i, v := range p.waiting {
		if isInstalled[i] {
			installed = append(installed, v)
		} else {
			others = append(others, v)
		}
	}
	p.waiting = others
	searched = time.Since(started)
	for len(installed) > 0 {
		batch := firstBatch(installed)
		if _, err := p.stocker.service.opts.Store(ctx, p.stocker.folder, batch); err != nil {
			return searched, err
		}
		installed = installed[len(batch):]
	}
	return searched, nil
}
