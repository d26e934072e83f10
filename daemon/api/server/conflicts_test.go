package server_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestConflictResolveUpload(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	refuse, read := false, int64(0)
	handlers := api.Handlers{}
	api.OpConflictResolve.Handle(handlers, func(_ context.Context, r api.ResolveRequest, with io.Reader) (res api.ResolveResult, err error) {
		if refuse {
			return res, api.Errorf(api.CodeFailed, "it is resolved already")
		}
		read, err = io.Copy(io.Discard, with)
		res.ID, res.Resolution = r.ID(), r.Keep
		return res, err
	})
	serve(t, home, handlers)
	c := api.NewClient(home)
	resolve := func(size int64, r io.Reader) (api.ResolveResult, error) {
		return api.OpConflictResolve.Call(t.Context(), c, api.ResolveRequest{
			ConflictRequest: api.ConflictRequest{Folder: "docs", Number: 1}, Keep: api.KeepWith, With: &api.WithFile{Size: size}, Message: "größer",
		}, r)
	}
	const large = 20 << 20
	for _, n := range []int64{0, 1, large} {
		res, err := resolve(n, bytes.NewReader(make([]byte, n)))
		if err != nil || read != n || res.ID != "docs#1" || res.Resolution != api.KeepWith {
			t.Errorf("%d: read %d, %+v, %v", n, read, res, err)
		}
	}
	if res, err := api.OpConflictResolve.Call(t.Context(), c, api.ResolveRequest{ConflictRequest: api.ConflictRequest{Folder: "docs", Number: 1}, Keep: "both"}, nil); err != nil || res.Resolution != "both" {
		t.Errorf("%+v %v", res, err)
	}
	// A read error must reach the caller, and a partial upload must not succeed.
	bad := errors.New("it changed while it was read")
	if _, err := resolve(large, io.MultiReader(bytes.NewReader(make([]byte, large/2)), failingReader{bad})); !errors.Is(err, bad) {
		t.Errorf("%v", err)
	}
	refuse = true
	if _, err := resolve(large, bytes.NewReader(make([]byte, large))); err == nil || !strings.Contains(err.Error(), "resolved already") {
		t.Errorf("%v", err)
	}
}

type failingReader struct{ err error }

func (f failingReader) Read([]byte) (int, error) { return 0, f.err }
