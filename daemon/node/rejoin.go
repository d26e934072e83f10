package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// What a mending keeps in the home while it is under way, and after it.
const (
	nextName    = "identity.next" // the key that a re-join is for, and why.txt
	aloneName   = "recovering"    // there while the node is made the only member
	asideName   = "branch-"       // what the node held of the cluster before it re-joined, and for which key
	whyName     = "why.txt"
	rejoinedKey = "rejoined" // a note in the local store: see rejoined
	foldersKey  = "folders"  // another: see lackedFolder
)

func (h home) next() string { return h.path(nextName) }

// unfinished returns what a kill or a power cut has interrupted, nil if nothing.
func (h home) unfinished() *cannotGoOn {
	if _, err := os.Lstat(filepath.Join(h.next(), transport.KeyFile)); err == nil {
		why, _ := atomicfile.ReadSmall(filepath.Join(h.next(), whyName)) // for people: without it the re-join is done all the same
		return &cannotGoOn{remedy: rejoin, why: cmp.Or(strings.TrimSpace(string(why)), "a re-join that was cut short")}
	}
	if why, err := atomicfile.ReadSmall(h.path(aloneName)); err == nil {
		return &cannotGoOn{remedy: alone, why: cmp.Or(strings.TrimSpace(string(why)), "`lockstep recover`")}
	}
	return nil
}

// beginAlone and endAlone enclose what makes the node the only member.
func (h home) beginAlone(why string) error {
	return atomicfile.Write(h.path(aloneName), []byte(why+"\n"), 0o600)
}
func (h home) endAlone() error { return atomicfile.Remove(h.path(aloneName)) }

// dropNext gives a re-join up that is under way.
func (h home) dropNext() error {
	if err := os.RemoveAll(h.next()); err != nil {
		return fmt.Errorf("give the new key up: %w", err)
	}
	return atomicfile.SyncDir(string(h))
}

// nextIdentity is the key that the node re-joins with: drawn once, and kept until that is
// done, for the cluster may have admitted it already.
func (h home) nextIdentity(why string) (*transport.Identity, error) {
	ident, err := transport.LoadIdentity(h.next())
	if !errors.Is(err, fs.ErrNotExist) {
		return ident, err
	}
	if ident, err = transport.NewIdentity(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(h.next(), 0o700); err != nil {
		return nil, fmt.Errorf("make room for a new key: %w", err)
	}
	if err := atomicfile.Write(filepath.Join(h.next(), whyName), []byte(why+"\n"), 0o600); err != nil {
		return nil, err
	}
	if err := transport.SaveIdentity(h.next(), ident); err != nil {
		return nil, err
	}
	return ident, atomicfile.SyncDir(string(h))
}

// rejoined is what status says after a re-join, for a day.
type rejoined struct {
	At    time.Time `json:"at"`
	Why   string    `json:"why"`
	Alone bool      `json:"alone,omitempty"` // it went on as the only member instead
}

// keepRejoined keeps what status is to say.
func keepRejoined(l *local.DB, r rejoined) error {
	note, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return l.SetNote(rejoinedKey, note, true)
}

const rejoinedTime = 24 * time.Hour

// retryRejoin is how long a node waits after nobody could admit it.
const retryRejoin = time.Second

// rejoin takes the node's membership up under a new key. The old one signs for it, and one
// entry of the log removes the old member and admits the new one, as a learner first. The
// metadata and raft's state are set aside and come anew from the cluster; the user's files,
// the folders, the chunks, and the changes that are not sent yet stay. It returns when that
// is done, or ctx ends; whatever cuts it short, it goes on at the next start.
func (m *mending) rejoin(ctx context.Context, c *cannotGoOn) error {
	others := m.list()
	if len(others) == 0 {
		return m.alone(c) // nobody else has anything of this cluster
	}
	next, err := m.home.nextIdentity(c.why)
	if err != nil {
		return err
	}
	m.tell(c.why, "it goes on as a new member; its files and unsent changes stay")
	for {
		r, err := m.ask(ctx, next, others)
		if err == nil {
			return m.adopt(r, c.why)
		}
		m.log.Debug("re-join", "error", err)
		switch {
		case errors.Is(err, join.ErrRemoved):
			m.tell(c.why, "nor can it re-join, for "+notMemberNow)
		default:
			m.tell(c.why, "it goes on as a new member as soon as "+m.whom()+" can admit it; its files and unsent changes stay")
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(retryRejoin):
		}
	}
}

const notMemberNow = "it was removed from the cluster; " + staysHere

// ask has the member admit the new key that is furthest: where the old one had the only
// vote, that one goes on with the cluster.
func (m *mending) ask(ctx context.Context, next *transport.Identity, others []join.Member) (r join.Response, err error) {
	old, err := transport.LoadIdentity(m.home.identity())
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
	l, err := local.Open(m.home.local(), local.Options{Log: m.log, Fatal: m.stop})
	if isDamage(err) {
		return &damage{partLocal, err}
	}
	if err != nil {
		return err
	}
	members, err := json.Marshal(kept{Index: r.Index, Nodes: r.Nodes})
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
		err = keepRejoined(l, rejoined{At: time.Now(), Why: why})
	}
	if note, merr := json.Marshal(m.names()); err == nil && merr == nil && len(m.folders) > 0 {
		err = l.SetNote(foldersKey, note, true)
	}
	if err := errors.Join(err, l.Close()); err != nil {
		return err
	}
	cfg, err := m.home.load()
	if err != nil {
		return err
	}
	cfg.Name, cfg.Members, cfg.First = r.Name, r.Nodes, false
	if err := m.home.save(cfg); err != nil {
		return err
	}
	next, err := transport.LoadIdentity(m.home.next())
	if err != nil {
		return err
	}
	if err := m.home.leaveBranch(next.ID()); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(m.home.next(), transport.KeyFile), filepath.Join(m.home.identity(), transport.KeyFile)); err != nil {
		return fmt.Errorf("take the new key: %w", err)
	}
	if err := atomicfile.SyncDir(m.home.identity()); err != nil {
		return err
	}
	m.log.Info("the node goes on as a new member", "name", r.Name, "reason", why)
	return m.home.dropNext()
}

// leaveBranch moves away what the node held of the cluster. Where that is done already, for
// this is a repetition, only an empty state is there.
func (h home) leaveBranch(next id.Node) error {
	aside := h.path(asideName + next.Short())
	var err error
	if _, serr := os.Lstat(aside); serr == nil {
		err = os.RemoveAll(h.meta())
	} else {
		err = os.Rename(h.meta(), aside)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("set the old metadata aside: %w", err)
	}
	if err := os.RemoveAll(h.raft()); err != nil {
		return fmt.Errorf("remove the old raft state: %w", err)
	}
	return atomicfile.SyncDir(string(h))
}

// newMending looks at what a home holds. Where its stores cannot be read it does with less.
func newMending(h home, o RunOptions, c *cannotGoOn) (*mending, error) {
	cfg, err := h.load()
	if err != nil {
		return nil, err
	}
	ident, err := transport.LoadIdentity(h.identity())
	if err != nil {
		return nil, err
	}
	m := &mending{remedy: c.remedy, home: h, cfg: cfg, self: ident.ID(), log: o.Log, stop: o.stop, started: time.Now(), asked: make(chan *cannotGoOn, 1), nodes: cfg.Members}
	m.why, m.doing = c.why, "it looks for what can be done"
	if err := m.look(); err != nil {
		o.Log.Warn("look at the stores", "error", err)
	}
	return m, nil
}

// look reads the members and the folders. What one store cannot tell the other may.
func (m *mending) look() (err error) {
	l, err := local.Open(m.home.local(), local.Options{Log: m.log, Fatal: m.stop})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	data, err := l.Members()
	if err != nil {
		return err
	}
	if len(data) > 0 {
		var k kept
		if err := decodeNote(data, &k); err != nil {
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
	st, err := store.Open(m.home.meta(), store.Options{Log: m.log, Fatal: m.stop})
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
