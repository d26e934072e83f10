package history

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// reader answers queries about one history: that of a running node, a stopped node or a checkpoint.
type reader struct {
	source   source
	resolver revisions.Resolver
	views    *revisions.Views
	chunks   *chunks.Store
	puller   fetch.Puller
	leases   *Leases
	leased   *leasedViews // shared by the readers of a Library
	// hasCheckpoints reports whether the node has any.
	hasCheckpoints func() bool
	// guest is nil unless the history is that of an accepted share.
	guest *guestgate.Policy
	// isForShares is true if the client holds shares. It then learns of no other folders than those in readable.
	isForShares bool
	readable    []id.Folder
}

// source supplies what a reader needs to know besides the history itself.
type source interface {
	// resolve returns the folder and path that t refers to. The engine is nil unless one syncs this history.
	resolve(t api.Target) (meta.Folder, *folder.Engine, id.Path, error)
	// folders returns the folders in v that can be read.
	folders(v *meta.View) ([]meta.Folder, error)
	// isPrivate is as in manager.Registry.
	isPrivate(f meta.Folder) bool
	nodeName(n id.Node) string
	hasLeader() bool
	freshness(ctx context.Context, linearizable bool) (api.Freshness, error)
	// unavailable explains err, a failure to fetch content of the revision c.
	unavailable(v *meta.View, f meta.Folder, c meta.Commit, err error) error
}

// liveSource is the source of a running node's current history.
type liveSource struct {
	manager *manager.Registry
	members *cluster.Members
	peers   *peers.Presence
	quorum  Quorum
}

func (s liveSource) resolve(t api.Target) (meta.Folder, *folder.Engine, id.Path, error) {
	return s.manager.Resolve(t)
}

func (s liveSource) folders(v *meta.View) ([]meta.Folder, error) {
	all, err := v.Folders()
	return slices.DeleteFunc(all, func(f meta.Folder) bool { return f.Removed }), err
}

func (s liveSource) isPrivate(f meta.Folder) bool { return s.manager.IsPrivate(f) }

func (s liveSource) nodeName(n id.Node) string { return s.members.NameInHistory(n) }

func (s liveSource) hasLeader() bool { return !s.quorum.Leader().IsZero() }

func (s liveSource) freshness(ctx context.Context, linearizable bool) (api.Freshness, error) {
	return s.quorum.Freshness(ctx, linearizable)
}

// unavailable returns an error whose advice says where the content may be.
func (s liveSource) unavailable(v *meta.View, f meta.Folder, c meta.Commit, err error) error {
	pause := PauseOf(s.members, s.peers, f.ID)
	if pause.Is(reason.Paused) {
		const text = "the content is not on this machine, which downloads nothing while %q is paused"
		return reason.Errorf(reason.FolderPaused(f.Name), text, f.Name)
	}
	if pause != nil {
		const text = "the content is not on this machine, and a machine that may have it has paused %q"
		return api.Failf(text, f.Name).WithActions(action.ResumeFolder(f.Name).On(pause.Nodes...))
	}
	if f.IsMirror() {
		return api.Failf("the content is not on this machine, and the owner did not supply it").
			WithHint("only the owner's machines have this version").
			WithActions(action.ShowStatus())
	}
	author := c.Node
	isGuest, _ := v.Shares().IsGuest(author) // on error, fall back to a less specific hint
	carriedByPeer := !s.members.IsMember(author) && c.Proposer() != s.members.Self()
	if isGuest || carriedByPeer {
		author = c.Proposer() // A carrier stores what it carries.
	}
	keepers, _ := v.Keepers(f.ID).All() // on error, fall back to a less specific hint
	var offline []string
	for _, k := range keepers {
		if k.Watermark > 0 && k.Writer != author && !s.peers.Online(k.Writer) {
			offline = append(offline, s.members.Name(k.Writer))
		}
	}
	committer := s.members.Name(author)
	// If a machine is only off, nothing is wrong with the chunks, so err would only distract.
	machineIsOff := api.NewError(reason.ContentUnavailable())
	missing := api.Failf("the content is not available on this machine or any reachable member: %w", err)
	switch {
	case len(offline) > 0:
		return machineIsOff.WithHint("%s committed this version, but it may now be stored only on a keeper; start %s and try again",
			committer, strings.Join(offline, " or "))
	case slices.ContainsFunc(keepers, command.Keeper.IsBackup):
		return missing.WithHint("%s committed this version, but it may now be stored only in a backup", committer).
			WithActions(action.ShowBackups())
	case author == s.members.Self():
		return missing.WithHint("this machine committed this version").WithActions(action.Verify().If("to check for corruption"))
	case !s.members.IsMember(author):
		return missing.WithHint("%s committed this version but is no longer a member", committer)
	case s.peers.Online(author):
		return missing.WithHint("%s committed this version and is online; try again shortly, or on that machine", committer)
	}
	return machineIsOff.WithHint("%s committed this version; start that machine and try again", committer)
}

// openRevision resolves PATH@REV. On success the caller must close the view.
func (s *reader) openRevision(
	t api.Target, r api.Rev,
) (v *meta.View, f meta.Folder, p id.Path, c revisions.Resolved, err error) {
	if f, _, p, err = s.source.resolve(t); err != nil {
		return nil, f, p, c, err
	}
	if v, err = s.views.For(r, f.ID); err != nil {
		return nil, f, p, c, err
	}
	if c, err = s.resolver.Resolve(v, f, p, r); err != nil {
		return nil, f, p, c, errors.Join(err, v.Close())
	}
	return v, f, c.Path, c, nil
}

// saveOf describes which person saved c and when, whether it is queued, and who carried it.
func (s *reader) saveOf(v *meta.View, c meta.Commit) (save api.Save) {
	save.By = personAndDevice(v, c.Node)
	save.NodeTitle = machineTitle(v, s.source.nodeName(c.Node))
	if c.Time.Sub(c.SavedAt()) >= time.Second {
		save.Saved = c.SavedAt()
	}
	if n := revisions.PublicNumber(v.In(c.Folder), c.Revision); api.IsQueued(n) {
		save.Queued = api.FormatRevision(n)
	}
	if c.Carrier.IsZero() {
		return save
	}
	// Every save by a guest arrives through a member, so that is not worth showing.
	if isGuest, err := v.Shares().IsGuest(c.Node); err != nil || !isGuest {
		save.Carrier = s.source.nodeName(c.Carrier)
	}
	return save
}

// AuthorTitle returns what pages call an author with a plain name, such as "Sam (Work PC)" for sam.work-pc.
func AuthorTitle(v *meta.View, author id.Node, name string) string {
	return cmp.Or(personAndDevice(v, author), machineTitle(v, name), name)
}

// machineTitle returns api.Save.NodeTitle. It goes by the name, which a machine keeps when it gets a new key.
func machineTitle(v *meta.View, name string) string {
	titles, _ := v.Members().Titles() // The plain name will do.
	return spelling.MachineTitle(name, titles[name])
}

// personAndDevice returns api.Save.By. That only adds to the author's plain name, so a failure leaves it empty.
func personAndDevice(v *meta.View, author id.Node) string {
	device, _, err := v.Shares().OfAuthor(author)
	if err != nil || !device.Kind.IsCredential() {
		return ""
	}
	person, ok, err := v.Shares().Get(device.Person)
	if err != nil || !ok {
		return ""
	}
	return spelling.Shown(person.Name, person.Label) + " (" + spelling.Shown(device.Name, device.Label) + ")"
}
