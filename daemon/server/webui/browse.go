package webui

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

const (
	// maxSorted limits the entries that are held in memory to sort them.
	maxSorted = 250_000
	// listingLifetime is how long a large listing is remembered for its other pages.
	listingLifetime = 2 * time.Minute
)

type browseRequest struct {
	Target     api.Target  `json:"target"`
	Rev        api.Rev     `json:"rev,omitzero" doc:"The default is the head."`
	Deleted    bool        `json:"deleted,omitempty" doc:"List deleted paths instead of existing ones."`
	Recursive  bool        `json:"recursive,omitempty"`
	Search     string      `json:"search,omitempty" doc:"Select the names that contain this, ignoring case."`
	Sort       string      `json:"sort,omitempty" enum:"name,size,time" doc:"Existing directories come first. The default is name, but over 1,000 entries may stay unsorted."`
	Descending bool        `json:"descending,omitempty"`
	Offset     int         `json:"offset,omitempty" minimum:"0" doc:"Where to continue a sorted listing."`
	After      api.RawPath `json:"after,omitempty" doc:"Where to continue an unsorted listing: the last path of the previous page."`
	Limit      int         `json:"limit,omitempty"`
}

type browseResponse struct {
	Revision     uint64          `json:"revision"`
	Notice       string          `json:"notice,omitempty"`
	Items        []api.ListEntry `json:"items" nullable:"false"`
	More         bool            `json:"more"`
	Unsorted     bool            `json:"unsorted" doc:"Whether the items are in byte order of paths. The totals and offsets then cover only what was read for this page."`
	Costly       bool            `json:"costly" doc:"Whether a large listing had to be read whole. Ask for its other pages at the same revision, or it is read again."`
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

// order is how a listing is sorted. The zero value means that it is not.
type order struct {
	by               string
	descending       bool
	directoriesFirst bool
}

// listing holds entries that match a request.
type listing struct {
	request   api.ListRequest
	order     order
	entries   []*listedEntry
	truncated bool
}

// readListing continues after first, which is the answer to r, until it has enough entries or all.
func readListing(ctx context.Context, node api.Service, r api.ListRequest, first api.ListPage, enough int) (*listing, error) {
	l := &listing{request: r}
	l.add(first.List)
	r.Cursor = first.Next
	for r.Cursor != "" && len(l.entries) < enough {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		page, err := api.OpList.Call(ctx, node, r)
		if err != nil {
			return nil, err
		}
		l.add(page.List)
		r.Cursor = page.Next
	}
	l.truncated = r.Cursor != ""
	return l, nil
}

// sorted returns the listing in the order o. It does not change l.
func (l *listing) sorted(o order) *listing {
	if l.order == o {
		return l
	}
	result := *l
	result.order = o
	result.entries = slices.SortedFunc(slices.Values(l.entries), o.compare)
	return &result
}

// listings remembers the last large listing, so that paging and sorting do not read it again. It
// is safe for concurrent use.
type listings struct {
	turn   chan struct{} // full while the fields below are in use; one read at a time bounds memory
	last   *listing
	expiry *time.Timer
}

func newListings() *listings {
	return &listings{turn: make(chan struct{}, 1)}
}

// sorted returns the whole listing that starts with first, which is the answer to r. The caller
// must not change it.
func (l *listings) sorted(ctx context.Context, node api.Service, r api.ListRequest, first api.ListPage, o order) (*listing, error) {
	if first.Next == "" {
		var small listing
		small.add(first.List)
		return small.sorted(o), nil
	}
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	r.Rev = revisionNumber(first.Revision)
	if l.last == nil || l.last.request != r {
		l.last = nil
		all, err := readListing(ctx, node, r, first, maxSorted)
		if err != nil {
			return nil, err
		}
		l.last = all
	}
	l.last = l.last.sorted(o)
	if l.expiry == nil {
		l.expiry = time.AfterFunc(listingLifetime, l.forget)
	}
	l.expiry.Reset(listingLifetime)
	return l.last, nil
}

func (l *listings) forget() {
	l.turn <- struct{}{}
	l.last = nil
	<-l.turn
}

func (l *listing) add(entries []api.ListEntry) {
	for _, e := range entries {
		hasImageName := thumbnail.ImageType(e.Path) != ""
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

func (o order) compare(a, b *listedEntry) int {
	aIsDir := a.Kind == "directory"
	if o.directoriesFirst && aIsDir != (b.Kind == "directory") {
		if aIsDir {
			return -1
		}
		return 1
	}
	result := 0
	switch o.by {
	case "size":
		result = cmp.Compare(a.Size, b.Size)
	case "time":
		result = a.eventTime().Compare(b.eventTime())
	default:
		result = strings.Compare(a.key, b.key)
	}
	if o.descending {
		result = -result
	}
	if result != 0 {
		return result
	}
	return cmp.Or(strings.Compare(a.key, b.key), strings.Compare(a.Path, b.Path), strings.Compare(a.PathB64, b.PathB64))
}

// browse returns one page of a listing. Unless r names an order, a large listing keeps that of the
// history's index, so that the cost of a page does not depend on the size of the directory.
func (h filesAPI) browse(ctx context.Context, r browseRequest) (browseResponse, error) {
	page := newList[api.ListEntry](r.Limit)
	request := api.ListRequest{Target: r.Target, Rev: r.Rev, Deleted: r.Deleted, Recursive: r.Recursive, Search: r.Search, After: r.After}
	if r.After != "" {
		request.Limit = page.limit + 1
	}
	first, err := api.OpList.Call(ctx, h.node, request)
	if err != nil {
		return browseResponse{}, err
	}
	res := browseResponse{Revision: first.Revision, Notice: first.Notice, Images: []int{}}
	isLarge := len(first.List) == api.MaxListLimit && first.Next != ""
	anyOrder := r.Sort == "" && !r.Descending && r.Offset == 0
	startsUnsorted := isLarge && anyOrder
	res.Unsorted = startsUnsorted || r.After != ""

	var found *listing
	if res.Unsorted {
		found, err = readListing(ctx, h.node, request, first, page.limit+1)
	} else {
		found, err = h.listings.sorted(ctx, h.node, request, first, order{cmp.Or(r.Sort, "name"), r.Descending, !r.Deleted})
	}
	if err != nil {
		return browseResponse{}, err
	}
	res.Costly = !res.Unsorted && first.Next != ""
	res.TooManyFound = !res.Unsorted && found.truncated
	res.Total = len(found.entries)
	for i, e := range found.entries {
		image := -1
		if e.isImage {
			image = res.TotalImages
			res.TotalImages++
		}
		if i >= r.Offset && !page.More && page.add(e.ListEntry) == nil {
			res.Images = append(res.Images, image)
		}
	}
	res.Items = page.Items
	res.More = page.More
	return res, nil
}
