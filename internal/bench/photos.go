package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
)

const albumPhotos = 5000

// photosScenario returns W24, which views a large album before and after a restart, and then purges it.
func photosScenario() scenario {
	return scenario{
		name: "photos", workloads: []string{"W24"}, tools: []string{"lockstep"}, nodes: 1, onRequest: true,
		steps: []func(context.Context, *runner) error{measurePhotos},
	}
}

func measurePhotos(ctx context.Context, r *runner) error {
	a := album{r, r.s.(*lockstepSession).c.Nodes[0], r.b.scaleCount(albumPhotos)}
	if err := a.fill(ctx); err != nil {
		return err
	}
	if err := a.view(ctx, "at first"); err != nil {
		return err
	}
	if err := a.node.Stop(ctx); err != nil {
		return err
	}
	if err := a.node.Start(ctx); err != nil {
		return err
	}
	if err := a.view(ctx, "after a restart"); err != nil {
		return err
	}
	return a.purge(ctx)
}

// album is the directory of W24.
type album struct {
	r      *runner
	node   *harness.Node
	photos int
}

func photoPath(i int) string { return fmt.Sprintf("album/IMG_%04d.jpg", i) }

func (a album) fill(ctx context.Context) error {
	if err := os.Mkdir(a.r.path(0, "album"), 0o755); err != nil {
		return err
	}
	photo := testphoto.JPEG(1600, 1200)
	for i := range a.photos {
		taken := time.Date(2025, 1, 1, -i, 0, 0, 0, time.UTC) // It also makes each file distinct.
		if err := os.WriteFile(a.r.path(0, photoPath(i)), testphoto.TakenAt(photo, taken), 0o644); err != nil {
			return err
		}
	}
	_, err := api.OpWait.Call(ctx, a.node.Client(), api.WaitRequest{Timeout: a.r.b.limit})
	return err
}

// view orders the album by date, and asks for each thumbnail in turn.
func (a album) view(ctx context.Context, when string) error {
	if err := a.r.waitQuiet(ctx); err != nil {
		return err
	}
	web, err := signIn(ctx, a.node)
	if err != nil {
		return err
	}
	const target = `"target": {"folder": "` + folderName + `", "rel": %q}`
	start := time.Now()
	for incomplete := true; incomplete; {
		var page struct {
			DatesMissing bool `json:"dates_missing"`
		}
		if err := web.post(ctx, "browse", fmt.Sprintf(`{`+target+`, "sort": "taken"}`, "album"), &page); err != nil {
			return err
		}
		incomplete = page.DatesMissing
	}
	a.r.add("W24", "listing by date taken, "+when, "s", time.Since(start).Seconds())

	start = time.Now()
	for i := range a.photos {
		if err := web.post(ctx, "thumbnail", fmt.Sprintf(`{`+target+`}`, photoPath(i)), new(struct{})); err != nil {
			return err
		}
	}
	a.r.add("W24", "all thumbnails, "+when, "s", time.Since(start).Seconds())
	return nil
}

// purge fails unless the cache has a thumbnail and a date for each photo before, and nothing afterwards.
func (a album) purge(ctx context.Context) error {
	// On the disk, the guard against mass deletions would hold this back.
	remove := api.DriveChange{Folder: folderName, Action: api.DriveRemove, Path: "album", Recursive: true}
	if _, err := api.OpDriveChange.Call(ctx, a.node.Client(), remove, strings.NewReader("")); err != nil {
		return err
	}
	if _, err := api.OpWait.Call(ctx, a.node.Client(), api.WaitRequest{Timeout: a.r.b.limit}); err != nil {
		return err
	}
	if err := a.expectCached(2 * a.photos); err != nil {
		return err
	}
	start := time.Now()
	request := api.PurgeRequest{Target: api.Target{Folder: folderName, Rel: "album"}}
	if _, err := api.OpPurge.Call(ctx, a.node.Client(), request); err != nil {
		return err
	}
	if err := harness.Until(ctx, "an empty cache", func() error { return a.expectCached(0) }); err != nil {
		return err
	}
	a.r.add("W24", "purge, until no thumbnail is left", "s", time.Since(start).Seconds())
	return nil
}

func (a album) expectCached(want int) error {
	files, err := filepath.Glob(filepath.Join(home.Dir(a.node.Home).ReadCacheDir(), "*", "*"))
	if err == nil && len(files) != want {
		return fmt.Errorf("the read cache has %d files, not %d", len(files), want)
	}
	return err
}
