package rejoin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/recovery"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// giveWay makes the only voter continue the history in witnessDir, merged with its own. Nothing records that this
// has begun: after a crash or a failure the node starts with its old history, and meets the witness again.
func (n *stoppedNode) giveWay(c *cluster.FatalError) error {
	n.setStatus(reason.StoppedGivingWay(c.Witness, c.Reason))
	return n.withResumption(func(r *resumption) error {
		err := r.withWitness(c.Witness)
		if err == nil {
			return nil
		}
		n.log.Error("cannot continue the history that this machine has forgotten", "witness", c.Witness, "error", err)
		note, err := json.Marshal(time.Now())
		if err != nil {
			return err
		}
		return r.db.SetNote(failedNote, note, true)
	})
}

// canResume reports whether a node that has lost the end of its log can go on as the only voter. Any other node has
// promised votes or entries that it no longer has, and must rejoin. One without peers recovers instead.
func (n *stoppedNode) canResume() bool {
	if len(n.peerNames(n.self)) == 0 {
		return false
	}
	onlyVoter, known := raftnode.StoredVoter(raftnode.Options{Dir: n.home.RaftDir(), Self: n.self, Log: n.log})
	if known {
		return onlyVoter
	}
	return slices.Equal(n.servers, []id.Node{n.self})
}

// resumeWithOwnState makes the only voter go on with what it has left. The entries that it has lost then count as
// forgotten, so it gives way when it meets a member or a backup that has them. If nothing is left, it rejoins.
func (n *stoppedNode) resumeWithOwnState(ctx context.Context, c *cluster.FatalError) error {
	err := n.withResumption((*resumption).withOwnState)
	if errors.Is(err, errNoState) {
		return n.rejoin(ctx, c)
	}
	return err
}

var errNoState = errors.New("this machine has no history left")

// resumption replaces the history of a stopped only voter, which keeps its key.
type resumption struct {
	*stoppedNode
	machine   *meta.StateMachine
	metaStore *store.Store
	db        *local.DB
}

// withResumption opens the stores for the duration of use, and deletes witnessDir afterwards.
func (n *stoppedNode) withResumption(use func(*resumption) error) (err error) {
	n.releaseStores()
	defer func() { err = errors.Join(err, fileops.RemoveAll(witnessDir(n.home))) }()
	db, err := mappings.OpenLocal(n.home, local.Options{Log: n.log, Fatal: n.fatal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	return n.withMachine(func(machine *meta.StateMachine, metaStore *store.Store) error {
		if err := n.protect(machine, metaStore); err != nil {
			return err
		}
		return use(&resumption{stoppedNode: n, machine: machine, metaStore: metaStore, db: db})
	})
}

func (r *resumption) openNext() (*store.Store, *meta.StateMachine, error) {
	st, err := store.Open(witnessDir(r.home), store.Options{Log: r.log, Fatal: r.fatal})
	if err != nil {
		return nil, nil, err
	}
	next, err := meta.NewStateMachine(st, r.log)
	if err != nil {
		return nil, nil, errors.Join(err, st.Close())
	}
	return st, next, nil
}

// withWitness continues the state in witnessDir.
func (r *resumption) withWitness(name string) (err error) {
	st, next, err := r.openNext()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	prepare := func(end uint64, entries iter.Seq[[]byte]) (*store.Store, error) {
		own := r.machine.View()
		defer own.Close()
		absorbed, err := next.Absorb(meta.Branch{Voter: r.self, State: own, Entries: entries}, time.Now())
		if err != nil {
			return nil, err
		}
		r.log.Info("merged this machine's history into the one that it had forgotten",
			"witness", name, "saves", absorbed.Saves, "left_out", absorbed.LeftOut)
		if len(absorbed.LeftOut) > 0 {
			if err := r.keepBranch(end); err != nil {
				return nil, err
			}
		}
		return st, r.skipTo(next, end, r.describe(name, absorbed))
	}
	return r.resume(raftnode.Successor{Applied: next.AppliedIndex(), Prepare: prepare})
}

// withOwnState continues a copy of the node's own state.
func (r *resumption) withOwnState() (err error) {
	var st *store.Store
	defer func() {
		if st != nil {
			err = errors.Join(err, st.Close())
		}
	}()
	prepare := func(end uint64, _ iter.Seq[[]byte]) (*store.Store, error) {
		if err := r.copyOwnState(); err != nil {
			return nil, err
		}
		var next *meta.StateMachine
		if st, next, err = r.openNext(); err != nil {
			return nil, err
		}
		if err := r.nameLostFolders(); err != nil {
			return nil, err
		}
		// The folders may have files from the lost entries, which become new edits.
		if err := r.db.ShorterHistory(end); err != nil {
			return nil, err
		}
		return st, r.skipTo(next, end, []*reason.Reason{reason.LogLost(time.Now())})
	}
	return r.resume(raftnode.Successor{Prepare: prepare})
}

func (r *resumption) copyOwnState() error {
	if r.machine.AppliedIndex() == 0 {
		return errNoState
	}
	if err := fileops.RemoveAll(witnessDir(r.home)); err != nil {
		return err
	}
	if err := os.MkdirAll(r.home.ScratchDir(), 0o700); err != nil {
		return err
	}
	return r.metaStore.CopyTo(witnessDir(r.home))
}

// nameLostFolders has the folders that were created in the lost entries created again, named after their directories.
func (r *resumption) nameLostFolders() error {
	synced, err := r.db.Folders()
	if err != nil {
		return err
	}
	names := make(map[string]string)
	for _, f := range synced {
		name := filepath.Base(f.Root)
		if id.CheckName(name) != nil {
			name = "folder"
		}
		names[f.ID.String()] = name // It is used only if history lacks the folder.
	}
	note, err := json.Marshal(names)
	if err != nil {
		return err
	}
	return r.db.SetNote(mappings.NamesNote, note, true)
}

func (r *resumption) resume(next raftnode.Successor) error {
	committed, err := r.db.Committed()
	if err != nil {
		return err
	}
	return raftnode.Resume(raftnode.Options{
		Dir: r.home.RaftDir(), Self: r.self, Machine: r.machine, Store: r.metaStore, Committed: committed, Log: r.log,
	}, next)
}

// keepBranch makes the node's own history a permanent checkpoint, because some of its saves are not in the new one.
// Files that came from those saves become conflict copies, and are not overwritten.
func (r *resumption) keepBranch(end uint64) error {
	staging := filepath.Join(r.home.ScratchDir(), "branch")
	if err := fileops.RemoveAll(staging); err != nil {
		return err
	}
	if err := r.metaStore.CopyTo(staging); err != nil {
		return err
	}
	if err := fileops.Rename(staging, r.home.BranchDir(fmt.Sprint(end))); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(string(r.home)); err != nil {
		return err
	}
	if err := recovery.NoteOrigins(r.db, r.machine); err != nil {
		return err
	}
	return r.db.NewHistory(end)
}

// skipTo finishes the new state, and leaves news for the user. Both take effect only once the snapshot is stored.
func (r *resumption) skipTo(next *meta.StateMachine, end uint64, news []*reason.Reason) error {
	lanes, err := r.prepareQueue(next)
	if err != nil {
		return err
	}
	if err := next.SkipTo(meta.Resumption{Voter: r.self, Index: end, Lanes: lanes, Now: time.Now()}); err != nil {
		return err
	}
	note, err := json.Marshal(News{Index: end, Alerts: news})
	if err != nil {
		return err
	}
	return r.db.SetNote(newsNote, note, true)
}

// prepareQueue returns meta.Resumption.Lanes, so that the whole queue is proposed again. History recognizes the saves
// that it has. Commands that name revisions are blanked, because those numbers may now mean something else.
func (r *resumption) prepareQueue(next *meta.StateMachine) (map[id.Folder]id.Sequence, error) {
	lanes, err := r.usedLanes(next)
	if err != nil {
		return nil, err
	}
	before := make(map[id.Folder]id.Sequence)
	b := r.db.NewBatch()
	for _, lane := range lanes {
		if before[lane], err = r.prepareLane(b, lane); err != nil {
			b.Discard()
			return nil, err
		}
	}
	return before, b.Commit(true)
}

// usedLanes returns all lanes in which the node may have proposed. The cluster's is the zero ID.
func (r *resumption) usedLanes(next *meta.StateMachine) ([]id.Folder, error) {
	lanes, err := editedFolders(r.db)
	if err != nil {
		return nil, err
	}
	v := next.View()
	defer v.Close()
	folders, err := v.Folders()
	for _, f := range folders {
		lanes = append(lanes, f.ID)
	}
	return append(lanes, id.Folder{}), err
}

// prepareLane is prepareQueue for one lane.
func (r *resumption) prepareLane(b *local.Batch, lane id.Folder) (before id.Sequence, err error) {
	if before, err = r.db.LastSequence(lane); err != nil {
		return 0, err
	}
	blank, err := command.Encode(command.CommitCmd{Folder: lane})
	if err != nil {
		return 0, err
	}
	err = r.db.Queue(lane, 1, func(it local.Item) error {
		before = min(before, it.Sequence-1)
		cmd, err := propose.Decode(it.Body)
		if err == nil && namesRevisions(cmd) {
			b.ReplaceQueued(local.Item{Lane: lane, Sequence: it.Sequence, Body: blank.Marshal()})
		}
		return err
	})
	return before, err
}

func namesRevisions(cmd command.Command) bool {
	switch c := cmd.(type) {
	case command.CommitCmd:
		return c.Undoes != 0
	case command.ShareCmd:
		return c.Revision != 0
	case command.RollbackCmd, command.ResolveCmd, command.TagCmd, command.PruneCmd, command.PurgeCmd, command.KeeperCmd:
		return true
	}
	return false
}

// describe returns the alerts for having given way to a witness.
func (r *resumption) describe(witness string, absorbed meta.Absorbed) []*reason.Reason {
	news := []*reason.Reason{reason.WentBackInTime(witness, time.Now())}
	if len(absorbed.LeftOut) > 0 {
		news = append(news, reason.SavesLeftOut(absorbed.LeftOut))
	}
	if len(absorbed.Dropped) > 0 {
		news = append(news, reason.AccessNotKept(absorbed.Dropped))
	}
	return append(news, describeNarrowing(absorbed.Narrowed, r.folderNames)...)
}

// newsNote is the key of the News in the local store.
const newsNote = "resumed"

// News is what an only voter has to tell its user after it has replaced its history.
type News struct {
	// Index is that of the snapshot with the new history. The news is true only once the node has applied it.
	Index  uint64           `json:"index"`
	Alerts []*reason.Reason `json:"alerts"`
}

// LoadNews returns the news that Tell has not passed on yet, which may be the zero value.
func LoadNews(db *local.DB) (news News, err error) {
	_, err = db.ReadNote(newsNote, &news)
	return news, err
}

// Tell passes the alerts to raise if the new history is in place, and deletes the news. Raft must be open.
func (news News) Tell(db *local.DB, machine *meta.StateMachine, raise func(...*reason.Reason)) error {
	if news.Index == 0 {
		return nil
	}
	if machine.AppliedIndex() >= news.Index {
		raise(news.Alerts...)
	}
	return db.SetNote(newsNote, nil, true)
}
