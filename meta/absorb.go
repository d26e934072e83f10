package meta

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// An only voter that goes back in time, as when its disk is restored from a snapshot, forgets the end of its history
// and begins another branch. When it finds out, it takes the state of a witness that has the forgotten history, and
// abandons its own branch:
//
//	common ─┬─ forgotten ── gap ── forgotten + own ── new entries
//	        └─ own (abandoned)
//
// Absorb adds the own branch to the witness's state, and SkipTo adds the gap. Both bypass the log, so the result must
// become a Raft snapshot. No member has an entry as late as the end of the gap, so each receives that snapshot.

// Branch is a history that the only voter abandons.
type Branch struct {
	// Voter is the only voter.
	Voter id.Node
	State *View
	// Entries yields the data of the commands in its log, newest first. It may end at any point.
	Entries iter.Seq[[]byte]
}

// Absorbed says what Absorb has done with a Branch.
type Absorbed struct {
	// Saves counts the revisions that were committed again.
	Saves int
	// LeftOut has the sorted names of the authors of those that were not, because the other history has shut them
	// out or removed their folder.
	LeftOut []string
	// Narrowed has the branch's restrictions that the other history lacked. They hold now.
	Narrowed Narrowing
	// Dropped has the sorted names of the machines and shares that were added on the branch, and are not kept.
	Dropped []string
}

// Absorb adds to m's history what happened on a branch that shares its beginning. Revisions are merged like edits
// that were made offline, under their authors and save times. Folders, tags, machines and shares that the branch
// added are kept, and its Restrictions hold. Its settings, prunes and purges are not repeated. Nothing is taken from
// a machine or share that m's history has shut out.
//
// m must be a scratch copy that nothing else uses. After an error it must be discarded.
func (m *StateMachine) Absorb(b Branch, now time.Time) (Absorbed, error) {
	db, release := m.acquireToWrite()
	defer release()
	base := m.View()
	defer base.Close()
	t := newTxn(db, m.limit)
	defer func() { t.batch.Discard() }()
	a := &absorber{
		applier: newApplier(t, nil), branch: b, base: base,
		entry:         logEntry{env: Envelope{Node: b.Voter}, time: wire.Nanos(now)},
		shutOut:       make(map[id.Node]bool),
		writers:       make(map[personInFolder]bool),
		barredOrigins: make(map[command.ShareID]bool),
		revisions:     make(map[id.Folder]renumbering),
	}
	steps := []func() error{
		a.markAbandoned, a.findShutOut, a.keepMembers, a.keepFolders, a.keepRevisions, a.keepTags, a.keepShares,
		a.keepDoubts, a.narrow,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return Absorbed{}, fmt.Errorf("absorb an abandoned history: %w", err)
		}
		if err := a.endStep(); err != nil {
			return Absorbed{}, fmt.Errorf("absorb an abandoned history: %w", err)
		}
	}
	slices.Sort(a.result.LeftOut)
	a.result.LeftOut = slices.Compact(a.result.LeftOut)
	slices.Sort(a.result.Dropped)
	a.result.Dropped = slices.Compact(a.result.Dropped)
	return a.result, nil
}

// absorber carries out one Absorb.
type absorber struct {
	applier *applier
	branch  Branch
	// base is the state before Absorb.
	base *View
	// entry stands in for the log entry that the writers expect.
	entry logEntry
	// shutOut has the keys of the branch's machines and shares that may not write according to base.
	shutOut map[id.Node]bool
	// writers has the folders of the branch's people that base has not taken away, suspended or made read-only.
	writers map[personInFolder]bool
	// barredOrigins has the results of hasBarredOrigin so far.
	barredOrigins map[command.ShareID]bool
	revisions     map[id.Folder]renumbering
	result        Absorbed
}

// endStep writes the rows so far to the store, as the end of a log entry does. Lists of rows then include them.
func (a *absorber) endStep() error {
	a.applier.txn.endEntry(0)
	return a.applier.txn.flush()
}

// copyRows copies the branch's rows whose keys begin with prefix.
func (a *absorber) copyRows(prefix []byte) error {
	return a.branch.State.d.prefix(prefix, func(key, value []byte) error {
		a.applier.txn.set(key, append([]byte{}, value...))
		return nil
	})
}

func (a *absorber) abandon(hash id.Digest) { a.applier.txn.set(abandonedKey(hash), []byte{}) }

// markAbandoned records the log entries that only the branch has, and keeps the record of earlier branches.
func (a *absorber) markAbandoned() error {
	if err := a.copyRows([]byte{keyAbandoned}); err != nil {
		return err
	}
	for data := range a.branch.Entries {
		e, err := decodeLogEntry(data)
		if err != nil {
			return err
		}
		shared, err := a.base.hasApplied(e)
		if err != nil || shared {
			return err
		}
		a.abandon(id.Sum(data))
	}
	return nil
}

// hasApplied reports whether the log behind v had the entry e. It can err towards false, because the state remembers
// only the last few sessions of a node. That makes a member rejoin needlessly, which loses nothing.
func (v *View) hasApplied(e logEntry) (bool, error) {
	lane, err := v.Lane(e.env.Node, e.env.Lane)
	if err != nil {
		return false, err
	}
	ended, err := v.SessionEnded(e.env.Node, e.env.Session)
	if err != nil {
		return false, err
	}
	knowsSession := ended || lane.Session == e.env.Session
	if !knowsSession || e.env.Sequence > lane.Last {
		return false, nil
	}
	if e.env.Sequence == 0 {
		return true, nil
	}
	outcome, kept, err := v.Outcome(e.env.Node, e.env.Lane, e.env.Sequence)
	return !kept || outcome.Entry == e.hash, err
}

// narrow makes the branch's restrictions hold.
func (a *absorber) narrow() error {
	restrictions, err := a.branch.State.Restrictions()
	if err != nil {
		return err
	}
	isVoter := func(member id.Node) bool { return member == a.branch.Voter }
	n := narrower{v: a.base, removed: a.shutOut, spare: isVoter}
	if a.result.Narrowed, err = n.find(restrictions); err != nil {
		return err
	}
	for _, c := range a.result.Narrowed.Commands {
		if err := a.execute(c); err != nil {
			return err
		}
		if err := a.endStep(); err != nil {
			return err
		}
	}
	return nil
}

// execute applies one of Narrowing.Commands. A refusal means that the access has ended in another way.
func (a *absorber) execute(c command.Command) (err error) {
	switch c := c.(type) {
	case command.ShareCmd:
		_, err = a.applier.shares.shareCmd(a.entry, c)
	case command.InviteCmd:
		_, err = a.applier.members.inviteCmd(a.entry, c)
	case command.NodeCmd:
		_, err = a.applier.members.nodeCmd(a.entry, c)
	default:
		err = fmt.Errorf("unhandled command %T", c)
	}
	return err
}

// Resumption describes how an only voter goes on after a gap in its log.
type Resumption struct {
	Voter id.Node
	// Index ends the gap. It must be later than every entry that any member has.
	Index uint64
	// Lanes has, for each lane of the voter, the sequence number that precedes its queue. Other lanes start at 1.
	Lanes map[id.Folder]id.Sequence
	Now   time.Time
}

// SkipTo advances the applied index to r.Index, and records the gap. It makes the voter's lanes continue with its
// queue, and voids what the voter claims to store, since its disks went back in time too. It renews the
// data fingerprints, because apps may have files that neither branch has.
//
// m must be a scratch copy that nothing else uses. After an error it must be discarded.
func (m *StateMachine) SkipTo(r Resumption) error {
	db, release := m.acquireToWrite()
	defer release()
	t := newTxn(db, m.limit)
	defer func() { t.batch.Discard() }()
	folders, err := reader{t}.folders()
	if err != nil {
		return err
	}
	if err := restartLanes(t, r); err != nil {
		return err
	}
	for _, f := range folders {
		if err := voidKeepers(t, r, f.ID); err != nil {
			return err
		}
	}
	standIn := logEntry{env: Envelope{Node: r.Voter, Sequence: id.Sequence(r.Index)}, time: wire.Nanos(r.Now)}
	if err := newApplier(t, nil).shares.renewFingerprints(standIn); err != nil {
		return err
	}
	t.set(gapKey(r.Index), appendUint64(nil, m.AppliedIndex()))
	t.endEntry(r.Index)
	if err := t.flush(); err != nil {
		return fmt.Errorf("skip to log index %d: %w", r.Index, err)
	}
	return m.Reload()
}

// restartLanes forgets the voter's proposals, so that the next one in each of its queues is accepted.
func restartLanes(t *txn, r Resumption) error {
	started := outcomeKey(r.Voter, id.Folder{}, 0) // See MemberView.HasStarted.
	for _, kind := range []byte{keyLane, keyOutcome, keyPart} {
		err := reader{t}.prefix(nodeKey(kind, r.Voter), func(key, _ []byte) error {
			if !bytes.Equal(key, started) {
				t.delete(key)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	for lane, last := range r.Lanes {
		t.set(laneKey(keyLane, r.Voter, lane), packRow(&rowLane{Last: uint64(last), First: uint64(last) + 1}))
	}
	return nil
}

// voidKeepers resets the watermarks that the voter has written for a folder. Its keepers then check what they hold.
func voidKeepers(t *txn, r Resumption, f id.Folder) error {
	keepers, err := KeeperView{reader{t}, f}.All()
	for _, k := range keepers {
		if k.Writer == r.Voter {
			voidWatermark(&k, wire.Nanos(r.Now))
			t.set(keeperKey(f, k.ID), packRow(&k))
		}
	}
	return err
}

// IsAbandoned reports whether hash is from a branch that this history has absorbed. It may be that of a log entry or
// of a revision, or the key of one of the branch's machines.
func (v *View) IsAbandoned(hash id.Digest) (bool, error) {
	_, found, err := v.d.r.Get(abandonedKey(hash))
	return found, err
}

// NeverKnew reports whether it is certain that a key has never been a member's or a guest's, neither in this history
// nor on a branch that it has absorbed.
func (v *View) NeverKnew(key id.Node) (bool, error) {
	known, err := v.Members().KnowsKey(key)
	if err != nil || known {
		return false, err
	}
	abandoned, err := v.IsAbandoned(id.Digest(key))
	if err != nil || abandoned {
		return false, err
	}
	// A machine that changes its key very often pushes its oldest keys out of the state.
	complete := true
	err = v.d.prefix([]byte{keyFormerIDs}, func(_, value []byte) error {
		var row rowFormerIDs
		err := unpackRow(value, &row)
		complete = complete && len(row.Nodes) < maxFormerIDs
		return err
	})
	return complete && err == nil, err
}

// InGap reports whether this history has skipped a log index. Whoever has an entry there is on another branch.
func (v *View) InGap(index uint64) (inGap bool, err error) {
	err = v.d.prefix([]byte{keyGap}, func(key, value []byte) error {
		if len(key) != len(gapKey(0)) || len(value) != 8 {
			return fmt.Errorf("%w: invalid gap in the log", ErrCorrupt)
		}
		before := binary.BigEndian.Uint64(value)
		end := binary.BigEndian.Uint64(key[1:])
		if before < index && index < end {
			inGap = true
		}
		return nil
	})
	return inGap, err
}
