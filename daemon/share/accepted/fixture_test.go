package accepted

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/share/guest"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// scripted is a node that records its calls, and misbehaves on request.
type scripted struct {
	hung  atomic.Bool
	runs  atomic.Int32
	crash chan error
	// overrides has handlers by *api.Operation.
	overrides sync.Map

	mu      sync.Mutex // guards the fields below
	status  api.Status
	changed chan struct{}
	calls   []*api.Operation
}

func newScripted(folder api.FolderStatus) *scripted {
	folder.State = api.StateIdle
	return &scripted{
		crash: make(chan error), changed: make(chan struct{}),
		status: api.Status{Cluster: api.ClusterStatus{HasQuorum: true}, Folders: []api.FolderStatus{folder}, Change: 1},
	}
}

func (n *scripted) change(edit func(*api.Status)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	edit(&n.status)
	n.status.Change++
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *scripted) read() (api.Status, chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	st := n.status
	st.Folders = append([]api.FolderStatus(nil), st.Folders...)
	st.Unsubscribed = append([]string(nil), st.Unsubscribed...)
	summary.CompleteStatus(&st, time.Now())
	return st, n.changed
}

// got reports whether op was called since the last time that got was.
func (n *scripted) got(op *api.Operation) (found bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, called := range n.calls {
		found = found || called == op
	}
	n.calls = nil
	return found
}

func (n *scripted) Do(ctx context.Context, c *api.Call) error {
	if n.hung.Load() || c.Op.Live {
		<-ctx.Done()
		return ctx.Err()
	}
	if handle, ok := n.overrides.Load(c.Op); ok {
		return handle.(func(context.Context, *api.Call) error)(ctx, c)
	}
	n.mu.Lock()
	n.calls = append(n.calls, c.Op)
	n.mu.Unlock()
	st, changed := n.read()
	f := st.Folders[0]
	switch req := c.Request.(type) {
	case *api.StatusRequest:
		if req.After == st.Change {
			select {
			case <-changed:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		*c.Result.(*api.Status), _ = n.read()
	case *api.ConflictsRequest:
		for _, name := range append(st.Unsubscribed, f.Name) {
			if err := c.Emit(&api.Conflict{ID: name + "#1", Folder: name}); err != nil {
				return err
			}
		}
	case *api.WaitRequest:
		*c.Result.(*api.WaitResult) = api.WaitResult{Folders: []api.WaitFolder{{Name: f.Name}}}
	case *api.FoldersRequest:
		if c.Op == api.OpFolders.Operation {
			*c.Result.(*[]api.Folder) = []api.Folder{{Name: f.Name, Subscribed: true}}
		}
	}
	return nil
}

// world is a machine with its own folder "docs". Every share that it accepts is served by guest.
type world struct {
	t          *testing.T
	dir        string
	home       home.Dir
	own, guest *scripted
	set        *Set
	service    api.Service
	// refusal is the owner's answer to invitations, and redeemed counts them.
	refusal  error
	redeemed int
}

func newWorld(t *testing.T) *world {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	w := &world{
		t: t, dir: dir, home: home.Dir(filepath.Join(dir, "home")),
		own:   newScripted(api.FolderStatus{Name: "docs"}),
		guest: newScripted(api.FolderStatus{Name: "trip", Share: &api.AcceptedShare{Owner: "alice", State: api.LinkConnected}}),
	}
	must(t, os.Mkdir(string(w.home), 0o700))
	w.start()
	t.Cleanup(func() { w.set.Close() })
	return w
}

func (w *world) start() {
	w.set = Start(Options{
		PauseChanged: func() <-chan struct{} { return nil },
		Home:         w.home, Accept: w.redeem, Event: func(api.Event) {}, Log: slog.New(slog.DiscardHandler),
		Connect: func(string) api.Service { return w.guest },
		Run: func(ctx context.Context, _ string, _ *slog.Logger, ready func()) error {
			w.guest.runs.Add(1)
			w.guest.hung.Store(false)
			ready()
			select {
			case <-ctx.Done():
				return nil
			case err := <-w.guest.crash:
				return err
			}
		},
	})
	w.service = w.set.Route(w.own)
}

func (w *world) redeem(_ context.Context, o guest.AcceptOptions) (guest.Settings, error) {
	w.redeemed++
	must(w.t, os.MkdirAll(o.Path, 0o700))
	if w.refusal != nil {
		return guest.Settings{}, w.refusal
	}
	s := guest.Settings{Folder: id.Folder{1}, Name: o.Name, Path: o.Path}
	return s, home.WriteJSON(filepath.Join(o.Home, "share.json"), s)
}

func (w *world) path(rel string) api.RawPath { return api.RawPath(filepath.Join(w.dir, rel)) }

// request returns a request with a new invitation.
func (w *world) request(folder, rel string) api.ShareAcceptRequest {
	token := protocol.Token{
		Secret: protocol.NewSecret(), Folder: folder, Owner: "alice",
		Members: []protocol.Contact{{Key: id.Node{1}, Addresses: []string{"127.0.0.1:7417"}}},
	}
	return api.ShareAcceptRequest{Token: token.String(), Path: w.path(rel)}
}

func (w *world) accept(r api.ShareAcceptRequest) (api.ShareAcceptResult, error) {
	return api.OpShareAccept.Call(w.t.Context(), w.service, r)
}

// newGuestWorld returns a world that has accepted the share "trip".
func newGuestWorld(t *testing.T) *world {
	w := newWorld(t)
	_, err := w.accept(w.request("trip", "trip"))
	must(t, err)
	return w
}

func (w *world) status(after uint64) api.Status {
	st, err := api.OpStatus.Call(w.t.Context(), w.service, api.StatusRequest{After: after})
	if err != nil {
		w.t.Error(err)
	}
	return st
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
