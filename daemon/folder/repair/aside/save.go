package aside

import (
	"context"
	"errors"
	"io"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// save collects the files of one directory for a commit.
type save struct {
	opts Options
	ws   *workspace.Workspace
	fs   vfs.FS

	commit *Commit
	// marks has the marks to store together with the commit.
	marks map[id.Path]string
	// release ends the lease that protects the content of commit until it is queued. It may be nil.
	release func()
}

func newSave(r *Recorder, f vfs.FS) *save {
	return &save{opts: r.opts, ws: r.ws, fs: f, commit: NewCommit(), marks: map[id.Path]string{}}
}

// discard forgets what has not been queued.
func (s *save) discard() {
	if s.release != nil {
		s.release()
	}
	s.release = nil
	s.commit = NewCommit()
	clear(s.marks)
}

// queue stores the marks, and queues the commit unless it is empty.
func (s *save) queue(ctx context.Context) error {
	defer s.discard()
	if len(s.marks) == 0 {
		return nil
	}
	if err := s.ws.Chunks.Sync(ctx); err != nil {
		return err
	}
	b := s.ws.Local.NewBatch()
	for p, mark := range s.marks {
		b.SetAsideMark(s.ws.ID, p, mark)
	}
	if s.commit.IsEmpty() {
		return b.Commit(false)
	}
	return s.opts.Queue(ctx, b, s.commit.Command(s.ws.ID))
}

// add examines x unless that has been done, and adds it to the commit if history needs it.
func (s *save) add(ctx context.Context, x file) error {
	mark, _, err := s.ws.Local.AsideMark(s.ws.ID, x.path())
	if err != nil || mark == neverSend || mark == x.mark() {
		return err
	}
	rule := s.ruleFor(x)
	switch {
	case rule.Ignored() && rule.Rule.Unusable():
		return errLater
	case rule.Ignored(), x.from.Check() != nil:
		s.marks[x.path()] = neverSend
		return nil
	case s.opts.Level() < level.Aside:
		return errLater
	}
	content, isNeeded, err := s.read(ctx, x)
	if err != nil {
		return err
	}
	if isNeeded {
		if err := s.create(x, content); err != nil {
			return err
		}
	}
	s.marks[x.path()] = x.mark()
	return nil
}

// ruleFor returns a rule that ignores x, if there is one. A directory takes its ignore files along when it is set aside,
// and they still protect the files that came with them.
func (s *save) ruleFor(x file) ignore.Match {
	// The folder's rules come first, so that an ignore file which is being moved is seen in one of its places.
	if rule := s.opts.Rule(s.fs, x.from); rule.Ignored() {
		return rule
	}
	var moved ignore.Set
	for dir := x.from; dir != ""; {
		dir = dir.Dir()
		moved.Put(dir, watcher.ReadRules(s.fs, dir.Rebase("", x.dir)))
	}
	const isDir = false
	return moved.Match(x.from, isDir)
}

// read returns the content of x and stores it, unless history does not need it.
func (s *save) read(ctx context.Context, x file) (content entry.Content, isNeeded bool, err error) {
	if x.stat.Kind == vfs.Symlink {
		content.Target, err = s.fs.Readlink(x.path())
		if err != nil {
			return content, false, err
		}
		isNeeded, err = s.isNeeded(x, content)
		return content, isNeeded, err
	}
	// The log of a database is stored as a part of it, and is of no use alone.
	if x.stat.Size == 0 || sqlite.Owner(s.fs, x.path()) != "" {
		return content, false, nil
	}
	h, err := s.fs.Open(x.path())
	if err != nil {
		return content, false, err
	}
	defer h.Close()
	lease, err := h.Lease()
	if errors.Is(err, vfs.ErrBusy) { // It is still being written.
		return content, false, errLater
	}
	if err == nil {
		lease.Release()
	}
	store := func(r io.ReaderAt, size int64) (err error) {
		content, isNeeded, err = s.store(ctx, x, r, size)
		return err
	}
	if sqlite.HasLog(s.fs, x.path(), x.stat) {
		_, err = sqlite.Capture(ctx, sqlite.Source{
			FS: s.fs, Path: x.path(), File: h, TempDir: id.Path(id.ReservedName).Join("tmp"),
			Await: s.ws.AwaitTimestamp, Check: s.ws.CheckDatabase,
		}, store)
	} else {
		err = store(h, x.stat.Size)
	}
	if !workspace.HasStat(h, x.stat) {
		err = errLater
	}
	return content, isNeeded, err
}

// store is like read for the bytes of x. It hashes them first, because most files that a restored folder sets aside are
// old versions, which a machine that keeps no history has no room for.
func (s *save) store(ctx context.Context, x file, r io.ReaderAt, size int64) (_ entry.Content, isNeeded bool, _ error) {
	hash := blake3.New()
	if _, err := io.Copy(hash, io.NewSectionReader(workspace.Every(r, ctx.Err), 0, size)); err != nil {
		return entry.Content{}, false, err
	}
	isNeeded, err := s.isNeeded(x, entry.Content{Size: size, Hash: id.Digest(hash.Sum(nil))})
	if err != nil || !isNeeded {
		return entry.Content{}, false, err
	}
	if err := s.ws.Room(); err != nil {
		return entry.Content{}, false, err
	}
	if s.release == nil {
		s.release = s.ws.Chunks.Lease()
	}
	stored, err := s.ws.Chunks.Ingest(ctx, r, size, chunks.Pack)
	return workspace.ContentOf(stored), true, err
}

// isNeeded reports whether history lacks the content of x at its path, and was not told to erase it.
func (s *save) isNeeded(x file, content entry.Content) (bool, error) {
	view := s.ws.Machine.View()
	defer view.Close()
	folder := view.In(s.ws.ID)
	purges, err := folder.Purges()
	if err != nil {
		return false, err
	}
	for _, purge := range purges {
		if x.from.Within(purge.Path) && x.stat.MTime.Time().Before(purge.Time) {
			return false, nil
		}
	}
	had, err := folder.HadContent(x.from, entry.Entry{Kind: reconcile.KindOf(x.stat), Content: content})
	return !had, err
}

// create adds x to the commit.
func (s *save) create(x file, content entry.Content) error {
	value := entry.Entry{Kind: reconcile.KindOf(x.stat), Content: content, Attributes: reconcile.AttributesOf(x.stat)}
	_, err := s.commit.Add(x.from, value, func(p id.Path) (entry.Entry, error) {
		st, err := s.fs.Lstat(x.dir + "/" + p)
		return entry.Entry{Kind: entry.Dir, Attributes: reconcile.AttributesOf(st)}, err
	})
	return err
}
