package pull

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/text/unicode/norm"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// A Job is a list of prepared operations. It must end with Commit or Discard.
type Job struct {
	puller   *Puller
	ws       *workspace.Workspace
	logIndex uint64
	tasks    []*task // one per operation
	items    []*task // one per item of staged
	staged   *materialize.Staged
	bytes    atomic.Int64
	// firstFill is when the first download began, and lastFill when the last one ended.
	firstFill, lastFill atomic.Pointer[time.Time]
	// packs is true if files are packed as they are downloaded.
	packs bool
}

// task is the state of an operation. Its State is zero until the outcome is known.
type task struct {
	reconcile.Op
	materialize.Result
	job *Job
	// partner links a Remove and an Install that run as one replacement.
	partner *task
	// replace is true if a change of attributes needs a new inode.
	replace bool
	// displaced is where the file of Old is now, if it was displaced.
	displaced id.Path
	source    *fetch.Source
	// database is true if the file of Old is one.
	database bool
	// packed is true if all chunks of New are in the chunk store.
	packed bool
	// refusal is set if moveCheck has prevented the move.
	refusal *reason.Reason
}

func (t *task) pending() bool { return t.State == 0 }

// previous returns the task whose Old is on disk at t's path.
func (t *task) previous() *task {
	if t.Kind == reconcile.Install && t.partner != nil {
		return t.partner
	}
	return t
}

// writes reports whether t creates an inode, as opposed to changing or removing one.
func (t *task) writes() bool {
	if t.Kind != reconcile.Install {
		return false
	}
	if t.replace || t.Old.Stat.Kind == vfs.Absent {
		return true
	}
	return t.Old.Size != t.New.Size || t.Old.Hash != t.New.Hash || t.Old.Target != t.New.Target
}

// awaitsClone reports whether t brings a new file that a keeper clones once it is installed.
func (t *task) awaitsClone() bool { return t.Old.Size == 0 && t.job.ws.Reflinks(t.New.Size) }

// changesInode reports whether t brings an inode to a path or takes one away from it.
func (t *task) changesInode() bool {
	return t.Kind == reconcile.Move || t.Kind == reconcile.Remove || t.writes()
}

// displacesFile reports whether t removes or replaces a file.
func (t *task) displacesFile() bool {
	if t.Old.Stat.Kind != vfs.File {
		return false
	}
	return t.Kind == reconcile.Remove || t.writes()
}

// changesDirMode reports whether t gives an existing directory another mode.
func (t *task) changesDirMode() bool {
	return t.New.Kind == entry.Dir && t.Old.Mode != t.New.Mode && !t.writes()
}

// canReplace reports whether t and the task that frees its path can be one atomic step.
func (t *task) canReplace(leaving *task) bool {
	bothDirs := leaving.Old.Kind == entry.Dir && t.New.Kind == entry.Dir
	return leaving.Kind == reconcile.Remove && leaving.Old.Location == t.New.Location && !bothDirs
}

// needsItem reports whether t is carried out as a materialize.Item of its own.
func (t *task) needsItem() bool {
	if t.Kind == reconcile.Remove {
		return t.partner == nil
	}
	return t.Kind == reconcile.Install
}

func (t *task) fail(r materialize.Result) {
	t.Result = r
	if t.partner != nil {
		t.partner.Result = r
	}
}

func filter(tasks []*task, keep func(*task) bool) []*task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t *task) bool { return !keep(t) })
}

// Stage prepares one list of a reconcile.RemotePlan, which was planned at the given index of the log.
// Calls may be concurrent. Failures appear in the results of Commit.
func (p *Puller) Stage(ctx context.Context, ops []reconcile.Op, logIndex uint64) *Job {
	j := &Job{puller: p, ws: p.ws, logIndex: logIndex, tasks: make([]*task, len(ops))}
	for i, op := range ops {
		j.tasks[i] = &task{Op: op, job: j}
	}
	j.pairReplacements()
	err := j.prepare(ctx)
	for _, t := range j.tasks {
		if ctx.Err() != nil {
			t.fail(stale)
		} else if err != nil && t.pending() {
			t.fail(ioFailure(reason.StageFailed.Code(), err))
		}
	}
	return j
}

// pairReplacements links each Install to the Remove that frees its path. If they cannot be one atomic
// step, the Install is left to the next plan.
func (j *Job) pairReplacements() {
	key := func(t *task) string {
		if j.ws.FoldsNames() {
			return strings.ToLower(norm.NFC.String(string(t.Path)))
		}
		return string(t.Path)
	}
	leaving := map[string]*task{}
	for _, t := range j.tasks {
		if !t.New.Exists() {
			leaving[key(t)] = t
		}
	}
	for _, t := range j.tasks {
		switch old := leaving[key(t)]; {
		case old == nil || !t.New.Exists():
		case t.canReplace(old):
			t.partner = old
			old.partner = t
		default:
			t.fail(stale)
		}
	}
}

// failDependents makes tasks stale if their parent was not created or their children were not removed.
func (j *Job) failDependents() {
	var d dependencies
	for _, t := range j.tasks {
		if d.unmet(t) {
			t.fail(stale)
		}
		d.add(t)
	}
}

// dependencies collects the effects of failed tasks, in the order of the plan.
type dependencies struct{ absent, notEmpty map[entry.ID]bool }

func (d *dependencies) unmet(t *task) bool {
	keepsChildren := !t.New.Exists() && d.notEmpty[t.Old.ID]
	return d.absent[t.New.Parent] || keepsChildren
}

func (d *dependencies) add(t *task) {
	if !t.Failed() {
		return
	}
	if d.absent == nil {
		d.absent = map[entry.ID]bool{}
		d.notEmpty = map[entry.ID]bool{}
	}
	if !t.New.Exists() {
		d.notEmpty[t.Old.Parent] = true
	} else if t.writes() {
		d.absent[t.New.ID] = true
	}
}

func (j *Job) prepare(ctx context.Context) error {
	f, err := j.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	j.markReplacements(f)
	j.deferLocked(f)
	j.prepareDatabases(ctx, f)
	j.checkDisk(f)
	j.flushOld(f)
	untracksNeededCopy := func(t *task) bool {
		return t.Kind == reconcile.Untrack && !j.ws.Covered(t.Old.ID, t.Old.Hash)
	}
	if err := j.packOld(ctx, f, untracksNeededCopy); err != nil {
		return err
	}
	for {
		err := j.download(ctx)
		if err == nil || ctx.Err() != nil || !j.shed(err) {
			return err
		}
		j.release()
	}
}

// largeFile is the size in bytes from which a new file's path is checked before it is downloaded, and
// from which it becomes the location of its chunks even if they were packed during the download.
const largeFile = 1 << 20

// checkDisk avoids downloads that could not be installed.
func (j *Job) checkDisk(f vfs.FS) {
	dirs := vfs.NewDirCache(f)
	defer dirs.Close()
	for _, t := range filter(j.tasks, (*task).pending) {
		expect := t.previous().Old.Stat
		refusal := unstorable(j.ws.Capabilities(), t)
		switch err := t.Path.Check(); {
		case err != nil && t.Kind != reconcile.Untrack:
			t.fail(ioFailure(reason.WriteFailed.Code(), err))
		case refusal != nil:
			t.fail(materialize.Result{State: materialize.Blocked, Reason: refusal})
		case !t.writes():
		case expect.Kind != vfs.Absent || t.New.Size >= largeFile:
			if st, err := workspace.Lstat(dirs, t.Path); err != nil {
				t.fail(ioFailure(reason.WriteFailed.Code(), err))
			} else if !st.Same(expect) {
				t.fail(raced)
			}
		}
	}
}

const (
	// writebackDelay exceeds the time for which kernels keep written data only in memory.
	writebackDelay = time.Minute
	// syncfsMinFiles is the number of files from which one syncfs is cheaper than an fsync of each.
	syncfsMinFiles = 64
)

// flushOld syncs recent local files that are about to be displaced, because damage from a power loss
// would look like a late write. That costs at most a conflict copy, so errors are only logged.
func (j *Job) flushOld(f vfs.FS) {
	recent := filter(j.tasks, func(t *task) bool {
		if !t.pending() || !t.displacesFile() || t.Old.Fsynced {
			return false
		}
		return time.Since(time.Unix(0, t.Old.Stat.CTime)) < writebackDelay
	})
	var err error
	if len(recent) >= syncfsMinFiles && !vfs.CapabilitiesOf(f).NoSyncAll {
		err = f.SyncAll()
		recent = nil
	}
	for _, t := range recent {
		if h, openErr := f.Open(t.Path); openErr == nil {
			err = errors.Join(err, h.Sync(), h.Close())
		}
	}
	if err != nil {
		j.ws.Log.Warn("failed to flush files before replacing them", "error", err)
	}
}

// packOld copies into the chunk store what it would lose with the old files of the selected tasks.
func (j *Job) packOld(ctx context.Context, f vfs.FS, selected func(*task) bool) error {
	ws := j.ws
	files := filter(j.tasks, func(t *task) bool { return selected(t) && t.Old.File != 0 })
	if len(files) == 0 {
		return nil
	}
	for _, t := range files {
		h, err := f.Open(t.Path)
		if err == nil {
			err = errors.Join(ws.Chunks.Files().Rescue(ctx, t.Old.File, h), h.Close())
		}
		if err != nil && !workspace.IsGone(err) && !errors.Is(err, chunks.ErrChanged) && !errors.Is(err, vfs.ErrNotSupported) {
			t.fail(ioFailure(reason.WriteFailed.Code(), err))
		}
	}
	return ws.Chunks.Sync(ctx)
}

func (j *Job) download(ctx context.Context) (err error) {
	j.failDependents()
	j.items = filter(j.tasks, func(t *task) bool { return t.pending() && t.needsItem() })
	if len(j.items) == 0 {
		return nil
	}
	items := make([]materialize.Item, len(j.items))
	var bytes int64
	for i, t := range j.items {
		if t.writes() && !t.awaitsClone() {
			bytes += t.New.Size
		}
		old := &t.previous().Old
		t.New.Unapplied = t.attrsToApply() // until Adjust has run
		items[i] = materialize.Item{
			Path: t.Path, Expect: old.Stat, Tag: t, Replace: t.replace, Adjust: t.adjuster(), InUse: t.previous().inUse(),
			CopyOf: old.Aside.Path, Want: t.want(), Version: materialize.Version{ID: t.New.ID, Version: t.New.Version},
			Was: old.Entry.WithoutLocation(), WasVersion: materialize.Version{ID: old.ID, Version: old.Version},
			LocalMode: j.ws.LocalPermissions,
		}
		if name := rules.OriginalName(t.New.Name); old.Aside.Path == "" && name != t.New.Name && id.Path(name).Check() == nil {
			items[i].CopyOf = t.Path.Dir().Join(name)
		}
	}
	j.packs = j.ws.PacksOnArrival(bytes)
	j.staged, err = j.puller.exec.Stage(ctx, items)
	return err
}

// shed fails some tasks after a staging error, so that the others can proceed. If the disk is full,
// those are the largest files. It returns false if there is nothing left to give up.
func (j *Job) shed(err error) bool {
	writers := filter(j.items, (*task).writes)
	slices.SortStableFunc(writers, func(a, b *task) int { return cmp.Compare(a.New.Size, b.New.Size) })
	keep := 0
	var full *materialize.NoSpaceError
	if errors.As(err, &full) {
		for room := full.Free - full.Keep; keep < len(writers)-1 && uint64(writers[keep].New.Size) <= room; keep++ {
			room -= uint64(writers[keep].New.Size)
		}
	} else if workspace.IsDiskFull(err) {
		keep = len(writers) / 2
	}
	for _, t := range writers[keep:] {
		t.fail(ioFailure(reason.StageFailed.Code(), err))
	}
	return len(writers) > 0
}

// downloader implements materialize.Content. The requests of one call belong to one job.
type downloader struct{}

func (downloader) Fill(ctx context.Context, files []materialize.FillRequest) []error {
	j := files[0].Tag.(*task).job
	p := j.puller
	p.marks.apply(files)
	requests := make([]fetch.Request, len(files))
	var packer *chunks.Packer
	if j.packs {
		packer = p.ws.Chunks.NewPacker()
	}
	for i, r := range files {
		t, path := r.Tag.(*task), r.Stage
		t.source = p.opts.Share.Source(func() (chunks.LocationFile, error) { return p.ws.OpenFile(path) })
		requests[i] = fetch.Request{
			Entry: t.New.ID, File: workspace.FileOf(t.New.Content), To: r.Handle, Resume: r.Resume, Source: t.source,
			Meter: p.files.Begin(t.Path, t.New.Size), Original: r.Original,
			Packer: packer, PackAll: j.packs && t.New.Size < largeFile && !r.Resume,
		}
		if t.awaitsClone() {
			requests[i].Packer = nil
		}
	}
	// A lease delays garbage collection, so large downloads have none, and nothing relies on their packing.
	if slices.ContainsFunc(requests, func(r fetch.Request) bool { return r.PackAll }) {
		defer p.ws.Chunks.Lease()()
	}
	filler := fetch.Filler{Folder: p.ws.ID, Store: p.ws.Chunks, Peers: p.opts.Peers, Prefer: p.opts.Prefer, Share: p.opts.Share, Progress: j.count}
	j.firstFill.CompareAndSwap(nil, new(time.Now()))
	errs := filler.Fill(ctx, requests)
	j.lastFill.Store(new(time.Now()))
	packed := packer != nil && packer.Close(ctx) == nil // Otherwise the files become the locations of their chunks.
	for i, err := range errs {
		files[i].Tag.(*task).packed = packed && err == nil && requests[i].PackAll
		if err != nil {
			p.interrupted.Store(true)
		}
		if errors.Is(err, chunks.ErrMissing) {
			errs[i] = materialize.ErrMissing
		}
	}
	return errs
}

// Downloaded returns how many bytes of content Stage has written, and how long it took to get them.
func (j *Job) Downloaded() (bytes int64, took time.Duration) {
	last := j.lastFill.Load()
	if last == nil {
		return 0, 0
	}
	return j.bytes.Load(), last.Sub(*j.firstFill.Load())
}

func (j *Job) count(bytes int64) {
	j.bytes.Add(bytes)
	j.puller.stagedBytes.Add(bytes)
	j.puller.rate.Add(time.Now(), bytes)
}

// release stops sharing and counting the job's downloads.
func (j *Job) release() {
	for _, t := range j.items {
		t.source.Drop()
		j.puller.files.End(t.Path)
		if t.State != materialize.Done && t.New.Size >= largeFile {
			j.puller.interrupted.Store(true)
		}
	}
	j.items = nil
	j.puller.stagedBytes.Add(-j.bytes.Swap(0))
}

// Discard abandons the job. Large downloads stay available to a later one. After Commit it does nothing.
func (j *Job) Discard() {
	j.release()
	if j.staged != nil {
		j.puller.exec.Discard(j.staged)
		j.staged = nil
	}
}
