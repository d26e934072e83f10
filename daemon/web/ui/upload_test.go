package ui

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// Only the page can upload, and it replaces only the version that the user was asked about.
func TestUploadNeedsConsent(t *testing.T) {
	var changes []api.DriveChange
	node := api.Handlers{}
	api.OpDriveLocate.Handle(node, func(_ context.Context, r api.DriveLocateRequest) (api.DrivePlace, error) {
		return api.DrivePlace{Path: r.Path}, nil
	})
	api.OpDriveStat.Handle(node, func(context.Context, api.DriveStatRequest) (api.DriveEntry, error) {
		return api.DriveEntry{Kind: api.DriveFile, Version: "02"}, nil
	})
	api.OpDriveChange.Handle(node, func(_ context.Context, c api.DriveChange, data io.Reader) (api.DriveEntry, error) {
		if content, err := io.ReadAll(data); string(content) != "data" || c.Size != 4 {
			t.Errorf("got %q as %d bytes, with error %v", content, c.Size, err)
		}
		changes = append(changes, c)
		return api.DriveEntry{}, nil
	})
	auth := &authenticator{file: filepath.Join(t.TempDir(), "token")}
	token, _, err := auth.issue(false, codeLifetime)
	must(t, err)
	mux := http.NewServeMux()
	registerAPI(mux, handlers{node: node, auth: auth})
	handler := (&Server{addr: &net.TCPAddr{}, public: &url.URL{}}).protect(mux)
	owner := &peer{}
	owner.isTrusted.Store(true)
	ctx := context.WithValue(t.Context(), peerKey{}, owner)

	for _, c := range []struct {
		query, token, origin string
		want                 int
	}{
		{want: 401},
		{token: token, origin: "http://localhost:7420", want: 403},
		{token: token, query: "&replace=01", want: 409},
		{token: token, want: 204},
		{token: token, query: "&replace=02", want: 204},
	} {
		r := httptest.NewRequestWithContext(ctx, "POST", "http://localhost"+apiPrefix+"upload?folder=docs&path=a%2B%ff"+c.query, strings.NewReader("data"))
		r.Header.Set("Authorization", "Bearer "+c.token)
		r.Header.Set("Origin", c.origin)
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		if w.Code != c.want {
			t.Errorf("%+v: got %d, %s", c, w.Code, w.Body)
		}
	}
	if len(changes) != 2 {
		t.Fatalf("the changes are %+v", changes)
	}
	if added := changes[0]; !added.Exclusive || added.Path != "a+\xff" {
		t.Errorf("a new file is saved with %+v", added)
	}
	if replaced := changes[1]; replaced.Exclusive || replaced.Base.Version != "02" {
		t.Errorf("a replacement is saved with %+v", replaced)
	}
}
