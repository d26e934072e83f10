package ui

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// largeDirectory answers list requests, and counts the entries that it returns.
type largeDirectory struct {
	paths    []string // in byte order
	revision uint64
	read     int
	onList   func()
	files    filesAPI
}

func newLargeDirectory(size int) (*largeDirectory, caller) {
	d := &largeDirectory{revision: 1, onList: func() {}, files: newFilesAPI(nil)}
	for i := range size {
		d.paths = append(d.paths, fmt.Sprintf("%06d.jpg", i))
	}
	node := api.Handlers{}
	api.OpList.Handle(node, d.list)
	return d, caller{Node: node}
}

func (d *largeDirectory) list(_ context.Context, r api.ListRequest) (api.ListPage, error) {
	d.onList()
	page := api.ListPage{Revision: d.revision}
	if r.Rev.Kind == api.RevNumber {
		page.Revision = r.Rev.Number
	}
	if r.Limit == 0 {
		r.Limit = api.MaxListLimit
	}
	start, _ := slices.BinarySearch(d.paths, max(r.Cursor, string(r.After))+"\x00")
	end := min(start+r.Limit, len(d.paths))
	for _, p := range d.paths[start:end] {
		page.List = append(page.List, api.ListEntry{Path: p, PathState: api.PathState{Kind: "file"}})
	}
	if end < len(d.paths) {
		page.Next = d.paths[end-1]
	}
	d.read += len(page.List)
	return page, nil
}

// browseWithin fails the test if a request reads more than budget entries.
func (d *largeDirectory) browseWithin(t *testing.T, h caller, budget int, r browseRequest) browseResponse {
	t.Helper()
	d.read = 0
	r.Limit = 100
	page, err := d.files.browse(withCaller(t.Context(), h), r)
	must(t, err)
	if d.read > budget {
		t.Fatalf("%+v read %d entries, want at most %d", r, d.read, budget)
	}
	return page
}

func TestListingsAreNotSharedBetweenCallers(t *testing.T) {
	d, who := newLargeDirectory(5000)
	d.browseWithin(t, who, 5000, browseRequest{})
	who.Owner = "another"
	d.paths = d.paths[:2000]
	if page := d.browseWithin(t, who, 2000, browseRequest{}); page.Total != 2000 {
		t.Errorf("the second caller sees %d entries", page.Total)
	}
}

func TestLongPathsCannotFillMemory(t *testing.T) {
	d, who := newLargeDirectory(9000)
	for i := range d.paths {
		d.paths[i] += strings.Repeat("x", 4000)
	}
	if page := d.browseWithin(t, who, 8000, browseRequest{}); !page.TooManyFound {
		t.Errorf("all %d entries were kept", page.Total)
	}
}

func TestChosenOrderReadsTheDirectoryOnce(t *testing.T) {
	d, h := newLargeDirectory(15_000)
	page := d.browseWithin(t, h, 15_000, browseRequest{Sort: "name", Descending: true})
	if !page.Costly || page.Total != 15_000 || page.Items[0].Path != "014999.jpg" {
		t.Fatalf("got %+v", page)
	}
	d.revision++
	for _, sort := range []string{"name", "size", "time"} {
		page = d.browseWithin(t, h, api.MaxListLimit, browseRequest{Rev: revisionNumber(1), Sort: sort, Offset: 14_900})
		if page.More || page.Items[99].Path != "014999.jpg" {
			t.Errorf("by %s: got %+v", sort, page)
		}
	}
}

func TestSortingCanBeCancelled(t *testing.T) {
	d, h := newLargeDirectory(10_000)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	d.onList = func() {
		if d.read >= 2000 {
			cancel()
		}
	}
	_, err := d.files.browse(withCaller(ctx, h), browseRequest{Sort: "size"})
	if !errors.Is(err, context.Canceled) || d.read > 3000 {
		t.Errorf("read %d entries, with the error %v", d.read, err)
	}
	if page := d.browseWithin(t, h, 10_000, browseRequest{Sort: "size"}); page.Total != 10_000 {
		t.Errorf("the next attempt found %d entries", page.Total)
	}
}
