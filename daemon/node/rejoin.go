package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folders"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// retryRejoin is how long a node waits after nobody could admit it.
const retryRejoin = time.Second

// rejoin takes the node's membership up under a new key. The old one signs for it, and one
// entry of the log removes the old member and admits the new one, as a learner first. The
// metadata and raft's state are set aside and come anew from the cluster; the user's files,
// the folders, the chunks, and the changes that are not sent yet stay. It returns when that
// is done, or ctx ends; whatever cuts it short, it goes on at the next start.
func (m *mending) rejoin(ctx context.Context, c *cluster.FatalError) error {
	others := m.list()
	if len(others) == 0 {
		return m.alone(c) // nobody else has anything of this cluster
	}
	next, err := m.home.BeginRejoin(c.Reason)
	if err != nil {
		return err
	}
	m.tell(c.Reason, "it goes on as a new member; its files and unsent changes stay")
	for {
		r, err := m.ask(ctx, next, others)
		if err == nil {
			return m.adopt(r, c.Reason)
		}
		m.log.Debug("re-join", "error", err)
		switch {
		case errors.Is(err, join.ErrRemoved):
			m.tell(c.Reason, "nor can it re-join, for "+notMemberNow)
		default:
			m.tell(c.Reason, "it goes on as a new member as soon as "+m.whom()+" can admit it; its files and unsent changes stay")
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(retryRejoin):
		}
	}
}

const notMemberNow = "it was removed from the cluster; " + cluster.HintFilesUntouched

// ask has the member admit the new key that is furthest: where the old one had the only
// vote, that one goes on with the cluster.
func (m *mending) ask(ctx context.Context, next *transport.Identity, others []join.Member) (r join.Response, err error) {
	old, err := transport.LoadIdentity(m.home.IdentityDir())
	if err != nil {
		return r, err
	}
	type answer struct {
		join.Member
		join.Standing
	}
	var mu sync.Mutex // guards answers and failed
	var answers []answer
	var failed []error
	var wg sync.WaitGroup
	look, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for _, o := range others {
		wg.Go(func() {
			st, err := join.Ask(look, old, m.cfg.Cluster, o)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed = append(failed, err)
				return
			}
			answers = append(answers, answer{o, st})
		})
	}
	wg.Wait()
	if len(answers) == 0 {
		return r, errors.Join(failed...)
	}
	slices.SortFunc(answers, func(a, b answer) int {
		return cmp.Or(cmp.Compare(b.Recoveries, a.Recoveries), cmp.Compare(b.Applied, a.Applied))
	})
	for _, a := range answers {
		if r, err = join.Replace(ctx, old, next, m.cfg.Cluster, a.Member, m.cfg.Advertise); err == nil {
			return r, nil
		}
		failed = append(failed, err)
	}
	return r, errors.Join(failed...)
}

// adopt makes the home that of the new member. Each step may be repeated; the last one
// puts the new key in the old one's place.
func (m *mending) adopt(r join.Response, why string) error {
	l, err := local.Open(m.home.LocalDir(), local.Options{Log: m.log, Fatal: m.stop})
	if home.IsCorrupt(err) {
		return &home.CorruptError{Part: home.PartLocal, Err: err}
	}
	if err != nil {
		return err
	}
	members, err := json.Marshal(cluster.SavedMembers{Index: r.Index, Nodes: r.Nodes})
	if err == nil {
		err = l.SetMembers(members)
	}
	if err == nil {
		err = l.NewHistory(r.Index)
	}
	if err == nil { // of a history in which the terms may have been others
		err = l.SetNote(pastKey, nil, false)
	}
	if err == nil {
		err = cluster.SaveRejoinRecord(l, cluster.RejoinRecord{At: time.Now(), Why: why})
	}
	if note, merr := json.Marshal(m.names()); err == nil && merr == nil && len(m.folders) > 0 {
		err = l.SetNote(folders.NamesNote, note, true)
	}
	if err := errors.Join(err, l.Close()); err != nil {
		return err
	}
	cfg, err := m.home.LoadConfig()
	if err != nil {
		return err
	}
	cfg.Name, cfg.Members, cfg.First = r.Name, r.Nodes, false
	if err := m.home.SaveConfig(cfg); err != nil {
		return err
	}
	next, err := transport.LoadIdentity(m.home.NextIdentityDir())
	if err != nil {
		return err
	}
	if err := m.home.ArchiveMeta(next.ID()); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(m.home.NextIdentityDir(), transport.KeyFile), filepath.Join(m.home.IdentityDir(), transport.KeyFile)); err != nil {
		return fmt.Errorf("take the new key: %w", err)
	}
	if err := atomicfile.SyncDir(m.home.IdentityDir()); err != nil {
		return err
	}
	m.log.Info("the node goes on as a new member", "name", r.Name, "reason", why)
	return m.home.EndRejoin()
}

// newMending looks at what a home holds. Where its stores cannot be read it does with less.
func newMending(h home.Dir, o RunOptions, c *cluster.FatalError) (*mending, error) {
	cfg, err := h.LoadConfig()
	if err != nil {
		return nil, err
	}
	ident, err := transport.LoadIdentity(h.IdentityDir())
	if err != nil {
		return nil, err
	}
	m := &mending{remedy: c.Remedy, home: h, cfg: cfg, self: ident.ID(), log: o.Log, stop: o.stop, started: time.Now(), asked: make(chan *cluster.FatalError, 1), nodes: cfg.Members}
	m.why, m.doing = c.Reason, "it looks for what can be done"
	if err := m.look(); err != nil {
		o.Log.Warn("look at the stores", "error", err)
	}
	return m, nil
}

// look reads the members and the folders. What one store cannot tell the other may.
func (m *mending) look() (err error) {
	l, err := local.Open(m.home.LocalDir(), local.Options{Log: m.log, Fatal: m.stop})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	data, err := l.Members()
	if err != nil {
		return err
	}
	if len(data) > 0 {
		var k cluster.SavedMembers
		if err := home.DecodeNote(data, &k); err != nil {
			return err
		}
		m.nodes = k.Nodes
	}
	maps, err := l.Folders()
	if err != nil {
		return err
	}
	names, err := m.folderNames()
	for _, f := range maps {
		st := control.FolderStatus{Name: names[f.ID], ID: f.ID.String(), Path: f.Root, State: control.StateHalted}
		if st.Name == "" {
			st.Name = st.ID
		}
		m.folders = append(m.folders, st)
	}
	slices.SortFunc(m.folders, func(a, b control.FolderStatus) int { return strings.Compare(a.Name, b.Name) })
	return err
}

// folderNames are those of the folders that the metadata knows.
func (m *mending) folderNames() (names map[id.Folder]string, err error) {
	st, err := store.Open(m.home.MetaDir(), store.Options{Log: m.log, Fatal: m.stop})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	machine, err := meta.NewMachine(st, m.log)
	if err != nil {
		return nil, err
	}
	v := machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	names = make(map[id.Folder]string)
	for _, f := range all {
		names[f.ID] = f.Name
	}
	return names, err
}

// list is whom the node can ask.
func (m *mending) list() (out []join.Member) {
	for _, r := range m.nodes {
		if r.ID != m.self && r.Address != "" {
			out = append(out, join.Member{ID: r.ID, Address: r.Address})
		}
	}
	return out
}

// others names the other members.
func (m *mending) others() (out []string) {
	for _, r := range m.nodes {
		if r.ID != m.self {
			out = append(out, r.Name)
		}
	}
	slices.Sort(out)
	return out
}

func (m *mending) whom() string { return strings.Join(m.others(), " or ") }

// names are those of the folders that the node keeps, by their IDs.
func (m *mending) names() map[string]string {
	out := make(map[string]string)
	for _, f := range m.folders {
		if f.Name != f.ID {
			out[f.ID] = f.Name
		}
	}
	return out
}

// Pending returns the rejoin or recovery that a crash interrupted, or nil.
func Pending(h home.Dir) *cluster.FatalError {
	if reason, ok := h.PendingRejoin(); ok {
		return &cluster.FatalError{Remedy: cluster.Rejoin, Reason: cmp.Or(reason, "an earlier rejoin was interrupted")}
	}
	if reason, ok := h.PendingRecover(); ok {
		return &cluster.FatalError{Remedy: cluster.Recover, Reason: cmp.Or(reason, "`lockstep recover`")}
	}
	return nil
}
