package ui

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestValidationErrorsAreShort(t *testing.T) {
	var body strings.Builder
	for i := range 100 {
		fmt.Fprintf(&body, `"%d":0,`, i)
	}
	mux := http.NewServeMux()
	registerPublic(mux, publicDoor{})
	request := httptest.NewRequest(http.MethodPost, apiPrefix+"pair", strings.NewReader("{"+body.String()+`"code":""}`))
	answer := httptest.NewRecorder()
	mux.ServeHTTP(answer, request)
	if !strings.Contains(answer.Body.String(), "unexpected property") || answer.Body.Len() > body.Len() {
		t.Errorf("%d bytes got an answer of %d: %.200s", body.Len(), answer.Body.Len(), answer.Body)
	}
}

func TestDiffRefusesVeryManyLines(t *testing.T) {
	c, err := diff("", strings.Repeat("\n", maxCompareBytes))
	if err != nil || c.Kind != "too_large" {
		t.Errorf("got %q and the error %v", c.Kind, err)
	}
}

func TestListsOfLongPathsAreCutShort(t *testing.T) {
	paths := slices.Repeat([]string{strings.Repeat("\x01", 4000)}, maxItems)
	if kept, more := shorten(paths, false); len(kept) > maxItems/5 || !more {
		t.Errorf("kept %d, and more is %v", len(kept), more)
	}
}

// slowPhotos has a listing of two pages. Opening its only photo sends to opened, and waits for the request to end.
type slowPhotos struct{ opened chan struct{} }

func (s slowPhotos) Do(ctx context.Context, c *api.Call) error {
	if c.Op != api.OpList.Operation {
		s.opened <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	}
	h := api.Handlers{}
	api.OpList.Handle(h, func(_ context.Context, r api.ListRequest) (api.ListPage, error) {
		if r.Cursor == "" {
			return api.ListPage{Next: "more"}, nil
		}
		return api.ListPage{List: []api.ListEntry{listEntryOf("a.jpg", api.DriveEntry{Kind: api.DriveFile})}}, nil
	})
	return h[c.Op](ctx, c)
}

func TestEachCallerDatesOneLargeListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		owners := []string{"anna", "anna", "anna", "ben"}
		node := slowPhotos{make(chan struct{}, len(owners))}
		files := newFilesAPI(publicDoor{})
		for _, owner := range owners {
			ctx := withCaller(t.Context(), caller{Owner: owner, Node: node})
			go func() { _, _ = files.browse(ctx, browseRequest{Sort: "taken"}) }()
		}
		synctest.Wait()
		if got := len(node.opened); got != 2 {
			t.Errorf("two callers hold %d listings", got)
		}
	})
}
