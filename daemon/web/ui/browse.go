package ui

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

const (
	// maxListingBytes limits the memory for sorting a listing. It is enough for about 220,000 short names.
	maxListingBytes = 60 << 20
	// maxCheapEntries is the size up to which a page may ask for a listing again after each change.
	maxCheapEntries = 10_000
	// listingLifetime is how long a large listing is remembered for its other pages.
	listingLifetime = 2 * time.Minute
)

type browseRequest struct {
	Target     api.Target `json:"target"`
	Rev        api.Rev    `json:"rev,omitzero" doc:"The default is the head."`
	Deleted    bool       `json:"deleted,omitempty" doc:"List deleted paths instead of existing ones."`
	Recursive  bool       `json:"recursive,omitempty"`
	Search     string     `json:"search,omitempty" doc:"Select the names that match all of these words, as in find."`
	Sort       string     `json:"sort,omitempty" enum:"name,size,time,taken" doc:"Existing directories come first. The default is name. The time is the file's own, or that of its deletion."`
	Descending bool       `json:"descending,omitempty"`
	Offset     int        `json:"offset,omitempty" minimum:"0" doc:"Where to continue."`
	Limit      int        `json:"limit,omitempty"`
}

type browseResponse struct {
	Revision     uint64          `json:"revision"`
	Path         string          `json:"path" doc:"Where the target is at that revision."`
	PathB64      string          `json:"path_b64,omitempty"`
	Directory    string          `json:"directory,omitempty" doc:"The ID of the listed directory, unless that is the root."`
	Notice       string          `json:"notice,omitempty"`
	Items        []api.ListEntry `json:"items" nullable:"false"`
	More         bool            `json:"more"`
	Costly       bool            `json:"costly" doc:"Whether a large listing had to be read whole. Ask for its other pages at the same revision, or it is read again."`
	Total        int             `json:"total" doc:"The number of entries on all pages."`
	Images       []int           `json:"images" nullable:"false" doc:"For each item, its offset among the photos and videos, or -1."`
	TotalImages  int             `json:"total_images"`
	DatesMissing bool            `json:"dates_missing,omitempty" doc:"Whether the dates on which some photos were taken could not be read yet. Asking again continues."`
	TooManyFound bool            `json:"too_many_found" doc:"Whether there are too many entries to sort, so that only the first by path were considered."`
}

// order is how a listing is sorted. The zero value means that it is not.
type order struct {
	by               string
	descending       bool
	directoriesFirst bool
}

// listing holds entries that match a request.
type listing struct {
	owner     string
	request   api.ListRequest
	order     order
	entries   []*listedEntry
	truncated bool
	// lastHidden is that of the first page.
	lastHidden uint64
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
	dating sync.Map // of channels by owner; see awaitDating

	turn   chan struct{} // full while the fields below are in use; one read at a time bounds memory
	last   *listing
	expiry *time.Timer
}

func newListings() *listings {
	return &listings{turn: make(chan struct{}, 1)}
}

// sorted returns the whole listing that starts with first, which is the answer to r. The caller
// must not change it.
func (l *listings) sorted(ctx context.Context, r api.ListRequest, first api.ListPage, o order) (*listing, error) {
	if first.Next == "" {
		small, err := readListing(ctx, r, first)
		return small.sorted(o), err
	}
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	// Without a revision, nothing shows whether the last listing is still right.
	hasRevision := first.Revision != 0
	if hasRevision {
		r.Rev = revisionNumber(first.Revision)
	}
	isRemembered := hasRevision && l.last != nil && l.last.owner == callerOf(ctx).Owner && l.last.request == r
	if !isRemembered || l.last.lastHidden != first.LastHidden {
		l.last = nil
		all, err := readListing(ctx, r, first)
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

// awaitDating admits one of a caller's requests for the order by date taken. Each keeps its listing in memory while
// it reads photos, which takes too long to do in the turn that all callers share.
func (l *listings) awaitDating(ctx context.Context) (release func(), _ error) {
	stored, _ := l.dating.LoadOrStore(callerOf(ctx).Owner, make(chan struct{}, 1))
	turn := stored.(chan struct{})
	select {
	case turn <- struct{}{}:
		return func() { <-turn }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l *listings) forget() {
	l.turn <- struct{}{}
	l.last = nil
	<-l.turn
}

// naturalKey returns a string that sorts without regard to case, and with 9 before 10.
func naturalKey(name string) string {
	var key strings.Builder
	key.Grow(len(name) + 2)
	for rest := strings.ToLower(name); rest != ""; {
		if rest[0] < '0' || rest[0] > '9' {
			key.WriteByte(rest[0])
			rest = rest[1:]
			continue
		}
		after := strings.TrimLeft(rest, "0123456789")
		digits := strings.TrimLeft(rest[:len(rest)-len(after)], "0")
		// A number sorts where the digits do, and by its length first.
		key.WriteByte('0')
		key.WriteByte(byte(min(len(digits), 255)))
		key.WriteString(digits)
		rest = after
	}
	return key.String()
}

// eventTime returns when the entry was deleted, or else its own time. A directory may have none.
func (e *listedEntry) eventTime() time.Time {
	if deleted := e.rest.Deleted; deleted != nil {
		return cmp.Or(deleted.Saved, deleted.Time)
	}
	if e.MTime != nil {
		return *e.MTime
	}
	return cmp.Or(e.rest.Saved, e.rest.Time)
}

func (o order) compare(a, b *listedEntry) int {
	if o.directoriesFirst && a.isDir != b.isDir {
		if a.isDir {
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
	if a.key != b.key {
		return strings.Compare(a.key, b.key)
	}
	return cmp.Or(strings.Compare(a.Path, b.Path), strings.Compare(a.rest.PathB64, b.rest.PathB64))
}

// browse returns one page of a listing.
func (h filesAPI) browse(ctx context.Context, r browseRequest) (browseResponse, error) {
	page := newList[api.ListEntry](r.Limit)
	request := api.ListRequest{Target: r.Target, Rev: r.Rev, Deleted: r.Deleted, Recursive: r.Recursive, Search: r.Search}
	first, err := callerOf(ctx).list(ctx, request)
	if err != nil {
		return browseResponse{}, err
	}
	if r.Sort == "taken" && first.Next != "" {
		release, err := h.listings.awaitDating(ctx)
		if err != nil {
			return browseResponse{}, err
		}
		defer release()
	}
	res := browseResponse{
		Revision: first.Revision, Path: first.Path, PathB64: first.PathB64, Directory: first.Directory,
		Notice: first.Notice, Images: []int{},
	}
	found, err := h.listings.sorted(ctx, request, first, order{cmp.Or(r.Sort, "name"), r.Descending, !r.Deleted})
	if err != nil {
		return browseResponse{}, err
	}
	isFiltered := r.Deleted || r.Search != "" // Few entries can then be the result of much reading.
	isLarge := isFiltered || r.Sort == "taken" || len(found.entries) > maxCheapEntries
	res.Costly = isLarge && first.Next != "" && first.Revision != 0
	if r.Sort == "taken" {
		var complete bool
		found, complete = h.byDateTaken(ctx, found, first)
		res.DatesMissing = !complete
	}
	res.TooManyFound = found.truncated
	res.Total = len(found.entries)
	for i, e := range found.entries {
		image := -1
		if e.isImage {
			image = res.TotalImages
			res.TotalImages++
		}
		if i >= r.Offset && !page.More && page.add(e.whole()) == nil {
			res.Images = append(res.Images, image)
		}
	}
	res.Items = page.Items
	res.More = page.More
	return res, nil
}
