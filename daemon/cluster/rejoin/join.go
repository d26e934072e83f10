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
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Joiner applies join tokens to an existing node. It only talks to the cluster and records the
// result in the home directory, so it works whether or not the node is running. It is safe for
// concurrent use.
type Joiner struct {
	home      home.Dir
	addresses *addrbook.Book
	state     func() (clusterState, error)
	restart   func(*cluster.FatalError)
	// otherSide is cluster.Standings.Contacts. It is nil if the node is not running.
	otherSide func(context.Context) ([]join.Member, []string, error)

	mu       sync.Mutex // serializes requests and guards switched
	switched bool       // a new node is waiting to replace this one
}

// clusterState is what a node knows about its current cluster.
type clusterState struct {
	nodes       []command.NodeRecord
	folderNames map[id.Folder]string
	savedTo     []id.Folder // see local.DB.SavedTo
	invites     []meta.Invite
	former      map[id.Node]bool
	recoveries  uint64
	servers     []id.Node
}

// read fills in everything but nodes and savedTo, which come from the local store.
func (s *clusterState) read(m *meta.StateMachine) error {
	v := m.View()
	defer v.Close()
	all, err := v.Folders()
	if err != nil {
		return err
	}
	s.folderNames = make(map[id.Folder]string)
	for _, f := range all {
		s.folderNames[f.ID] = f.Name
	}
	if s.invites, err = v.Members().Invites(); err != nil {
		return err
	}
	info, err := v.Cluster()
	if err != nil {
		return err
	}
	s.recoveries = info.Recoveries
	if s.servers, err = serversOf(v); err != nil {
		return err
	}
	s.former, err = v.Members().Former()
	return err
}

// spent reports whether token is known to be no longer valid. That includes all invites that a
// member had created when it was removed.
func (s *clusterState) spent(token join.Token) bool {
	return slices.ContainsFunc(s.invites, func(inv meta.Invite) bool {
		closed := inv.Revoked || !inv.UsedBy.IsZero()
		return closed && inv.Hash == token.Secret.Hash()
	})
}

// leftBehind returns the sorted names of the folders that this node has saved to, apart from those that it keeps.
func (s *clusterState) leftBehind(kept []mappings.Pending) (out []string) {
	for _, f := range s.savedTo {
		name := cmp.Or(s.folderNames[f], f.String())
		if !slices.ContainsFunc(kept, func(p mappings.Pending) bool { return p.Name == name }) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// peerNames returns the sorted names of the members other than self.
func (s *clusterState) peerNames(self id.Node) (out []string) {
	for _, r := range s.nodes {
		if r.ID != self {
			out = append(out, r.Name)
		}
	}
	slices.Sort(out)
	return out
}

// NewJoiner returns the Joiner of a running node, which fail stops.
func NewJoiner(h home.Dir, book *addrbook.Book, members *cluster.Members, m *meta.StateMachine, db *local.DB, standings *cluster.Standings, fail func(error)) *Joiner {
	return &Joiner{
		home: h, addresses: book, otherSide: standings.Contacts,
		restart: func(c *cluster.FatalError) { fail(c) },
		state: func() (clusterState, error) {
			savedTo, err := db.SavedTo()
			if err != nil {
				return clusterState{}, err
			}
			s := clusterState{nodes: members.Records(), savedTo: savedTo}
			err = s.read(m)
			return s, err
		},
	}
}

// JoinStopped applies a token to a node whose daemon is not running. It locks the home directory.
func JoinStopped(ctx context.Context, h home.Dir, r api.JoinRequest) (res api.JoinResult, err error) {
	release, err := h.LockExisting()
	if err != nil {
		return res, err
	}
	defer release()
	if err := FinishSwitch(h); err != nil {
		return res, err
	}
	var n *stoppedNode
	err = diskguard.Run(h, func(fatal func(error)) (err error) {
		n, err = newStoppedNode(h, Options{Log: slog.New(slog.DiscardHandler), Fatal: fatal}, &cluster.FatalError{})
		return err
	})
	if err != nil {
		return res, err
	}
	if res, err = n.Join(ctx, r); err != nil {
		return res, err
	}
	return res, FinishSwitch(h)
}

// joinAttempt holds the inputs of one request.
type joinAttempt struct {
	clusterState
	token join.Token
	ident *transport.Identity
	cfg   home.Config // with config.toml applied
}

// Join handles api.OpJoin. If the cluster refuses the token, nothing changes.
func (j *Joiner) Join(ctx context.Context, r api.JoinRequest) (none api.JoinResult, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.switched {
		return none, api.Failf("join: this machine is already joining a cluster").WithActions(action.ShowStatus())
	}
	var a joinAttempt
	if a.token, err = join.ParseToken(r.Token); err != nil {
		return none, cluster.JoinError(string(j.home), err)
	}
	if a.cfg, err = effectiveConfig(j.home); err != nil {
		return none, err
	}
	if a.ident, err = transport.LoadIdentity(j.home.IdentityDir()); err != nil {
		return none, err
	}
	if a.clusterState, err = j.state(); err != nil {
		return none, err
	}
	if a.token.Cluster == a.cfg.Cluster {
		if r.DryRun {
			return none, api.Usagef("join: a dry run requires a token for another cluster")
		}
		return j.returnToCluster(ctx, a, r)
	}
	if others := a.peerNames(a.ident.ID()); len(others) > 0 {
		return none, api.Failf("join: this machine is in another cluster, with %s; nothing was changed", strings.Join(others, ", ")).
			WithActions(
				action.Invite().If("to add the other machine to this cluster instead"),
				action.TerminalAdvice("to move this machine, first remove the other members with `lockstep machine rm`, "+
					"or with `lockstep recover` if they are gone; to be in both clusters, use a different --home"),
			)
	}
	return j.joinAsNew(ctx, a, r)
}

// returnToCluster handles a token for the node's own cluster.
func (j *Joiner) returnToCluster(ctx context.Context, a joinAttempt, r api.JoinRequest) (none api.JoinResult, _ error) {
	self := a.ident.ID()
	// Users repeat old join commands. The members in those may have been removed since, and must
	// not be trusted again.
	_, isCopy := haltedCopy(j.home)
	ownToken := a.token.Inviter == self && !isCopy
	if ownToken || a.spent(a.token) {
		return api.JoinResult{Outcome: api.JoinUnchanged, ID: self.String()}, nil
	}
	a.token.Others = slices.DeleteFunc(a.token.Others, func(m join.Member) bool { return m.ID == self || a.former[m.ID] })
	// A node that rejoins keeps its level, so find out now whether the others are too old for that.
	atLevel, err := a.ident.AtLevel(a.cfg.Level)
	if err != nil {
		return none, err
	}
	st, err := a.token.QueryStatus(ctx, atLevel)
	switch _, rejoining := pendingRejoin(j.home); {
	case err != nil:
		return none, cluster.JoinError(string(j.home), err)
	case isCopy: // whatever the cluster says about the key is about the original
		return j.joinAsNew(ctx, a, r)
	case st.Lost, st.Member && rejoining, st.Replaced && j.pendingKeyIsMember(ctx, a.token):
		return j.rejoinThrough(a.token.Members(), "they had carried on without it")
	case st.Member && st.Recoveries < a.recoveries: // this node recovered, and the cluster carried on
		return j.rejoinThrough(a.token.Members(), "you chose to continue with the cluster that invited it")
	case st.Former && !st.Replaced && st.Recoveries > 0: // Both sides may have recovered, so equal counts prove nothing.
		return j.returnAfterRecovery(ctx, a)
	case !st.Member:
		return j.joinAsNew(ctx, a, r)
	}
	resp, err := join.Request(ctx, a.ident, a.token, a.cfg.Name, a.cfg.Advertise)
	if err != nil {
		return none, cluster.JoinError(string(j.home), err)
	}
	if err := errors.Join(resp.SaveAddresses(j.addresses, self), cluster.SaveIntroduction(j.home, resp)); err != nil {
		return none, err
	}
	return api.JoinResult{Outcome: api.JoinReconnected, ID: self.String()}, cluster.ConfirmAdmission(ctx, a.ident, resp)
}

// pendingKeyIsMember reports whether an unfinished rejoin has already been admitted.
func (j *Joiner) pendingKeyIsMember(ctx context.Context, token join.Token) bool {
	if pendingKeyIsInstalled(j.home) {
		return false
	}
	next, err := transport.LoadIdentity(j.home.Path(home.NextIdentityDir))
	if err != nil {
		return false
	}
	st, err := token.QueryStatus(ctx, next)
	return err == nil && st.Member
}

// rejoinThrough starts or continues a rejoin that asks only the given members.
func (j *Joiner) rejoinThrough(contacts []join.Member, why string) (none api.JoinResult, _ error) {
	next, err := beginThrough(j.home, contacts, why)
	if err != nil {
		return none, err
	}
	j.restart(&cluster.FatalError{Remedy: cluster.Restart, Reason: "it is rejoining"})
	return api.JoinResult{Outcome: api.JoinReconnected, ID: next.ID().String()}, nil
}

// joinAsNew stages a new member that replaces this node at the next start.
func (j *Joiner) joinAsNew(ctx context.Context, a joinAttempt, r api.JoinRequest) (res api.JoinResult, err error) {
	pending, err := mappings.ToKeep(j.home, a.folderNames)
	if err != nil {
		return res, err
	}
	leftBehind := a.leftBehind(pending)
	if err := selectFolder(pending, r.Folder); err != nil {
		return res, err
	}
	if r.DryRun {
		res.Paths = make(map[string]string)
		for _, p := range pending {
			res.Folders = append(res.Folders, p.Name)
			res.Paths[p.Name] = p.Root
		}
		return res, nil
	}
	cfg, err := j.home.LoadConfig()
	if err != nil {
		return res, err
	}
	staged := stagedHome(j.home)
	if err := os.MkdirAll(string(staged), 0o700); err != nil {
		return res, fmt.Errorf("join: %w", err)
	}
	a.cfg.Name = cmp.Or(spelling.MachineName(r.Name), a.cfg.Name)
	next, resp, err := cluster.RequestAdmission(ctx, staged, a.cfg, a.token)
	if err != nil {
		_ = fileops.Remove(string(staged)) // fails if it holds a key that a retry needs
		return res, cluster.JoinError(string(j.home), err)
	}
	if err := errors.Join(mappings.SavePending(staged, pending), atomicfile.SyncDir(string(j.home))); err != nil {
		return res, err
	}
	if err := staged.Addresses().Set(next.ID(), addrbook.Manual, j.addresses.Get(a.ident.ID(), addrbook.Manual)...); err != nil {
		return res, err
	}
	if err := j.home.SaveJoined(home.Joined{Key: next.ID(), Time: time.Now()}); err != nil {
		return res, err
	}
	if err := j.home.SaveTitle(r.Name); err != nil {
		return res, err
	}
	cfg.Level = level.Floor // The new node has empty stores, and must not raise the level of the cluster that it joins.
	cfg.Cluster = resp.Cluster
	cfg.Name = resp.Name
	cfg.Members = resp.Nodes
	cfg.First = false
	if err := staged.SaveConfig(cfg); err != nil {
		return res, err
	}
	j.switched = true
	defer j.restart(&cluster.FatalError{Remedy: cluster.Restart, Reason: "it has joined a cluster"})
	res = api.JoinResult{Outcome: api.JoinNewMember, ID: next.ID().String(), PreviousHome: string(previousHome(j.home, next.ID()))}
	for _, p := range pending {
		res.Folders = append(res.Folders, p.Name)
	}
	res.LeftBehind = leftBehind
	return res, cluster.ConfirmAdmission(ctx, next, resp)
}

// selectFolder applies the name and preference in r to the folder at r.Path.
func selectFolder(pending []mappings.Pending, r api.FolderAddRequest) error {
	if _, err := ignore.ParseOnly(r.Only); err != nil {
		return api.Usagef("join: %w; nothing was changed", err)
	}
	root, _ := filepath.EvalSymlinks(string(r.Path)) // a missing directory matches no folder
	for i, p := range pending {
		if p.Root == root {
			pending[i].Name = cmp.Or(r.Name, p.Name)
			pending[i].Prefer = r.Prefer
			pending[i].Settings.Only = cmp.Or(r.Only, p.Settings.Only)
			pending[i].Settings.Mode = cmp.Or(r.Mode, p.Settings.Mode)
			if r.Mode == "both" { // The settings omit the default.
				pending[i].Settings.Mode = ""
			}
		} else if p.Name == r.Name {
			return api.Failf("join: this machine already has a folder %q at %s; nothing was changed", p.Name, p.Root).
				WithHint("to merge it, try again with that path").
				WithActions(action.RemoveFolder(p.Name).If("to give it up first"))
		}
	}
	return nil
}

// effectiveConfig returns node.json with config.toml applied.
func effectiveConfig(h home.Dir) (home.Config, error) {
	cfg, err := h.LoadConfig()
	if err != nil {
		return cfg, err
	}
	settings, err := config.Load(string(h))
	return cfg.WithSettings(settings), err
}
