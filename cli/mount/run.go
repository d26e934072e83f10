//go:build linux || darwin

package mount

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/mounts"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

const (
	// announceTimeout limits the wait for a daemon that is not responding.
	announceTimeout = 2 * time.Second
	// A mount can be busy for a moment after its last file was closed, so unmounting is tried
	// unmountAttempts times, unmountPause apart.
	unmountAttempts = 5
	unmountPause    = 100 * time.Millisecond
	// exitTimeout limits how long Unmount waits for the process of the mount.
	exitTimeout = 30 * time.Second
	// gcPercent is half the default, because the heap has a node for each name that the kernel knows.
	gcPercent = 50
)

// Run mounts s, which Prepare has checked, and serves it until it is unmounted. It calls ready once programs
// can use it. When ctx is done it unmounts, but goes on serving the files that are open until they are closed.
// The result describes what the mount has left behind.
func Run(ctx context.Context, s Spec, log *slog.Logger, ready func(api.Mount)) (api.Mount, error) {
	claim, err := mounts.NewClaim(s.Home, mounts.Info{Folder: s.Folder, Path: api.RawPath(s.Dir), History: s.History, PID: os.Getpid()})
	if err != nil {
		return api.Mount{}, err
	}
	if os.Getenv("GOGC") == "" {
		defer debug.SetGCPercent(debug.SetGCPercent(gcPercent))
	}
	r := &runner{spec: s, claim: claim, log: log}
	err = r.serve(ctx, ready)
	err = errors.Join(err, claim.Close())
	left := claim.Describe()
	mounts.Tidy(s.Home)
	announce(ctx, s.Service)
	return left, err
}

// runner serves one mount.
type runner struct {
	spec  Spec
	claim *mounts.Claim
	log   *slog.Logger
}

func (r *runner) serve(interrupt context.Context, ready func(api.Mount)) error {
	ctx, cancel := context.WithCancel(context.WithoutCancel(interrupt)) // Open files outlast an interrupt.
	defer cancel()
	root, err := r.newRoot(ctx)
	if err != nil {
		return err
	}
	server, err := r.mount(root)
	if err != nil {
		return err
	}
	unmounted := make(chan struct{})
	go func() {
		server.Wait()
		close(unmounted)
	}()
	announce(ctx, r.spec.Service)
	ready(r.claim.Describe())
	select {
	case <-unmounted:
	case <-interrupt.Done():
		r.stop()
		<-unmounted
	}
	if writable, ok := root.(io.Closer); ok {
		return writable.Close()
	}
	return nil
}

func (r *runner) newRoot(ctx context.Context) (fs.InodeEmbedder, error) {
	o := Options{
		Service: r.spec.Service, Folder: r.spec.Folder, SpoolDir: r.claim.SpoolDir(), Log: r.log,
		Problem: func(problem *reason.Reason) { r.report(ctx, problem) },
	}
	if r.spec.History {
		return NewHistoryRoot(ctx, o), nil
	}
	trash, err := r.claim.ClaimTrash()
	if err != nil {
		return nil, err
	}
	o.TrashDir = trash
	return NewFolderRoot(ctx, o), nil
}

func (r *runner) mount(root fs.InodeEmbedder) (*fuse.Server, error) {
	options := FUSEOptions()
	options.Name = mounts.FilesystemName
	options.FsName = mounts.FilesystemName + ":" + r.spec.Folder
	options.DirectMount = os.Geteuid() == 0
	if r.spec.History {
		options.Options = append(options.Options, readOnlyOption)
	}
	server, err := serveAt(r.spec.Dir, root, options)
	if err != nil {
		return nil, api.Errorf(api.CodeFailed, "cannot mount at %s: %w", r.spec.Dir, err).
			WithHint("check that you own the directory and may use FUSE, or %s", useWebDAV)
	}
	return server, nil
}

// report makes problem visible in the status. It does not wait for the daemon.
func (r *runner) report(ctx context.Context, problem *reason.Reason) {
	changed, err := r.claim.SetProblem(problem)
	if err != nil {
		r.log.Warn("cannot record the mount's problem for `lockstep status`", "error", err)
	}
	if changed {
		go announce(ctx, r.spec.Service)
	}
}

// stop unmounts after an interrupt.
func (r *runner) stop() {
	dir := r.spec.Dir
	if !mounts.IsMounted(dir) {
		return // Someone else has done so.
	}
	err := unmountIdle(dir)
	if errors.Is(err, syscall.EBUSY) && unmountLater(dir) == nil {
		r.log.Warn("the mount is still in use, and ends when programs have closed its files and left its directories; "+
			"interrupt again to end it now", "directory", dir)
		return
	}
	if err != nil {
		r.log.Warn("still mounted; close the programs that use it, and run `lockstep unmount`", "directory", dir, "error", err)
	}
}

// announce tells the daemon to read the records again.
func announce(ctx context.Context, service api.Service) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), announceTimeout)
	defer cancel()
	_, _ = api.OpMountsChanged.Call(ctx, service, api.MountsChangedRequest{}) // It also does so for each status.
}

// Unmount unmounts s.Dir, even if the mount is stale or the daemon is not running, and waits for the process
// that served it. It ignores s.Folder and s.History. The result describes what the mount has left behind. It
// has no folder if the mount belongs to another home directory.
func Unmount(ctx context.Context, s Spec) (api.Mount, error) {
	if !mounts.IsMounted(s.Dir) {
		return api.Mount{}, api.Errorf(api.CodeFailed, "no folder is mounted at %s", s.Dir).WithHint("`lockstep status` lists the mounts")
	}
	record, isRecorded := mounts.LastAt(s.Home, s.Dir)
	var err error
	if isStale(s.Dir) {
		err = unmountStale(s.Dir)
	} else {
		err = unmountIdle(s.Dir)
	}
	if errors.Is(err, syscall.EBUSY) {
		return api.Mount{}, api.Errorf(api.CodeFailed, "%s is in use", s.Dir).
			WithHint("close its files, leave it in every terminal and file manager, and try again; `%s` lists the programs",
				shell.Commandf("lsof %s", s.Dir))
	}
	if err != nil {
		return api.Mount{}, fmt.Errorf("unmount %s: %w", s.Dir, err)
	}
	if !isRecorded {
		return api.Mount{Path: s.Dir, State: api.MountEnded}, nil
	}
	awaitExit(ctx, record)
	left := record.Describe()
	mounts.Tidy(s.Home)
	announce(ctx, s.Service)
	return left, nil
}

// awaitExit gives up silently, because the directory is free either way.
func awaitExit(ctx context.Context, r mounts.Record) {
	ctx, cancel := context.WithTimeout(ctx, exitTimeout)
	defer cancel()
	for r.IsRunning() && ctx.Err() == nil {
		time.Sleep(unmountPause)
	}
}

// unmountIdle fails with syscall.EBUSY if programs are using dir.
func unmountIdle(dir string) error {
	err := unmountNow(dir)
	for attempt := 1; attempt < unmountAttempts && errors.Is(err, syscall.EBUSY); attempt++ {
		time.Sleep(unmountPause)
		err = unmountNow(dir)
	}
	return err
}

// isStale reports whether the process of the mount at dir has died. Unlike attributes, the answer to
// statfs is never cached.
func isStale(dir string) bool {
	var info syscall.Statfs_t
	err := syscall.Statfs(dir, &info)
	return errors.Is(err, errStale) || errors.Is(err, syscall.ECONNABORTED)
}

// clearStale unmounts what a killed process has left at dir. It fails if there is a live mount.
func clearStale(dir string) error {
	if !mounts.IsMounted(dir) {
		return nil
	}
	if !isStale(dir) {
		return alreadyMountedError(dir)
	}
	if err := unmountStale(dir); err != nil {
		return fmt.Errorf("clean up the stale mount at %s: %w", dir, err)
	}
	return nil
}
