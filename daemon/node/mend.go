package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// mend does what c says, telling on the control socket what it does, until that is done
// or ctx ends. What a person then asks for takes its place.
func mend(ctx context.Context, h home.Dir, o RunOptions, c *cluster.FatalError) error {
	m, err := newMending(h, o, c)
	if err != nil {
		return errors.Join(c, err)
	}
	ctl, err := o.ctl()
	if err != nil {
		return errors.Join(c, err)
	}
	serving, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- control.NewHalted(m, o.Log).Run(serving, ctl) }()
	o.Ready(m.cfg.Listen)
	err = m.run(ctx, c)
	stop()
	return errors.Join(err, <-served)
}

// mending is a home whose node does not run: control.Halted.
type mending struct {
	home    home.Dir
	cfg     home.Config
	self    id.Node
	log     *slog.Logger
	stop    func(error)    // of the stores
	remedy  cluster.Remedy // that it began with
	started time.Time
	nodes   []meta.NodeRecord
	folders []control.FolderStatus
	asked   chan *cluster.FatalError // a person wants something else; capacity 1

	mu    sync.Mutex // guards the rest
	why   string
	doing string
}

// run carries remedies out until one has worked.
func (m *mending) run(ctx context.Context, c *cluster.FatalError) error {
	for {
		now, cancel := context.WithCancel(ctx)
		done := make(chan error, 1)
		go func() { done <- m.apply(now, c) }()
		select {
		case err := <-done:
			cancel()
			return err
		case next := <-m.asked:
			cancel()
			<-done
			c = next
		}
	}
}

func (m *mending) apply(ctx context.Context, c *cluster.FatalError) error {
	switch c.Remedy {
	case cluster.Rejoin:
		return m.rejoin(ctx, c)
	case cluster.Recover:
		return m.alone(c)
	}
	m.tell(c.Reason, "its files stay as they are, and changes made here stay here; to have both machines, move this home away and join with a new token")
	<-ctx.Done()
	return nil
}

// tell says what happened and what is being done.
func (m *mending) tell(why, doing string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.why != why || m.doing != doing {
		m.log.Info("the node does not run", "reason", why, "now", doing)
	}
	m.why, m.doing = why, doing
}

func (m *mending) said() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return "this node stopped, for " + m.why + "; " + m.doing
}

// Status implements control.Halted.
func (m *mending) Status() control.Status {
	said := m.said()
	st := control.Status{
		Node: control.NodeStatus{
			ID: m.self.String(), Name: m.cfg.Name, Version: Version, Address: m.cfg.Advertise, Listen: m.cfg.Listen,
			UptimeS: time.Since(m.started).Seconds(), PID: os.Getpid(),
		},
		Cluster:   control.ClusterStatus{ID: m.cfg.Cluster.String(), Halted: true, Notice: said},
		Freshness: control.Freshness{LeaderContactS: -1},
	}
	for _, f := range m.folders {
		f.Error = "the node does not run"
		st.Folders = append(st.Folders, f)
	}
	return st
}

// Why implements control.Halted. Where the node mends itself the class is that of what time mends.
func (m *mending) Why() error {
	code := control.CodeNoQuorum
	if m.remedy == cluster.Halt {
		code = control.CodeFailed
	}
	return control.Errorf(code, "%s", m.said()).WithHint("`lockstep status` says how it goes on")
}

// Recover implements control.Halted.
func (m *mending) Recover(_ context.Context, r control.RecoverRequest) (control.RecoverResult, error) {
	if m.remedy == cluster.Halt { // its key is in use
		return control.RecoverResult{}, m.Why()
	}
	res := control.RecoverResult{DryRun: r.DryRun, Others: m.others()}
	if r.DryRun {
		return res, nil
	}
	select {
	case m.asked <- &cluster.FatalError{Remedy: cluster.Recover, Reason: "`lockstep recover`"}:
	default:
	}
	return res, nil
}

// alone makes this node the cluster's only member.
func (m *mending) alone(c *cluster.FatalError) (err error) {
	m.tell(c.Reason, "it makes a cluster of its own data")
	if err := m.home.BeginRecover(c.Reason); err != nil {
		return err
	}
	if err := m.home.EndRejoin(); err != nil {
		return err
	}
	n := &Node{home: m.home, log: m.log, fatal: make(chan error, 1)}
	closeStores, err := n.openStores()
	if again, aerr := m.home.QuarantineIfCorrupt(err, m.log); again {
		return m.alone(c)
	} else if err != nil {
		return errors.Join(err, aerr)
	}
	defer func() {
		if err = errors.Join(err, closeStores()); err == nil {
			err = m.home.EndRecover()
		}
	}()
	o := raftnode.Options{
		Dir: m.home.RaftDir(), Self: m.self, Machine: n.machine, Store: n.metaStore,
		Online: func(id.Node) bool { return false }, Log: m.log,
	}
	err = raftnode.Recover(o)
	if errors.Is(err, raftnode.ErrLogDamaged) { // the store has what was applied
		if _, err = m.home.Quarantine("raft"); err == nil {
			err = raftnode.Recover(o)
		}
	}
	if err == nil {
		err = n.local.SetNote(pastKey, nil, false)
	}
	if err != nil {
		return err
	}
	if err := cluster.SaveRejoinRecord(n.local, cluster.RejoinRecord{At: time.Now(), Why: c.Reason, Alone: true}); err != nil {
		return err
	}
	// What was known to be committed may be of entries that only others have.
	return n.local.ShorterHistory(n.machine.AppliedIndex())
}
