package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// savesPerWriter and savedBytes describe the files of each of the appTransfers writers in W28b.
	savesPerWriter = 1000
	savedBytes     = 4 << 10
)

// smallSavesScenario returns the part of W28b that compares the CPU time of a PUT with that of rclone's server.
func smallSavesScenario() scenario {
	return scenario{
		name: "small saves", workloads: []string{"W28b"}, tools: []string{"lockstep"}, nodes: 1, onRequest: true,
		prepare: needProgram("rclone"), steps: []step{compareSmallSaves},
	}
}

// smallSaveFlushesScenario returns the part of W28b that counts flushes. It is apart, because tracing costs CPU time.
func smallSaveFlushesScenario() scenario {
	return scenario{
		name: "flushes of small saves", workloads: []string{"W28b"}, tools: []string{"lockstep"}, onRequest: true,
		hardware: &hardware{flushDelay: time.Microsecond, alone: true},
		prepare:  needProgram("strace"), steps: []step{countSmallSaveFlushes},
	}
}

func needProgram(name string) func(*bench) error {
	return func(*bench) error {
		if problem := missingProgram(name); problem != "" {
			return errors.New(problem)
		}
		return nil
	}
}

// putSmallFiles has several writers each send one file after another to dir, and returns the number of files.
func (a simulatedApp) putSmallFiles(ctx context.Context, b *bench, dir string) (float64, error) {
	a.client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: appTransfers}, Timeout: b.limit}
	defer a.client.CloseIdleConnections()
	each := b.scaleCount(savesPerWriter)
	writers, ctx := errgroup.WithContext(ctx)
	for writer := range appTransfers {
		writers.Go(func() error {
			for i := range each {
				name := fmt.Sprintf("%s%d-%d", dir, writer, i)
				if err := a.put(ctx, name, name, savedBytes); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return float64(appTransfers * each), writers.Wait()
}

// putSmallFiles sends them to the person's own folder, which no machine has a directory for.
func (a appAccount) putSmallFiles(ctx context.Context) (float64, error) {
	return simulatedApp{site: a.site.String(), user: a.user, password: a.password}.putSmallFiles(ctx, a.r.b, "/dav/")
}

func addSettledApp(ctx context.Context, r *runner) (appAccount, error) {
	account, err := addApp(ctx, r)
	if err != nil {
		return account, err
	}
	return account, account.settle(ctx)
}

func compareSmallSaves(ctx context.Context, r *runner) error {
	account, err := addSettledApp(ctx, r)
	if err != nil {
		return err
	}
	before := r.readCounters()
	files, err := account.putSmallFiles(ctx)
	if err != nil {
		return err
	}
	ours := 1000 * before.cpuUntil(r.s.used()) / files
	r.add("W28b", "CPU of a PUT", "ms", ours)
	if err := account.settle(ctx); err != nil {
		return err
	}
	theirs, err := rcloneCPUPerPut(ctx, r)
	if err != nil {
		return err
	}
	r.add("W28b", "CPU of a PUT to rclone", "ms", theirs)
	if theirs > 0 { // A trial at a small scale may stay below the clock's resolution.
		r.add("W28b", "CPU of a PUT / to rclone", "×", ours/theirs)
	}
	return nil
}

// rcloneCPUPerPut returns milliseconds.
func rcloneCPUPerPut(ctx context.Context, r *runner) (float64, error) {
	dir, err := os.MkdirTemp(r.dir, "served")
	if err != nil {
		return 0, err
	}
	server, address, err := serveWithRclone(ctx, r, dir)
	defer server.stop()
	if err != nil {
		return 0, err
	}
	before := server.usage().cpu
	files, err := simulatedApp{site: address}.putSmallFiles(ctx, r.b, "/")
	return 1000 * (server.usage().cpu - before).Seconds() / files, err
}

// serveWithRclone returns the URL of a WebDAV server for dir. The caller must stop the server, even after an error.
func serveWithRclone(ctx context.Context, r *runner, dir string) (_ *daemon, url string, _ error) {
	port, err := freePort()
	if err != nil {
		return nil, "", err
	}
	address := fmt.Sprint("127.0.0.1:", port)
	server, err := startDaemon(r.dir, "rclone-serve.log", nil, "rclone", "serve", "webdav", "--config=", "--addr", address, dir)
	if err != nil {
		return nil, "", err
	}
	return server, "http://" + address, waitForPort(ctx, port)
}

func countSmallSaveFlushes(ctx context.Context, r *runner) error {
	account, err := addSettledApp(ctx, r)
	if err != nil {
		return err
	}
	before, err := countFlushes(r.s)
	if err != nil {
		return err
	}
	files, err := account.putSmallFiles(ctx)
	if err != nil {
		return err
	}
	after, err := countFlushes(r.s)
	if err != nil {
		return err
	}
	r.add("W28b", "a PUT", "flushes", float64(after-before)/files)
	return nil
}
