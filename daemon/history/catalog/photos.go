package catalog

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home/readcache"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// loadPatience is how long a request waits for the scans of its folders, before it answers with what there is.
const loadPatience = time.Second

// Files reads the content of photos and videos, without anyone waiting for it. After an error, it is asked again later.
type Files interface {
	// ReadTaken returns when a file was taken, or zero if it does not say.
	ReadTaken(ctx context.Context, f id.Folder, file entry.Version, mayReadBackup bool) (time.Time, error)
	// PrepareThumbnail makes sure that a later request for a file's thumbnail is answered quickly.
	PrepareThumbnail(ctx context.Context, f id.Folder, file entry.Version) error
}

// PhotosOptions holds the dependencies of Photos. All are required.
type PhotosOptions struct {
	Machine *meta.StateMachine
	Cache   *readcache.Cache
	Files   Files
	// IsServer reports whether this machine is a server at present.
	IsServer func() bool
	// IsPrivate reports whether a request must name a folder to include it.
	IsPrivate func(meta.Folder) bool
	Log       *slog.Logger
}

// Photos lists the photos and videos of folders by date. A server follows all folders, and any other machine only those
// that it has been asked about since it started. It is safe for concurrent use, and finds nothing unless Run is running.
type Photos struct {
	opts PhotosOptions
	// run distinguishes the versions that this Photos hands out from those before a restart.
	run string
	// These wake the loops of Run.
	wakeFollower, wakeDater, wakeThumbnailer, wakeSaver wakeUp

	mu     sync.Mutex
	albums map[id.Folder]*album // guarded by mu
}

// NewPhotos returns a Photos. It does no I/O.
func NewPhotos(o PhotosOptions) *Photos {
	return &Photos{
		opts: o, run: rand.Text(), albums: make(map[id.Folder]*album),
		wakeFollower: newWakeUp(), wakeDater: newWakeUp(), wakeThumbnailer: newWakeUp(), wakeSaver: newWakeUp(),
	}
}

// album returns a folder's album. If the folder is not followed yet, it starts that if add is true, or returns nil.
func (p *Photos) album(f id.Folder, add bool) *album {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.albums[f] == nil && add {
		p.albums[f] = newAlbum(f)
		p.wakeFollower.send()
	}
	return p.albums[f]
}

func (p *Photos) followed() []*album {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Values(p.albums))
}

// folders returns those that exist.
func (p *Photos) folders() ([]meta.Folder, error) {
	v := p.opts.Machine.View()
	defer v.Close()
	all, err := v.Folders()
	return slices.DeleteFunc(all, func(f meta.Folder) bool { return f.Removed }), err
}

// selection is the albums that a request is about.
type selection struct {
	folders []meta.Folder
	albums  []*album // one for each of folders
	// The rest is as in api.PhotoDays.
	version   string
	isReading bool
	unread    int
}

// choose returns the albums for the Folders of a request, as up to date as they can quickly be.
func (p *Photos) choose(ctx context.Context, names []string) (selection, error) {
	folders, err := p.folders()
	if err != nil {
		return selection{}, err
	}
	s := selection{folders: slices.DeleteFunc(folders, func(f meta.Folder) bool {
		if names == nil {
			return p.opts.IsPrivate(f)
		}
		return !slices.Contains(names, f.Name)
	})}
	for _, f := range s.folders {
		s.albums = append(s.albums, p.album(f.ID, true))
	}

	patience, cancel := context.WithTimeout(ctx, loadPatience)
	defer cancel()
	versions := []byte(p.run)
	for _, a := range s.albums {
		// Scan here too, so that a request sees the changes that its sender has just made. Little is left to do, unless the
		// follower is busy with this album.
		isCurrent := a.lockOnceLoaded(patience)
		if isCurrent {
			err := a.scan(ctx, p.opts.Machine)
			a.scanning.Release(1)
			if err != nil {
				return selection{}, err
			}
		}
		if p.isOnlyInBackup(a.folder) && a.allowBackupReads(time.Now()) {
			p.wakeDater.send()
		}
		version, unread := a.state()
		versions = fmt.Appendln(versions, a.folder, version)
		s.unread += unread
		if !isCurrent || unread > 0 {
			s.isReading = true
		}
	}
	s.version = id.Sum(versions).Short()
	return s, nil
}

// isOnlyInBackup reports whether a backup holds a folder's only copy. It ignores an error, which the scan reports too.
func (p *Photos) isOnlyInBackup(f id.Folder) bool {
	v := p.opts.Machine.View()
	defer v.Close()
	r, err := v.Keepers(f).Replication()
	return err == nil && !r.SoleBackup.IsZero()
}

// Days handles api.OpPhotoDays.
func (p *Photos) Days(ctx context.Context, r api.PhotoDaysRequest) (api.PhotoDays, error) {
	s, err := p.choose(ctx, r.Folders)
	if err != nil {
		return api.PhotoDays{}, err
	}
	result := api.PhotoDays{Version: s.version, Days: []int{}, Counts: []int{}, Reading: s.isReading, Unread: s.unread}
	if r.Known == s.version {
		return result, nil
	}
	var orders []*order
	for _, a := range s.albums {
		orders = append(orders, a.ordered())
	}
	result.Days, result.Counts = countDays(orders)
	return result, nil
}

// List handles api.OpPhotos.
func (p *Photos) List(ctx context.Context, r api.PhotosRequest) (api.PhotoPage, error) {
	if r.Day < 0 || r.Skip < 0 {
		return api.PhotoPage{}, api.Usagef("the day and the number to skip must not be negative")
	}
	s, err := p.choose(ctx, r.Folders)
	if err != nil {
		return api.PhotoPage{}, err
	}
	lists := make([][]place, len(s.albums))
	for i, a := range s.albums {
		if r.Day == 0 {
			lists[i] = a.ordered().places
		} else {
			lists[i] = a.ordered().from(r.Day)
		}
	}
	for range r.Skip {
		if _, _, ok := takeNewest(lists); !ok {
			break
		}
	}

	v := p.opts.Machine.View()
	defer v.Close()
	page := api.PhotoPage{Items: []api.Photo{}, Version: s.version, Reading: s.isReading}
	for range api.FindLimit(r.Limit) {
		next, index, ok := takeNewest(lists)
		if !ok {
			break
		}
		item, exists, err := describe(v, s.folders[index], next)
		if err != nil {
			return api.PhotoPage{}, err
		}
		if exists {
			page.Items = append(page.Items, item)
		}
	}
	_, _, page.More = takeNewest(lists)
	return page, nil
}

// describe returns false if the photo has been deleted or purged since the last scan.
func describe(v *meta.View, f meta.Folder, at place) (_ api.Photo, exists bool, _ error) {
	tree := v.In(f.ID).Entries()
	x := newestVersion(tree, at.entry)
	item := api.Photo{
		ID: at.entry.String(), Folder: f.Name, Content: x.Hash.String(), Size: x.Size,
		Taken: at.taken.time().Format(api.TakenLayout), Video: thumbnail.IsVideo(x.Name),
	}
	item.Path, item.PathB64 = api.EncodePath(string(tree.Path(at.entry)))
	return item, isMedia(x), tree.Err()
}
