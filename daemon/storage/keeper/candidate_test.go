package keeper

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const gigabyte int64 = 1e9

func TestCostlyHasAMargin(t *testing.T) {
	var disk command.Disk
	for i, step := range []struct {
		files, total     int64
		reflinks, costly bool
	}{
		{files: 500, total: 0},
		{files: 20, total: 1000},
		{files: 20, total: 950},
		{files: 21, total: 1000, costly: true},
		{files: 11, total: 1000, costly: true},
		{files: 11, total: 0, costly: true},
		{files: 10, total: 1000},
		{files: 19, total: 1000},
		{files: 19, total: 500, costly: true},
		{files: 400, total: 500, reflinks: true},
	} {
		s := situation{fileBytes: step.files * gigabyte, reflinks: step.reflinks}
		s.disk.Total = step.total * gigabyte
		disk = describeDisk(s, disk)
		if disk.Costly != step.costly {
			t.Errorf("step %d, %+v: got %+v", i, step, disk)
		}
	}
}

// household runs the server's candidate and the leader's choice against a model of the server's disk, an hour
// at a time. The laptops are costly, but always have room.
type household struct {
	candidate
	r      meta.Replication
	now    time.Time
	synced bool
	// These are in bytes.
	disk, history, stored int64
	checkpointExpires     time.Time
	starts                int
}

func newHousehold(laptops int, synced bool, history int64) *household {
	server := id.Node{1}
	h := &household{now: time.Unix(0, 0), synced: synced, disk: 100 * gigabyte, history: history}
	h.r = meta.Replication{Auto: true, Servers: []id.Node{server}}
	h.r.Keepers = []command.Keeper{{ID: server, Writer: server}}
	for i := range laptops {
		n := id.Node{byte(2 + i)}
		h.r.Keepers = append(h.r.Keepers, command.Keeper{
			ID: n, Writer: n, Offer: command.OfferAuto, Active: true, Disk: command.Disk{Costly: true},
		})
	}
	return h
}

func (h *household) run(days int, dailyGrowth int64) {
	for range 24 * days {
		h.now = h.now.Add(time.Hour)
		h.history += dailyGrowth / 24
		h.r.Head++
		h.store()
		h.publish()
		h.lead()
	}
}

func (h *household) capacity() chunks.Capacity {
	free := h.disk - h.stored
	return chunks.Capacity{Total: h.disk, Free: free, Reserve: gigabyte}
}

func (h *household) spare() int64 { return h.capacity().Free - 2*gigabyte }

func (h *household) store() {
	server := &h.r.Keepers[0]
	if server.Active {
		h.stored += min(h.history-h.stored, h.spare(), 5*gigabyte)
		h.checkpointExpires = h.now.Add(7 * 24 * time.Hour)
	} else if h.now.After(h.checkpointExpires) {
		h.stored = 0
	}
	server.NoRoom = h.spare() <= 0
	for i, k := range h.r.Keepers {
		complete := k.ID != server.ID || h.stored == h.history
		if k.Active && complete {
			h.r.Keepers[i].Watermark = h.r.Head
		}
	}
}

func (h *household) publish() {
	server := &h.r.Keepers[0]
	s := situation{self: server.ID, replication: h.r, synced: h.synced, noRoom: server.NoRoom, disk: h.capacity()}
	if h.synced {
		s.configured = command.OfferAuto
	}
	server.Offer, server.Disk = h.offer(s, h.now, func(room int64) bool { return h.history-h.stored <= room })
}

func (h *household) lead() {
	h.r.Copies = meta.DefaultCopies
	if _, ok := h.r.SufficientServer(); ok {
		h.r.Copies = 1
	}
	assign, resign := choose(h.r, func(id.Node) health { return health{online: true} })
	for _, n := range assign {
		h.r.Keepers[n[0]-1].Active = true
		if h.r.IsServer(n) {
			h.starts++
		}
	}
	for _, n := range resign {
		h.r.Keepers[n[0]-1].Active = false
		h.r.Keepers[n[0]-1].Watermark = 0
	}
}

func (h *household) expect(t *testing.T, starts int, onServer bool) {
	t.Helper()
	if h.starts != starts {
		t.Fatalf("the server has started %d times, want %d", h.starts, starts)
	}
	for _, k := range h.r.Keepers {
		if want := h.r.IsServer(k.ID) == onServer; k.Active != want {
			t.Fatalf("with %d GB of history, the keepers are %+v", h.history/gigabyte, h.r.Keepers)
		}
	}
	if !onServer && h.stored > 0 {
		t.Fatalf("the server still stores %d bytes", h.stored)
	}
}

func TestSmallServerDoesNotCycle(t *testing.T) {
	for name, c := range map[string]struct {
		laptops  int
		synced   bool
		tooLarge int64
	}{
		"one laptop":  {1, false, 51 * gigabyte},
		"two laptops": {2, false, 51 * gigabyte},
		"synced":      {2, true, 80 * gigabyte},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHousehold(c.laptops, c.synced, c.tooLarge)
			h.run(365, 0)
			h.expect(t, 0, false)

			h.history = 49 * gigabyte // It was pruned.
			h.run(40, gigabyte)
			h.expect(t, 1, true)

			h.run(10, gigabyte) // It outgrows the server.
			h.run(365, 0)
			h.expect(t, 1, false)

			h.history = 89 * gigabyte // It would only just fit.
			h.run(365, 0)
			h.expect(t, 1, false)

			h.disk *= 2
			h.run(2, 0)
			h.expect(t, 2, true)
		})
	}
}

func TestWhoKeepsAPrivateFolder(t *testing.T) {
	self, other := id.Node{1}, id.Node{2}
	keeper := func(n id.Node, watermark id.Revision) command.Keeper {
		return command.Keeper{ID: n, Writer: n, Offer: command.OfferFull, Active: true, Watermark: watermark}
	}
	backup := command.Keeper{ID: id.Node{3}, Writer: self, Offer: command.OfferFull, Active: true, Watermark: 5}
	for _, test := range []struct {
		name        string
		servers     []id.Node
		keepers     []command.Keeper
		fits, keeps bool
	}{
		{"a server where it does not fit", []id.Node{self}, nil, false, true},
		{"a laptop", []id.Node{other}, []command.Keeper{backup}, true, false},
		{"a laptop without a server", nil, nil, true, false},
		{"a backup's writer without a server", nil, []command.Keeper{backup}, true, true},
		{"a backup's writer where it does not fit", nil, []command.Keeper{backup}, false, false},
		{"a former server", nil, []command.Keeper{keeper(self, 5), backup}, false, true},
		{"a former server that is ahead", []id.Node{other}, []command.Keeper{keeper(self, 5), keeper(other, 4)}, false, true},
		{"a former server that is relieved", []id.Node{other}, []command.Keeper{keeper(self, 5), keeper(other, 5)}, true, false},
	} {
		s := situation{
			self: self, isOwnFolder: true, disk: chunks.Capacity{Total: 100 * gigabyte, Free: 50 * gigabyte},
			replication: meta.Replication{Head: 5, Servers: test.servers, Keepers: test.keepers},
		}
		offer, _ := new(candidate).offer(s, time.Unix(0, 0), func(int64) bool { return test.fits })
		if (offer == command.OfferFull) != test.keeps {
			t.Errorf("%s offers %v", test.name, offer)
		}
	}
}
