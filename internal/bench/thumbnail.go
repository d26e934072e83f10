package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

const largePhotos = 40

// thumbnailScenario returns W24b, which compares the CPU time of a thumbnail with that of vipsthumbnail.
func thumbnailScenario() scenario {
	return scenario{
		name: "thumbnail", workloads: []string{"W24b"}, tools: []string{"lockstep"}, nodes: 1, onRequest: true,
		steps: []func(context.Context, *runner) error{measureThumbnail},
	}
}

func measureThumbnail(ctx context.Context, r *runner) error {
	if _, err := exec.LookPath("vipsthumbnail"); err != nil {
		return fmt.Errorf("W24b needs libvips-tools: %w", err)
	}
	node := r.s.(*lockstepSession).c.Nodes[0]
	count := max(r.b.scaleCount(largePhotos), 2)
	photo := testphoto.Grainy(4000, 3000)
	// Without the name of a photo, a file gets no thumbnail in the background, before the measurement.
	name := func(i int) string { return fmt.Sprint("photo", i) }
	for i := range count {
		taken := time.Date(2025, 1, 1, -i, 0, 0, 0, time.UTC) // It also makes each file distinct.
		if err := os.WriteFile(r.path(0, name(i)), testphoto.TakenAt(photo, taken), 0o644); err != nil {
			return err
		}
	}
	if _, err := api.OpWait.Call(ctx, node.Client(), api.WaitRequest{Timeout: r.b.limit}); err != nil {
		return err
	}
	web, err := signIn(ctx, node)
	if err != nil {
		return err
	}
	if err := r.waitQuiet(ctx); err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "thumbnails")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)

	var alone time.Duration
	before := r.readCounters()
	for i := range count { // In turns, both meet the same load from other programs.
		request := fmt.Sprintf(`{"target": {"folder": %q, "rel": %q}}`, folderName, name(i))
		if err := web.post(ctx, "thumbnail", request, new(struct{})); err != nil {
			return err
		}
		cmd := exec.CommandContext(ctx, "vipsthumbnail", r.path(0, name(i)),
			"--size", fmt.Sprint(thumbnail.Small), "-o", filepath.Join(scratch, "out.jpg"))
		if output, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("run vipsthumbnail: %w: %s", err, output)
		}
		alone += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	daemon := before.cpuUntil(r.s.used())
	r.add("W24b", "CPU per thumbnail", "ms", 1000*daemon/float64(count))
	r.add("W24b", "CPU per thumbnail, vipsthumbnail alone", "ms", 1000*alone.Seconds()/float64(count))
	r.add("W24b", "CPU per thumbnail / vipsthumbnail", "×", daemon/alone.Seconds())
	return nil
}
