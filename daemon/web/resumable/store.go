package resumable

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/fileops"
)

const (
	// lifetime is how long an upload or a receipt is kept after its last request.
	lifetime = 24 * time.Hour
	// maxUnfinished and maxReceipts are for one owner.
	maxUnfinished = 64
	maxReceipts   = 1000
	// abandonedAfter is when an upload may have to make way for a new one. Many people can share a link, and
	// those who have closed the page must not lock out the others for a day.
	abandonedAfter = 10 * time.Minute
	sweepInterval  = 5 * time.Second

	// An upload's data is in a file that is named after its ID. Its record has this suffix.
	recordSuffix = ".json"
)

// record is what survives a restart.
type record struct {
	Owner    string            `json:"owner"`
	Share    string            `json:"share"`
	Metadata map[string]string `json:"metadata"`
	Size     int64             `json:"size"`
	// Offset counts the bytes that are safely on the disk. It is less than Size until Saved.
	Offset int64 `json:"offset"`
	// Attempted is set before a save, which may then work even if it is not seen to.
	Attempted bool `json:"attempted"`
	// Key is the File.Key of each attempt.
	Key   string    `json:"key,omitempty"`
	Saved bool      `json:"saved"`
	Used  time.Time `json:"used"`
	// IsChunked is set for a Chunked upload. Its Size is that of its Chunks, and of the one that is arriving.
	IsChunked bool    `json:"chunked,omitempty"`
	Chunks    []Chunk `json:"chunks,omitempty"`
	// Offered is the highest number of a chunk that the client has tried to send.
	Offered int64 `json:"offered,omitempty"`
	// HasOfferedZero is set once the client has tried to send a chunk 0. The file then cannot begin with chunk 1.
	HasOfferedZero bool `json:"offered_zero,omitempty"`
}

type upload struct {
	id string
	// saving is needed besides tusd's lock, which does not cover empty files.
	saving sync.Mutex
	// charged is true while a commit accounts for the upload.
	charged atomic.Bool

	record   record // guarded by Store.mu
	requests int    // in progress; guarded by Store.mu
}

// Store keeps unfinished uploads. It is safe for concurrent use.
type Store struct {
	dir      spool.Dir
	protocol http.Handler
	// running ends with Run. Saves depend on it, and not on their requests.
	running context.Context
	stop    context.CancelFunc
	// added wakes Run, which has no timer while the Store is empty.
	added chan struct{}

	mu      sync.Mutex
	uploads map[string]*upload // by ID; guarded by mu
}

// Open returns the Store in dir, which is created on demand. It deletes what it cannot use, since clients still
// have their files. The caller must call Run.
func Open(dir spool.Dir) *Store {
	s := &Store{dir: dir, protocol: newProtocol(), uploads: make(map[string]*upload), added: make(chan struct{}, 1)}
	s.running, s.stop = context.WithCancel(context.Background())
	entries, _ := os.ReadDir(dir.Path) // If it is unusable, the first upload says so.
	for _, entry := range entries {
		if uploadID, isRecord := strings.CutSuffix(entry.Name(), recordSuffix); isRecord {
			s.load(uploadID)
		}
	}
	for _, entry := range entries {
		uploadID, isRecord := strings.CutSuffix(entry.Name(), recordSuffix)
		u := s.uploads[uploadID]
		isSavedData := u != nil && u.record.Saved && !isRecord
		if u == nil || isSavedData {
			s.deleteFile(entry.Name())
		}
	}
	return s
}

// DataSize returns how many bytes have arrived of the uploads in dir, which need not belong to a Store.
// It leaves out what it cannot read.
func DataSize(dir string) (bytes int64) {
	entries, _ := os.ReadDir(dir) // It is created on demand.
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), recordSuffix) || atomicfile.IsTemp(entry.Name()) {
			continue
		}
		if info, err := entry.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

func (s *Store) load(uploadID string) {
	data, err := atomicfile.ReadSmall(filepath.Join(s.dir.Path, uploadID+recordSuffix))
	if err != nil {
		return
	}
	if r, ok := decodeRecord(data); ok {
		s.uploads[uploadID] = &upload{id: uploadID, record: r}
	}
}

func decodeRecord(data []byte) (r record, ok bool) {
	if json.Unmarshal(data, &r) != nil || r.Offset < 0 || r.Size > maxSize {
		return record{}, false
	}
	if r.IsChunked {
		return r, r.Offset == r.Size && r.Size == sizeOf(r.Chunks)
	}
	if r.Saved || r.Size == 0 {
		return r, r.Offset == r.Size
	}
	return r, r.Offset < r.Size
}

// Sender says who makes an upload, with the values of Destination.Owner and Quota.Share.
type Sender struct{ Owner, Share string }

func (r record) sender() Sender { return Sender{Owner: r.Owner, Share: r.Share} }

// Run deletes the uploads that expire, and those of senders whose right to write has ended. Once ctx is done, it
// cancels the saves in progress and returns. hasEnded is not asked about the administrator.
func (s *Store) Run(ctx context.Context, hasEnded func(Sender) bool) {
	defer s.stop()
	for {
		if len(s.senders()) == 0 {
			select {
			case <-ctx.Done():
				return
			case <-s.added:
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(sweepInterval):
			s.sweep(hasEnded)
		}
	}
}

func (s *Store) sweep(hasEnded func(Sender) bool) {
	ended := make(map[Sender]bool)
	for sender := range s.senders() {
		ended[sender] = sender.Share != "" && hasEnded(sender)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.uploads {
		isOver := ended[u.record.sender()] || time.Since(u.record.Used) > lifetime
		if isOver && u.requests == 0 {
			s.removeLocked(u)
		}
	}
}

func (s *Store) senders() map[Sender]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	senders := make(map[Sender]bool)
	for _, u := range s.uploads {
		senders[u.record.sender()] = true
	}
	return senders
}

// Unfinished returns the sum of the announced sizes of a share's unfinished uploads.
func (s *Store) Unfinished(share string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unfinishedLocked(share)
}

func (s *Store) unfinishedLocked(share string) (bytes int64) {
	for _, u := range s.uploads {
		if !u.record.Saved && u.record.Share == share && !u.charged.Load() {
			bytes += u.record.Size
		}
	}
	return bytes
}

// Room returns the spool.Dir.Room of the disk that has the uploads.
func (s *Store) Room() (int64, error) { return s.dir.Room() }

// Usage describes the unfinished uploads of one share.
type Usage struct {
	Files int
	// Bytes is how much has arrived.
	Bytes int64
	// Expires is when the last of the uploads is deleted, unless a client continues one.
	Expires time.Time
}

// Usage returns, by share, the unfinished uploads that take space. The administrator's share is "".
func (s *Store) Usage() map[string]Usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	byShare := make(map[string]Usage)
	for _, u := range s.uploads {
		if u.record.Saved {
			continue
		}
		arrived := s.arrived(u)
		if arrived == 0 {
			continue
		}
		lastUsed := u.record.Used
		if u.requests > 0 {
			lastUsed = time.Now()
		}
		usage := byShare[u.record.Share]
		usage.Files++
		usage.Bytes += arrived
		if expires := lastUsed.Add(lifetime); expires.After(usage.Expires) {
			usage.Expires = expires
		}
		byShare[u.record.Share] = usage
	}
	return byShare
}

// Discard deletes a share's unfinished uploads, whose clients then have to start again. It keeps those that a request
// is writing or saving, and counts them as arriving. It also keeps receipts, or a client could save a file twice.
func (s *Store) Discard(share string) (freed int64, arriving int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.uploads {
		if u.record.Saved || u.record.Share != share {
			continue
		}
		if u.requests > 0 {
			arriving++
			continue
		}
		freed += s.arrived(u)
		s.removeLocked(u)
	}
	return freed, arriving
}

// arrived returns the size of an upload's data. The record's Offset lags behind that during a request.
func (s *Store) arrived(u *upload) int64 {
	info, err := os.Stat(filepath.Join(s.dir.Path, u.id))
	if err != nil {
		return 0 // The file is created with the first data.
	}
	return info.Size()
}

// openForWriting returns the first size bytes of an upload's data, which the caller must close.
func (s *Store) openForWriting(u *upload, size int64) (*spool.File, error) {
	data, err := s.dir.Resume(u.id, size)
	if err != nil {
		return nil, err
	}
	data.CountWith(func() int64 { return s.arrivedFromOwnerOf(u) })
	return data, nil
}

// arrivedFromOwnerOf returns the size of the data of all unfinished uploads that have the same owner as u.
func (s *Store) arrivedFromOwnerOf(u *upload) (bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, other := range s.uploads {
		if other.record.Owner == u.record.Owner && !other.record.Saved {
			bytes += s.arrived(other)
		}
	}
	return bytes
}

// acquire returns an upload of owner, or nil. It does not expire until the caller has called release.
func (s *Store) acquire(owner, uploadID string) *upload {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.uploads[uploadID]
	if u == nil || u.record.Owner != owner {
		return nil
	}
	u.requests++
	return u
}

func (s *Store) release(u *upload) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.requests--
	u.record.Used = time.Now()
}

// add is like acquire for a new upload. Nothing is written until there is data to keep.
func (s *Store) add(uploadID string, r record, quota Quota) (*upload, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u := s.uploads[uploadID]; u != nil { // The same announcement has come twice at once.
		u.requests++
		return u, nil
	}
	if quota.IsLimited && r.Size > quota.Room-s.unfinishedLocked(r.Share) {
		return nil, quota.exceeded()
	}
	if err := s.makeWayLocked(r.Owner); err != nil {
		return nil, err
	}
	u := &upload{id: uploadID, record: r, requests: 1}
	s.uploads[uploadID] = u
	select {
	case s.added <- struct{}{}:
	default:
	}
	return u, nil
}

// makeWayLocked keeps an owner within its limits if it gets another upload.
func (s *Store) makeWayLocked(owner string) error {
	var receipts, abandoned []*upload
	unfinished := 0
	for _, u := range s.uploads {
		switch {
		case u.record.Owner != owner:
		case u.record.Saved:
			receipts = append(receipts, u)
		default:
			unfinished++
			if u.requests == 0 && time.Since(u.record.Used) > abandonedAfter {
				abandoned = append(abandoned, u)
			}
		}
	}
	byUse := func(a, b *upload) int { return a.record.Used.Compare(b.record.Used) }
	if unfinished >= maxUnfinished {
		if len(abandoned) == 0 {
			return errTooMany
		}
		s.removeLocked(slices.MinFunc(abandoned, byUse))
	}
	if len(receipts) >= maxReceipts {
		s.removeLocked(slices.MinFunc(receipts, byUse))
	}
	return nil
}

// recordOf returns an upload's record, and false if the upload has been removed.
func (s *Store) recordOf(u *upload) (record, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return u.record, s.uploads[u.id] == u
}

// update changes an upload's record. If it fails, the change lasts only until a restart.
func (s *Store) update(u *upload, change func(*record)) error {
	s.mu.Lock()
	change(&u.record)
	u.record.Used = time.Now()
	data, err := json.Marshal(u.record)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(s.dir.Path, 0o700); err != nil { // A record can precede the first data.
		return err
	}
	return atomicfile.Write(filepath.Join(s.dir.Path, u.id+recordSuffix), data, 0o600)
}

func (s *Store) remove(u *upload) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeLocked(u)
}

func (s *Store) removeLocked(u *upload) {
	delete(s.uploads, u.id)
	s.deleteFile(u.id + recordSuffix)
	s.deleteFile(u.id)
}

// deleteFile leaves what it cannot delete to the next start.
func (s *Store) deleteFile(name string) { _ = fileops.Remove(filepath.Join(s.dir.Path, name)) }
