package peers

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// progressTimeout limits how long RefreshProgress waits for a peer, on top of two round trips.
const progressTimeout = 500 * time.Millisecond

// sharesProgress reports whether this node and the peer tell each other of all progress. The leader
// needs it for Raft, and voters must notice if one of them loses its log. The caller must hold mu.
func (l *link) sharesProgress() bool {
	ours, theirs := l.sent, l.last
	if theirs.Format == 0 || !ours.Raft.SameLeader(theirs.Raft) {
		return true
	}
	if leader := ours.Raft.Leader; leader == ours.Node || leader == theirs.Node {
		return true
	}
	return !ours.Learner && !theirs.Learner
}

// needs reports whether the peer must be told this node's state. The caller must hold mu.
func (l *link) needs(state Heartbeat) bool {
	if l.sharesProgress() {
		return !state.same(l.sent)
	}
	if !state.sameApartFromProgress(l.sent) {
		return true
	}
	for i, now := range state.Folders {
		told := l.sent.Folders[i]
		if !now.follows(told) {
			return true
		}
		if now.Applied == told.Applied {
			continue
		}
		if theirs, _ := l.last.folder(now.Folder); told.Applied < theirs.Awaited {
			return true
		}
	}
	return false
}

// follows reports whether s differs from an earlier state only in having got further.
func (s FolderState) follows(earlier FolderState) bool {
	if s.Applied < earlier.Applied {
		return false
	}
	s.Revision = earlier.Revision
	s.Hash = earlier.Hash
	s.Applied = earlier.Applied
	return s == earlier
}

// RefreshProgress makes Last show how far the online peers have got with the current heads of folders.
// It asks those that seem to be behind and do not report here anyway, and waits briefly for their
// answers. If this node syncs the folder, they keep reporting until they have applied that head.
func (p *Presence) RefreshProgress(ctx context.Context, folders ...id.Folder) {
	ask := make(map[id.Node]bool)
	for _, f := range folders {
		for _, node := range p.await(f) {
			ask[node] = true
		}
	}
	var wg sync.WaitGroup
	for node := range ask {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, progressTimeout+2*p.RTT(node))
			defer cancel()
			_ = p.Refresh(ctx, node) // A failure is retried in the background.
		})
	}
	wg.Wait()
}

// AwaitProgress is like RefreshProgress, but does not block. The request goes out with the next heartbeat
// to each peer, within half a second, and Watch announces the answers.
func (p *Presence) AwaitProgress(f id.Folder) { p.await(f) }

// await returns the peers that have yet to be asked to report until they have the head of a folder.
// If there are any, later heartbeats carry that request.
func (p *Presence) await(f id.Folder) (ask []id.Node) {
	head := p.backend.Head(f)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links {
		if l.sharesProgress() || !p.seemsBehind(l, f, head) {
			continue
		}
		if p.awaited[f] < head {
			p.awaited[f] = head
			p.KickSoon()
		}
		if told, _ := l.sent.folder(f); told.Awaited < head && p.transport.Link(l.node).Responsive() {
			ask = append(ask, l.node)
		}
	}
	return ask
}

// withAwaited returns h with FolderState.Awaited filled in.
func (p *Presence) withAwaited(h Heartbeat) Heartbeat {
	h.Folders = slices.Clone(h.Folders)
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range h.Folders {
		h.Folders[i].Awaited = p.awaited[h.Folders[i].Folder]
	}
	return h
}
