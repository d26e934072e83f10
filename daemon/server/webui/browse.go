package webui

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

const (
	// maxSorted limits the entries that are held in memory to sort them.
	maxSorted = 250_000
	// listingLifetime is how long a large listing is remembered for its other pages.
	listingLifetime = 2 * time.Minute
)

type browseRequest struct {
	Target     api.Target `json:"target"`
	Rev        api.Rev    `json:"rev,omitzero" doc:"The default is the head."`
	Deleted    bool       `json:"deleted,omitempty" doc:"List deleted paths instead of existing ones."`
	Recursive  bool       `json:"recursive,omitempty"`
	Search     string     `json:"search,omitempty" doc:"Select the names that contain this, ignoring case."`
	Sort       string     `json:"sort,omitempty" enum:"name,size,time" doc:"The default is name. Existing directories come first."`
	Descending bool       `json:"descending,omitempty"`
	ImagesOnly bool       `json:"images_only,omitempty"`
	Offset     int        `json:"offset,omitempty" minimum:"0"`
	Limit      int        `json:"limit,omitempty"`
}

type browseResponse struct {
	Revision     uint64          `json:"revision"`
	Notice       string          `json:"notice,omitempty"`
	Items        []api.ListEntry `json:"items" nullable:"false"`
	More         bool            `json:"more"`
	Total        int             `json:"total" doc:"The number of entries on all pages."`
	Images       []int           `json:"images" nullable:"false" doc:"For each item, its offset among the images, or -1."`
	TotalImages  int             `json:"total_images"`
	TooManyFound bool            `json:"too_many_found" doc:"Whether only the first 250,000 entries by path were considered."`
}

// listedEntry is an entry with what is needed to sort it.
type listedEntry struct {
	api.ListEntry
	key     string // see naturalKey
	isImage bool
}

// listing holds all entries that match a request.
type listing struct {
	request   api.ListRequest // with a revision number
	entries   []*listedEntry
	truncated bool
}

// listings remembers the last large listing, so that paging and sorting do not read it again. It
// is safe for concurrent use.
type listings struct {
	mu     sync.Mutex // held while reading a listing, which bounds memory
	last   *listing
	expiry *time.Timer
}

// complete returns the listing that starts with first, which is the answer to r. The caller must not change it.
func (l *listings) complete(ctx context.Context, node api.Service, r api.ListRequest, first api.ListPage) (*listing, error) {
	r.Rev = revisionNumber(first.Revision)
	all := &listing{request: r}
	all.add(first.List)
	if first.Next == "" {
		return all, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last != nil && l.last.request == r {
		return l.last, nil
	}
	l.last = nil
	r.Cursor = first.Next
	for r.Cursor != "" && len(all.entries) < maxSorted {
		page, err := api.OpList.Call(ctx, node, r)
		if err != nil {
			return nil, err
		}
		all.add(page.List)
		r.Cursor = page.Next
	}
	all.truncated = r.Cursor != ""
	l.last = all
	if l.expiry == nil {
		l.expiry = time.AfterFunc(listingLifetime, l.forget)
	}
	l.expiry.Reset(listingLifetime)
	return all, nil
}

func (l *listings) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = nil
}

func (l *listing) add(entries []api.ListEntry) {
	for _, e := range entries {
		hasImageName := imageTypes[strings.ToLower(path.Ext(e.Path))] != ""
		l.entries = append(l.entries, &listedEntry{e, naturalKey(e.Path), hasImageName && e.Kind == "file" && !e.Purged})
	}
}

// naturalKey returns a string that sorts without regard to case, and with 9 before 10.
func naturalKey(name string) string {
	var key strings.Builder
	for rest := strings.ToLower(name); rest != ""; {
		after := strings.TrimLeft(rest, "0123456789")
		if len(after) == len(rest) {
			key.WriteByte(rest[0])
			rest = rest[1:]
			continue
		}
		digits := strings.TrimLeft(rest[:len(rest)-len(after)], "0")
		fmt.Fprintf(&key, "%03d%s", len(digits), digits)
		rest = after
	}
	return key.String()
}

// eventTime returns when the entry was deleted, or else when it was last changed.
func (e *listedEntry) eventTime() time.Time {
	if e.Deleted != nil {
		return cmp.Or(e.Deleted.Saved, e.Deleted.Time)
	}
	return cmp.Or(e.Saved, e.Time)
}

// compare orders entries as r asks.
func (r *browseRequest) compare(a, b *listedEntry) int {
	aIsDir := a.Kind == "directory"
	if !r.Deleted && aIsDir != (b.Kind == "directory") {
		if aIsDir {
			return -1
		}
		return 1
	}
	order := 0
	switch r.Sort {
	case "size":
		order = cmp.Compare(a.Size, b.Size)
	case "time":
		order = a.eventTime().Compare(b.eventTime())
	default:
		order = strings.Compare(a.key, b.key)
	}
	if r.Descending {
		order = -order
	}
	if order != 0 {
		return order
	}
	return cmp.Or(strings.Compare(a.key, b.key), strings.Compare(a.Path, b.Path), strings.Compare(a.PathB64, b.PathB64))
}

// browse sorts a whole listing, and returns one page of it.
func (h handlers) browse(ctx context.Context, r browseRequest) (browseResponse, error) {
	request := api.ListRequest{Target: r.Target, Rev: r.Rev, Deleted: r.Deleted, Recursive: r.Recursive, Search: r.Search}
	first, err := api.OpList.Call(ctx, h.node, request)
	if err != nil {
		return browseResponse{}, err
	}
	all, err := h.listings.complete(ctx, h.node, request, first)
	if err != nil {
		return browseResponse{}, err
	}
	res := browseResponse{Revision: first.Revision, Notice: first.Notice, Images: []int{}, TooManyFound: all.truncated}
	page := newList[api.ListEntry](r.Limit)
	for _, e := range slices.SortedFunc(slices.Values(all.entries), r.compare) {
		image := -1
		if e.isImage {
			image = res.TotalImages
			res.TotalImages++
		} else if r.ImagesOnly {
			continue
		}
		res.Total++
		if res.Total > r.Offset && page.add(e.ListEntry) == nil {
			res.Images = append(res.Images, image)
		}
	}
	res.Items = page.Items
	res.More = page.More
	return res, nil
}
