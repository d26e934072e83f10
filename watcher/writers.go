package watcher

import (
	"maps"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/settle"
)

// writerPollInterval is the minimum interval between polls of open files.
const writerPollInterval = time.Second

// writer is the state of a file that was reported while it was open or mapped for writing. Such
// a file is polled, because writing to a mapping generates no event and need not change its stat.
type writer struct {
	stat   vfs.Stat // as last reported or polled
	closed bool     // the final report is under way
}

// trackWriter records that p is being reported and returns the value of Dirty.Reread.
func (l *loop) trackWriter(p id.Path, st vfs.Stat, open bool) (reread bool) {
	if st.Kind != vfs.File {
		delete(l.writers, p)
		return false
	}
	if _, reread = l.writers[p]; reread || open {
		l.writers[p] = writer{stat: st, closed: !open}
		if l.nextWriterPoll.IsZero() {
			l.nextWriterPoll = time.Now().Add(writerPollInterval)
		}
	}
	return reread
}

// forgetClosedWriters stops tracking the files whose final report has been acknowledged.
func (l *loop) forgetClosedWriters() {
	maps.DeleteFunc(l.writers, func(p id.Path, w writer) bool { return w.closed && !l.isDirty(p) })
}

// pollWriters marks the open files that have changed or been closed as dirty.
func (l *loop) pollWriters() {
	l.forgetClosedWriters()
	if len(l.writers) == 0 {
		l.nextWriterPoll = time.Time{}
		return
	}
	now := time.Now()
	l.nextWriterPoll = now.Add(max(writerPollInterval, time.Duration(len(l.writers))*time.Millisecond))
	l.withFS(func(f vfs.FS) error {
		n := vfs.NewDirCache(f)
		defer n.Close()
		for p, w := range l.writers {
			if l.isDirty(p) {
				continue
			}
			var res checkResult
			if st, err := n.Lstat(p); err == nil && st.Kind == vfs.File {
				res.Stat = st
				l.w.probe(n, p, &res)
			}
			if closed := res.Probe != settle.Busy; closed || !w.stat.Same(res.Stat) {
				l.writers[p] = writer{stat: res.Stat, closed: closed}
				l.machine.Found(p, now)
			}
		}
		return nil
	})
}
