package purge

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// store is a machine or a bucket, with what it last reported. Without a report, it has erased nothing.
type store struct {
	// machine is the name of the machine, or of the bucket's writer.
	machine string
	// bucket is the name of the bucket. It is empty for a machine.
	bucket string
	// self is true for this machine, which does not hold back what its own user purges.
	self      bool
	reachable bool
	report    peers.Erasure
}

// remaining says which of the stores may still have content of the purge with the given number.
func remaining(stores []store, f id.Folder, number uint64, now time.Time) api.Remaining {
	res := api.Remaining{Holders: []api.Holder{}}
	var delaying []string
	for _, s := range stores {
		if s.report.Folders[f].Erased >= number {
			continue
		}
		h := s.describe(s.report.Folders[f], number, now)
		res.Holders = append(res.Holders, h)
		if h.State != api.HolderErasing && !slices.Contains(delaying, s.machine) {
			delaying = append(delaying, s.machine)
		}
	}
	if len(delaying) > 0 {
		res.Advice = render.Hint(&reason.Reason{Code: reason.ContentRemains, Nodes: delaying})
	}
	return res
}

// describe says why s has not erased the content of a purge.
func (s store) describe(progress peers.FolderErasure, number uint64, now time.Time) api.Holder {
	h := api.Holder{Name: cmp.Or(s.bucket, s.machine), Bucket: s.bucket != "", Machine: s.machine, State: api.HolderErasing}
	known := progress.Known >= number
	code := reason.HolderErasing
	switch {
	case !s.reachable:
		h.State = api.HolderOffline
		code = reason.HolderOffline
		if known && progress.Until.After(now) {
			h.Until = progress.Until
			code = reason.HolderOfflineUntil
		} else if !known && s.report.Delay > 0 {
			code = reason.HolderOfflineThenHolds
		}
	case known && progress.Held:
		h.State = api.HolderHolding
		h.Until = progress.Until
		code = reason.HolderHolds
		if h.Until.IsZero() {
			code = reason.HolderHoldsForever
		}
	case !known && !s.self && s.report.Delay > 0:
		h.State = api.HolderHolding
		h.Until = now.Add(s.report.Delay).Round(0)
		code = reason.HolderWillHold
	}
	name := h.Name
	if h.Bucket {
		name = "bucket " + name
	}
	h.Summary = render.Message(&reason.Reason{Code: code, Detail: name, Time: h.Until, Seconds: int64(s.report.Delay.Seconds())})
	return h
}
