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
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// An interrupted upload is kept for resumeTime, if resumeBytes of it have arrived.
	resumeBytes = 4 << 20
	resumeTime  = 24 * time.Hour
	// minUncharged and maxUncharged bound Receiver.unchargedLimit. The lower one keeps a tiny quota from
	// causing a collection for every request.
	minUncharged = 1 << 20
	maxUncharged = 1 << 30
	// maxUploadHeader is how many bytes of framing each file of a save may have, besides those that grow with its size.
	maxUploadHeader = 1 << 10
)

// ReceiverOptions holds the dependencies of a Receiver. All but Reserve are required.
type ReceiverOptions struct {
	Machine *meta.StateMachine
	Chunks  *chunks.Store
	// Peers supplies visible content that a save refers to and this member lacks.
	Peers    fetch.Puller
	Proposer *propose.Proposer
	// WaitLeader fails if the cluster cannot commit at present.
	WaitLeader func(context.Context) error
	// Collect frees the chunks that nothing refers to.
	Collect func(context.Context) error
	// Dir takes unfinished uploads. It is created on demand, and the caller must empty it at startup.
	Dir     string
	Reserve vfs.Reserve
	Now     func() time.Time
}

// Receiver commits the saves of a member's guests. It is safe for concurrent use.
//
// A save's content first goes to a spool, while it is verified and priced. Only then is it read again and stored,
// under a lease. So a guest's speed never holds up garbage collection, and a bad upload never reaches the store.
type Receiver struct {
	opts         ReceiverOptions
	spools       spool.Dir
	maxUncharged int64

	mu     sync.Mutex
	guests map[command.ShareID]*guest // guarded by mu
}

// guest is what a Receiver remembers of one share.
type guest struct {
	waste, reuse budget
	// abandoned counts the bytes of failed StoredSaves since the last collection, which holds cleaning.
	abandoned atomic.Int64
	cleaning  *semaphore.Weighted

	// turn admits one save at a time, and guards the fields below.
	turn *semaphore.Weighted
	// spool is that of the save in progress, or of an interrupted one until expiry fires. Both may be nil.
	spool  *saveSpool
	expiry *time.Timer
	// proposed is the last proposal, or 0.
	proposed id.Sequence
	// stored counts the new bytes that were stored since Share.Used was usedBefore.
	stored, usedBefore int64
}

// NewReceiver returns a Receiver. It does no I/O.
func NewReceiver(o ReceiverOptions) *Receiver {
	spools := spool.Dir{Path: o.Dir, Reserve: o.Reserve}
	return &Receiver{opts: o, spools: spools, maxUncharged: maxUncharged, guests: make(map[command.ShareID]*guest)}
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

// Commit implements protocol.Owner.Commit for a share, whose rights it checks itself. Of an error, only a
// *protocol.Refusal may be passed to the guest. The save may still be committed after ctx is done.
func (r *Receiver) Commit(ctx context.Context, share meta.Share, save protocol.Save, content io.Reader) (protocol.Receipt, error) {
	g := r.guest(share.ID)
	if err := g.turn.Acquire(ctx, 1); err != nil {
		return protocol.Receipt{}, err
	}
	defer g.turn.Release(1)
	// A guest that hangs up and tries again must not fill the queue.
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

// commit returns nil once this member has applied the save.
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
		// That includes a guest that hangs up in order not to hear the refusal.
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
	_ = failpoint.Hit("share/proposed") // only for crashing
	outcome, err := r.opts.Proposer.Outcome(ctx, g.proposed)
	if err != nil {
		return err
	}
	return r.outcomeError(share, outcome)
}

// endUpload drops the spool, unless the save can continue after err.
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

// codeOf explains why a share has ended. One that still looks active has expired by the leader's clock.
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

// cleanUp collects garbage if the share has stored much more than it was charged for. That takes saves that
// were abandoned or refused at the last moment.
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

// openSpool sets g.spool if the save has uploads. It refuses unless the guest continues where the spool ends,
// and the disk has room for all files, since this member may lack what they take from visible versions.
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
	if err := r.spools.Admit(least - have + p.size); err != nil { // in the spool, and then in the store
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

// verify receives the uploads into s, and completes the plan's charge. It returns the size of the chunks
// that their bases lack, which does not depend on what else the store has.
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

// storeAndPropose makes all new content durable, and queues the command, which protects it from then on.
func (r *Receiver) storeAndPropose(ctx context.Context, o *objects, p *plan, g *guest) error {
	// Collection waits for the lease, so the copies are pulled first. The second pass replaces what was collected.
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
	if err := o.store.Sync(ctx); err != nil {
		return err
	}
	if err := failpoint.Hit("share/stored"); err != nil {
		return err
	}
	if _, err := command.Encode(p.cmd); err != nil { // It is too large.
		return refuse(protocol.Invalid)
	}
	return r.propose(ctx, g, p.cmd)
}

// propose queues cmd, and sets g.proposed. The caller must have g.turn.
func (r *Receiver) propose(ctx context.Context, g *guest, cmd command.GuestCommitCmd) error {
	if err := r.opts.WaitLeader(ctx); err != nil {
		return err
	}
	cmd.CheckNames = true
	cmd.CheckPaths = r.opts.Proposer.Level() >= level.Witness
	sequence, err := r.opts.Proposer.Submit(ctx, cmd)
	if err != nil {
		return err
	}
	g.proposed = sequence
	return nil
}

// storeCopies stores the content of copies, whose versions could be pruned before the save is committed.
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
	if err := r.spools.Admit(file.Size); err != nil { // Other saves may have taken the room.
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

// outcomeError translates the state machine's answer.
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
	case meta.ReasonReused, meta.ReasonForgotten: // They concern this member, and not the save.
		return fmt.Errorf("propose a guest's save: %s", outcome.Reason)
	}
	return fmt.Errorf("%s: %w", outcome.Reason, refuse(protocol.Invalid))
}

// keepSpool leaves the spool to the next attempt, if it is worth that.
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
