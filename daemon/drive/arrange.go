package drive

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// ErrUpgradeUnfinished refuses a move between folders below level.Moves.
var ErrUpgradeUnfinished = errors.New("moving between folders starts when the upgrade of your machines is finished")

// Arranger removes, moves and copies selections, for this machine and for shares. It is safe for concurrent use.
//
// A request is checked as a whole, and its content is fetched, before the first commit. Only the last commit has the
// request's key. New IDs derive from that key, so the repeat of a request that has stopped halfway adds what is missing.
// A move between folders is such a copy, after which the originals leave.
type Arranger struct {
	writer    *Writer
	hasLeader func() bool
	// recorded wakes Run. Its capacity is 1.
	recorded chan struct{}

	mu sync.Mutex
	// running has a channel for each request that is in progress, which is closed at its end.
	running map[command.Key]chan struct{} // guarded by mu
}

// NewArranger returns an Arranger. It does no I/O. hasLeader reports whether changes can be committed.
func NewArranger(w *Writer, hasLeader func() bool) *Arranger {
	return &Arranger{writer: w, hasLeader: hasLeader, recorded: make(chan struct{}, 1), running: map[command.Key]chan struct{}{}}
}

// Arrangement is a request with the principals that stand for the folders that it names.
type Arrangement struct {
	api.ArrangeRequest
	// Source and Destination have the same author. Within a folder they are the same.
	Source, Destination Principal
	// Replace removes what has exactly an item's name at the destination, whatever IfTaken says.
	Replace bool
}

// Arrange implements api.OpDriveArrange. This machine is the author.
func (a *Arranger) Arrange(ctx context.Context, r api.ArrangeRequest) (api.ArrangeResult, error) {
	from, err := a.writer.opts.Trees.Folder(r.Folder)
	if err != nil {
		return api.ArrangeResult{}, err
	}
	to, err := a.writer.opts.Trees.Folder(cmp.Or(r.To.Folder, r.Folder))
	if err != nil {
		return api.ArrangeResult{}, err
	}
	return a.ArrangeAs(ctx, Arrangement{
		ArrangeRequest: r, Source: ownPrincipal{a.writer, from.ID}, Destination: ownPrincipal{a.writer, to.ID},
	})
}

// ArrangeAs is like Arrange for any principal.
func (a *Arranger) ArrangeAs(ctx context.Context, r Arrangement) (none api.ArrangeResult, _ error) {
	if err := r.check(); err != nil {
		return none, err
	}
	if r.leaves() && a.writer.opts.Proposer.Level() < level.Moves {
		return none, api.Failf("%w", ErrUpgradeUnfinished).WithActions(action.FinishUpgrade())
	}
	key := command.KeyOf(r.Source.Identity().Author, cmp.Or(r.Key, rand.Text()))
	done, err := a.begin(ctx, key)
	if err != nil {
		return none, err
	}
	defer done()

	rec, err := a.carryOutOnce(ctx, r, key)
	if err != nil {
		return none, explainNoSpace(err, id.Path(r.To.Rel))
	}
	if rec.Move != nil {
		a.awaitArrival(ctx, rec.Move.To)
		if err := a.leave(ctx, &rec, r.Source, r.Destination); err != nil {
			return none, err
		}
	}
	return rec.Answer, nil
}

func (r Arrangement) check() error {
	switch {
	case !slices.Contains([]api.ArrangeAction{api.ArrangeRemove, api.ArrangeMove, api.ArrangeCopy}, r.Action):
		return api.Usagef("%.40q is not an action on a selection", r.Action)
	case !slices.Contains([]api.IfTaken{"", api.TakenAsk, api.TakenKeepBoth, api.TakenSkip}, r.IfTaken):
		return api.Usagef("%.40q is not an answer to a name that is in use", r.IfTaken)
	case r.To.Local != "", r.To.Checkpoint != "":
		return api.Usagef("the destination must be named by its folder")
	case r.Action == api.ArrangeRemove && r.hasTarget():
		return api.Usagef("a removal has no destination")
	}
	return nil
}

// digest tells a repeat from another request with the same key.
func (r Arrangement) digest() id.Digest {
	from, to := r.Source.Identity(), r.Destination.Identity()
	text := fmt.Appendf(nil, "%q %q %q %q %q", r.Action, r.Items, r.To.Entry, r.To.Rel, r.IfTaken)
	return id.Sum(slices.Concat(from.Folder[:], to.Folder[:], text))
}

func (r Arrangement) hasTarget() bool { return r.To != api.Target{} }

func (r Arrangement) crossesFolders() bool {
	return r.Source.Identity().Folder != r.Destination.Identity().Folder
}

// leaves reports whether r is a move between folders.
func (r Arrangement) leaves() bool { return r.Action == api.ArrangeMove && r.crossesFolders() }

// duplicates reports whether r makes new entries.
func (r Arrangement) duplicates() bool { return r.Action == api.ArrangeCopy || r.crossesFolders() }

// begin waits until no other request with a key is in progress.
func (a *Arranger) begin(ctx context.Context, key command.Key) (done func(), _ error) {
	for {
		done, other := a.tryBegin(key)
		if done != nil {
			return done, nil
		}
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// tryBegin returns either done, or a channel that is closed at the end of the other request with a key.
func (a *Arranger) tryBegin(key command.Key) (done func(), other <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if other, isRunning := a.running[key]; isRunning {
		return nil, other
	}
	ended := make(chan struct{})
	a.running[key] = ended
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.running, key)
		close(ended)
	}, nil
}

// carryOutOnce is carryOut, unless an earlier request with the key has done the work. If that request's client hung up,
// its commit can arrive at any time during this request, which then fails or finds nothing to do.
func (a *Arranger) carryOutOnce(ctx context.Context, r Arrangement, key command.Key) (record, error) {
	if first, isRepeat, err := a.recall(r, key); err != nil || isRepeat {
		return first, err
	}
	rec, failure := a.carryOut(ctx, r, key)
	if failure == nil && rec.Answer.Revision != 0 {
		return rec, nil
	}
	if first, isRepeat, err := a.recall(r, key); err == nil && isRepeat {
		return first, nil
	}
	if failure == nil || mayPass(ctx, failure) { // In the second case, the last commit may still be made.
		return rec, failure
	}
	return record{}, errors.Join(failure, a.forget(key))
}

// recall returns the record of an earlier request with a key, if that has made its last commit in the destination.
func (a *Arranger) recall(r Arrangement, key command.Key) (rec record, isRepeat bool, err error) {
	rec, isRecorded, err := a.load(key)
	if err != nil {
		return rec, false, err
	}
	to := r.Destination.Identity()
	if isRecorded && rec.Request != r.digest() {
		return rec, false, api.Usagef("the key belongs to another request")
	}
	isRepeat = rec.Answer.Revision != 0
	err = r.Destination.Look(func(s Scope) error {
		if isRepeat {
			return nil
		}
		folder := s.View.In(to.Folder)
		commit, isApplied, err := folder.FindCommit(to.commitID(key))
		isRepeat = isApplied
		if commit.Revision != 0 {
			rec.Answer.Revision = revisions.PublicNumber(folder, commit.Revision)
		}
		return err
	})
	if err == nil && isRepeat && !isRecorded { // The record has expired, or is on another machine.
		err = reason.Because(reason.AlreadyDone(), reason.AlreadyDone())
	}
	return rec, isRepeat, err
}

// carryOut does all of a request, except that it leaves the originals of a move between folders in place.
func (a *Arranger) carryOut(ctx context.Context, r Arrangement, key command.Key) (record, error) {
	s := &selection{Arrangement: r, changeMaker: newChangeMaker(key)}
	if err := s.plan(ctx, a.writer); err != nil {
		return record{}, err
	}
	rec := record{Key: key, Request: r.digest(), Made: time.Now(), Answer: s.result, IsKept: r.Key != ""}
	if len(s.changes) == 0 {
		return rec, nil
	}
	from, to := r.Source.Identity(), r.Destination.Identity()
	if r.crossesFolders() {
		if err := a.writer.fetchContent(ctx, from.Folder, to, s.changes, s.originals); err != nil {
			return record{}, err
		}
	}
	last := Batch{Key: key}
	if r.leaves() {
		last.Move = command.Move{ID: s.move, Step: command.MoveArrive, Other: from.Folder}
		rec.Move = &unfinishedMove{From: from, To: to, Items: s.itemIDs(), Caches: slices.Collect(maps.Keys(s.caches))}
	} else if r.crossesFolders() && a.writer.opts.Proposer.Level() >= level.Moves { // The undo can then withdraw the copies.
		last.Move = command.Move{ID: s.move, Step: command.MoveArrive}
	}
	if err := a.store(rec); err != nil {
		return record{}, err
	}
	isFirst := true
	prepare := func(ctx context.Context, changes []entry.Change) (release func(), err error) {
		if isFirst {
			isFirst = false
			if err := r.Destination.Look(s.checkPlacesAgain); err != nil {
				return nil, err
			}
		}
		if !r.crossesFolders() {
			return func() {}, nil
		}
		return a.writer.holdContent(ctx, from.Folder, to.Folder, changes, s.originals)
	}
	numbers, err := commitInParts(ctx, r.Destination, s.changes, last, prepare)
	if err != nil {
		return record{}, err
	}
	if n := len(numbers); n > 0 {
		rec.Answer.Revision = numbers[n-1]
		if n > 1 && last.Move.IsZero() { // The undo of a move finds its other revisions itself.
			rec.Answer.Earlier = numbers[:n-1]
		}
	}
	return rec, a.update(rec)
}

// commitInParts commits changes in their order, in as few batches as fit, and returns the numbers of their revisions.
// All batches have the Move of last, and only the last one has its Key. prepare is Batch.Prepare, and may be nil.
func commitInParts(
	ctx context.Context, p Principal, changes []entry.Change, last Batch,
	prepare func(context.Context, []entry.Change) (release func(), err error),
) (numbers []uint64, _ error) {
	for len(changes) > 0 {
		b := Batch{Changes: changes[:command.Fitting(changes)], Move: last.Move}
		changes = changes[len(b.Changes):]
		if len(changes) == 0 {
			b.Key = last.Key
		}
		b.Prepare = func(ctx context.Context) (func(), error) {
			if prepare == nil {
				return func() {}, nil
			}
			return prepare(ctx, b.Changes)
		}
		made, err := p.Commit(ctx, b)
		if err != nil {
			return nil, err
		}
		if made != 0 {
			numbers = append(numbers, made)
		}
	}
	return numbers, nil
}

// changeMaker makes the changes of one request. Their IDs derive from its key.
type changeMaker struct {
	// move also gives a copy its IDs.
	move command.MoveID
	now  entry.Time
}

func newChangeMaker(key command.Key) changeMaker {
	return changeMaker{move: derive("move", key[:]), now: entry.TimeOf(time.Now())}
}

func derive(purpose string, from ...[]byte) [16]byte {
	sum := id.Sum(slices.Concat([]byte("lockstep-arrange-"+purpose+" v1\x00"), slices.Concat(from...)))
	return [16]byte(sum[:])
}

// copyVersion returns the first version of the copy of x. It differs for each version of x.
func (m changeMaker) copyVersion(x entry.Version) entry.VersionID {
	return derive("copy", m.move[:], x.ID[:], x.Version[:])
}

// duplicate makes a new entry with the content, the mode and the time of x.
func (m changeMaker) duplicate(x entry.Version, at entry.Location) entry.Change {
	e := entry.Entry{Kind: x.Kind, Location: at, Content: x.Content, Attributes: entry.Attributes{Mode: x.Mode, ModTime: x.ModTime}}
	return entry.Change{ID: m.move.ArrivalOf(x.ID), Version: m.copyVersion(x), New: e, Saved: m.now}
}

// update gives x the value e, or deletes it if that is zero.
func (m changeMaker) update(x entry.Version, e entry.Entry) entry.Change {
	version := derive("update", m.move[:], x.ID[:], x.Version[:])
	return entry.Change{ID: x.ID, Version: version, Base: x.Version, Old: x.Entry, New: e, Saved: m.now}
}

// deletions deletes the entries of a subtree, and each directory after what it contains.
func (m changeMaker) deletions(entries subtree) []entry.Change {
	changes := make([]entry.Change, 0, len(entries))
	for _, x := range slices.Backward(entries) {
		changes = append(changes, m.update(x.Version, entry.Entry{}))
	}
	return changes
}
