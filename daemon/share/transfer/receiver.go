package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// An interrupted upload is kept for resumeTime so that the guest can continue it, but only if at least resumeBytes
	// of it have arrived.
	resumeBytes = 4 << 20
	resumeTime  = 24 * time.Hour
	// minUncharged and maxUncharged bound the result of Receiver.unchargedLimit. Without the lower bound, a guest with
	// a tiny quota could trigger a garbage collection with every request.
	minUncharged = 1 << 20
	maxUncharged = 1 << 30
	// maxUploadHeader is the fixed allowance, in bytes per uploaded file, for segment headers. verify adds a further
	// allowance in proportion to the size of the files.
	maxUploadHeader = 1 << 10
)

// ReceiverOptions holds the dependencies of a Receiver. All but Reserve and Cache are required.
type ReceiverOptions struct {
	Machine *meta.StateMachine
	Chunks  *chunks.Store
	// Peers fetches content from other members, when a save refers to a version that this member does not store.
	Peers    fetch.Puller
	Proposer *propose.Proposer
	// WaitLeader fails if the cluster cannot commit at present.
	WaitLeader func(context.Context) error
	// Collect frees the chunks that nothing refers to.
	Collect func(context.Context) error
	// Dir is the directory for unfinished uploads. It is created on demand, and the caller must empty it at startup.
	Dir     string
	Reserve vfs.Reserve
	Cache   spool.Cache
	Now     func() time.Time
}

// Receiver commits the saves of a member's guests. It is safe for concurrent use.
//
// A save's content is read twice. As it arrives, it is written to a temporary file (the spool), checked against its
// hashes, and charged to the quota. Only then is it copied from the spool into the chunk store, under a lease, which
// blocks garbage collection. A slow guest therefore never holds up garbage collection, and a bad upload never reaches
// the store.
type Receiver struct {
	opts         ReceiverOptions
	spools       spool.Dir
	maxUncharged int64
	committer    *committer

	mu     sync.Mutex
	guests map[command.ShareID]*guest // guarded by mu
}

// guest is what a Receiver remembers of one share.
type guest struct {
	waste, reuse budget
	// abandoned counts the bytes that each failed StoredSave has left in the store since the last garbage collection.
	// cleaning is the lock that StoredSave.CleanUp holds while it checks that count and collects.
	abandoned atomic.Int64
	cleaning  *semaphore.Weighted

	// turn admits one call of Commit at a time, and guards the fields below.
	turn *semaphore.Weighted
	// spool holds the upload of the save in progress, or of an interrupted save that the guest may resume. expiry
	// deletes an interrupted upload after resumeTime. Both may be nil.
	spool  *saveSpool
	expiry *time.Timer
	// proposed is the sequence number of the last save that Commit has proposed for this share, or 0.
	proposed id.Sequence
	// stored counts the bytes that the share's saves have added to the store since Share.Used had the value
	// usedBefore. cleanUp compares it with the growth of Share.Used, to find how much was stored but never charged.
	stored, usedBefore int64
}

// NewReceiver returns a Receiver. It does no I/O.
func NewReceiver(o ReceiverOptions) *Receiver {
	spools := spool.Dir{Path: o.Dir, Reserve: o.Reserve, Cache: o.Cache}
	return &Receiver{
		opts: o, spools: spools, maxUncharged: maxUncharged, committer: newCommitter(o),
		guests: make(map[command.ShareID]*guest),
	}
}

func (r *Receiver) guest(share command.ShareID) *guest {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.guests[share] == nil {
		r.guests[share] = &guest{
			waste: newBudget(wasteRate, wasteBurst), reuse: newBudget(reuseRate, reuseBurst),
			cleaning: semaphore.NewWeighted(1), turn: semaphore.NewWeighted(1),
		}
	}
	return r.guests[share]
}

// Close deletes the interrupted uploads. No other calls may be in progress.
func (r *Receiver) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.guests {
		g.dropIdleSpool()
	}
}

// Commit implements protocol.Owner.Commit for a share, and checks the share's rights itself. If it fails, the caller
// may pass to the guest only the *protocol.Refusal that the error wraps, and never the error's text. A save that has
// already been proposed may still be committed after ctx is done.
func (r *Receiver) Commit(ctx context.Context, share meta.Share, save protocol.Save, content io.Reader) (protocol.Receipt, error) {
	g := r.guest(share.ID)
	if err := g.turn.Acquire(ctx, 1); err != nil {
		return protocol.Receipt{}, err
	}
	defer g.turn.Release(1)
	// Wait until the share's previous proposal has been applied. If the guest has hung up and repeats that save, it
	// then need not send the content again.
	if err := r.opts.Proposer.WaitApplied(ctx, g.proposed); err != nil {
		return protocol.Receipt{}, err
	}
	err := r.commit(ctx, g, share, save, content)
	if errors.Is(err, ErrNoSpace) || workspace.IsDiskFull(err) {
		g.dropSpool()
		err = fmt.Errorf("%w: %w", err, refuse(protocol.NoSpace))
	}
	g.keepSpool()
	if err != nil {
		return protocol.Receipt{}, err
	}
	v := r.opts.Machine.View()
	defer v.Close()
	head, err := v.In(share.Folder).Head()
	return protocol.Receipt{Revision: uint64(head.Revision)}, err
}

// commit checks, receives, stores and proposes a save. It returns nil once this member has applied the save, which
// includes the case that an earlier attempt has already committed it.
func (r *Receiver) commit(ctx context.Context, g *guest, share meta.Share, save protocol.Save, content io.Reader) error {
	share, p, err := r.plan(ctx, share.ID, save)
	if err != nil || p == nil {
		return err
	}
	if err := r.opts.WaitLeader(ctx); err != nil {
		return err
	}
	if err := r.cleanUp(ctx, g, share); err != nil {
		return err
	}
	if err := r.openSpool(g, p, save); err != nil {
		return err
	}
	o := openObjects(r.opts.Chunks.For(share.Folder), r.opts.Peers, share.Folder)
	defer o.close()
	defer g.reuse.spend(p.reused)
	if content != nil {
		content = &checkedContent{content: content, receiver: r, plan: p, share: share}
	}
	fresh, err := verify(ctx, o, p, g.spool, content)
	if err != nil {
		g.endUpload(err)
		return err
	}
	if err := r.apply(ctx, o, p, g, share); err != nil {
		// Count every failure as waste, and not only refusals. Otherwise a guest could escape the limit by hanging up
		// before the refusal arrives.
		g.waste.spend(p.size + int64(len(p.cmd.Changes))*wastePerChange)
		g.stored += p.size
		return err
	}
	g.stored += fresh
	return nil
}

// apply stores and proposes a verified save, and waits for the outcome.
func (r *Receiver) apply(ctx context.Context, o *objects, p *plan, g *guest, share meta.Share) error {
	err := r.storeAndPropose(ctx, o, p, g)
	g.endUpload(err)
	if err != nil {
		return err
	}
	_ = failpoint.Hit("share/proposed") // lets tests crash the process here
	outcome, err := r.committer.outcome(ctx, g.proposed)
	if err != nil {
		return err
	}
	return r.outcomeError(share, outcome)
}

// endUpload deletes the spool, unless err is an interruption after which the guest can resume the upload.
func (g *guest) endUpload(err error) {
	if !isInterruption(err) {
		g.dropSpool()
	}
}

// isInterruption reports whether a save has failed in a way that lets it continue later.
func isInterruption(err error) bool {
	_, refused := errors.AsType[*protocol.Refusal](err)
	return err != nil && !refused && !errors.Is(err, errSpoolChanged)
}

// plan returns the current share and a plan, which is nil if the save has been applied before.
func (r *Receiver) plan(ctx context.Context, shareID command.ShareID, save protocol.Save) (meta.Share, *plan, error) {
	v := r.opts.Machine.View()
	defer v.Close()
	share, exists, err := v.Shares().Get(shareID)
	if err != nil {
		return share, nil, err
	}
	if !exists {
		return share, nil, refuse(protocol.Revoked)
	}
	if known, err := v.Shares().HasGuestSave(share, save.ID); known || err != nil {
		return share, nil, err
	}
	if err := r.checkWriter(share); err != nil {
		return share, nil, err
	}
	p, err := makePlan(ctx, v.In(share.Folder), share, save)
	return share, p, err
}

// codeOf returns the refusal code for a share that is known to have ended. If state is still ShareActive, the share
// has expired by the leader's clock, which is ahead of this member's.
func codeOf(state meta.ShareState) protocol.Code {
	switch state {
	case meta.ShareActive, meta.ShareExpired:
		return protocol.Expired
	case meta.ShareSuspended:
		return protocol.Suspended
	}
	return protocol.Revoked
}

// unchargedLimit returns how many bytes the failed saves of a share may leave in the store before it is cleaned up.
func (r *Receiver) unchargedLimit(share meta.Share) int64 {
	if share.Quota == 0 {
		return r.maxUncharged
	}
	return min(max(share.Quota, minUncharged), r.maxUncharged)
}

// cleanUp collects garbage if the share's saves have stored much more than was charged to its quota. This happens when
// saves are abandoned or refused after their content has been stored. Without it, a guest could fill the disk while
// staying within its quota.
func (r *Receiver) cleanUp(ctx context.Context, g *guest, share meta.Share) error {
	uncharged := g.stored - (share.Used - g.usedBefore)
	if uncharged > r.unchargedLimit(share) {
		if err := r.opts.Collect(ctx); err != nil {
			return fmt.Errorf("free the content of failed saves: %w", err)
		}
		uncharged = 0
	}
	g.stored = max(0, uncharged)
	g.usedBefore = share.Used
	return nil
}

// openSpool prepares to receive a save's content, and sets g.spool if the save has uploads. It refuses with Resume
// unless save.Offset is exactly the number of bytes already spooled. It also fails unless the disk has room for the
// full size of all files, including copies and ranges, because this member may have to fetch and store the content
// that they refer to.
func (r *Receiver) openSpool(g *guest, p *plan, save protocol.Save) error {
	if g.spool != nil && g.spool.save != save.ID {
		g.dropSpool()
	}
	if len(p.uploads) == 0 && len(p.copies) == 0 {
		return nil
	}
	if len(p.uploads) == 0 {
		return r.spools.Admit(p.size)
	}
	var have, least int64
	if g.spool != nil {
		have = g.spool.Size()
	}
	if save.Offset != have {
		return &protocol.Refusal{Code: protocol.Resume, Offset: have}
	}
	for _, u := range p.uploads {
		least += max(0, u.size-u.base.Size)
	}
	// The rest of the upload needs room in the spool, and then all of the files need room in the store.
	if err := r.spools.Admit(least - have + p.size); err != nil {
		return err
	}
	if g.spool != nil {
		return nil
	}
	file, err := r.spools.Create()
	if err != nil {
		return err
	}
	g.spool = &saveSpool{File: file, save: save.ID}
	return nil
}

// verify receives the uploads into the spool s, checks their sizes and hashes, and adds their remaining cost to the
// plan's charge. It returns the total size of the chunks that are not in the uploads' bases. Other content in the
// store is deliberately not considered, or the charge would tell a guest whether the owner has some file.
func verify(ctx context.Context, o *objects, p *plan, s *saveSpool, content io.Reader) (fresh int64, err error) {
	if len(p.uploads) == 0 {
		return 0, nil
	}
	if content == nil {
		return 0, refuse(protocol.Invalid)
	}
	headers := p.size/64 + int64(len(p.uploads))*maxUploadHeader
	files := newRebuilder(s.extend(content, p.size+headers), o)
	for _, u := range p.uploads {
		prepaid := u.growth
		err := files.verify(ctx, u, func(bytes int64) error {
			fresh += bytes
			covered := min(prepaid, bytes)
			prepaid -= covered
			return p.charge(bytes - covered)
		})
		if err != nil {
			return 0, err
		}
	}
	return fresh, nil
}

// storeAndPropose makes all of the save's content durable, and queues the command. A lease protects the content from
// garbage collection until the command is queued. From then on, the queued command protects it.
func (r *Receiver) storeAndPropose(ctx context.Context, o *objects, p *plan, g *guest) error {
	// Fetching the copies from other members can be slow, and garbage collection is blocked while a lease is held. So
	// fetch them before taking the long lease. The second call, under that lease, only has to fetch again what was
	// collected in between.
	if err := r.storeCopies(ctx, o, p); err != nil {
		return err
	}
	defer o.store.Lease()()
	if err := r.storeCopies(ctx, o, p); err != nil {
		return err
	}
	if err := storeUploads(ctx, o, p, g.spool); err != nil {
		return err
	}
	sequence, err := r.propose(ctx, p.cmd)
	if err != nil {
		return err
	}
	g.proposed = sequence
	return nil
}

// propose is committer.submit for a command.
func (r *Receiver) propose(ctx context.Context, cmd command.GuestCommitCmd) (id.Sequence, error) {
	cmd.CheckNames = true
	cmd.CheckPaths = true
	body, err := r.opts.Proposer.Encode(cmd)
	if errors.Is(err, command.ErrTooLarge) {
		return 0, refuse(protocol.Invalid)
	}
	if err != nil {
		return 0, err
	}
	return r.committer.submit(ctx, cmd.Share, body)
}

// storeCopies makes sure that this member stores the content of each copied file. The save cannot rely on the version
// that it copies, because that version could be pruned before the save is committed.
func (r *Receiver) storeCopies(ctx context.Context, o *objects, p *plan) error {
	for file := range p.copies {
		if err := r.storeCopy(ctx, o, file); err != nil {
			return err
		}
	}
	return nil
}

func (r *Receiver) storeCopy(ctx context.Context, o *objects, file chunks.File) error {
	defer o.store.Lease()()
	if o.store.IsStored(ctx, file) {
		return nil
	}
	// Check for room again, because other saves may have used up the space since openSpool checked.
	disk := r.spools
	disk.Cache = nil // An eviction would wait for the lease.
	if err := disk.Admit(file.Size); err != nil {
		return err
	}
	err := fetch.Pack(ctx, o.store, o.puller, o.folder, nil, file)
	if errors.Is(err, chunks.ErrMissing) {
		return refuse(protocol.NotVisible)
	}
	return err
}

func storeUploads(ctx context.Context, o *objects, p *plan, s *saveSpool) error {
	if len(p.uploads) == 0 {
		return nil
	}
	files := newRebuilder(s.Content(), o)
	for _, u := range p.uploads {
		file, err := files.store(ctx, u)
		if err != nil {
			return fmt.Errorf("store an upload: %w", err)
		}
		p.cmd.Changes[u.change].New.Manifest = file.Manifest
	}
	return nil
}

// outcomeError converts the state machine's verdict on a save into the error for the guest. It returns nil if the save
// was accepted.
func (r *Receiver) outcomeError(share meta.Share, outcome meta.Outcome) error {
	if outcome.Kind != meta.Refused {
		return nil
	}
	switch outcome.Reason {
	case meta.ReasonShareEnded:
		v := r.opts.Machine.View()
		defer v.Close()
		current, _, err := v.Shares().Get(share.ID)
		if err != nil {
			return err
		}
		return refuse(codeOf(current.State(r.opts.Now())))
	case meta.ReasonReadOnly:
		return refuse(protocol.ReadOnly)
	case meta.ReasonOverQuota:
		return refuse(protocol.OverQuota)
	case meta.ReasonForbidden:
		return forbidden(id.Path(outcome.Detail))
	case meta.ReasonNotVisible:
		return refuse(protocol.NotVisible)
	case meta.ReasonReused, meta.ReasonForgotten:
		// These are faults in this member's numbering of proposals, and the save itself may be fine. Return a
		// temporary error instead of a refusal, so that the guest tries again.
		return fmt.Errorf("propose a guest's save: %s", outcome.Reason)
	}
	return fmt.Errorf("%s: %w", outcome.Reason, refuse(protocol.Invalid))
}

// keepSpool keeps the spool of an interrupted save for resumeTime, so that the guest can resume the upload. It deletes
// a spool that is damaged, or too small to be worth resuming.
func (g *guest) keepSpool() {
	switch {
	case g.spool == nil:
	case g.spool.broken || g.spool.Size() < resumeBytes:
		g.dropSpool()
	case g.expiry == nil:
		g.expiry = time.AfterFunc(resumeTime, g.dropIdleSpool)
	default:
		g.expiry.Reset(resumeTime)
	}
}

func (g *guest) dropIdleSpool() {
	if g.turn.TryAcquire(1) {
		defer g.turn.Release(1)
		g.dropSpool()
	}
}

func (g *guest) dropSpool() {
	if g.expiry != nil {
		g.expiry.Stop()
	}
	if g.spool != nil {
		g.spool.Remove()
		g.spool = nil
	}
}
