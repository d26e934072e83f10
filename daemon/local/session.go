package local

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Session is what a node remembers of a folder's disk from one start to the next, to tell after a
// power cut which files may have lost what was recorded of them.
type Session struct {
	// Boot names the run of the machine and the mount of the disk; "" is unknown.
	Boot string `json:"boot"`
	// Clean: nobody kept the folder any more, and all that was recorded was durable.
	Clean bool `json:"clean,omitempty"`
	// Firm is the newest epoch of which all files are durable, and Seen the newest revision that
	// was on the disk by then.
	Firm uint64      `json:"firm"`
	Seen id.Revision `json:"seen"`
	// Cut is when the disk was first looked at after the last power cut, by its own clock in
	// nanoseconds since 1970; 0: there was none, or all that it left is dealt with.
	Cut int64 `json:"cut,omitempty"`
	// Doubted are the inodes of files that a sync has failed for since the machine was started, in order: whatever is
	// recorded of them later, under any name, may be in memory alone. See Doubt.
	Doubted []uint64 `json:"doubted,omitempty"`
}

// maxDoubted bounds Session.Doubted, which is written every few seconds. Of further files their rows alone say so: Doubtful.
const maxDoubted = 4096

// Doubt notes that a sync has failed for a file.
func (s *Session) Doubt(st vfs.Stat) {
	if i, is := slices.BinarySearch(s.Doubted, st.Ino); !is && st.Kind == vfs.File && st.Ino != 0 && len(s.Doubted) < maxDoubted {
		s.Doubted = slices.Insert(s.Doubted, i, st.Ino)
	}
}

// Durable reports whether the disk is known to keep what r records.
func (s *Session) Durable(r Row) bool {
	if _, is := slices.BinarySearch(s.Doubted, r.Stat.Ino); is && r.Stat.Kind == vfs.File {
		return false
	}
	return r.Fsynced || r.Epoch <= s.Firm
}

// Session returns what SetSession kept of a folder.
func (d *DB) Session(f id.Folder) (s Session, ok bool, err error) {
	v, ok, err := d.kv.Get(folderKey(keySession, f))
	if err != nil || !ok {
		return s, false, err
	}
	if err := json.Unmarshal(v, &s); err != nil {
		return s, false, fmt.Errorf("decode folder session: %w", err)
	}
	return s, true, nil
}

// SetSession keeps what a node remembers of a folder's disk.
func (b *Batch) SetSession(f id.Folder, s Session) {
	v, err := json.Marshal(s)
	if err != nil {
		panic("local: encode folder session: " + err.Error()) // no field can fail
	}
	b.b.Set(folderKey(keySession, f), v)
}

// maxTouched is how many paths of a folder are remembered: beyond that its whole filesystem is
// as soon synced.
const maxTouched = 64

// Touched are paths whose records were written or dropped.
type Touched struct {
	Paths map[id.Path]struct{}
	Many  bool // more than are listed
	last  time.Time
}

// Add notes a path.
func (t *Touched) Add(p id.Path) {
	if t.Paths == nil {
		t.Paths = make(map[id.Path]struct{})
	}
	if len(t.Paths) < maxTouched {
		t.Paths[p] = struct{}{}
	} else if _, ok := t.Paths[p]; !ok {
		t.Many = true
	}
}

func (b *Batch) touch(f id.Folder, p id.Path) {
	if b.touched == nil {
		b.touched = make(map[id.Folder]*Touched)
	}
	t := b.touched[f]
	if t == nil {
		t = new(Touched)
		b.touched[f] = t
	}
	t.Add(p)
}

func (d *DB) addTouched(all map[id.Folder]*Touched) {
	if len(all) == 0 {
		return
	}
	d.touchedMu.Lock()
	defer d.touchedMu.Unlock()
	now := time.Now()
	for f, t := range all {
		t.last = now
		was := d.touched[f]
		if was == nil {
			d.touched[f] = t
			continue
		}
		was.Many, was.last = was.Many || t.Many, now
		for p := range t.Paths {
			was.Add(p)
		}
	}
}

// firstEpoch begins an epoch that no record has.
func (d *DB) firstEpoch() error {
	v, ok, err := d.kv.Get(miscKey("epoch"))
	if err != nil {
		return err
	}
	if ok && len(v) == 8 {
		d.epoch.Store(binary.BigEndian.Uint64(v))
	}
	_, err = d.nextEpoch()
	return err
}

// nextEpoch is kept before any record of it, so a power cut takes none of its records alone.
func (d *DB) nextEpoch() (ended uint64, err error) {
	ended = d.epoch.Load()
	b := d.kv.NewBatch()
	b.Set(miscKey("epoch"), binary.BigEndian.AppendUint64(nil, ended+1))
	if err := b.Commit(false); err != nil {
		return 0, err
	}
	d.epoch.Store(ended + 1)
	return ended, nil
}

// EndEpoch returns what was recorded of a folder since the last call, and begins a new epoch:
// once the files of all that is synced, so is every record up to the one that has ended. The
// folder's lock is held. Ok is false, and nothing begins, where nothing was recorded.
func (d *DB) EndEpoch(f id.Folder) (ended uint64, t Touched, ok bool, err error) {
	d.touchedMu.Lock()
	defer d.touchedMu.Unlock()
	was := d.touched[f]
	if was == nil {
		return 0, t, false, nil
	}
	if ended, err = d.nextEpoch(); err != nil {
		return 0, t, false, err
	}
	delete(d.touched, f)
	return ended, *was, true, nil
}

// LastTouched is when something of a folder was recorded last in this epoch; zero: nothing was.
func (d *DB) LastTouched(f id.Folder) time.Time {
	d.touchedMu.Lock()
	defer d.touchedMu.Unlock()
	if t := d.touched[f]; t != nil {
		return t.last
	}
	return time.Time{}
}

// TouchAll has everything of a folder count as recorded since the last epoch: after a start, and where something
// could not be made durable.
func (d *DB) TouchAll(f id.Folder) { d.addTouched(map[id.Folder]*Touched{f: {Many: true}}) }
