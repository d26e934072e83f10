package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
)

const (
	// photoInterval spreads 100,000 photos over twenty years. A small library is as dense, so a screen has as many tiles.
	photoInterval = 105 * time.Minute
	// galleryTrials is how many first screens, and how many jumps, a median is taken of.
	galleryTrials = 9
	// scrolledScreens is how many screens are scrolled through between two looks at the page's memory.
	scrolledScreens = 40
)

// galleryScenario returns W29, which compares the Photos page of a large library with that of a small one.
func galleryScenario() scenario {
	return scenario{
		name: "gallery", workloads: []string{"W29"}, tools: []string{"lockstep"}, nodes: 1, onRequest: true,
		prepare: needChromium, steps: []step{measureGallery},
	}
}

func needChromium(*bench) error {
	if problem := missingProgram("chromium"); problem != "" {
		return errors.New(problem)
	}
	return nil
}

// gallery is the Photos page of a node, in Chromium.
type gallery struct {
	r    *runner
	node *harness.Node
	// photos is how many the folder has.
	photos int
}

// galleryTimes has medians, in milliseconds.
type galleryTimes struct{ firstScreen, jump float64 }

func measureGallery(ctx context.Context, r *runner) error {
	g := &gallery{r: r, node: r.s.(*lockstepSession).c.Nodes[0]}
	ctx, cancel := chromedp.NewContext(ctx, chromedp.WithAllocatorOptions(
		chromedp.ExecPath("chromium"), chromedp.DisableGPU, chromedp.WSURLReadTimeout(2*time.Minute),
		chromedp.Flag("no-proxy-server", true), chromedp.Flag("enable-precise-memory-info", true),
	))
	defer cancel()
	if err := chromedp.Do(ctx, chromedp.EmulateViewport(1280, 800)); err != nil {
		return err
	}
	few, err := g.measureWith(ctx, max(r.b.scaleCount(1000), 100))
	if err != nil {
		return err
	}
	many, err := g.measureWith(ctx, max(r.b.scaleCount(100_000), 200))
	if err != nil {
		return err
	}
	r.add("W29", "first screen, many / few", "×", many.firstScreen/few.firstScreen)
	r.add("W29", "jump, many / few", "×", many.jump/few.jump)
	return g.measureMemory(ctx)
}

// growTo adds older and older photos, and returns once the catalog has them all.
func (g *gallery) growTo(ctx context.Context, total int) error {
	picture := testphoto.JPEG(64, 48)
	for ; g.photos < total; g.photos++ {
		taken := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(-time.Duration(g.photos) * photoInterval)
		path := g.r.path(0, taken.Format("2006/01/IMG_02_1504.jpg"))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, testphoto.TakenAt(picture, taken), 0o644); err != nil {
			return err
		}
	}
	if _, err := api.OpWait.Call(ctx, g.node.Client(), api.WaitRequest{Timeout: g.r.b.limit}); err != nil {
		return err
	}
	start := time.Now()
	err := harness.Until(ctx, "the dates", func() error {
		last, err := api.OpPhotos.Call(ctx, g.node.Client(), api.PhotosRequest{Skip: total - 1})
		if err == nil && len(last.Items) != 1 {
			return errors.New("some photos are not listed")
		}
		return err
	})
	g.r.add("W29", fmt.Sprintf("reading the dates after the sync, %d photos", total), "s", time.Since(start).Seconds())
	return err
}

// measureWith visits each screen twice, and counts only the second visit, when its thumbnails exist as on a server.
func (g *gallery) measureWith(ctx context.Context, total int) (galleryTimes, error) {
	if err := g.growTo(ctx, total); err != nil {
		return galleryTimes{}, err
	}
	if _, err := g.visit(ctx); err != nil {
		return galleryTimes{}, err
	}
	if err := g.r.waitQuiet(ctx); err != nil {
		return galleryTimes{}, err
	}
	times, err := g.visit(ctx)
	if err != nil {
		return galleryTimes{}, err
	}
	g.r.add("W29", fmt.Sprintf("first screen, %d photos", total), "ms", times.firstScreen)
	g.r.add("W29", fmt.Sprintf("jump, %d photos", total), "ms", times.jump)
	return times, nil
}

// visit signs in anew for each trial, opens the Photos page, and jumps to another month.
func (g *gallery) visit(ctx context.Context) (galleryTimes, error) {
	login, err := api.OpUILogin.Call(ctx, g.node.Client(), api.UILoginRequest{})
	if err != nil {
		return galleryTimes{}, err
	}
	var firstScreens, jumps []float64
	for i := range galleryTrials {
		if err := chromedp.Do(ctx, chromedp.Navigate("about:blank"), chromedp.Navigate(login.URL)); err != nil {
			return galleryTimes{}, err
		}
		if _, err := runScript(ctx, `await until(() => document.querySelector('a[href="#/photos"]')); return 0`); err != nil {
			return galleryTimes{}, err
		}
		first, err := runScript(ctx, `return timeScreen(() => document.querySelector('a[href="#/photos"]').click())`)
		if err != nil {
			return galleryTimes{}, err
		}
		jump, err := runScript(ctx, fmt.Sprintf(
			`return timeScreen(() => scrollTo(0, document.body.scrollHeight * %d / %d))`, i+2, galleryTrials+2))
		if err != nil {
			return galleryTimes{}, err
		}
		firstScreens = append(firstScreens, first)
		jumps = append(jumps, jump)
	}
	return galleryTimes{firstScreen: percentile(firstScreens, 50), jump: percentile(jumps, 50)}, nil
}

// measureMemory scrolls upwards twice. The first time fills the page's caches, and the second shows whether they grow.
func (g *gallery) measureMemory(ctx context.Context) error {
	var heaps []float64
	for round := range 2 {
		for range scrolledScreens {
			if _, err := runScript(ctx, `return timeScreen(() => scrollBy(0, -innerHeight))`); err != nil {
				return err
			}
		}
		if _, err := chromedp.Call(ctx, heapprofiler.CollectGarbage, struct{}{}); err != nil {
			return err
		}
		heap, err := runScript(ctx, `return performance.memory.usedJSHeapSize / 2 ** 20`)
		if err != nil {
			return err
		}
		g.r.add("W29", fmt.Sprintf("heap after %d screens", (round+1)*scrolledScreens), "MiB", heap)
		heaps = append(heaps, heap)
	}
	g.r.add("W29", "heap, later / earlier", "×", heaps[1]/heaps[0])
	return nil
}

// scriptHelpers is in scope for runScript. timeScreen returns the milliseconds from an action until every tile on the
// screen has its picture.
const scriptHelpers = `
	async function until(isDone) {
		const deadline = performance.now() + 120_000;
		do {
			await new Promise(requestAnimationFrame);
			if (performance.now() > deadline) throw new Error("the page does not get there");
		} while (!isDone());
	}
	async function timeScreen(action) {
		const start = performance.now();
		action();
		await until(() => {
			const tiles = [...document.querySelectorAll(".photo-grid li")].filter((tile) => {
				const { top, bottom } = tile.getBoundingClientRect();
				return bottom > 0 && top < innerHeight;
			});
			return tiles.length > 0 && tiles.every((tile) => tile.querySelector("img")?.complete);
		});
		return performance.now() - start;
	}`

// runScript runs the body of an asynchronous JavaScript function that returns a number.
func runScript(ctx context.Context, body string) (float64, error) {
	script := "(async () => {" + scriptHelpers + body + "})()"
	return chromedp.Run(ctx, chromedp.Evaluate[float64](script, chromedp.EvalAwaitPromise))
}

// thumbnailLoadScenario returns W29b, which compares edits while a server makes thumbnails with those afterwards.
func thumbnailLoadScenario() scenario {
	return scenario{
		name: "thumbnail load", workloads: []string{"W29b"}, tools: []string{"lockstep"}, onRequest: true,
		steps: []step{measureEditsBesideThumbnails},
	}
}

func measureEditsBesideThumbnails(ctx context.Context, r *runner) error {
	server := r.s.(*lockstepSession).c.Nodes[1]
	photos := max(r.b.scaleCount(300), 20)
	picture := testphoto.Grainy(4000, 3000)
	for i := range photos {
		taken := time.Date(2025, 1, 1, -i, 0, 0, 0, time.UTC) // It also makes each file distinct.
		if err := os.WriteFile(r.path(1, fmt.Sprint(i, ".jpg")), testphoto.TakenAt(picture, taken), 0o644); err != nil {
			return err
		}
	}
	if _, err := api.OpWait.Call(ctx, server.Client(), api.WaitRequest{Timeout: r.b.limit}); err != nil {
		return err
	}
	if err := errors.Join(r.waitQuiet(ctx), syncFS(r.b.fs)); err != nil {
		return err
	}
	if _, err := api.OpNodeSet.Call(ctx, server.Client(), api.NodeSetRequest{Name: server.Name, Server: "true"}); err != nil {
		return err
	}
	if err := awaitThumbnails(ctx, server, 1); err != nil {
		return err
	}
	during, err := r.medianEdit(ctx, func() bool { return countThumbnails(server) < photos })
	if err != nil {
		return err
	}
	if err := awaitThumbnails(ctx, server, photos); err != nil {
		return err
	}
	after, err := r.medianEdit(ctx, func() bool { return true })
	if err != nil {
		return err
	}
	r.add("W29b", "edit while thumbnails are made, p50", "ms", during)
	r.add("W29b", "edit afterwards, p50", "ms", after)
	r.add("W29b", "edit, during / afterwards", "×", during/after)
	return nil
}

// medianEdit returns the milliseconds that an edit takes to arrive. It stops early once counts returns false.
func (r *runner) medianEdit(ctx context.Context, counts func() bool) (float64, error) {
	const trials = 40
	var ms []float64
	for len(ms) < trials && counts() {
		took, _, err := r.trial(ctx, "edited")
		if err != nil {
			return 0, err
		}
		ms = append(ms, took.Seconds()*1000)
		if err := pause(ctx, trialPeriod); err != nil {
			return 0, err
		}
	}
	if len(ms) == 0 {
		return 0, errors.New("the thumbnails were finished before the first edit")
	}
	return percentile(ms, 50), nil
}

// countThumbnails may count one too many, which is the list of photos.
func countThumbnails(n *harness.Node) int {
	files, _ := filepath.Glob(filepath.Join(home.Dir(n.Home).ReadCacheDir(), "*", "*.lasting")) // The pattern is valid.
	return len(files)
}

func awaitThumbnails(ctx context.Context, n *harness.Node, want int) error {
	return harness.Until(ctx, "thumbnails", func() error {
		if got := countThumbnails(n); got < want {
			return fmt.Errorf("there are %d of %d", got, want)
		}
		return nil
	})
}
