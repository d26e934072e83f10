package keeper

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// maxOffline is how long a keeper may be offline before it is replaced.
	maxOffline = 72 * time.Hour
	// connectTime is how long peers get to connect after this node starts.
	connectTime = time.Minute
	// offlineNote is the local note that records since when each member has been offline.
	offlineNote = "offline"
)

// health is what this node knows about a member.
type health struct {
	online bool
	gone   bool // offline for maxOffline
	uptime int  // percent
}

// choose returns the keepers to assign, and those that can resign now. Uptime and short outages
// never displace an active keeper, so the choice is stable.
func choose(r meta.Replication, of func(id.Node) health) (assign, resign []id.Node) {
	usable := func(k meta.Keeper) bool { return !k.NoRoom && !of(k.Writer).gone && !of(k.ID).gone }
	ranked := slices.DeleteFunc(slices.Clone(r.Keepers), func(k meta.Keeper) bool {
		return !k.Willing() || !k.Active && (k.NoRoom || !of(k.Writer).online)
	})
	slices.SortStableFunc(ranked, func(a, b meta.Keeper) int {
		return cmp.Or(
			prefer(usable(a), usable(b)),
			prefer(a.Offer == meta.OfferFull, b.Offer == meta.OfferFull),
			prefer(!a.Partial, !b.Partial),
			prefer(a.Active, b.Active),
			cmp.Compare(of(b.Writer).uptime, of(a.Writer).uptime),
			cmp.Compare(b.Watermark, a.Watermark),
		)
	})
	for _, k := range r.Keepers {
		rank := slices.IndexFunc(ranked, func(other meta.Keeper) bool { return other.ID == k.ID })
		switch chosen := rank >= 0 && (rank < r.Copies || k.Offer == meta.OfferFull); {
		case chosen && !k.Active:
			assign = append(assign, k.ID)
		case !chosen && k.Active && r.CanResign(k.ID):
			resign = append(resign, k.ID)
		}
	}
	return assign, resign
}

// prefer sorts true before false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// lead applies choose while this node is the leader. Every node tracks who is offline, because any
// of them may become the leader.
func (s *Service) lead(ctx context.Context) error {
	var offline map[id.Node]time.Time
	if _, err := home.ReadNote(s.opts.Local, offlineNote, &offline); err != nil {
		return err
	}
	connected := time.Now().Add(connectTime)
	return s.loop(ctx, nil, func() (time.Duration, error) {
		delay, since, gone := never, map[id.Node]time.Time{}, map[id.Node]bool{}
		for _, m := range append(slices.DeleteFunc(s.opts.Members.Nodes(), s.opts.Peers.Online), s.opts.BucketsDown()...) {
			since[m] = cmp.Or(offline[m], time.Now())
			left := max(maxOffline-time.Since(since[m]), time.Until(connected))
			if gone[m] = left <= 0; !gone[m] {
				delay = min(delay, left)
			}
		}
		if !maps.Equal(since, offline) {
			offline = since
			note, err := json.Marshal(offline)
			if err = cmp.Or(err, s.opts.Local.SetNote(offlineNote, note, false)); err != nil {
				return 0, err
			}
		}
		if !s.opts.Raft.IsLeader() {
			return never, nil
		}
		return delay, s.assign(ctx, gone)
	})
}

// assign commits the result of choose for every folder. A refusal means that the state has changed,
// and the leader then chooses again.
func (s *Service) assign(ctx context.Context, gone map[id.Node]bool) error {
	return s.eachFolder(id.Folder{}, func(f meta.Folder, r meta.Replication) error {
		assign, resign := choose(r, func(m id.Node) health { return health{s.opts.Peers.Online(m), gone[m], s.opts.Uptime(m)} })
		op, keepers := meta.KeeperAssign, assign
		if len(assign) == 0 && gone != nil { // Only lead knows enough to dismiss a keeper.
			op, keepers = meta.KeeperResign, resign
		}
		for _, k := range keepers {
			if _, err := s.propose(ctx, op, f.ID, meta.Keeper{ID: k}); err != nil {
				return err
			}
		}
		return nil
	})
}
