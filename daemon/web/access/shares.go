// Package access decides what a login, a link, a device or a person can see and do. It is the only way from the
// gateway's hostile clients to a folder.
//
// It reads committed history only, without what is withdrawn, follows no symlinks, and checks the share again for every
// call and for every part of a transfer. Writes are guests' saves, which the state machine judges once more.
package access

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/history/catalog"
	"github.com/lockstep-sync/lockstep/daemon/history/conflicts"
	"github.com/lockstep-sync/lockstep/daemon/history/rewind"
	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/daemon/share/sharename"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
	"github.com/lockstep-sync/lockstep/daemon/web/appgate"
	"github.com/lockstep-sync/lockstep/daemon/web/appmeta"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// maxChanges is how many saves of one share run at a time, and how many other changes.
	maxChanges = 8
	// contactInterval is the precision of a share's last contact.
	contactInterval = time.Minute
	// guardInterval is how soon a transfer notices that this machine has stopped serving, which changes no state.
	guardInterval = time.Minute
	// linkInterval is how often a device or a person can make a link, after meta.MaxDeviceLinks at once. The records
	// of revoked links stay for ever, so the limit on active ones is not enough.
	linkInterval = 10 * time.Minute
	// deviceInterval is the same for the devices that a person adds, after meta.MaxPersonDevices at once.
	deviceInterval = 10 * time.Minute
)

// Reader reads ranges of files. It is implemented by *drive.Reader.
type Reader interface {
	ReadTo(ctx context.Context, f id.Folder, file api.DriveEntry, offset, length int64, w io.Writer) error
	PhotoFor(ctx context.Context, owner string, f id.Folder, file api.DriveEntry, want api.PhotoPart,
	) (api.DrivePhoto, error)
}

// Writer plans changes and stores their content. It is implemented by *drive.Writer.
type Writer interface {
	ChangeWith(ctx context.Context, f id.Folder, c api.DriveChange, data io.Reader, to drive.Committer) (api.DriveEntry, error)
}

// Options holds the dependencies of Shares. All are required.
type Options struct {
	Machine  meta.SharedState
	Reader   Reader
	Writer   Writer
	Arranger Arranger
	Receiver *transfer.Receiver
	Uploads  *resumable.Store
	AppMeta  *appmeta.Store
	// Now estimates the leader's clock.
	Now func() time.Time
	// CheckInformed fails if this machine cannot be expected to know of a revocation.
	CheckInformed func(*meta.View) error
	Apps          *appgate.Gate
	// Spool takes the uploads that may be echoes.
	Spool spool.Dir
	// Touch records that a share is in use.
	Touch func(command.ShareID)
	// LastContact returns when a share was last touched on any machine, or the zero time.
	LastContact func(command.ShareID) (last time.Time, online bool)
	// History must be from history.Service.ForShares.
	History   *history.Library
	Rewind    *rewind.Service
	Conflicts *conflicts.Service
	Photos    *catalog.Photos
	Alerts    Alerts
	// HasLeader reports whether changes can be committed.
	HasLeader func() bool
	Log       *slog.Logger
}

// Handlers are the calls of Shares to components that are built on it. All are required.
type Handlers struct {
	// Admin returns what pairs devices and manages links.
	Admin func() Admin
	// Status handles api.OpStatus.
	Status func(context.Context, api.StatusRequest) (api.Status, error)
}

// Shares admits logins, links and devices. It is safe for concurrent use.
type Shares struct {
	opts     Options
	handlers Handlers
	catalog  *catalog.Catalog

	mu       sync.Mutex
	memories map[command.ShareID]*memory // guarded by mu
}

// memory is what this machine remembers of one share between requests.
type memory struct {
	// saves is apart from changes, because a save keeps its turn while its data arrives.
	saves, changes *semaphore.Weighted
	// rewinds and scans admit one request each, because it can read all of history.
	rewinds, scans *semaphore.Weighted
	// arrangements counts those whose source is this share.
	arrangements *semaphore.Weighted
	// mountRenames is used only for a person's own folder, so all their apps share it.
	mountRenames         *rate.Limiter
	uploads              uploads
	activity             activity
	newLinks, newDevices *rate.Limiter
	// arriving counts the bytes that saves have received, and that Share.Used does not include yet.
	arriving atomic.Int64

	mu      sync.Mutex // guards the fields below
	touched time.Time
	// root is the last result of linkroot.Find.
	root entry.ID
	// adding has the names that calls to Add have picked and not yet committed.
	adding map[entry.Location]bool
}

// New returns a Shares. It does no I/O.
func New(o Options) *Shares {
	return &Shares{opts: o, catalog: catalog.New(o.Machine.StateMachine), memories: make(map[command.ShareID]*memory)}
}

// Register sets the handlers. Call it once, before any request is served.
func (s *Shares) Register(h Handlers) { s.handlers = h }

// Login admits a WebDAV login. It fails with ErrDenied, or with ErrEnded if the password was once right.
func (s *Shares) Login(user, password string) (*Access, error) {
	hasName := func(share meta.Share) bool { return sharename.Matches(user, share.Name) }
	return s.admit(command.ShareLogin, password, hasName)
}

// Link admits a link. It fails with ErrDenied, or with ErrEnded if the secret was once right.
func (s *Shares) Link(secret string) (*Access, error) {
	return s.admit(command.ShareLink, secret, func(meta.Share) bool { return true })
}

// admit finds a share by the hash of its secret, so the time that it takes says nothing about the secret.
func (s *Shares) admit(kind command.ShareKind, secret string, matches func(meta.Share) bool) (*Access, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	share, ok, err := v.Shares().OfSecret(kind, id.Sum([]byte(secret)))
	if err != nil {
		return nil, err
	}
	if !ok || !matches(share) {
		return nil, ErrDenied
	}
	if share, err = s.active(v, share.ID); err != nil {
		s.forget(share.ID)
		return nil, err
	}
	return s.open(v, share)
}

// open returns the Access of an active share.
func (s *Shares) open(v *meta.View, share meta.Share) (*Access, error) {
	folder, _, err := v.Folder(share.Folder)
	if err != nil {
		return nil, err
	}
	a := &Access{shares: s, share: share, folder: folder.Name, memory: s.memoryOf(share)}
	if a.title, err = a.findTitle(v, folder); err != nil {
		return nil, err
	}
	s.touch(share)
	return a, nil
}

// touch records that a share, or a person's device, is in use.
func (s *Shares) touch(share meta.Share) {
	if s.memoryOf(share).dueForTouch(time.Now()) {
		s.opts.Touch(share.ID)
	}
}

// active returns a share's record, and an error unless this machine may serve it now.
func (s *Shares) active(v *meta.View, i command.ShareID) (meta.Share, error) {
	share, ok, err := v.Shares().Get(i)
	if err != nil {
		return share, err
	}
	return share, s.checkActive(v, share, ok)
}

// activeFor is like active, for a share that is used by the given author. A person's share thereby also ends with the
// device through which it is used. See meta.ShareView.AsUsedBy.
func (s *Shares) activeFor(v *meta.View, i command.ShareID, author id.Node) (meta.Share, error) {
	share, ok, err := v.Shares().AsUsedBy(i, author)
	if err != nil {
		return share, err
	}
	return share, s.checkActive(v, share, ok)
}

func (s *Shares) checkActive(v *meta.View, share meta.Share, exists bool) error {
	now := s.opts.Now()
	hasExpired := !share.Expires.IsZero() && !now.Before(share.Expires) // Resuming it would not help.
	if exists && share.State(now) == meta.ShareSuspended && !hasExpired {
		return ErrSuspended
	}
	if !exists || share.State(now) != meta.ShareActive {
		return ErrEnded
	}
	if s.opts.CheckInformed(v) != nil {
		return ErrUnavailable
	}
	return nil
}

func (s *Shares) memoryOf(share meta.Share) *memory {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.memories[share.ID] == nil {
		s.memories[share.ID] = &memory{
			saves: semaphore.NewWeighted(maxChanges), changes: semaphore.NewWeighted(maxChanges),
			newLinks:   rate.NewLimiter(rate.Every(linkInterval), meta.MaxDeviceLinks),
			newDevices: rate.NewLimiter(rate.Every(deviceInterval), meta.MaxPersonDevices),
			scans:      semaphore.NewWeighted(1), rewinds: semaphore.NewWeighted(1),
			arrangements: semaphore.NewWeighted(maxArrangements),
			mountRenames: rate.NewLimiter(rate.Every(mountRenameInterval), maxMountRenames),
			root:         share.Root, adding: make(map[entry.Location]bool),
		}
	}
	return s.memories[share.ID]
}

func (s *Shares) forget(i command.ShareID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.memories, i)
}

func (m *memory) dueForTouch(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.touched) < contactInterval {
		return false
	}
	m.touched = now
	return true
}

// guard checks a share during a transfer. It reads the record only when the state has changed, or after
// guardInterval.
type guard struct {
	shares *Shares
	share  meta.Share
	index  uint64 // the applied index before share was read, or 0
	read   time.Time
}

func (a *Access) newGuard() *guard { return &guard{shares: a.shares, share: a.share} }

func (g *guard) check() error {
	machine := g.shares.opts.Machine
	index := machine.AppliedIndex()
	now := g.shares.opts.Now()
	isFresh := index == g.index && now.Sub(g.read) < guardInterval
	if isFresh && g.share.State(now) == meta.ShareActive {
		return nil
	}
	v := machine.View()
	defer v.Close()
	share, err := g.shares.activeFor(v, g.share.ID, g.share.Guest)
	if err != nil {
		return err
	}
	g.share = share
	g.index = index
	g.read = now
	return nil
}
