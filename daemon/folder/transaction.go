package folder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/revert"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/lockfile"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Transactions runs a folder's explicit transactions. It is safe for concurrent use.
//
// A transaction durably reserves a subtree, which then syncs in neither direction. Its changes are
// proposed as one commit, and reach the synced tree only once that is accepted. In every other case,
// including a crash, whatever differs from the synced tree is set aside and the head is installed.
//
// A transaction is named by a lock file that its processes inherit. It is not discarded while the lock
// is held, because their later writes would sync as ordinary edits.
type Transactions struct {
	ws        *workspace.Workspace
	watch     *watcher.Watcher
	scope     *scope
	board     *board
	inbox     *inbox
	inspector *Inspector
	engine    saver
	ingest    ingest.Options

	opened chan *transaction
	byLock sync.Map // includes those that ended within the last minute
}

// saver is the part of Engine that brings changes into history.
type saver interface {
	Stopped() error
	Capture(context.Context) error
	Flush(context.Context) error
	Submit(context.Context, command.Command) (meta.Outcome, error)
	NewReceipt() *content.Receipt
	AwaitStored(context.Context, *content.Receipt, id.Revision, id.Path) error
}

type transaction struct {
	local.Transaction
	lock string
	// commit takes the commit message. submitted is closed once only the cluster's answer is missing.
	commit    chan string
	submitted chan struct{}
	// done is closed when result and lastPath are set.
	done   chan struct{}
	result TransactionResult
	// lastPath is where the subtree was in the end. It differs from Path if an ancestor was moved.
	lastPath id.Path
}

// TransactionResult is the outcome of a transaction.
type TransactionResult struct {
	// Failure says why nothing was published, and is nil if the transaction was committed.
	Failure error
	// Revision is 0 unless Changes entries were committed.
	Revision id.Revision
	Changes  int
	// Where is the directory that has the discarded files, if any. It is relative to the root.
	Where string
}

var (
	// ErrStale means that another node changed one of a transaction's entries first.
	ErrStale = errors.New("another machine changed the same entries first")
	// ErrAbandoned means that a transaction's processes ended without committing it.
	ErrAbandoned = errors.New("the transaction was abandoned")
)

// load reserves the subtrees of an earlier run's transactions. It must precede the first plan.
func (ts *Transactions) load(reserved *reservations) (open []*transaction, err error) {
	records, err := ts.ws.Local.Transactions(ts.ws.ID)
	if err != nil {
		return nil, fmt.Errorf("read the open transactions: %w", err)
	}
	for lock, record := range records {
		tx := ts.add(lock, record)
		reserved.add(tx)
		open = append(open, tx)
	}
	return open, reserved.update()
}

func (ts *Transactions) add(lock string, record local.Transaction) *transaction {
	tx := &transaction{
		Transaction: record, lock: lock,
		commit: make(chan string, 1), submitted: make(chan struct{}), done: make(chan struct{}),
	}
	ts.byLock.Store(lock, tx)
	return tx
}

func (ts *Transactions) subtree(root id.Path) ingest.Subtree {
	return ingest.NewSubtree(ts.ws, ts.watch, ts.ingest, root, ts.scope.policy())
}

// run supervises the given transactions and all later ones until ctx is done.
func (ts *Transactions) run(ctx context.Context, open []*transaction) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, tx := range open {
		g.Go(func() error { return ts.supervise(ctx, tx) })
	}
	for {
		select {
		case tx := <-ts.opened:
			g.Go(func() error { return ts.supervise(ctx, tx) })
		case <-ctx.Done():
			return g.Wait()
		}
	}
}

// Begin commits and stores earlier local changes, waits until p matches the head and overlaps no other
// transaction, and reserves it. lock must come from lockfile.Create. It returns a *BlockedError if p
// cannot be brought up to date.
func (ts *Transactions) Begin(ctx context.Context, lock string, p id.Path) error {
	if ts.scope.guest != nil {
		return errOwnerOnly
	}
	if ts.scope.configured != ModeBoth {
		return fmt.Errorf("the folder is %s-only on this machine", ts.scope.configured)
	}
	changed, err := ts.tryBegin(ctx, lock, p)
	for changed != "" && err == nil {
		awaited := changed
		time.Sleep(closePoll)
		changed, err = ts.tryBegin(ctx, lock, p)
		if err != nil && ctx.Err() != nil {
			return fmt.Errorf("%q is not ready: another program is writing to it: %w", string(awaited), context.Cause(ctx))
		}
	}
	return err
}

// tryBegin is like Begin, but instead of waiting for a local change that is not committed, it returns its path.
func (ts *Transactions) tryBegin(ctx context.Context, lock string, p id.Path) (changed id.Path, err error) {
	if err := ts.awaitDatabases(ctx, p); err != nil {
		return "", err
	}
	receipt := ts.engine.NewReceipt()
	defer receipt.Close()
	if err := ts.engine.Flush(ctx); err != nil {
		return "", err
	}
	if err := ts.engine.Stopped(); err != nil {
		return "", err
	}
	// Discarding the transaction restores the files from history.
	head, _, err := ts.inspector.Progress()
	if err != nil {
		return "", err
	}
	if err := ts.engine.AwaitStored(ctx, receipt, head.Revision, p); err != nil {
		return "", err
	}
	x, _, _, err := ts.inspector.Why(p)
	if err != nil {
		return "", err
	}
	if x.Step == Ignored {
		return "", fmt.Errorf("it is not synced: %w", reason.Mention(x.Reason))
	}
	var tx *transaction
	err = ts.whenInstalled(ctx, p, func(l *loop) (err error) {
		tx, changed, err = ts.reserve(l, lock, p)
		return err
	})
	if tx != nil {
		select {
		case ts.opened <- tx:
		case <-ts.board.stopped: // The next engine loads it.
		}
	}
	return changed, err
}

// reserve opens a transaction if p matches the synced tree, and otherwise returns a path that differs.
func (ts *Transactions) reserve(l *loop, lock string, p id.Path) (*transaction, id.Path, error) {
	synced := ts.ws.Local.Tree(ts.ws.ID)
	parent, ok := synced.Dir(p.Dir())
	if !ok {
		return nil, "", errors.New("its parent is not a synced directory")
	}
	if p != "" && synced.Lookup(p).Kind == entry.Symlink {
		return nil, "", errors.New("it is a symlink; give the path of its target, or a directory that contains both")
	}
	if err := ts.checkSpelling(p); err != nil {
		return nil, "", err
	}
	changed, rules, err := ts.subtree(p).Check()
	if err != nil {
		return nil, changed, err
	}
	if changed != "" {
		s := ts.board.get()
		blocked := append(s.blocked(ts.watch), sorted(s.local.LocalOnly)...)
		blocked = slices.DeleteFunc(blocked, func(b Blocked) bool { return b.Path != changed })
		return nil, changed, blockedError(blocked)
	}
	record := local.Transaction{Path: p, Parent: parent, Rules: rules}
	if err := ts.ws.Local.OpenTransaction(ts.ws.ID, lock, record); err != nil {
		return nil, "", fmt.Errorf("record the transaction: %w", err)
	}
	tx := ts.add(lock, record)
	l.reserved.add(tx)
	return tx, "", l.reserved.update()
}

// checkSpelling fails if the filesystem takes p for another name, which would not be reserved.
func (ts *Transactions) checkSpelling(p id.Path) error {
	f, err := ts.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	actual, err := vfs.AliasOf(f, p)
	if actual != "" {
		return fmt.Errorf("it is named %q on disk; give that name exactly", string(actual))
	}
	return err
}

// closePoll is the interval at which a transaction checks whether a file has been closed.
const closePoll = 250 * time.Millisecond

// awaitDatabases waits until no synced database in p is open, because changes to it could not be discarded.
func (ts *Transactions) awaitDatabases(ctx context.Context, p id.Path) error {
	f, err := ts.ws.Open()
	if err != nil {
		if stopped := ts.engine.Stopped(); stopped != nil {
			return stopped
		}
		return err
	}
	defer f.Close()
	for {
		open := slices.DeleteFunc(ts.ws.OpenDatabases(f, p), func(db id.Path) bool {
			x, _, _, _ := ts.inspector.Why(db)
			return x.Step == Ignored
		})
		if len(open) == 0 {
			return nil
		}
		select {
		case <-time.After(closePoll):
		case <-ctx.Done():
			return fmt.Errorf("%q is not ready: %w: %w", string(open[0]), sqlite.ErrBusy, context.Cause(ctx))
		}
	}
}

// isInPlace reports whether the directory that contained a transaction's subtree still has its path.
func (ts *Transactions) isInPlace(tx *transaction) bool {
	if tx.Parent == entry.Root {
		return true
	}
	f, err := ts.ws.Open()
	if err != nil {
		return false
	}
	defer f.Close()
	row := ts.ws.Local.Tree(ts.ws.ID).Lookup(tx.Path.Dir())
	st, err := workspace.Lstat(f, tx.Path.Dir())
	return err == nil && row.ID == tx.Parent && st.Kind == vfs.Dir && st.Ino == row.Stat.Ino
}

// whenInstalled runs fn on the loop as soon as p is not reserved and has nothing left to pull.
func (ts *Transactions) whenInstalled(ctx context.Context, p id.Path, fn func(*loop) error) error {
	head, _, err := ts.inspector.Progress()
	pauses := retry.Doubling(time.Millisecond, time.Second/4)
	for err == nil {
		var awaited *Blocked
		err = ts.inbox.do(ctx, func(l *loop) (err error) {
			if awaited, err = l.awaited(p, head.Revision); awaited != nil || err != nil {
				return err
			}
			return fn(l)
		})
		if awaited == nil {
			break
		}
		select {
		case <-time.After(pauses.NextBackOff()):
		case <-ctx.Done():
			return fmt.Errorf("%q is not ready: %w: %w", cmp.Or(string(awaited.Path), "."), reason.Mention(awaited.Reason), context.Cause(ctx))
		}
	}
	return err
}

// awaited returns a path that whenInstalled has to wait for, or nil.
func (l *loop) awaited(p id.Path, revision id.Revision) (*Blocked, error) {
	if l.reserved.subtrees.Overlaps(p) {
		return &Blocked{p, schedule.InTransaction}, nil
	}
	if !l.pulls.HasCompared(revision) {
		return &Blocked{p, reason.AwaitingPull()}, nil
	}
	synced := l.ws.Local.Tree(l.ws.ID)
	switch pending, ok := l.pulls.Affecting(p, synced, obstacles(l.ingester.Status())); {
	case !ok:
		return nil, synced.Err()
	case pending.Class >= schedule.NoSpace:
		return nil, blockedError([]Blocked{{pending.Path, pending.Reason}})
	default:
		return &Blocked{pending.Path, pending.Reason}, nil
	}
}

// Commit proposes a transaction's changes. It waits for as long as it takes to store them, and then up
// to patience for the outcome. After an error, the transaction still ends by itself, in either way.
func (ts *Transactions) Commit(ctx context.Context, lock, message string, patience time.Duration) (TransactionResult, error) {
	tx, err := ts.find(ctx, lock)
	if err != nil {
		return TransactionResult{Failure: err}, nil
	}
	select {
	case tx.commit <- message:
	default:
	}
	select {
	case <-tx.submitted:
	case <-tx.done:
	case <-ts.board.stopped:
	case <-ctx.Done():
	}
	return ts.Result(ctx, lock, patience)
}

// Result waits up to patience for a transaction to end and for its subtree to match the head.
func (ts *Transactions) Result(ctx context.Context, lock string, patience time.Duration) (TransactionResult, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	tx, err := ts.find(ctx, lock)
	if err != nil {
		return TransactionResult{}, err
	}
	select {
	case <-tx.done:
	case <-ts.board.stopped:
		if halt := ts.board.get().err; halt != nil {
			return TransactionResult{}, halt
		}
		return TransactionResult{}, errStopped
	case <-ctx.Done():
		return TransactionResult{}, context.Cause(ctx)
	}
	if tx.result.Failure != nil {
		_ = ts.whenInstalled(ctx, tx.lastPath, func(*loop) error { return nil }) // The status shows what remains.
	}
	return tx.result, nil
}

func (ts *Transactions) find(ctx context.Context, lock string) (*transaction, error) {
	if err := ts.board.running(ctx); err != nil {
		return nil, err
	}
	if tx, ok := ts.byLock.Load(lock); ok {
		return tx.(*transaction), nil
	}
	return nil, errors.New("the transaction is no longer open")
}

// supervise ends a transaction. An error halts the folder, and leaves the subtree reserved.
func (ts *Transactions) supervise(ctx context.Context, tx *transaction) (err error) {
	const pollInterval = 100 * time.Millisecond
	for ended, reported := false, false; !ended; {
		select {
		case message := <-tx.commit:
			ended = true
			err = ts.commitChanges(ctx, tx, message)
		case <-time.After(pollInterval):
			if lockfile.RemoveIfUnlocked(tx.lock) {
				ended = true
				tx.result.Failure = ErrAbandoned
			} else if !reported && lockfile.IsAbandoned(tx.lock) {
				reported = true
				ts.board.setUndiscarded(tx.Path, tx.failedReason(tx.lock))
			}
		case <-ctx.Done():
			return nil
		}
	}
	ts.board.setUndiscarded(tx.Path, nil)
	if err == nil && tx.result.Failure != nil {
		err = ts.discard(ctx, tx)
	}
	if err == nil {
		err = ts.release(ctx, tx)
	}
	if err != nil && ts.board.get().ended == nil {
		return fmt.Errorf("end the transaction on %q: %w", string(tx.Path), err)
	}
	return nil
}

// failedReason says that tx cannot be discarded while inUse is open.
func (tx *transaction) failedReason(inUse string) *reason.Reason {
	return reason.TransactionFailed(cmp.Or(string(tx.Path), "."), inUse)
}

// awaitEvents waits for what only the watcher can tell: where a subtree has moved to, and, without
// ctimes, which files were edited. If the folder is stopping, the caller's next step fails.
func (ts *Transactions) awaitEvents(ctx context.Context, tx *transaction) {
	if !ts.isInPlace(tx) {
		_ = ts.engine.Capture(ctx)
	} else if ts.ws.Capabilities().NoCTime {
		_, _ = ts.watch.Flush(ctx)
	}
}

// commitChanges commits a transaction's changes, or sets its Failure. An error leaves the outcome to the next run.
func (ts *Transactions) commitChanges(ctx context.Context, tx *transaction, message string) error {
	// Planning stores the files, and nothing refers to their chunks until the commit is queued.
	defer ts.ws.Chunks.Lease()()
	ts.awaitEvents(ctx, tx)
	plan, err := ts.subtree(tx.Path).Plan(ctx, command.MaxChanges)
	// This is checked after planning, because a move during it would make the whole subtree look deleted.
	if !ts.isInPlace(tx) {
		err = errors.New("its parent directory was moved or deleted")
	}
	if err != nil {
		tx.result.Failure = err
		return ctx.Err()
	}
	if len(plan.Changes) > 0 {
		close(tx.submitted)
		out, err := ts.engine.Submit(ctx, command.CommitCmd{
			Folder: ts.ws.ID, Origin: command.OriginTransaction, Message: message, Changes: plan.Changes,
		})
		switch {
		case err != nil:
			return err
		case out.Reason == meta.ReasonStale:
			tx.result.Failure = ts.staleError(plan)
			return nil
		case out.Kind == meta.Refused:
			tx.result.Failure = fmt.Errorf("the cluster refused the commit: %s", out.Reason)
			return nil
		}
		tx.result.Revision = out.Revision
		tx.result.Changes = countChanges(plan.Changes)
	}

	// Only now do the changes reach the synced tree. After a crash before that, the files still differ from
	// it, so they are set aside, and the head supplies them again if the commit was accepted.
	if err := failpoint.Hit("folder/transaction-accepted"); err != nil {
		return err
	}
	return ts.inbox.do(ctx, func(l *loop) error {
		for _, u := range plan.Updates { // Other nodes may have changed them again already.
			l.pulls.Recheck(cmp.Or(u.New.ID, u.Old.ID))
		}
		return l.outbox.Record(plan.Updates, nil, "")
	})
}

// staleError explains why the cluster has found plan stale. Unless checkExcluded knows better, it returns
// ErrStale, with the first entry of plan that has a newer version.
func (ts *Transactions) staleError(plan reconcile.LocalPlan) error {
	if err := ts.checkExcluded(plan); err != nil {
		return err
	}
	v := ts.ws.Machine.View()
	defer v.Close()
	remote := v.In(ts.ws.ID).Entries()
	for _, u := range plan.Updates {
		if head := remote.Head(u.Old.ID); u.Old.Exists() && u.New.Version != u.Old.Version && head.Version != u.Old.Version {
			return fmt.Errorf("%w, including %q", ErrStale, string(u.Path))
		}
	}
	return ErrStale
}

// checkExcluded fails if plan would delete or replace an entry that this node does not sync. The
// cluster takes that for a conflict, but a retry cannot succeed.
func (ts *Transactions) checkExcluded(plan reconcile.LocalPlan) error {
	v := ts.ws.Machine.View()
	defer v.Close()
	remote := v.In(ts.ws.ID).Entries()
	for _, c := range plan.Changes {
		var displaced []entry.ID
		if !c.New.Exists() {
			displaced = slices.Collect(remote.Children(c.ID))
		} else if occupant, ok := remote.Child(c.New.Location); ok && occupant != c.ID {
			displaced = append(displaced, occupant)
		}
		for _, x := range displaced {
			if p := remote.Path(x); !ts.scope.includes(p, remote.Head(x).Kind == entry.Dir) {
				return fmt.Errorf("it would delete %q, which this machine's \"only\" setting excludes or its own rules ignore; run it on a machine that syncs that path", string(p))
			}
		}
	}
	return remote.Err()
}

// countChanges counts as meta.Commit.Changes does.
func countChanges(changes []entry.Change) (n int) {
	for _, c := range changes {
		if !entry.OnlyDirTime(c.Old, c.New) {
			n++
		}
	}
	if n == 0 {
		return len(changes)
	}
	return n
}

// discard undoes what a transaction changed. It retries until the folder stops, and meanwhile reports
// the subtree as blocked.
func (ts *Transactions) discard(ctx context.Context, tx *transaction) error {
	const maxPause = 10 * time.Second
	defer ts.board.setUndiscarded(tx.Path, nil)
	var out revert.Result
	err := ts.revert(ctx, tx, &out)
	if err != nil && ctx.Err() == nil {
		ts.ws.Log.Warn("a failed transaction cannot be discarded yet", "error", err)
	}
	for pause := closePoll; err != nil; err = ts.revert(ctx, tx, &out) {
		if errors.Is(err, sqlite.ErrBusy) {
			ts.board.setUndiscarded(tx.Path, tx.failedReason("its databases"))
			_ = ts.awaitDatabases(ctx, tx.Path) // Its errors make revert fail too.
		} else {
			cause := fmt.Errorf("discard a failed transaction: %w", err)
			ts.board.setUndiscarded(tx.Path, workspace.IOReason(reason.WriteFailed.Code(), cause))
			pause = min(2*pause, maxPause)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	tx.result.Where = out.Where
	if out.Where != "" {
		ts.ws.Log.Warn("discarded a transaction", "path", tx.Path, "reason", tx.result.Failure, "moved_to", out.Where)
	}
	return nil
}

// revert is one attempt to discard.
func (ts *Transactions) revert(ctx context.Context, tx *transaction, out *revert.Result) error {
	ts.awaitEvents(ctx, tx)
	var roots []id.Path
	if err := ts.inbox.tell(ctx, func(l *loop) { roots = l.reserved.of(tx).roots() }); err != nil {
		return err
	}
	var failure firstError
	for _, root := range roots {
		failure.add(ts.revertTree(ctx, tx, root, out))
	}
	return failure.err
}

// revertTree reverts one of tx's roots. Resetting the mode of an unreadable directory can reveal more
// changes, so it repeats until it finds no new ones.
func (ts *Transactions) revertTree(ctx context.Context, tx *transaction, root id.Path, out *revert.Result) error {
	var previous []id.Path
	for {
		paths, unreadable, err := ts.subtree(root).Changed(tx.Rules)
		if err != nil {
			return err
		}
		intact := revert.FindIntact(ctx, ts.ws, paths)
		if err := ctx.Err(); err != nil {
			return err
		}
		err = ts.inbox.do(ctx, func(l *loop) error {
			l.pulls.RecheckAll()
			return out.Apply(ts.ws, paths, intact, false)
		})
		if err != nil {
			return err
		}
		if unreadable == nil || slices.Equal(paths, previous) {
			return nil
		}
		previous = paths
	}
}

// release lets a transaction's subtree sync again.
func (ts *Transactions) release(ctx context.Context, tx *transaction) error {
	return ts.inbox.do(ctx, func(l *loop) error {
		f, err := ts.ws.Open()
		if err != nil {
			return err
		}
		defer f.Close()
		reserved := l.reserved.of(tx)
		for dir := range tx.Rules { // New files must wait for the ignore files that are installed again.
			ts.watch.Refresh(f, dir.Rebase("", reserved.current).Join(ignore.Name))
		}
		if err := ts.ws.Local.CloseTransaction(ts.ws.ID, tx.lock); err != nil {
			return err
		}
		l.reserved.remove(reserved)
		if err := l.reserved.update(); err != nil {
			return err
		}
		l.pulls.ResumeReserved()
		for _, root := range reserved.roots() {
			ts.watch.RecheckTree(root)
		}
		tx.lastPath = reserved.current
		close(tx.done)
		time.AfterFunc(time.Minute, func() { ts.byLock.Delete(tx.lock) })
		return nil
	})
}
