package history

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// BenchmarkWide browses a directory of 100,000 files.
func BenchmarkWide(b *testing.B) {
	fx := largeDirectory(b, 100_000)
	fx.bench(b, "list parent", api.ListRequest{Target: docs("")})
	fx.bench(b, "list first page", api.ListRequest{Target: docs("big")})
	fx.bench(b, "list late page", api.ListRequest{Target: docs("big"), Cursor: formatCursor(100, "big/090000")})
	fx.bench(b, "list old revision", api.ListRequest{Target: docs("big"), Rev: number(2)})
	fx.bench(b, "list search", api.ListRequest{Target: docs("big"), Search: "none"})
	fx.bench(b, "show", api.ShowRequest{Target: docs(""), Rev: headRev, Limit: 200})
	fx.Commit("mv big moved")
	fx.bench(b, "log after rename", api.LogRequest{Target: docs(""), Limit: 50, Sample: 3})
	fx.bench(b, "log renamed directory", api.LogRequest{Target: docs("moved"), Limit: 50})
	fx.bench(b, "show rename", api.ShowRequest{Target: docs(""), Rev: headRev, Limit: 1})
	fx.Commit("del moved")
	fx.bench(b, "list deleted", api.ListRequest{Target: docs("moved"), Deleted: true})
}

// BenchmarkDeep browses 100,000 revisions of one file.
func BenchmarkDeep(b *testing.B) {
	fx := newFixture(b)
	for i := range 100_000 {
		fx.Commit(fmt.Sprint("put d/f ", i))
	}
	for _, c := range []struct{ name, path string }{{"commits", ""}, {"directory", "d"}, {"file", "d/f"}} {
		fx.bench(b, "log "+c.name, api.LogRequest{Target: docs(c.path), Limit: 50, Sample: 3})
		fx.bench(b, "log "+c.name+" late page", api.LogRequest{Target: docs(c.path), Limit: 50, Sample: 3, Before: 100})
	}
	fx.bench(b, "list old revision", api.ListRequest{Target: docs("d"), Rev: number(2)})
	fx.bench(b, "show", api.ShowRequest{Target: docs(""), Rev: number(2), Limit: 200})
	fx.bench(b, "activity", api.ActivityRequest{Folder: "docs", Until: fx.Now})
}

func discard[T any](T) error { return nil }

// bench measures the method that takes the given request.
func (fx *fixture) bench(b *testing.B, name string, request any) {
	b.Run(name, func(b *testing.B) {
		for b.Loop() {
			var err error
			switch r := request.(type) {
			case api.ListRequest:
				_, err = fx.List(b.Context(), r)
			case api.LogRequest:
				_, err = fx.Log(b.Context(), r, discard)
			case api.ShowRequest:
				err = fx.Show(b.Context(), r, discard)
			case api.ActivityRequest:
				_, err = fx.Activity(b.Context(), r)
			default:
				b.Fatalf("unknown request %T", r)
			}
			if err != nil {
				b.Fatal(err)
			}
		}
	})
}
