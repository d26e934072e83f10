// Package conflicts lists, shows and resolves the conflicts that the state machine has recorded.
//
// A resolution is a command based on the revision at which the user saw the conflict, so it cannot overwrite
// what another machine has changed since. A guest, or a member without a quorum, edits the local files instead.
// A device or a person saves the same edits as ordinary changes; see [Shared].
package conflicts

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Folders is the part of *manager.Registry that this package uses.
type Folders interface {
	ByName(name string) (meta.Folder, error)
	// Engine returns nil unless this node syncs the folder.
	Engine(f id.Folder) *folder.Engine
	IsPrivate(f meta.Folder) bool
}

// Options holds the dependencies of a Service.
type Options struct {
	// Home takes a replacement file while it is being received.
	Home    home.Dir
	Views   *revisions.Views
	Chunks  *chunks.Store
	Members *cluster.Members
	Folders Folders
	Authors author.Source
	Quorum  author.Quorum
}

// Service lists, shows and resolves conflicts. It is safe for concurrent use.
type Service struct {
	self    id.Node
	home    home.Dir
	views   *revisions.Views
	chunks  *chunks.Store
	members *cluster.Members
	folders Folders
	quorum  author.Quorum
	authors author.Source

	lastShown shownRevisions
}

// New returns a Service.
func New(o Options) *Service {
	return &Service{
		self:    o.Members.Self(),
		home:    o.Home,
		views:   o.Views,
		chunks:  o.Chunks,
		members: o.Members,
		folders: o.Folders,
		quorum:  o.Quorum,
		authors: o.Authors,
	}
}

// shownRevisions remembers the public number of the revision at which each conflict was last shown, so that a
// resolution cannot overwrite changes the user has not seen.
type shownRevisions struct {
	mu sync.Mutex
	at map[conflictKey]uint64
}

type conflictKey struct {
	folder id.Folder
	number uint64
}

// maxShown limits shownRevisions. When the limit is reached the map is cleared, which only
// skips the check for unseen changes.
const maxShown = 10000

func (l *shownRevisions) set(k conflictKey, r uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at == nil || len(l.at) >= maxShown {
		l.at = make(map[conflictKey]uint64)
	}
	l.at[k] = r
}

func (l *shownRevisions) get(k conflictKey) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.at[k]
}

// List emits each folder's open conflicts, newest first. With r.All it includes closed
// ones. It lists those of a private folder only if r names it.
func (s *Service) List(ctx context.Context, r api.ConflictsRequest, emit func(api.Conflict) error) error {
	v := s.views.Committed()
	defer v.Close()
	recs, err := v.Folders()
	if err != nil {
		return err
	}
	found := r.Folder == ""
	for _, f := range recs {
		isLeftOut := r.Folder == "" && s.folders.IsPrivate(f)
		if isLeftOut || !isSelected(f, r.Folder) {
			continue
		}
		found = true
		all, err := s.list(ctx, v.In(f.ID), r.All)
		if err != nil {
			return err
		}
		for i := len(all) - 1; i >= 0; i-- {
			if err := emit(s.describe(f.Name, all[i])); err != nil {
				return err
			}
		}
	}
	if !found {
		return reason.Errorf(reason.UnknownFolder(), "there is no folder %q", r.Folder)
	}
	return nil
}

// list returns the folder's conflicts in the view committed, oldest first. Those that queued saves resolve
// count as closed.
func (s *Service) list(
	ctx context.Context, folder *meta.FolderView, withClosed bool,
) (all []meta.Conflict, err error) {
	err = folder.Conflicts(func(x meta.Conflict) error {
		if withClosed || x.State == meta.ConflictOpen {
			all = append(all, x)
		}
		return ctx.Err()
	})
	if err != nil || len(all) == 0 || !s.quorum.Leader().IsZero() {
		return all, err
	}
	v, err := s.view(folder.ID())
	if err != nil {
		return nil, err
	}
	defer v.Close()
	for i := range all {
		if all[i], _, err = v.In(folder.ID()).Conflict(all[i].Number); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(all, func(x meta.Conflict) bool { return !withClosed && x.State != meta.ConflictOpen }), nil
}

// CountOpen returns how many of a folder's open conflicts in v no queued save resolves.
func (s *Service) CountOpen(ctx context.Context, v *meta.View, f id.Folder) (int, error) {
	open, err := s.list(ctx, v.In(f), false)
	return len(open), err
}

// view returns the history, with the folder's queued saves if there is no leader to commit them. The caller
// must close it.
func (s *Service) view(f id.Folder) (*meta.View, error) {
	if s.quorum.Leader().IsZero() {
		return s.views.For(api.Rev{}, f)
	}
	return s.views.Committed(), nil
}

func (s *Service) describe(folder string, c meta.Conflict) api.Conflict {
	out := api.Conflict{
		ID: fmt.Sprintf("%s#%d", folder, c.Number), Folder: folder,
		BaseRevision: uint64(c.Base), WinnerRevision: uint64(c.Winner), LoserRevision: uint64(c.Loser),
		WinnerNode: s.members.NameInHistory(c.WinnerNode), LoserNode: s.members.NameInHistory(c.LoserNode),
		Kind: c.Kind.String(), State: c.State.String(), Time: c.Time,
		ResolvedBy: s.members.NameInHistory(c.ResolvedBy), Resolution: c.Resolution,
	}
	out.Path, out.PathB64 = api.EncodePath(string(c.Path))
	if !c.Hidden {
		out.CopyPath, out.CopyPathB64 = api.EncodePath(string(c.CopyPath))
	}
	return out
}

// find returns a committed conflict. One that only queued saves would cause has no lasting number.
func (s *Service) find(r api.ConflictRequest) (meta.Folder, meta.Conflict, error) {
	v := s.views.Committed()
	defer v.Close()
	f, err := s.folders.ByName(r.Folder)
	if err != nil {
		return f, meta.Conflict{}, err
	}
	x, ok, err := v.In(f.ID).Conflict(r.Number)
	if err == nil && !ok {
		err = api.Failf("there is no conflict %s", r.ID()).WithActions(action.TerminalAdvice("see `lockstep conflicts --all`"))
	}
	return f, x, err
}

// Show returns a conflict with its base, current and other versions, and remembers the
// revision at which the user saw them.
func (s *Service) Show(_ context.Context, r api.ConflictRequest) (d api.ConflictDetail, err error) {
	f, _, err := s.find(r)
	if err != nil {
		return d, err
	}
	v, err := s.view(f.ID)
	if err != nil {
		return d, err
	}
	defer v.Close()
	folder := v.In(f.ID)
	x, _, err := folder.Conflict(r.Number)
	if err != nil {
		return d, err
	}
	if d, err = s.detail(folder, f.Name, x); err != nil {
		return d, err
	}
	d.ThisMachine = s.members.Name(s.self)
	d.Titles = s.members.Titles()
	s.lastShown.set(conflictKey{f.ID, x.Number}, d.Revision)
	return d, nil
}

// detail describes x and its versions. name is that of the folder.
func (s *Service) detail(folder *meta.FolderView, name string, x meta.Conflict) (d api.ConflictDetail, _ error) {
	sides, err := folder.Sides(x)
	if err != nil {
		return d, err
	}
	head, err := folder.Head()
	if err != nil {
		return d, err
	}
	// A committed revision stays valid when the quorum returns, so a queued one is used only if a side needs it.
	shown := max(revisions.CommittedUpTo(folder, head.Revision), sides.Current.Revision, sides.Other.Revision)
	d = api.ConflictDetail{Conflict: s.describe(name, x)}
	d.Revision = revisions.PublicNumber(folder, shown)
	d.Resolved = revisions.PublicNumber(folder, x.ResolvedAt)
	for to, y := range map[**api.ConflictSide]meta.Version{&d.Base: sides.Base, &d.Current: sides.Current, &d.Other: sides.Other} {
		if *to, err = s.conflictSide(folder, x, y); err != nil {
			return d, err
		}
	}
	return d, nil
}

func (s *Service) conflictSide(folder *meta.FolderView, x meta.Conflict, y meta.Version) (*api.ConflictSide, error) {
	if y.Entry.Kind == entry.Absent {
		return nil, nil
	}
	by, saved, err := saveOf(folder, x, y)
	if err != nil {
		return nil, err
	}
	out := &api.ConflictSide{
		Revision: revisions.PublicNumber(folder, y.Revision), Time: saved, Node: s.members.NameInHistory(by),
		Kind: y.Entry.Kind.String(), Size: y.Entry.Size, Mode: fmt.Sprintf("%04o", y.Entry.Mode),
	}
	out.Path, out.PathB64 = api.EncodePath(string(y.Path))
	switch y.Entry.Kind {
	case entry.File:
		t := y.Entry.ModTime.Time()
		out.MTime = &t
		out.Content = y.Entry.Hash.String()
	case entry.Symlink:
		out.Size = int64(len(y.Entry.Target))
	}
	return out, nil
}

var keepChoices = map[string]command.Keep{
	api.KeepCurrent: command.KeepWinner, api.KeepOther: command.KeepLoser,
	api.KeepBoth: command.KeepBoth, api.KeepWith: command.KeepWith,
}

// Resolve commits the user's resolution of an open conflict. If r.With is set, with
// supplies the replacement content. It fails if another node has changed the file since the
// conflict was shown. Without a quorum, it edits the local files.
func (s *Service) Resolve(
	ctx context.Context, r api.ResolveRequest, with io.Reader,
) (res api.ResolveResult, err error) {
	keep, ok := keepChoices[r.Keep]
	if !ok || (keep == command.KeepWith) != (r.With != nil) {
		return res, api.Usagef("resolve %s: invalid choice %q; keep current, other or both, or supply a file", r.ID(), r.Keep)
	}
	f, x, err := s.findOpen(r.ConflictRequest)
	if err != nil {
		return res, err
	}
	e := s.folders.Engine(f.ID)
	by, err := s.authors.Of(f, e)
	if err != nil {
		return res, err
	}
	cmd := command.ResolveCmd{Folder: f.ID, Conflict: x.Number, Keep: keep, Message: r.Message}
	if r.With != nil {
		defer s.chunks.Lease()() // protect the new chunks from GC until the command references them
		if cmd.Entry, err = s.storeReplacement(ctx, by, *r.With, with); err != nil {
			return res, fmt.Errorf("resolve %s: %w", r.ID(), err)
		}
	}
	if s.resolvesByEditing(ctx, f, e, x, keep) {
		res, err = s.resolveByEditing(ctx, f, e, r, cmd)
		return res, author.NamePausedFolder(err, r.Folder)
	}
	if err := s.prepare(ctx, by, r, &cmd); err != nil {
		return res, author.NamePausedFolder(err, r.Folder)
	}
	op, requestCtx := "resolve "+r.ID(), ctx
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	out, err := by.Submit(ctx, cmd)
	if err != nil {
		return res, s.quorum.CommitError(op, err, cluster.HintQueued)
	}
	if out.Kind == meta.Refused {
		return res, api.Failf("%s: %s", op, out.Reason).WithActions(r.ShowAction())
	}
	v := s.views.Committed()
	defer v.Close()
	if x, _, err = v.In(f.ID).Conflict(x.Number); err != nil {
		return res, err
	}
	return api.ResolveResult{
		Conflict: s.describe(f.Name, x), Revision: uint64(out.Revision),
		OnDisk: by.WaitOnDisk(requestCtx, out.Revision),
	}, nil
}

// findOpen returns the requested conflict, provided it is open.
func (s *Service) findOpen(r api.ConflictRequest) (meta.Folder, meta.Conflict, error) {
	f, x, err := s.find(r)
	if err != nil {
		return f, x, err
	}
	v := s.views.Committed()
	defer v.Close()
	return f, x, s.checkOpen(v, x, r)
}

func (s *Service) checkOpen(v *meta.View, x meta.Conflict, r api.ConflictRequest) error {
	switch x.State {
	case meta.ConflictResolved:
		return api.Failf("resolve %s: already resolved by %s at revision %s: %s",
			r.ID(), s.members.NameInHistory(x.ResolvedBy), revisions.Label(v.In(x.Folder), x.ResolvedAt), x.Resolution).
			WithActions(r.ShowAction())
	case meta.ConflictAutomatic:
		return api.Failf("resolve %s: the conflict was resolved automatically",
			r.ID()).
			WithActions(r.ShowAction())
	}
	return nil
}

// prepare commits local changes, and then calls setBase.
func (s *Service) prepare(ctx context.Context, by author.Author, r api.ResolveRequest, cmd *command.ResolveCmd) error {
	op := "resolve " + r.ID()
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := s.quorum.WaitLeader(ctx); err != nil {
		return s.quorum.CommitError(op, err, "")
	}
	if err := by.Flush(ctx); err != nil {
		return s.quorum.CommitError("commit local changes before resolving "+r.ID(), err, "nothing was resolved")
	}
	v := s.views.Committed()
	defer v.Close()
	x, _, err := v.In(cmd.Folder).Conflict(cmd.Conflict)
	if err != nil {
		return err
	}
	return s.setBase(v, x, r, cmd)
}

// setBase sets the revision that cmd is based on. A replacement file inherits the mode of the file it replaces.
func (s *Service) setBase(v *meta.View, x meta.Conflict, r api.ResolveRequest, cmd *command.ResolveCmd) error {
	seen, err := v.In(cmd.Folder).Head()
	if err != nil {
		return err
	}
	folder := v.In(x.Folder)
	if shown := cmp.Or(r.IfUnchangedSince, s.lastShown.get(conflictKey{cmd.Folder, cmd.Conflict})); shown != 0 {
		rev, err := shownRevision(folder, r, shown)
		if err != nil {
			return err
		}
		if seen, err = s.baseCommit(v, x, r, seen, rev); err != nil {
			return err
		}
	}
	cmd.Seen = seen.Base()
	if cmd.Keep != command.KeepWith {
		return nil
	}
	sides, err := folder.Sides(x)
	if err != nil {
		return err
	}
	for _, y := range []meta.Version{sides.Other, sides.Current} {
		if y.Entry.Kind == entry.File {
			cmd.Entry.Mode = y.Entry.Mode
		}
	}
	return nil
}

// shownRevision returns the revision in v with the public number n. A save that has been committed since it
// was shown does not qualify, because changes that the user has not seen may now precede it.
func shownRevision(folder *meta.FolderView, r api.ResolveRequest, n uint64) (id.Revision, error) {
	if !api.IsQueued(n) {
		if rev := id.Revision(n); revisions.CommittedUpTo(folder, rev) == rev {
			return rev, nil
		}
		return 0, fmt.Errorf("resolve %s: there is no revision %d", r.ID(), n)
	}
	for _, c := range folder.Queued() {
		if revisions.SaveID(c) == n {
			return c.Revision, nil
		}
	}
	const message = "resolve %s: saves have been added to history since you viewed the conflict"
	return 0, api.Failf(message, r.ID()).WithActions(r.ShowAction())
}

// baseCommit returns the commit to base a resolution on, given that the user saw revision rev.
// That is head if this node has since changed the file or its conflict copy. A change by
// another node is an error, and with r.Strict, so is any change.
func (s *Service) baseCommit(
	v *meta.View, x meta.Conflict, r api.ResolveRequest, head meta.Commit, rev id.Revision,
) (meta.Commit, error) {
	folder := v.In(x.Folder)
	c, ok, err := folder.Commit(rev)
	if err != nil {
		return c, err
	}
	if !ok {
		return c, fmt.Errorf("resolve %s: there is no revision %d; the latest is %d", r.ID(), rev, head.Revision)
	}
	for _, p := range []id.Path{x.Path, x.CopyPath} {
		at, _, err := folder.At(p, head.Revision)
		if err != nil {
			return c, err
		}
		if at.Revision <= rev {
			continue
		}
		commit, _, err := folder.Commit(at.Revision)
		if err != nil {
			return c, err
		}
		if r.Strict || commit.Node != s.self {
			return c, api.Failf("resolve %s: %s was changed by %s at revision %s, after you viewed the conflict",
				r.ID(), api.DisplayPath(p), s.members.Titles().Of(s.members.NameInHistory(commit.Node)),
				revisions.Label(folder, at.Revision)).
				WithActions(r.ShowAction())
		}
		c = head
	}
	return c, nil
}

// storeReplacement durably stores a user-supplied file and returns its entry. The content is
// streamed because the daemon may lack permission to read the client's files.
func (s *Service) storeReplacement(
	ctx context.Context, by author.Author, w api.WithFile, r io.Reader,
) (out entry.Entry, err error) {
	if w.Size < 0 {
		return out, api.Usagef("invalid file size %d", w.Size)
	}
	if err := os.MkdirAll(s.home.ScratchDir(), 0o700); err != nil {
		return out, fmt.Errorf("store replacement file: %w", err)
	}
	spool, err := os.CreateTemp(s.home.ScratchDir(), "given-*") // The next start removes what a crash leaves.
	if err != nil {
		return out, fmt.Errorf("store replacement file: %w", err)
	}
	defer func() { _ = fileops.Remove(spool.Name()) }()
	defer spool.Close()
	n, err := io.Copy(spool, io.LimitReader(r, w.Size+1))
	if err != nil {
		return out, fmt.Errorf("store replacement file: %w", err)
	}
	if n != w.Size {
		return out, fmt.Errorf("store replacement file: received %d bytes, expected %d", n, w.Size)
	}
	var f chunks.File
	if f, err = by.Store(ctx, spool, n); err != nil {
		return out, fmt.Errorf("store replacement file: %w", err)
	}
	return entry.Entry{
		Kind:       entry.File,
		Content:    entry.Content{Size: f.Size, Hash: f.Content, Manifest: f.Manifest},
		Attributes: entry.Attributes{Mode: w.Mode & 0o1777, ModTime: filetime.Unix(0, w.MTime)},
	}, nil
}

// isSelected reports whether a listing for the given folder name includes f. The empty name selects
// every folder that has not been removed.
func isSelected(f meta.Folder, name string) bool {
	if f.Removed {
		return false
	}
	return name == "" || f.Name == name
}
