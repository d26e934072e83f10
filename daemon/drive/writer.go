package drive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Committer commits changes on behalf of someone other than this machine.
type Committer interface {
	// Allow is called with the plan before data is read, when the content of a save is still zero, and again
	// just before Commit. v is committed state. changes is empty if there is nothing to commit.
	Allow(v *meta.View, changes []entry.Change) error
	// CommitID returns the ID that the key of the request gives the commit, or zero if it has no key.
	CommitID() command.CommitID
	// Room returns the most data to accept in bytes, or -1.
	Room() int64
	// Withholds reports whether machines will keep what is saved at p off their disks.
	Withholds(p id.Path, kind entry.Kind) bool
	// Commit is called with the content stored and leased. It returns once that is durable and the command is queued.
	// wait then returns when this machine has applied it.
	Commit(ctx context.Context, changes []entry.Change) (wait func(context.Context) error, err error)
}

// WriterOptions holds the dependencies of a Writer. All but Reserve and Cache are required.
type WriterOptions struct {
	Trees    *Trees
	Machine  *meta.StateMachine
	Local    *local.DB
	Chunks   *chunks.Store
	Proposer *propose.Proposer
	// ReadTo is Reader.ReadTo. It reads ignore files.
	ReadTo func(ctx context.Context, f id.Folder, file api.DriveEntry, offset, length int64, w io.Writer) error
	// SpoolDir takes unfinished uploads. It is created on demand, and the caller must empty it at startup.
	SpoolDir string
	Reserve  vfs.Reserve
	Cache    spool.Cache
}

// Writer makes versioned changes to folders, whether or not this machine syncs them. It is safe for
// concurrent use.
//
// A change is planned twice: before its data is read, to refuse it early, and again when that is stored. While
// the data arrives, it holds neither a lock nor a lease.
type Writer struct {
	opts    WriterOptions
	ignored ignoreChecker
	// unmerged has the Git directories that MergeRepositories has yet to check.
	unmerged unmergedRepositories
	storing  storeQueue

	mu    sync.Mutex // guards turns
	turns map[id.Folder]*sync.Mutex
}

// NewWriter returns a Writer. It does no I/O.
func NewWriter(o WriterOptions) *Writer {
	return &Writer{
		opts: o, ignored: ignoreChecker{readTo: o.ReadTo}, unmerged: unmergedRepositories{local: o.Local},
		turns: map[id.Folder]*sync.Mutex{},
	}
}

// route is the way by which one change reaches a folder's history.
type route struct {
	Committer
	folder id.Folder
	// commitID is zero unless the request has a key.
	commitID command.CommitID
	spools   spool.Dir
	// read calls fn with the state on which the change is planned.
	read func(fn func(*meta.View) error) error
	// turn is held from the last plan until that is queued.
	turn *sync.Mutex
	// untrusted is set for a share, which must not get ignored names in by moving their directory.
	untrusted bool
	// unmerged is nil for a share, which cannot change a Git directory that machines have.
	unmerged *unmergedRepositories
}

// Change implements api.OpDriveChange. This machine is the author.
func (w *Writer) Change(ctx context.Context, c api.DriveChange, data io.Reader) (api.DriveEntry, error) {
	f, err := w.opts.Trees.Folder(c.Folder)
	if err != nil {
		return api.DriveEntry{}, err
	}
	settings, err := w.opts.Local.Settings(f.ID)
	if err != nil {
		return api.DriveEntry{}, err
	}
	if f.IsMirror() || folder.Mode(settings.Mode) == folder.ModeReceive {
		return api.DriveEntry{}, refusedAt(reason.DriveReadOnly, id.Path(c.Path))
	}
	if c.Source != "" {
		source, err := os.Open(string(c.Source))
		if err != nil {
			return api.DriveEntry{}, fmt.Errorf("read the data: %w", err)
		}
		defer source.Close()
		data = sourceFile{io.NewSectionReader(source, 0, c.Size)}
	}
	lane := ownLane{folder: f.ID, key: w.opts.Proposer.Key(c.Key), proposer: w.opts.Proposer, local: w.opts.Local}
	if c.FromMount {
		lane.message = api.ThroughMount
	}
	return w.change(ctx, c, data, route{
		Committer: lane,
		folder:    f.ID,
		spools:    spool.Dir{Path: w.opts.SpoolDir, Reserve: w.opts.Reserve, Cache: w.opts.Cache, Trusted: true},
		read:      func(fn func(*meta.View) error) error { return w.opts.Trees.Current(f.ID, fn) },
		turn:      w.turnOf(f.ID),
		unmerged:  &w.unmerged,
	})
}

// ChangeWith is like Change for a share of f, and ignores c.Folder. It plans on committed state, and returns once the
// change is in history. Concurrent changes meet under the conflict rules. The errors of to are returned as they are.
func (w *Writer) ChangeWith(
	ctx context.Context, f id.Folder, c api.DriveChange, data io.Reader, to Committer,
) (api.DriveEntry, error) {
	return w.change(ctx, c, data, route{
		Committer: to,
		folder:    f,
		spools:    spool.Dir{Path: w.opts.SpoolDir, Reserve: w.opts.Reserve, Cache: w.opts.Cache},
		read:      w.readCommitted,
		untrusted: true,
		turn:      new(sync.Mutex), // Committed state lacks what others have queued, so taking turns would not help.
	})
}

// readCommitted calls fn with committed history as shares see it, which is without what is withdrawn.
func (w *Writer) readCommitted(fn func(*meta.View) error) error {
	v := meta.SharedState{StateMachine: w.opts.Machine}.View()
	defer v.Close()
	return fn(v)
}

func (w *Writer) turnOf(f id.Folder) *sync.Mutex {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.turns[f] == nil {
		w.turns[f] = new(sync.Mutex)
	}
	return w.turns[f]
}

func (w *Writer) change(ctx context.Context, c api.DriveChange, data io.Reader, via route) (api.DriveEntry, error) {
	via.commitID = via.CommitID()
	saved, err := w.attempt(ctx, c, data, via)
	return via.orFirstAnswer(ctx, saved, err)
}

func (w *Writer) attempt(ctx context.Context, c api.DriveChange, data io.Reader, via route) (api.DriveEntry, error) {
	c, err := via.locate(c)
	if err != nil {
		return api.DriveEntry{}, err
	}
	r := changeRequest{DriveChange: c, newID: workspace.NewIDs()}
	if err := w.checkEarly(ctx, r, via); err != nil {
		return api.DriveEntry{}, err
	}
	plan, wait, err := w.storeAndQueue(ctx, r, data, via)
	if err != nil {
		return api.DriveEntry{}, explainNoSpace(err, id.Path(c.Path))
	}
	if err := wait(ctx); err != nil {
		return api.DriveEntry{}, err
	}
	saved, err := via.saved(plan)
	isPlainShare := via.untrusted && via.commitID.IsZero()
	if err != nil || c.FromMount || isPlainShare { // A mount has no use for the revision, and a share's outcome has it.
		return saved, err
	}
	saved.Revision, err = via.revisionOf(plan)
	return saved, err
}

// checkEarly refuses what it can without the data.
func (w *Writer) checkEarly(ctx context.Context, r changeRequest, via route) error {
	p := id.Path(r.Path)
	from := id.Path(r.From)
	var files, sourceFiles []ignoreFile
	plan, err := via.plan(r, func(tree *history.Tree, plan changePlan) {
		if plan.addsPath {
			files = ignoreFilesAbove(tree, p)
		}
		if via.untrusted && plan.sourceDir != entry.Root {
			sourceFiles = ignoreFilesAbove(tree, from)
		}
	})
	if err != nil || !plan.addsPath {
		return err
	}
	if via.Withholds(p, plan.result.Kind) { // Ignore rules are about the machines' disks.
		return nil
	}
	targetRules, err := w.ignored.load(ctx, via.folder, files)
	if err != nil {
		return err
	}
	if targetRules.Match(p, plan.result.Kind == entry.Dir).Ignored() {
		return refusedAt(reason.DriveIgnored, topmostIgnored(targetRules, p))
	}
	if !via.untrusted || plan.sourceDir == entry.Root {
		return nil
	}
	sourceRules, err := w.ignored.load(ctx, via.folder, sourceFiles)
	if err != nil {
		return err
	}
	return via.readTree(func(_ *meta.View, tree *history.Tree) error {
		return checkBelow(ctx, tree, via.Withholds, plan.sourceDir, ruledPath{path: from, rules: sourceRules}, ruledPath{path: p, rules: targetRules})
	})
}

// storeAndQueue holds a lease from storing the data of a save until the queue refers to it.
func (w *Writer) storeAndQueue(ctx context.Context, r changeRequest, data io.Reader, via route) (changePlan, func(context.Context) error, error) {
	if r.Action != api.DriveSave {
		if err := w.checkSidecar(ctx, r, nil, via); err != nil {
			return changePlan{}, nil, err
		}
		return via.queue(ctx, r)
	}
	// The upload is discarded before the save is queued. That can be slow, and the outcome must be awaited at once.
	file, release, err := w.receive(ctx, r, data, via)
	if err != nil {
		return changePlan{}, nil, err
	}
	defer release()
	r.content = workspace.ContentOf(file)
	if !via.untrusted { // This machine's saves flush before their turn, so that they can share a flush.
		if err := w.flush(ctx); err != nil {
			return changePlan{}, nil, err
		}
	}
	plan, wait, err := via.queue(ctx, r)
	if err == nil && len(plan.changes) == 0 { // No commit has flushed the content, which this machine may have lacked.
		err = w.flush(ctx)
	}
	return plan, wait, err
}

func (w *Writer) flush(ctx context.Context) error {
	if err := w.opts.Chunks.Sync(ctx); err != nil {
		return fmt.Errorf("store the data: %w", err)
	}
	return nil
}

// receive reads and packs the data of a save, and returns the function that releases the lease on it.
func (w *Writer) receive(ctx context.Context, r changeRequest, data io.Reader, via route) (_ chunks.File, release func(), _ error) {
	received, err := receiveUpload(via.spools, data, r.Size, via.Room())
	if err != nil {
		return chunks.File{}, nil, err
	}
	defer received.discard()
	if err := w.checkSidecar(ctx, r, received, via); err != nil {
		return chunks.File{}, nil, err
	}
	endTurn, err := w.storing.takeTurn(ctx, via.folder, received.Size())
	if err != nil {
		return chunks.File{}, nil, err
	}
	defer endTurn()
	file, release, err := w.ingest(ctx, w.opts.Chunks.For(via.folder), received)
	if err != nil {
		return chunks.File{}, nil, fmt.Errorf("store the data: %w", err)
	}
	return file, release, nil
}

// ingest packs an upload, and returns the function that releases the lease on it. Uploads that were admitted together
// may not all fit, so it waits for the cache to give way.
func (w *Writer) ingest(ctx context.Context, store *chunks.Store, data upload) (_ chunks.File, release func(), _ error) {
	for mayGrow := w.opts.Cache != nil; ; mayGrow = w.opts.Cache.MakeRoom(0) {
		release := store.Lease()
		file, err := store.Ingest(ctx, data, data.Size(), chunks.Pack)
		if err == nil {
			return file, release, nil
		}
		release()
		if !mayGrow || !errors.Is(err, chunks.ErrNoSpace) {
			return chunks.File{}, nil, err
		}
	}
}

func explainNoSpace(err error, p id.Path) error {
	if errors.Is(err, ErrOverRoom) {
		return reason.Errorf(reason.DriveNoSpace(string(p)), "%w", err)
	}
	if errors.Is(err, spool.ErrNoSpace) || workspace.IsDiskFull(err) {
		return refusedAt(reason.DriveNoSpace, p)
	}
	return err
}

// plan returns the allowed plan for a request. inspect is called with it and the tree that it is for.
func (via route) plan(r changeRequest, inspect func(*history.Tree, changePlan)) (plan changePlan, err error) {
	r.now = entry.TimeOf(time.Now())
	err = via.readTree(func(v *meta.View, tree *history.Tree) error {
		if err := via.checkNotRepeat(v); err != nil {
			return err
		}
		if !via.untrusted {
			r.checkChild = keepWithheld(tree, id.Path(r.Path))
		}
		plan, err = planChange(tree, r)
		if err != nil {
			return err
		}
		plan.nameResult(resultVersion(via.commitID))
		if !via.untrusted {
			if err := checkSource(tree, r, plan); err != nil {
				return err
			}
		}
		folder := v.In(via.folder)
		if plan.committed, err = folder.HeadRevision(); err != nil {
			return err
		}
		if queued := folder.Queued(); len(queued) > 0 {
			plan.committed = queued[0].Revision - 1
			nameOriginals(tree, queued[0].Revision, plan.changes)
		}
		inspect(tree, plan)
		return via.Allow(v, plan.changes)
	})
	return plan, err
}

// keepWithheld returns the changeRequest.checkChild for this machine's change at p. As in a synced directory, a machine
// does not delete what it was never shown, so the directories around a withheld entry stay. A request that names the
// withheld path itself may remove it.
func keepWithheld(tree *history.Tree, p id.Path) func(entry.Version) error {
	if meta.IsWithheldAt(tree, p) {
		return nil
	}
	return func(x entry.Version) error {
		if meta.IsWithheld(tree, x) {
			return refusedAt(reason.DriveWithheldInside, tree.Path(x.ID))
		}
		return nil
	}
}

// checkSource refuses this machine's copy or rename of what is withheld. The result could be an entry of this
// machine's, and so would be installed. A renamed directory may contain withheld entries, because they keep their marks.
func checkSource(tree *history.Tree, r changeRequest, plan changePlan) error {
	isTransfer := r.Action == api.DriveCopy || r.Action == api.DriveRename
	if !isTransfer || !tree.HasMarks() {
		return nil
	}
	if from := id.Path(r.From); meta.IsWithheldAt(tree, from) {
		return refusedAt(reason.NotRestorable, from)
	}
	if r.Action == api.DriveRename || plan.sourceDir == entry.Root {
		return nil
	}
	return checkNoneWithheld(tree, plan.sourceDir)
}

// checkNoneWithheld refuses a directory that contains a withheld entry.
func checkNoneWithheld(tree *history.Tree, dir entry.ID) error {
	for child := range tree.Children(dir) {
		x := tree.Head(child)
		if meta.IsWithheld(tree, x) {
			return refusedAt(reason.NotRestorable, tree.Path(child))
		}
		if x.Kind != entry.Dir {
			continue
		}
		if err := checkNoneWithheld(tree, child); err != nil {
			return err
		}
	}
	return nil
}

func (via route) readTree(fn func(*meta.View, *history.Tree) error) error {
	return via.read(func(v *meta.View) error {
		head, err := v.In(via.folder).HeadRevision()
		if err != nil {
			return err
		}
		tree := history.Open(v.Rows(), via.folder, head)
		err = fn(v, tree)
		if readErr := tree.Close(); readErr != nil {
			return readErr // err may only be its consequence
		}
		return err
	})
}

// queue plans a request for the last time, and queues it.
func (via route) queue(ctx context.Context, r changeRequest) (changePlan, func(context.Context) error, error) {
	via.turn.Lock()
	defer via.turn.Unlock()
	plan, err := via.plan(r, func(*history.Tree, changePlan) {})
	if err != nil {
		return changePlan{}, nil, err
	}
	if len(plan.changes) == 0 {
		return plan, via.settled, nil
	}
	if plan.repository != entry.Root && via.unmerged != nil {
		if err := via.unmerged.add(via.folder, plan.repository, plan.committed); err != nil {
			return changePlan{}, nil, err
		}
	}
	wait, err := via.Commit(ctx, plan.changes)
	return plan, wait, err
}

// settled waits until the state that a request has found is durable.
func (via route) settled(ctx context.Context) error {
	if own, ok := via.Committer.(ownLane); ok {
		return own.sync(ctx)
	}
	return nil
}

// saved returns the entry that has a plan's result, which may be a conflict copy. It never returns content
// that the client has not seen, because the client would base its next save on that.
func (via route) saved(plan changePlan) (api.DriveEntry, error) {
	result := plan.result
	if !result.Exists() {
		return api.DriveEntry{}, nil
	}
	if result.ID == entry.Root {
		return api.DriveEntry{Kind: api.DriveDirectory, Mode: rootMode}, nil
	}
	err := via.readTree(func(_ *meta.View, tree *history.Tree) error {
		if now := heirOf(tree, result); now.IsLive() && now.SameContent(result.Entry) {
			result = now
		}
		return nil
	})
	return EntryOf(result), err
}

// revisionOf returns the number by which clients know a plan's commit, or 0 if that has had no effect. The number of
// a queued save stays valid when it is committed.
func (via route) revisionOf(plan changePlan) (number uint64, err error) {
	err = via.readTree(func(v *meta.View, tree *history.Tree) error {
		for _, c := range plan.changes {
			heir := heirOf(tree, entry.Version{ID: c.ID, Version: c.Version})
			for x := range tree.Records(heir.ID, tree.Revision(heir.ID)) {
				if x.Revision <= plan.committed {
					break
				}
				if x.Version.Version == c.Version {
					number = revisions.PublicNumber(v.In(via.folder), x.Revision)
					return nil
				}
			}
		}
		return nil
	})
	return number, err
}

// nameOriginals makes the changes to a conflict copy that is not committed yet name its original instead.
// The final order may make no such copy, and the rules drop changes to unknown entries. If it does make one,
// the changes reach it through their base. firstQueued is the first revision of tree that is not committed.
func nameOriginals(tree *history.Tree, firstQueued id.Revision, changes []entry.Change) {
	for i := range changes {
		c := &changes[i]
		if alias, ok := tree.Alias(c.Base); !ok || alias.ID != c.ID {
			continue
		}
		if tree.At(c.ID, firstQueued-1).State != 0 {
			continue
		}
		var original entry.ID
		for x := range tree.Records(c.ID, tree.Revision(c.ID)) {
			original = x.CopyOf
		}
		isNamed := slices.ContainsFunc(changes, func(other entry.Change) bool { return other.ID == original })
		if original != entry.Root && !isNamed && tree.Head(original).Kind == c.Old.Kind {
			c.ID = original
		}
	}
}

// ownLane is the Committer for this machine's own changes.
type ownLane struct {
	folder   id.Folder
	message  string
	key      command.Key
	proposer *propose.Proposer
	local    *local.DB
}

// Allow implements Committer.
func (ownLane) Allow(*meta.View, []entry.Change) error { return nil }

// CommitID implements Committer.
func (l ownLane) CommitID() command.CommitID { return l.key.CommitID() }

// Room implements Committer.
func (ownLane) Room() int64 { return -1 }

// Withholds implements Committer.
func (ownLane) Withholds(id.Path, entry.Kind) bool { return false }

// Commit implements Committer, but needs the content to be durable, and waits only until the queue is too.
func (l ownLane) Commit(_ context.Context, changes []entry.Change) (func(context.Context) error, error) {
	return l.sync, l.proposer.AppendWithKey(l.folder, l.message, l.key, changes)
}

func (l ownLane) sync(context.Context) error { return l.local.Sync() }
