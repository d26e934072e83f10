// Package site lets any machine make links and logins that another one serves. Each machine publishes the URL of its
// gateway in its member record. A secret is valid at all of them, so choosing a site only decides which URL is shown.
package site

import (
	"context"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// shareTimeout limits the wait for a site to learn of a share, without which the link does not work.
	shareTimeout = 10 * time.Second
	// contentTimeout limits the wait for it to get the files, which only spares the user a warning.
	contentTimeout = 3 * time.Second
	pollInterval   = 100 * time.Millisecond
)

// Site is a member that serves links and logins.
type Site struct {
	api.Site
	node   id.Node
	server bool
	self   bool
	// isOwnLAN is true for this machine's site for the home network.
	isOwnLAN bool
	// cutOff is why visitors do not get through the relay, or nil.
	cutOff *reason.Reason
}

// rank is greater for a better site. An audience counts for most, because a machine that is off comes back.
func (s Site) rank() int {
	rank := 0
	for _, merit := range []bool{
		s.Audience == api.AudienceInternet, s.Audience == api.AudienceNetwork, s.Online, s.server, s.self,
	} {
		rank *= 2
		if merit {
			rank++
		}
	}
	return rank
}

// compare puts the better site first.
func compare(a, b Site) int {
	if a.rank() != b.rank() {
		return b.rank() - a.rank()
	}
	return strings.Compare(a.Machine, b.Machine)
}

// CanPair reports whether a device's secret would be encrypted on its way to the site. Loopback needs no encryption.
func (s Site) CanPair() bool {
	parsed, err := url.Parse(s.URL)
	if err != nil {
		return false
	}
	return parsed.Scheme == "https" || s.Audience == api.AudienceMachine
}

// Describe returns the site with the warnings that apply to all that it serves.
func (s Site) Describe() api.Serving {
	out := api.Serving{ServedBy: &s.Site}
	limit := api.AudienceLimit(s.URL)
	if s.isOwnLAN && s.Audience == api.AudienceMachine { // Advice to turn that site on would lead in a circle.
		limit = reason.SiteOnLoopback(s.URL)
	}
	out.Warn(limit)
	out.Warn(s.cutOff)
	if !s.Online {
		out.Warn(reason.SiteOffline(s.Machine))
	}
	return out
}

// Finder chooses among the cluster's sites. All fields are required. It is safe for concurrent use.
type Finder struct {
	Self     id.Node
	Machine  *meta.StateMachine
	Quorum   *cluster.Quorum
	Presence *peers.Presence
	Requests *peers.Requests
	// OwnURL returns the origin at which this machine serves, or "".
	OwnURL func() string
	// OwnCutOff is public.Service.CutOff.
	OwnCutOff func() *reason.Reason
	// SelfSigned is public.Service.SelfSigned.
	SelfSigned func(origin string) string
}

// Best returns the site for new links and logins, if there is one.
func (f *Finder) Best() (best Site, found bool, err error) {
	sites, err := f.All()
	if err != nil || len(sites) == 0 {
		return Site{}, false, err
	}
	return sites[0], true, nil
}

// All returns the sites, best first.
func (f *Finder) All() ([]Site, error) {
	v := f.Machine.View()
	defer v.Close()
	records, err := v.Members().All()
	if err != nil {
		return nil, err
	}
	var sites []Site
	for _, r := range records {
		at := r.PublicURL
		if r.ID == f.Self { // It may not be published.
			at = f.OwnURL()
		}
		if at == "" {
			continue
		}
		shown := api.Site{Machine: r.Name, URL: at, Audience: api.AudienceOf(at), Online: f.Presence.Online(r.ID)}
		sites = append(sites, Site{Site: shown, node: r.ID, server: r.Server, self: r.ID == f.Self})
	}
	for i := range sites {
		sites[i].isOwnLAN = sites[i].self && f.SelfSigned(sites[i].URL) != ""
		sites[i].cutOff = f.cutOff(sites[i])
	}
	slices.SortFunc(sites, compare)
	return sites, nil
}

// cutOff returns the value for s.cutOff. Other machines tell only that they are cut off, and not why.
func (f *Finder) cutOff(s Site) *reason.Reason {
	if s.self {
		return f.OwnCutOff()
	}
	last, _ := f.Presence.Last(s.node)
	if !s.Online || !last.SiteCutOff {
		return nil
	}
	cause := reason.SiteLostRelay(s.Machine)
	return reason.SiteCutOff(s.URL, cause)
}

// fingerprintFormat matches api.PublicStatus.Fingerprint.
var fingerprintFormat = regexp.MustCompile(`^[0-9A-F]{2}(:[0-9A-F]{2}){31}$`)

// Fingerprint returns the fingerprint of the certificate of s, if s has signed that itself, or else "". For another
// machine it relies on the last heartbeat, so call it after Await.
func (f *Finder) Fingerprint(s Site) string {
	if s.self {
		return f.SelfSigned(s.URL)
	}
	last, _ := f.Presence.Last(s.node)
	if !fingerprintFormat.MatchString(last.SiteFingerprint) { // It is printed, and a member could send any text.
		return ""
	}
	return last.SiteFingerprint
}

// Content is what a link or login shows. It is zero for one that only receives files.
type Content struct {
	Folder meta.Folder
	// Revision is no older than the last change to it.
	Revision id.Revision
	// Past is true if it is an earlier revision, which only history has.
	Past bool
}

// Await waits briefly until s can serve a share that has just been committed, and warns of what it still lacks.
func (f *Finder) Await(ctx context.Context, s Site, c Content) api.Serving {
	if s.self || !s.Online {
		return s.Describe()
	}
	index := f.Machine.AppliedIndex()
	knowsShare := func(h peers.Heartbeat) bool { return h.AppliedIndex >= index }
	caughtUp := poll(ctx, f.Quorum, f.Presence, s.node, shareTimeout, knowsShare)
	s.cutOff = f.cutOff(s) // The heartbeat is fresh now.
	out := s.Describe()
	if !caughtUp {
		out.Warn(reason.SiteBehind(s.Machine))
		return out
	}
	if c.Folder.ID == (id.Folder{}) {
		return out
	}
	if lack := f.awaitContent(ctx, s.node, c); lack != "" {
		out.Warn(s.lacks(lack, c.Folder))
	}
	return out
}

// lacks returns a warning about what s does not have of a folder.
func (s Site) lacks(code reason.Code, folder meta.Folder) *reason.Reason {
	title := spelling.Title(folder.Name, folder.Directory())
	return &reason.Reason{Code: code, Nodes: []string{s.Machine}, Folder: folder.Name, Title: title}
}

// AwaitFolders is like Await for a device. That is used for long, so it warns only of folders that s will never have.
func (f *Finder) AwaitFolders(ctx context.Context, s Site, folders []meta.Folder) api.Serving {
	out := f.Await(ctx, s, Content{})
	if s.self || !s.Online {
		return out
	}
	last, _ := f.Presence.Last(s.node)
	for _, folder := range folders {
		syncs, _ := onDisk(last, Content{Folder: folder})
		keeps, _ := f.inHistory(s.node, Content{Folder: folder})
		if !syncs && !keeps {
			out.Warn(s.lacks(reason.SiteLacksFolder.Code(), folder))
		}
	}
	return out
}

// awaitContent returns why node needs another machine to serve c, or "" if it does not.
func (f *Finder) awaitContent(ctx context.Context, node id.Node, c Content) reason.Code {
	last, _ := f.Presence.Last(node)
	syncs, _ := onDisk(last, c)
	keeps, kept := f.inHistory(node, c)
	if kept {
		return ""
	}
	if !syncs && !keeps {
		return reason.SiteLacksFolder.Code()
	}
	ctx, cancel := context.WithTimeout(ctx, contentTimeout)
	defer cancel()
	if !syncs {
		// Unasked, a keeper is slow to record what it holds. If this fails, the record stays behind.
		_ = f.Requests.CatchUp(ctx, node, c.Folder.ID, f.Machine.AppliedIndex())
	}
	hasContent := func(h peers.Heartbeat) bool {
		_, synced := onDisk(h, c)
		_, kept := f.inHistory(node, c)
		return synced || kept
	}
	if !poll(ctx, f.Quorum, f.Presence, node, contentTimeout, hasContent) {
		return reason.SiteStillCopying.Code()
	}
	return ""
}

// onDisk reports whether the sender of h is going to have c among its files, and whether it has already.
func onDisk(h peers.Heartbeat, c Content) (expected, present bool) {
	for _, state := range h.Folders {
		if state.Folder == c.Folder.ID && !state.Partial && !c.Past {
			return true, state.Applied >= c.Revision
		}
	}
	return false, false
}

// inHistory is like onDisk for the history that node stores, itself or in a backup.
func (f *Finder) inHistory(node id.Node, c Content) (expected, present bool) {
	v := f.Machine.View()
	defer v.Close()
	replication, err := v.Keepers(c.Folder.ID).Replication()
	if err != nil {
		return false, false // The share exists by now, so a needless warning is better than losing its secret.
	}
	for _, keeper := range replication.Keepers {
		if keeper.Writer != node || !keeper.Active {
			continue
		}
		if keeper.Complete() >= c.Revision {
			return true, true
		}
		expected = true
	}
	return expected, false
}

// poll asks node for heartbeats, and reports whether one satisfied done in time.
func poll(
	ctx context.Context, quorum *cluster.Quorum, presence *peers.Presence,
	node id.Node, limit time.Duration, done func(peers.Heartbeat) bool,
) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		quorum.Poll(ctx, []id.Node{node})
		last, _ := presence.Last(node)
		if done(last) {
			return true
		}
		if ctxutil.Sleep(ctx, pollInterval) != nil {
			return false
		}
	}
}
