package folder

import (
	"cmp"

	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/progress"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/dirtime"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/deleteguard"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/aside"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/integrity"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/recovery"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/restoreguard"
	"github.com/lockstep-sync/lockstep/daemon/folder/tentative"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher"
)

// assemble makes the parts that all goroutines share, and gives each what it needs.
func (e *Engine) assemble() {
	o, ws := e.opts, e.ws
	receiveOnly := o.Mode == ModeReceive

	// The watcher and its users need each other, so it gets functions that find them once they exist.
	index := watcherIndex{ws: ws, only: e.Selection, board: e.board, receiveOnly: receiveOnly}
	e.watch = watcher.New(watcher.Options{
		FS: ws.Open, Root: o.Root, Folder: o.ID, Index: index, Head: index, Databases: index, Only: o.Only,
		ScanEvery: o.ScanEvery, Settle: o.Settle, Injector: o.Signals, Log: o.Log,
		DirCTimes:  o.SharedAttrs != 0 && !receiveOnly,
		Installing: func(p id.Path) (installing, skip bool) { return e.puller.Installing(p) },
		RulesChanged: func() {
			e.census.noteRules()
			raise(e.unignored.changed)
		},
		HeldChanged: func() { raise(e.unignored.changed) },
	})
	e.unignored = &unignored{ws: ws, watch: e.watch, changed: make(chan struct{}, 1)}
	e.scope = newScope(ws, e.watch, o)
	e.census = newCensus(ws, e.watch, e.scope, e.board)
	e.aside = aside.New(e.ws, aside.Options{Rule: e.scope.strictestRule, Level: e.scope.level, Queue: e.inbox.queue})
	e.recovery = recovery.NewGuard(ws, vfs.BootTime())
	e.puller = pull.New(pull.Options{
		Workspace: ws, Peers: o.Peers, Share: o.Share, Includes: e.scope.includes, ReceiveOnly: receiveOnly,
		Prefer:         func() []id.Node { return e.board.get().authors },
		Propose:        e.inbox.proposeLateWrite,
		Scanned:        func() bool { return !e.watch.Status().LastScan.IsZero() },
		Damaged:        e.recovery.Damaged,
		HasOnlyIgnored: e.watch.HasOnlyIgnored,
		Rule:           e.watch.Rule,
		HoldExposed:    e.unignored.hold,
		MaySend:        e.scope.maySendLateWrite,
	})
	e.packer = content.NewPacker(ws, e.inbox.exclusively, o.Thin, func() content.Upload {
		return e.board.upload(o.Upload)
	})
	e.checker = integrity.New(ws, integrity.Options{
		Peers: o.Peers, Do: e.inbox.exclusively, Stopped: e.Stopped, Reinstall: e.inbox.reinstall,
	})
	e.deletes = deleteguard.New(ws, func() { e.board.update(func(*snapshot) {}) })
	e.restore = restoreguard.New(restoreguard.Options{
		Workspace: ws, Lane: o.Lane, Caught: o.Caught, Recover: e.puller.Recover, Stopped: e.board.stopped,
		ReceiveOnly: e.scope.receiveOnly,
		Selection:   e.scope.selection.Load,
		Applied:     func() id.Revision { return e.board.get().applied },
		BeforeAside: e.unignored.holdBeforeAside,
		HaltCause:   func() error { return e.board.get().err },
	})
	e.ingest = ingest.Options{
		Corrupt:     e.checker.Committed,
		Hold:        e.recovery.Hold,
		HasLeader:   o.HasLeader,
		Review:      e.deletes.Review,
		ReceiveOnly: receiveOnly,
		Progress:    new(progress.Files),
	}

	e.inspector = &Inspector{
		ws: ws, scope: e.scope, board: e.board, inbox: e.inbox, index: index, watch: e.watch,
		puller: e.puller, packer: e.packer, deletes: e.deletes, reading: e.ingest.Progress,
	}
	e.editor = &Editor{ws: ws, scope: e.scope, inbox: e.inbox, puller: e.puller}
	e.forgetter = &Forgetter{ws: ws, watch: e.watch, scope: e.scope, inbox: e.inbox, census: e.census, engine: e}
	e.stranded = newStrandedSearch(ws, e.scope, e.board)
	e.transactions = &Transactions{
		ws: ws, watch: e.watch, scope: e.scope, board: e.board, inbox: e.inbox, inspector: e.inspector,
		engine: e, ingest: e.ingest, opened: make(chan *transaction),
	}
}

// newLoop makes the loop and the parts that only it may use. It does no I/O.
func (e *Engine) newLoop() *loop {
	o, ws := e.opts, e.ws
	l := &loop{
		ws: ws, scope: e.scope, board: e.board, watch: e.watch, puller: e.puller, packer: e.packer,
		checker: e.checker, restore: e.restore, census: e.census, unignored: e.unignored,
		lane: o.Lane, wake: o.Wake, moved: o.Moved, lacking: o.Lacking,
		requests: e.inbox.requests, leaderChanged: e.inbox.leaderChanged, rightsChanged: e.inbox.rightsChanged,
		outbox: outbox.New(ws, o.Lane),
		pulls:  schedule.New(),
		jobs:   newJobQueue(worker{ws: ws, watch: e.watch, puller: e.puller}),
		newID:  workspace.NewIDs(),
	}
	l.ingester = ingest.New(ws, e.watch, l.outbox, e.ingest)
	l.reserved = &reservations{ws: ws, ingester: l.ingester}
	l.tentative = tentative.New(tentative.Options{
		Workspace: ws, Outbox: l.outbox, Pulls: l.pulls, HasLeader: o.HasLeader,
		Limit: cmp.Or(o.QueueLimit, tentative.DefaultLimit),
	})
	l.dirTimes = dirtime.New(ws, o.Mode == ModeSend, l.tentative.Pending, e.watch.Recheck)
	l.git = gitrepo.NewGuard(gitrepo.Options{
		Workspace: ws, Peers: o.Peers, Do: e.inbox.exclusively, Flush: e.Flush, Submit: e.Submit, OneWay: !o.merges(),
	})
	if o.Guest != nil {
		l.gate = guestgate.New(o.Guest)
	}
	return l
}
