package watcher

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
	"github.com/lockstep-sync/lockstep/watcher/settle"
)

const (
	// freshLook is how old a look may be at hand-over. An older one is repeated, as
	// is every one that found nothing: a file that is back must not be told as gone.
	freshLook = 20 * time.Millisecond
	// maxRetry bounds how long an offer stands before it is built anew.
	maxRetry = 10 * time.Second
	// mostOpen bounds how many paths that have not settled are looked at for what is gone.
	mostOpen = 5000
	// renameWait bounds how long a path that is gone waits for its new one, whatever keeps
	// that from being told.
	renameWait = 10 * time.Second
	// mostNames bounds how many names in a directory are looked at for one of its old path.
	mostNames = 100
)

// batch is a batch on its way.
type batch struct {
	b       Batch
	settled map[id.Path]settle.Settled // by reported path
	lowest  uint64                     // the lowest number of them
	until   time.Time                  // when the offer is too old
	// turn lies between the numbers of what became dirty before it was received, at a time, and since.
	turn uint64
	at   time.Time

	ends ends
}

// ends are the times at which what a batch tells was heard to be there no more: see Dirty.Ended.
type ends struct{ at sync.Map } // id.Path to time.Time

func (e *ends) of(p id.Path) time.Time {
	if e != nil {
		if at, ok := e.at.Load(p); ok {
			return at.(time.Time)
		}
	}
	return time.Time{}
}

// heard takes an event for p. That alone ends nothing: it may be of a chmod, or a late one of the very write that is told.
func (b *batch) heard(n vfs.DirCache, p id.Path, now time.Time) {
	if !b.has(p) || !b.ends.of(p).IsZero() {
		return
	}
	if st, err := n.Lstat(p); err == nil && !st.SameFile(b.settled[p].Stat) {
		b.ends.at.Store(p, now)
	}
}

func (b *batch) size() int {
	if b == nil {
		return 0
	}
	return len(b.settled)
}

// has reports whether p was told in b.
func (b *batch) has(p id.Path) bool {
	if b == nil {
		return false
	}
	_, is := b.settled[p]
	return is
}

// atMost reports whether something in b became dirty before the mark was taken.
func (b *batch) atMost(mark uint64) bool { return b != nil && b.lowest <= mark }

// offer makes a batch when it is time and none is out.
func (l *loop) offer() {
	if l.fatal != nil || l.out != nil {
		return
	}
	now := time.Now()
	if l.offered != nil {
		if now.Before(l.offered.until) {
			return
		}
		l.takeBack(now)
	}
	if !l.m.Ready(now) && (len(l.news) == 0 || !l.m.Idle()) || l.paused(now) {
		l.forget(now)
		return
	}
	l.withFS(func(f vfs.FS) error {
		if !l.pass(f, now) {
			return nil
		}
		batch := l.m.Close(now)
		near := vfs.NewDirCache(f)
		defer near.Close()
		b := &builder{l: l, f: f, near: near, now: now, in: make(map[id.Path]Dirty, len(batch)), settled: make(map[id.Path]settle.Settled, len(batch)),
			real: make(map[id.Path]bool)}
		return b.build(batch)
	})
}

// takeBack undoes an offer that nobody took: by now it may be wrong.
func (l *loop) takeBack(now time.Time) {
	o := l.offered
	l.offered = nil
	l.retry = min(2*l.retry, maxRetry)
	back := make([]settle.Settled, 0, len(o.settled))
	for _, s := range o.settled {
		back = append(back, s)
	}
	l.m.Return(back, now)
	for _, d := range o.b.Paths {
		if _, ok := o.settled[d.Path]; !ok && d.Blocked != "" {
			l.news = append(l.news, d)
		}
	}
}

// builder makes one batch of settled paths. Each is compared once more with the
// disk and the index, since both have gone on.
type builder struct {
	l       *loop
	f       vfs.FS
	near    vfs.DirCache // of f, for what is there: a look some ms old tells nothing as gone
	now     time.Time
	in      map[id.Path]Dirty
	settled map[id.Path]settle.Settled
	real    map[id.Path]bool // directories: whether they are ones on the disk
	gone    bool
	open    map[uint64]settle.Settled // by inode number: what is at paths that are still dirty; nil: not looked at
}

func (b *builder) build(batch []settle.Settled) error {
	l := b.l
	if slices.ContainsFunc(batch, func(s settle.Settled) bool { return s.Stat.Kind == vfs.Absent && s.Blocked == "" }) {
		if err := CheckOpened(b.f, l.w.o.Folder); err != nil {
			return b.noMarker(batch, err)
		}
	}
	for _, s := range batch { // first, for what they say of the rest
		if s.Path.Base() == ignore.Name {
			l.reloadRules(b.f, s.Path.Dir())
		}
	}
	for _, gone := range []bool{false, true} { // last what is gone: it waits for what of the rest does not go
		for _, s := range batch {
			if (s.Stat.Kind == vfs.Absent && s.Blocked == "") != gone {
				continue
			}
			if err := b.add(s); err != nil {
				return err
			}
		}
	}
	if b.gone {
		// Invariant: what is told as gone was not there while the root was: the marker
		// was there before the look and after it.
		if err := CheckOpened(b.f, l.w.o.Folder); err != nil {
			return b.noMarker(batch, err)
		}
	}
	for _, d := range l.news {
		if _, ok := b.in[d.Path]; !ok {
			b.in[d.Path] = d
		}
	}
	l.news = nil
	if len(b.in) == 0 {
		return nil
	}
	l.offered = b.finish()
	return nil
}

// noMarker ends the watcher where the marker is missing; where that cannot be
// told, the batch is built again later.
func (b *builder) noMarker(batch []settle.Settled, err error) error {
	if errors.Is(err, ErrRootMissing) {
		return err
	}
	b.l.w.log.Warn("the folder's marker cannot be read", "error", err)
	b.l.m.Return(batch, b.now)
	b.l.pause = b.now.Add(pauseFor)
	return nil
}

// add adds a settled path, unless there is nothing to report any more.
func (b *builder) add(s settle.Settled) error {
	if s.Blocked != "" {
		b.put(s, vfs.Stat{}, s.Path)
		return nil
	}
	st := s.Stat
	if st.Kind == vfs.Absent || b.now.Sub(s.At) > freshLook {
		look := b.near.Lstat
		if st.Kind == vfs.Absent {
			look = b.f.Lstat
		}
		again, err := look(s.Path)
		if errors.Is(err, vfs.ErrEscape) { // with a symlink above it, it is not there
			again, err = vfs.Stat{}, nil
		}
		goesOn := s.Overdue && again.Kind == vfs.File && st.Kind == vfs.File
		if err != nil || !again.Same(st) && !goesOn && !(again.SameFile(st) && again.Mode&0o222 == 0) {
			b.l.m.Requeue(s, b.now)
			return nil
		}
		st = again // git sets the times of its objects: what names them must not go without them
	}
	known, had, err := b.l.w.o.Known.Lookup(s.Path)
	if err != nil {
		return indexError(s.Path, err)
	}
	if st.Kind == vfs.Absent {
		return b.addGone(s, known, had)
	}
	if had && known.Same(st) && !known.MayHaveMoved(st) {
		return nil
	}
	if !had {
		if skip, err := b.l.w.skips(b.f, s.Path, st); err != nil || skip {
			return err
		}
	}
	ok, err := b.parents(s)
	if err != nil {
		return err
	}
	if !ok {
		b.l.m.Requeue(s, b.now)
		return nil
	}
	b.put(s, st, s.Path)
	return nil
}

// addGone adds the topmost recorded path that is gone with s.
func (b *builder) addGone(s settle.Settled, was vfs.Stat, had bool) error {
	top := s.Path
	for d := s.Path.Dir(); d != ""; d = d.Dir() {
		if b.isDir(d) {
			break
		}
		dir, known, err := b.l.w.o.Known.Lookup(d)
		if err != nil {
			return indexError(d, err)
		}
		if !known || dir.Kind != vfs.Dir { // a file that is recorded there says nothing of what was in a directory
			continue
		}
		st, err := b.f.Lstat(d)
		if err != nil { // neither there nor gone, as far as one can tell
			b.l.m.Touch(d, b.now)
			return nil
		}
		if st.Kind != vfs.Absent { // something else took a directory's place
			b.l.m.Touch(d, b.now)
			return nil
		}
		top, was, had = d, dir, true
	}
	if !had {
		return nil
	}
	if waits, err := b.renamed(s, top, was); err != nil {
		return err
	} else if waits {
		b.l.m.Requeue(s, b.now)
		return nil
	}
	b.gone = true
	b.put(s, vfs.Stat{}, top)
	return nil
}

// renamed reports whether what was recorded at top, which is gone with s, is at a path that
// is still dirty. Told as gone before that one is told, it would be a deletion, and a new file.
func (b *builder) renamed(s settle.Settled, top id.Path, was vfs.Stat) (bool, error) {
	if was.Ino == 0 || b.now.Sub(s.Gone) > renameWait {
		return false, nil
	}
	if b.open == nil {
		b.lookAtOpen()
	}
	to, ok := b.open[was.Ino]
	// The number alone may be that of something new, which was given it again.
	switch {
	case !ok || to.Stat.Kind != was.Kind:
		return false, nil
	case was.Kind == vfs.Dir:
		return b.sameDir(top, to.Path)
	}
	if alike := to.Stat.Size == was.Size && to.Stat.MTime == was.MTime; alike || was.Kind != vfs.File {
		return alike, nil
	}
	same, _ := vfs.IsSameInode(b.f, to.Path, was)
	return same, nil
}

// sameDir reports whether something that was recorded in the directory from is in to, as it was.
func (b *builder) sameDir(from, to id.Path) (bool, error) {
	names, err := b.f.ReadDir(to)
	if err != nil {
		return false, nil // whatever it is, nobody waits for it
	}
	for _, name := range names[:min(len(names), mostNames)] {
		known, had, err := b.l.w.o.Known.Lookup(from.Join(name))
		if err != nil {
			return false, indexError(from.Join(name), err)
		}
		if !had {
			continue
		}
		if st, err := b.near.Lstat(to.Join(name)); err == nil && st.Same(known) {
			return true, nil
		}
	}
	return false, nil
}

// lookAtOpen fills open.
func (b *builder) lookAtOpen() {
	b.open = make(map[uint64]settle.Settled)
	looks := 0
	b.l.m.Each(func(s settle.Settled, isSettled bool) {
		if !isSettled {
			if looks++; looks > mostOpen {
				return
			}
			var err error
			if s.Stat, err = b.near.Lstat(s.Path); err != nil {
				return
			}
		}
		if s.Stat.Kind != vfs.Absent {
			b.open[s.Stat.Ino] = s
		}
	})
}

// parents adds the directories above s that are not recorded. It is false where
// there is none on the disk, so that s cannot be there either.
func (b *builder) parents(s settle.Settled) (bool, error) {
	for d := s.Path.Dir(); d != ""; d = d.Dir() {
		if _, ok := b.in[d]; ok {
			return true, nil
		}
		if !b.isDir(d) {
			return false, nil
		}
		known, had, err := b.l.w.o.Known.Lookup(d)
		if err != nil {
			return false, indexError(d, err)
		}
		if had && known.Kind == vfs.Dir {
			return true, nil
		}
		st, err := b.f.Lstat(d)
		if err != nil || st.Kind != vfs.Dir {
			return false, nil
		}
		b.in[d] = Dirty{Path: d, Stat: st, Seen: s.First, Settled: s.At}
	}
	return true, nil
}

// isDir reports whether d is a directory on the disk.
func (b *builder) isDir(d id.Path) bool {
	is, ok := b.real[d]
	if !ok {
		st, err := b.f.Lstat(d)
		is = err == nil && st.Kind == vfs.Dir
		b.real[d] = is
	}
	return is
}

// put adds s, reported as p.
func (b *builder) put(s settle.Settled, st vfs.Stat, p id.Path) {
	if old, ok := b.settled[p]; ok {
		s.Number = min(s.Number, old.Number)
		if old.First.Before(s.First) {
			s.First = old.First
		}
	}
	s.Path = p
	b.settled[p] = s
	b.in[p] = Dirty{Path: p, Stat: st, Seen: s.First, Settled: s.At, Overdue: s.Overdue, Tries: s.Tries, PutOff: s.PutOff, Blocked: s.Blocked}
}

// finish makes the batch.
func (b *builder) finish() *batch {
	l := b.l
	out := &batch{settled: b.settled, until: b.now.Add(l.retry), lowest: ^uint64(0)}
	paths := make([]Dirty, 0, len(b.in))
	for p, d := range b.in {
		d.ends = &out.ends
		paths = append(paths, d)
		if s, ok := b.settled[p]; ok {
			out.lowest = min(out.lowest, s.Number)
		}
	}
	slices.SortFunc(paths, func(x, y Dirty) int { return strings.Compare(string(x.Path), string(y.Path)) })
	var once sync.Once
	out.b = Batch{Turn: l.m.Turn(), Paths: paths, Done: func() { once.Do(func() { l.w.in.call(func(l *loop) { l.done(out) }) }) }}
	return out
}

// done takes the consumer's word that a batch has been dealt with.
func (l *loop) done(b *batch) {
	if l.out == b {
		l.out = nil
	}
}
