package rejoin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/store"
)

const (
	// minFetchRetry and maxFetchRetry bound the pause after a witness's history could not be fetched.
	minFetchRetry = time.Second
	maxFetchRetry = time.Minute
	// failedNote holds the time at which giving way last failed after the node had stopped for it.
	failedNote = "giving way failed"
	// failurePause is how long the node keeps running after that, so that it does not spend its time restarting.
	failurePause = 10 * time.Minute
)

// witnessDir holds the metadata store that the only voter is about to continue with.
func witnessDir(h home.Dir) string { return filepath.Join(h.ScratchDir(), "witness") }

// WitnessesOptions holds the dependencies of Witnesses.
type WitnessesOptions struct {
	Home      home.Dir
	Detector  *Detector
	Members   *cluster.Members
	Addresses *addrbook.Book
	Machine   *meta.StateMachine
	Local     *local.DB
	Peers     *peers.Presence
	Requests  *peers.Requests
	Log       *slog.Logger
	// Fail stops the node with an error, and Fatal is as in Options.
	Fail, Fatal func(error)
}

// Witnesses makes an only voter that went back in time give way. A witness is a member or a backup that has history
// which the voter has forgotten. The voter fetches that while it still runs, so it does not matter who can dial whom,
// and then stops with cluster.GiveWay. Witnesses is safe for concurrent use.
type Witnesses struct {
	opts WitnessesOptions

	mu sync.Mutex // held while witnessDir is filled, and guards givingWay
	// givingWay is true once witnessDir is complete, and the node is stopping.
	givingWay bool
}

// NewWitnesses returns a Witnesses.
func NewWitnesses(opts WitnessesOptions) *Witnesses { return &Witnesses{opts: opts} }

// Consult gives way if an online member is a witness, and reports whether the node is stopping for that.
// It logs a failure.
func (w *Witnesses) Consult(ctx context.Context) (stopping bool) {
	witnesses := w.opts.Detector.online(func(r relation) bool { return r == forgotten })
	if len(witnesses) == 0 {
		return false
	}
	err := w.giveWayTo(ctx, witnesses)
	if err != nil && ctx.Err() == nil {
		w.opts.Log.Warn("cannot take back the history that this machine has forgotten", "error", err)
	}
	return err == nil
}

// Run calls Consult whenever there may be a witness, until ctx is done.
func (w *Witnesses) Run(ctx context.Context) error {
	pauses := retry.Doubling(minFetchRetry, maxFetchRetry)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.opts.Detector.witnessed:
		}
		if w.Consult(ctx) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pauses.NextBackOff()):
		}
		if len(w.opts.Detector.Diverged()) > 0 { // An idle witness sends no further heartbeat.
			signal(w.opts.Detector.witnessed)
		}
	}
}

// giveWayTo takes the history of the member that is furthest ahead, or of the next if that fails.
func (w *Witnesses) giveWayTo(ctx context.Context, witnesses []id.Node) error {
	beats := make(map[id.Node]peers.Heartbeat)
	for _, node := range witnesses {
		beats[node], _ = w.opts.Peers.Last(node)
	}
	slices.SortFunc(witnesses, func(a, b id.Node) int { return cmp.Compare(beats[b].AppliedIndex, beats[a].AppliedIndex) })
	furthest := beats[witnesses[0]].Lineage
	staysVoter := furthest != nil && furthest.OnlyVoter == w.opts.Members.Self()
	if !staysVoter {
		return w.rejoinThrough(witnesses)
	}
	var failures []error
	for _, node := range witnesses {
		err := w.giveWay(w.opts.Members.Name(node), func(db *kv.DB) error { return w.fetch(ctx, node, db) }, nil)
		if err == nil {
			return nil
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// rejoinThrough gives way like any other stale member, under a new key. Other members may have followed this node
// since it went back, so it asks only the witnesses.
func (w *Witnesses) rejoinThrough(witnesses []id.Node) error {
	var contacts []join.Member
	for _, node := range witnesses {
		contacts = append(contacts, join.Member{ID: node, Addresses: w.opts.Addresses.Lookup(node)})
	}
	if _, err := beginThrough(w.opts.Home, contacts, reasonOldCopy); err != nil {
		return err
	}
	w.opts.Fail(&cluster.FatalError{Remedy: cluster.Rejoin, Reason: reasonOldCopy})
	return nil
}

func (w *Witnesses) fetch(ctx context.Context, node id.Node, db *kv.DB) error {
	body, err := w.opts.Requests.FetchState(ctx, node)
	if err != nil {
		return err
	}
	defer body.Close() // It is only read.
	return store.ReadRows(body, db)
}

// GiveWayToBackup stops the node so that it continues the history of the backup called name. load must write that
// history's rows to an empty database, and must fail unless this node is proven to have written them. check must
// fail unless they have something that this node lacks. The error says why the node keeps running.
func (w *Witnesses) GiveWayToBackup(name string, load func(*kv.DB) error, check func(*meta.View) error) error {
	if !w.opts.Detector.onlyVoter() {
		return errors.New("only the only voter can take its history from a backup")
	}
	return w.giveWay(name, load, func(v *meta.View) error {
		return errors.Join(check(v), w.checkStillOnlyVoter(v))
	})
}

// checkStillOnlyVoter fails if other members may vote according to a state. A backup has no Raft configuration.
func (w *Witnesses) checkStillOnlyVoter(v *meta.View) error {
	members, err := v.Members().All()
	if err != nil {
		return err
	}
	servers, err := serversOf(v)
	if err != nil {
		return err
	}
	if len(members) > 1 && !slices.Equal(servers, []id.Node{w.opts.Members.Self()}) {
		return errors.New("this machine is not the only server in that history")
	}
	return nil
}

// serversOf returns the servers that may vote. If there is one, it is the only voter.
func serversOf(v *meta.View) (servers []id.Node, _ error) {
	members, err := v.Members().All()
	for _, m := range members {
		if m.Server && m.Role != command.RoleLearner {
			servers = append(servers, m.ID)
		}
	}
	return servers, err
}

// giveWay fills witnessDir through load, and stops the node. check may be nil.
func (w *Witnesses) giveWay(name string, load func(*kv.DB) error, check func(*meta.View) error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.givingWay {
		return nil
	}
	var failed time.Time
	_, _ = w.opts.Local.ReadNote(failedNote, &failed) // Without it, the next attempt only comes sooner.
	if time.Since(failed).Abs() < failurePause {
		return errors.New("the last attempt has failed, and the next is not due yet")
	}
	if err := w.download(load, check); err != nil {
		_ = fileops.RemoveAll(witnessDir(w.opts.Home)) // The next attempt and the next start remove it too.
		return fmt.Errorf("fetch the history of %s: %w", name, err)
	}
	w.givingWay = true
	w.opts.Fail(&cluster.FatalError{Remedy: cluster.GiveWay, Reason: reasonOldCopy, Witness: name})
	return nil
}

func (w *Witnesses) download(load func(*kv.DB) error, check func(*meta.View) error) (err error) {
	dir := witnessDir(w.opts.Home)
	if err := fileops.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	st, err := store.Open(dir, store.Options{Log: w.opts.Log, Fatal: w.opts.Fatal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	db, release := st.Acquire()
	err = load(db)
	release()
	if err != nil {
		return err
	}
	machine, err := meta.NewStateMachine(st, w.opts.Log)
	if err != nil {
		return err
	}
	theirs := machine.View()
	defer theirs.Close()
	if err := w.checkSameCluster(theirs); err != nil || check == nil {
		return err
	}
	return check(theirs)
}

// checkSameCluster fails unless a state is one that this node can have committed, and can continue.
func (w *Witnesses) checkSameCluster(theirs *meta.View) error {
	ours := w.opts.Machine.View()
	defer ours.Close()
	own, err := ours.Cluster()
	if err != nil {
		return err
	}
	other, err := theirs.Cluster()
	if err != nil {
		return err
	}
	_, isMember, err := theirs.Members().Get(w.opts.Members.Self())
	switch {
	case err != nil:
		return err
	case other.ID != own.ID || !isMember:
		return errors.New("this machine is not a member in that history")
	case other.Recoveries < own.Recoveries: // The user has chosen to leave that history behind.
		return errors.New("that history is from before the last recovery")
	}
	return nil
}
