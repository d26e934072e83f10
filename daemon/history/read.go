package history

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/dustin/go-humanize/english"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// tree emits a summary followed by every entry under the target at a revision. With r.Hold, the
// revision is leased to the client, and readable through Cat, until the final call to emit
// returns.
func (s *reader) tree(ctx context.Context, r api.TreeRequest, emit func(api.TreeItem) error) error {
	var lease *Lease
	if r.Lease {
		lease = s.leases.Acquire()
		defer lease.Release()
	}
	v, f, p, c, err := s.openRevision(r.Target, r.Rev)
	if err != nil {
		return err
	}
	defer v.Close()
	folder := v.In(f.ID)
	if r.Lease {
		lease.declare(revisionScope(f.ID, revisions.CommittedUpTo(folder, c.Revision)))
	}
	info := api.TreeInfo{
		Folder: f.Name, Revision: revisions.PublicNumber(folder, c.Revision), Kind: entry.Dir.String(),
		Notice: c.Notice,
	}
	info.Path, info.PathB64 = api.EncodePath(string(p))
	purged := 0
	var withheld reconcile.WithheldPaths
	revision := history.Open(v.Rows(), f.ID, c.Revision)
	defer revision.Close()
	withholding := s.guest.Withholding(revision)
	if r.OnlyWithheld && withholding.IsZero() {
		if err := revision.Err(); err != nil {
			return err
		}
		return emit(api.TreeItem{Info: &api.TreeInfo{Folder: f.Name}})
	}
	err = folder.Tree(p, c.Revision, func(x meta.Version) error {
		if withholding.Tally(&withheld, x.Path, x.Entry.Kind) {
			if x.Path == p {
				return reason.Explain(reason.NotRestorable(string(p)))
			}
			return ctx.Err()
		}
		if x.Purged {
			purged++
			if x.Path == p {
				return revisions.PurgedError(f.Name, x)
			}
			return nil
		}
		if x.Path == p {
			info.Kind = x.Entry.Kind.String()
		}
		switch x.Entry.Kind {
		case entry.File:
			info.Files++
			info.Bytes += x.Entry.Size
		case entry.Dir:
			info.Dirs++
		case entry.Symlink:
			info.Symlinks++
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	if err := revision.Err(); err != nil {
		return err
	}
	if r.OnlyWithheld {
		return emit(api.TreeItem{Info: &api.TreeInfo{Folder: f.Name, Notice: withheldNotice(withheld)}})
	}
	if p != "" && info.Files+info.Dirs+info.Symlinks == 0 {
		return s.resolver.NotExistError(v, f, p, c.Revision)
	}
	info.Notice, info.Actions = revisions.NotePurged(info.Notice, purged, s.hasCheckpoints)
	if leftOut := withheldNotice(withheld); leftOut != "" {
		info.Notice = revisions.JoinNotices(info.Notice, leftOut)
	}
	if r.Lease {
		var release func()
		info.Lease, release = s.leased.add(s, v, f)
		defer release()
	}
	if err := emit(api.TreeItem{Info: &info}); err != nil {
		return err
	}
	err = folder.Tree(p, c.Revision, func(x meta.Version) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		isWithheld := withholding.Covers(x.Path, x.Entry.Kind)
		if err := revision.Err(); err != nil {
			return err
		}
		if x.Purged || isWithheld {
			return nil
		}
		it := api.TreeItem{State: pathState(v, f.ID, x)}
		it.Path, it.PathB64 = api.EncodePath(string(x.Path))
		return emit(it)
	})
	if err != nil {
		return err
	}
	if !r.Lease {
		return nil
	}
	return emit(api.TreeItem{End: true})
}

func withheldNotice(w reconcile.WithheldPaths) string {
	if w.Count == 0 {
		return ""
	}
	var names []string
	for _, p := range w.Sample {
		names = append(names, api.InertPath(p))
	}
	if w.Count > len(w.Sample) {
		names = append(names, "...")
	}
	paths := english.Plural(w.Count, "path is", "paths are")
	return fmt.Sprintf("%s left out, because %s: %s", paths, reason.CouldDoHarm, strings.Join(names, ", "))
}

// cat writes a version of a file to the writer returned by start, fetching missing chunks from
// peers. For a symlink it writes the target.
func (s *reader) cat(ctx context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
	fresh, err := s.source.freshness(ctx, r.Linearizable)
	if err != nil {
		return err
	}
	lease := s.leases.Acquire()
	defer lease.Release()
	v, f, p, release, err := s.viewFor(r)
	if err != nil {
		return err
	}
	defer release()
	c, err := s.resolver.Resolve(v, f, p, r.Rev)
	if err != nil {
		return err
	}
	folder := v.In(f.ID)
	if r.Lease == "" {
		lease.declare(revisionScope(f.ID, revisions.CommittedUpTo(folder, c.Revision)))
	} else {
		lease.declare() // the Tree call's lease covers this read
	}
	p = c.Path
	x, ok, err := folder.At(p, c.Revision)
	if err != nil {
		return err
	}
	if p == "" || x.Entry.Kind == entry.Dir {
		return api.Failf("%s@%s is a directory", r.Target, r.Rev).
			WithActions(action.TerminalAdvice("specify a file, or use `lockstep restore` for a directory"))
	}
	x.Entry = revisions.EntryAt(x, c.Revision)
	if !ok || x.Entry.Kind == entry.Absent {
		return s.resolver.NotExistError(v, f, p, c.Revision)
	}
	if x.Purged {
		return revisions.PurgedError(f.Name, x)
	}
	info := api.CatInfo{
		Folder: f.Name, Revision: revisions.PublicNumber(folder, x.Revision), Size: x.Entry.Size, Fresh: fresh,
		Notice: c.Notice,
	}
	info.Path, info.PathB64 = api.EncodePath(string(p))
	if x.Entry.Kind == entry.Symlink {
		info.Size = int64(len(x.Entry.Target))
		_, err := io.WriteString(start(info), x.Entry.Target)
		return err
	}
	info.Content = x.Entry.Hash.String()
	commit, _, err := folder.Commit(x.Revision)
	if err != nil {
		return err
	}
	src := fetch.Reader(ctx, s.chunks, s.puller, f.ID, []id.Node{commit.Node, commit.Proposer()}, chunks.File{
		Size: x.Entry.Size, Content: x.Entry.Hash, Manifest: x.Entry.Manifest,
	})
	defer src.Close()
	_, err = io.Copy(start(info), src)
	if errors.Is(err, chunks.ErrMissing) {
		err = s.source.unavailable(v, f, commit, err)
	}
	return err
}

// leasedViews holds the views that Tree calls have leased to clients. Reading through one lets
// a restore finish even if its revision is pruned in the meantime.
type leasedViews struct{ all sync.Map } // token -> *leasedView

type leasedView struct {
	reader  *reader // the history that v belongs to
	v       *meta.View
	f       meta.Folder
	reading sync.RWMutex // write-locked permanently on release
}

// add registers v under a random token. release unregisters it and waits for reads in progress,
// after which v may be closed.
func (h *leasedViews) add(r *reader, v *meta.View, f meta.Folder) (name string, release func()) {
	name = rand.Text()
	x := &leasedView{reader: r, v: v, f: f}
	h.all.Store(name, x)
	return name, func() {
		h.all.Delete(name)
		x.reading.Lock()
	}
}

// reader returns the reader that leased the view with the given token.
func (h *leasedViews) reader(name string) (*reader, bool) {
	x, ok := h.all.Load(name)
	if !ok {
		return nil, false
	}
	return x.(*leasedView).reader, true
}

// viewFor returns the view, folder and path for a Cat request. A leased view supplies its own
// folder record, because the folder may since have been renamed or removed.
func (s *reader) viewFor(r api.CatRequest) (v *meta.View, f meta.Folder, p id.Path, release func(), err error) {
	if r.Lease == "" {
		if f, _, p, err = s.source.resolve(r.Target); err != nil {
			return nil, f, p, nil, err
		}
		if r.Linearizable {
			v = s.views.Committed()
		} else {
			v, err = s.views.For(r.Rev, f.ID)
		}
		return v, f, p, func() { v.Close() }, err
	}
	if p, err = manager.ParseRelative(string(r.Target.Rel)); err != nil {
		return nil, f, p, nil, err
	}
	all, ok := s.leased.all.Load(r.Lease)
	if !ok || !all.(*leasedView).reading.TryRLock() {
		return nil, f, p, nil, fmt.Errorf("read %s@%s: the lease on this revision has expired", r.Target, r.Rev)
	}
	x := all.(*leasedView)
	return x.v, x.f, p, x.reading.RUnlock, nil
}
