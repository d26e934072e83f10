package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// readersTime is how long another member's collection waits for who reads dropped history here: most reads are over by then.
const readersTime = 3 * time.Second

// readers are those who read history on this node. Any member may drop it meanwhile, and the bytes may be on any: so this
// node's collections wait for them, and those of others ask (decision 35).
type readers struct {
	mu  sync.Mutex // guards all
	all map[*reader]struct{}
}

// reader is one cat, restore, step of a bisection, or backup.
type reader struct {
	needs []need        // set before known is closed
	known chan struct{} // closed when it has said what it needs
	done  chan struct{} // closed by end
	end   func()
}

// need is a revision that is read, or all that a folder had when it was thinned out so far.
type need struct {
	peers.Read
	thinned thinning
}

// beginReading keeps what a view names that is taken after it, until the reader's end.
func (n *Node) beginReading() *reader {
	all := &n.readers
	r := &reader{known: make(chan struct{}), done: make(chan struct{})}
	release := n.chunks.Hold()
	r.end = func() {
		release()
		all.mu.Lock()
		defer all.mu.Unlock()
		delete(all.all, r)
		close(r.done)
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.all == nil {
		all.all = make(map[*reader]struct{})
	}
	all.all[r] = struct{}{}
	return r
}

// reads says, once, what a reader needs.
func (r *reader) reads(needs ...need) {
	r.needs = needs
	close(r.known)
}

func revisionOf(f id.Folder, r id.Revision) need {
	return need{Read: peers.Read{Folder: f, Revision: r}}
}

// allHistory is what the folders have now.
func (n *Node) allHistory() (needs []need, err error) {
	v := n.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	err = eachFolder(v, func(f meta.Folder, _ meta.Commit) error {
		thinned, err := thinningOf(v, f.ID)
		needs = append(needs, need{peers.Read{Folder: f.ID}, thinned})
		return err
	})
	return needs, err
}

// dropped reports whether history lacks something of it.
func (x need) dropped(v *meta.View) (bool, error) {
	if f, ok, err := v.Folder(x.Folder); err != nil || !ok || f.Removed {
		return true, err
	}
	if x.Revision != 0 {
		kept, _, _, err := v.Kept(x.Folder, x.Revision)
		return !kept, err
	}
	now, err := thinningOf(v, x.Folder)
	return now != x.thinned, err
}

// ReadsDropped implements peers.HistoryReader. Who begins to read after it has the log up to index, so what that
// drops is refused to him by name. Where the log does not come in time, all that is read may have been dropped.
func (b backend) ReadsDropped(ctx context.Context, index uint64) (_ peers.Read, _ bool, err error) {
	wait, cancel := context.WithTimeout(ctx, readersTime)
	defer cancel()
	behind := b.n.raft.AppliedReached(wait, index) != nil
	b.n.readers.mu.Lock()
	all := slices.Collect(maps.Keys(b.n.readers.all))
	b.n.readers.mu.Unlock()
	v := b.n.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	for _, r := range all {
		select {
		case <-r.done:
			continue
		case <-r.known: // no client is waited for until then
		case <-ctx.Done():
			return peers.Read{}, false, context.Cause(ctx)
		}
		for _, x := range r.needs {
			gone, err := x.dropped(v)
			if err != nil {
				return x.Read, false, err
			}
			if (gone || behind) && !r.ends(wait) {
				x.Unsure = !gone
				return x.Read, true, nil
			}
		}
	}
	return peers.Read{}, false, nil
}

// ends reports whether the reader has ended when ctx has, or before.
func (r *reader) ends(ctx context.Context) bool {
	select {
	case <-r.done:
	case <-ctx.Done():
	}
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// meet greets the members of which this run does not know yet whether they are online.
func (n *Node) meet(ctx context.Context) {
	n.quorum.Poll(ctx, slices.DeleteFunc(n.members.Nodes(), func(m id.Node) bool {
		return !n.peers.LastSeen(m).IsZero() || n.peers.LastError(m) != nil
	}))
}

// forReaders is a fetch.Puller for who does not try again: right after a start it meets the others first.
type forReaders struct{ n *Node }

// Pull implements fetch.Puller.
func (p forReaders) Pull(ctx context.Context, f id.Folder, prefer []id.Node, want []peers.Want, got func(int, []byte) error) ([]int, error) {
	p.n.meet(ctx)
	return p.n.peers.Pull(ctx, f, prefer, want, got)
}

// nobodyReads refuses while a member reads history that this node has dropped. One that is offline, or does not answer, is
// not waited for: else no space would be freed while a machine is off.
func (n *Node) nobodyReads(ctx context.Context) error {
	others := n.members.Nodes()
	if len(others) == 0 {
		return nil
	}
	n.meet(ctx)
	index := max(n.machine.AppliedIndex(), n.raft.Committed().Index) // a prune shows in parts before it counts as applied
	g, asking := errgroup.WithContext(ctx)
	for _, m := range others {
		if !n.peers.Online(m) {
			continue
		}
		g.Go(func() error {
			read, ok, err := n.peers.ReadsDropped(asking, m, index)
			if err != nil && asking.Err() == nil {
				n.log.Info("a member does not say whether it reads dropped history", "node", n.members.Name(m), "error", err)
			}
			if !ok {
				return context.Cause(ctx)
			}
			what := "revisions"
			if read.Revision != 0 {
				what = fmt.Sprint("revision ", read.Revision)
			}
			why := " that history has dropped meanwhile, and may need bytes from here"
			if read.Unsure {
				why = ", and is too far behind with the log to tell whether history has dropped that"
			}
			return control.Errorf(control.CodeFailed, "nothing was freed: %s is reading %s of folder %q%s", n.members.Name(m), what, n.folders.Name(read.Folder), why).
				WithHint("run it again when the restore, cat, bisect or backup there has ended")
		})
	}
	return g.Wait()
}
