package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/backup"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/meta"
)

// wayIn is how a restored node goes on with its cluster.
type wayIn struct {
	// remedy is what its first start does: rejoin, alone, or nothing where it has joined
	// with a token.
	remedy cluster.Remedy
	// reached: one of the others has answered.
	reached bool
	// joined is what the cluster answered to the token.
	joined join.Response
	// nodes are the members: as the backup's metadata knows them, if that is whole.
	nodes []meta.NodeRecord
}

// members takes the members from the metadata: who has admitted whom is only there.
func (w *wayIn) members(v *meta.View) (err error) {
	w.nodes, err = v.Nodes()
	return err
}

const joinedName = "joined" // in restoring: the key with which it joined by a token

// beginRestore locks an empty home, and marks it as one that is being restored.
func beginRestore(h home.Dir) (release func(), err error) {
	if _, err := os.Lstat(h.RestoreDir()); err != nil {
		if err := h.Create(); err != nil {
			return nil, err
		}
	}
	if release, err = h.Lock(); err != nil {
		return nil, err
	}
	if err := markRestore(h); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// markRestore begins in a home that is locked. What an attempt has left that was cut short goes,
// but for the key with which it has joined: a token admits one.
func markRestore(h home.Dir) error {
	joined, jerr := transport.LoadIdentity(filepath.Join(h.RestoreDir(), joinedName))
	if err := h.ClearRestore(); err != nil {
		return err
	}
	if err := h.Create(); err != nil { // now that nobody else is at it
		return err
	}
	if err := os.MkdirAll(h.RestoreDir(), 0o700); err != nil {
		return err
	}
	if jerr == nil {
		if err := transport.SaveIdentity(filepath.Join(h.RestoreDir(), joinedName), joined); err != nil {
			return err
		}
	}
	return atomicfile.SyncDir(string(h))
}

// findWay decides how the node goes on, and refuses what would do harm: to take the place of
// a machine that runs, or to leave others out that are there.
func (r *restoring) findWay(ctx context.Context) error {
	if r.info.Made.IsZero() {
		return nil // it is in the file once more
	}
	if r.o.Token != "" {
		return r.join(ctx)
	}
	old, err := transport.LoadIdentity(filepath.Join(r.home.RestoreDir(), "identity"))
	if err != nil {
		return err
	}
	a := r.askAll(ctx, old)
	another := "to have this one beside it, make a token there with `lockstep invite` and give it with --join"
	switch {
	case a.runs:
		return control.Errorf(control.CodeFailed, "restore the backup: %s, the machine that it was made on, is running, and this one would take its place", r.info.Node.Name).
			WithHint("stop it first; %s", another)
	case r.o.Alone && len(a.answered) > 0:
		return control.Errorf(control.CodeFailed, "restore the backup: %s can be reached, so the cluster is not gone", strings.Join(a.answered, ", ")).
			WithHint("leave --i-know-the-others-are-gone out: this machine joins them, and gets what is newer")
	case len(a.answered) > 0 && !a.member:
		return control.Errorf(control.CodeFailed, "restore the backup: %s is not a member of the cluster any more", r.info.Node.Name).
			WithHint("make a token with `lockstep invite` on %s, and give it with --join", a.answered[0])
	}
	r.way = &wayIn{remedy: cluster.Rejoin, reached: len(a.answered) > 0}
	if r.o.Alone || len(r.info.Members) == 0 {
		r.way.remedy, r.out.Alone = cluster.Recover, true
		return nil
	}
	for _, m := range r.info.Members {
		r.out.Members = append(r.out.Members, m.Name)
		r.way.nodes = append(r.way.nodes, meta.NodeRecord{ID: m.ID, Name: m.Name, Address: m.Address})
	}
	return nil
}

// join has the cluster admit a new node. The token is good for a short time, so that comes
// before the objects are read.
func (r *restoring) join(ctx context.Context) error {
	dir := filepath.Join(r.home.RestoreDir(), joinedName)
	token, err := join.ParseToken(strings.TrimSpace(r.o.Token))
	if err != nil {
		return fmt.Errorf("join: %w; copy the whole token that `lockstep invite` printed", err)
	}
	ident, err := transport.LoadIdentity(dir)
	if errors.Is(err, fs.ErrNotExist) {
		if ident, err = transport.NewIdentity(); err == nil {
			err = transport.SaveIdentity(dir, ident)
		}
	}
	if err != nil {
		return err
	}
	c, err := r.config()
	if err != nil {
		return err
	}
	res, err := join.Request(ctx, ident, token, c.Name, c.Advertise)
	if err != nil {
		return cluster.JoinError(r.o.Home, err)
	}
	if res.Cluster != r.info.Cluster {
		return errors.New("the token is of another cluster than the backup")
	}
	r.way = &wayIn{joined: res}
	for _, m := range res.Nodes {
		if m.ID != ident.ID() {
			r.out.Members = append(r.out.Members, m.Name)
		}
	}
	return nil
}

// answers is what members say of the node that the backup was made on.
type answers struct {
	runs     bool     // with its key a daemon runs
	member   bool     // it is one, or may come back
	answered []string // the others that did
}

// stillTime is how long others may take a node for online that was just killed.
const stillTime = 10 * time.Second

// askAll asks everybody that the backup knows, the node itself first of all.
func (r *restoring) askAll(ctx context.Context, old *transport.Identity) answers {
	for began := time.Now(); ; {
		a, itself := r.askOnce(ctx, old)
		if !a.runs || itself || time.Since(began) > stillTime {
			return a
		}
		select {
		case <-ctx.Done():
			return a
		case <-time.After(retryRejoin):
		}
	}
}

func (r *restoring) askOnce(ctx context.Context, old *transport.Identity) (a answers, itself bool) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var mu sync.Mutex // guards a and itself
	var wg sync.WaitGroup
	for _, m := range append([]backup.Member{r.info.Node}, r.info.Members...) {
		wg.Go(func() {
			st, err := join.Ask(ctx, old, r.info.Cluster, join.Member{ID: m.ID, Address: m.Address})
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if m.ID == r.info.Node.ID {
				a.runs, itself = true, true
				return
			}
			a.answered = append(a.answered, m.Name)
			a.runs = a.runs || st.Online
			a.member = a.member || st.Member || st.Lost
		})
	}
	wg.Wait()
	slices.Sort(a.answered)
	return a, itself
}

// config has the addresses that the node had, where nothing else is said and they are free.
func (r *restoring) config() (home.Config, error) {
	s, err := LoadSettings(string(r.home))
	if err != nil {
		return home.Config{}, err
	}
	name := r.o.Name
	if s.Name == "" {
		name = cmp.Or(name, r.info.Node.Name)
	}
	if r.o.Listen == "" && s.Listen == "" && r.info.Listen != "" {
		if c, err := r.home.NewConfig(name, r.info.Listen, r.o.Advertise); err == nil {
			return c, nil
		}
	}
	return r.home.NewConfig(name, r.o.Listen, r.o.Advertise)
}

// settle moves what was made to its place, and makes the home a node's.
func (r *restoring) settle() error {
	h := r.home
	c, err := r.config()
	if err != nil {
		return err
	}
	c.Cluster, c.Members = r.info.Cluster, r.way.nodes
	identity, metadata := "identity", h.MetaDir()
	if r.way.remedy == 0 {
		c.Name, c.Members = r.way.joined.Name, r.way.joined.Nodes
		identity = joinedName
		metadata = h.Path(home.BranchPrefix + "backup") // it comes anew from the cluster; what that lacks stays known
	}
	if err := copyIdentity(h, filepath.Join(h.RestoreDir(), identity)); err != nil {
		return err
	}
	for from, to := range map[string]string{"meta": metadata, "local": h.LocalDir(), "packs": h.PacksDir()} {
		err := os.Rename(filepath.Join(h.RestoreDir(), from), to)
		if err != nil && !(from == "meta" && errors.Is(err, fs.ErrNotExist)) { // a part of a damaged backup
			return err
		}
		if err := failpoint.Hit("restore/moved"); err != nil {
			return err
		}
	}
	why := "it was restored from the backup of " + r.info.Made.Local().Format("2 January 2006 15:04")
	switch r.way.remedy {
	case cluster.Rejoin:
		_, err = h.BeginRejoin(why)
	case cluster.Recover:
		err = h.BeginRecover(why)
	}
	if err == nil {
		err = atomicfile.SyncDir(string(h))
	}
	if err == nil {
		err = h.Finalize(c)
	}
	if err == nil {
		err = failpoint.Hit("restore/made")
	}
	if err != nil {
		return err
	}
	return h.ClearRestore()
}

// copyIdentity takes a key for the node's. It stays where it was, too, until all is done: the next
// attempt needs the one that has joined.
func copyIdentity(h home.Dir, from string) error {
	ident, err := transport.LoadIdentity(from)
	if err == nil {
		err = transport.SaveIdentity(h.IdentityDir(), ident)
	}
	if err != nil {
		return err
	}
	return failpoint.Hit("restore/moved")
}

// mendTime bounds how long a restore tries to take up the membership.
const mendTime = 20 * time.Second

// mendRestored does now what the first start would do, so that the node then just runs. What
// is not done in time, for nobody can be reached, that start does.
func mendRestored(h home.Dir, ctx context.Context) error {
	c := Pending(h)
	if c == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, mendTime)
	defer cancel()
	err := h.Guard(func(stop func(error)) error {
		m, err := newMending(h, RunOptions{Log: slog.New(slog.DiscardHandler), stop: stop}, c)
		if err != nil {
			return err
		}
		return m.apply(ctx, c)
	})
	if err != nil {
		return fmt.Errorf("all is there, and the daemon will do at its start what failed now: %w", err)
	}
	return nil
}
