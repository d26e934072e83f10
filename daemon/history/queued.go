package history

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// commitGrace is how long a save is left out of history while there is a leader to commit it.
	commitGrace = 3 * time.Second
	// importChanges is the size of a commit that suggests a bulk change. While a leader is working
	// through one, every request would have to replay the rest of it.
	importChanges = 500
	// viewLifetime is how long an unused view of the queue is cached.
	viewLifetime = 5 * time.Second
)

// view returns the history in which to resolve r. It includes the folders' queued saves, unless those
// are about to be committed. The caller must close it.
func (s *reader) view(r api.Rev, folders ...id.Folder) (*meta.View, error) {
	committedNumber := r.Kind == api.RevNumber && !api.IsQueued(r.Number)
	if s.local == nil || r.Kind == api.RevTag || committedNumber {
		return s.machine.View(), nil
	}
	for _, f := range folders {
		waiting := false
		err := s.local.Queue(f, 0, func(it local.Item) error {
			waiting = r.Kind == api.RevNumber || !s.source.hasLeader()
			if !waiting {
				cmd, _ := propose.Decode(it.Body) // queuedView reports an error.
				commit, ok := cmd.(meta.CommitCmd)
				if !ok {
					return nil
				}
				waiting = time.Since(commit.Saved()) > commitGrace && len(commit.Changes) < importChanges
			}
			return errStop
		})
		if err := ignoreStop(err); err != nil {
			return nil, err
		}
		if waiting {
			return s.queuedView(slices.Compact(folders)...)
		}
	}
	return s.machine.View(), nil
}

// queuedView returns the history with the folders' queued saves. The caller must close it.
func (s *reader) queuedView(folders ...id.Folder) (*meta.View, error) {
	key := fmt.Sprint(s.machine.AppliedIndex())
	for _, f := range folders {
		last, err := s.local.LastSequence(f)
		if err != nil {
			return nil, err
		}
		key += fmt.Sprintf(" %s:%d", f, last)
	}
	return s.cache.get(key, func() (*meta.View, error) {
		// The queue is read first, so that a save that is committed meanwhile is not missed.
		var queue []meta.QueuedCommit
		for _, f := range folders {
			err := s.local.Queue(f, 0, func(it local.Item) error {
				cmd, err := propose.Decode(it.Body)
				if len(meta.Edits(cmd)) > 0 {
					queue = append(queue, meta.QueuedCommit{Sequence: it.Sequence, CommitCmd: cmd.(meta.CommitCmd)})
				}
				return err
			})
			if err != nil {
				return nil, fmt.Errorf("read queued saves: %w", err)
			}
		}
		return s.machine.ViewWith(s.self, queue)
	})
}

// viewCache holds the last view of the queue, because a diff or a listing can take many requests.
type viewCache struct {
	mu     sync.Mutex
	key    string
	view   *meta.View
	expiry *time.Timer
}

func (c *viewCache) get(key string, open func() (*meta.View, error)) (*meta.View, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.key != key {
		c.drop()
		v, err := open()
		if err != nil {
			return nil, err
		}
		c.key = key
		c.view = v
		c.expiry = time.AfterFunc(viewLifetime, c.clear)
	}
	c.expiry.Reset(viewLifetime)
	return c.view.Hold(), nil
}

func (c *viewCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop()
}

func (c *viewCache) drop() {
	if c.view != nil {
		c.expiry.Stop()
		_ = c.view.Close() // Its readers have seen any error.
		c.key = ""
		c.view = nil
	}
}

// savesPerSecond is how many values of saveID belong to one second.
const savesPerSecond = 1_000_000

// saveID returns the number by which clients know c while it is queued. It consists of the second of the
// save and six digits of the commit's ID, so it is the same on every machine, whoever commits it.
// A commit without an ID is never carried, and has milliseconds and its sequence number instead.
func saveID(c meta.Commit) uint64 {
	saved := cmp.Or(c.Saved, c.Time)
	if c.ID.IsZero() {
		return api.FirstQueued + uint64(max(saved.UnixMilli(), 0))*1000 + uint64(c.Sequence)%1000
	}
	return api.FirstQueued + uint64(max(saved.Unix(), 0))*savesPerSecond + binary.BigEndian.Uint64(c.ID[:])%savesPerSecond
}

// lookupSave returns the revision with the given saveID, which may have been committed since.
func lookupSave(v *meta.View, f meta.Folder, n uint64) (found id.Revision, err error) {
	newest, err := v.NewestSaved(f.ID, time.Unix(int64((n-api.FirstQueued)/savesPerSecond+1), 0))
	if err != nil {
		return 0, err
	}
	err = v.Commits(f.ID, newest, 1, func(c meta.Commit) error {
		if saveID(c) != n {
			return nil
		}
		found = c.Revision
		return errStop
	})
	if err == nil {
		err = reason.Errorf(reason.UnknownSave, "folder %q has no save %s on this machine", f.Name, api.FormatRevision(n)).
			WithFolder(f.Name)
	}
	return found, ignoreStop(err)
}

// committedUpTo returns the newest revision up to r that is not queued.
func committedUpTo(v *meta.View, f id.Folder, r id.Revision) id.Revision {
	if queued := v.Queued(f); len(queued) > 0 {
		return min(r, queued[0].Revision-1)
	}
	return r
}

// publicNumber returns the number by which clients know r. The position of a queued revision must
// never reach them, because another node's commit can take it.
func publicNumber(v *meta.View, f id.Folder, r id.Revision) uint64 {
	if n := r - committedUpTo(v, f, r); n > 0 {
		return saveID(v.Queued(f)[n-1])
	}
	return uint64(r)
}

// label formats r for a message.
func label(v *meta.View, f id.Folder, r id.Revision) string {
	return api.FormatRevision(publicNumber(v, f, r))
}

// saveOf describes when c was saved, whether it is queued, and who carried it.
func (s *reader) saveOf(v *meta.View, c meta.Commit) (save api.Save) {
	if c.Time.Sub(c.SavedAt()) >= time.Second {
		save.Saved = c.SavedAt()
	}
	if n := publicNumber(v, c.Folder, c.Revision); api.IsQueued(n) {
		save.Queued = api.FormatRevision(n)
	}
	if c.Carrier.IsZero() {
		return save
	}
	// Every save by a guest arrives through a member, so that is not worth showing.
	if isGuest, err := v.IsGuest(c.Node); err != nil || !isGuest {
		save.Carrier = s.source.nodeName(c.Carrier)
	}
	return save
}
