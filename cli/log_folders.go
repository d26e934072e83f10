package cli

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// logReader emits the entries of a log. folder is empty unless the log spans folders.
type logReader func(emit func(folder string, e api.LogEntry) error) (api.Freshness, error)

// foldersToLog returns the folders that a log without a path spans, or none if defaultFolder decides.
func foldersToLog(ctx context.Context, env *environment, svc api.Service, checkpoint string) ([]api.Folder, error) {
	if _, isMounted := env.mountedPlace("."); isMounted || checkpoint != "" {
		return nil, nil
	}
	synced, err := syncedFolders(ctx, svc)
	if err != nil || len(synced) == 1 {
		return nil, err
	}
	all, err := api.OpFolders.Call(ctx, svc, api.FoldersRequest{})
	return slices.DeleteFunc(all, isPrivate), err
}

// isPrivate reports whether f is a person's own folder, which a command includes only if its user names it.
func isPrivate(f api.Folder) bool { return f.PrivateTo != "" }

// singleLog reads the log of r.Target.
func singleLog(ctx context.Context, svc api.Service, r api.LogRequest) logReader {
	return func(emit func(string, api.LogEntry) error) (api.Freshness, error) {
		return api.OpLog.Call(ctx, svc, r, func(e api.LogEntry) error { return emit("", e) })
	}
}

// logStream is the log of one folder, read one entry at a time.
type logStream struct {
	folder string
	next   func() (api.LogEntry, bool)
	entry  api.LogEntry
}

func (s *logStream) advance() (ok bool) {
	s.entry, ok = s.next()
	return ok
}

func (s *logStream) time() time.Time {
	if s.entry.Commit != nil {
		return s.entry.Commit.Time
	}
	return s.entry.Version.Time
}

// mergedLog interleaves the logs of folders, newest first. A folder that fails does not stop the others.
func mergedLog(ctx context.Context, svc api.Service, r api.LogRequest, folders []api.Folder) logReader {
	return func(emit func(string, api.LogEntry) error) (api.Freshness, error) {
		var (
			streams  []*logStream
			failures []error
			fresh    api.Freshness
		)
		for _, f := range folders {
			request := r
			request.Target = api.Target{Folder: f.Name}
			next, stop := iter.Pull(func(yield func(api.LogEntry) bool) {
				result, err := yieldLog(ctx, svc, request, yield)
				if err != nil {
					failures = append(failures, fmt.Errorf("log of %s: %w", f.Name, err))
				} else if f.Share == nil { // The cluster's folders are all equally fresh.
					fresh = result
				}
			})
			defer stop()
			if s := (&logStream{folder: f.Name, next: next}); s.advance() {
				streams = append(streams, s)
			}
		}
		// Every stream has the limit too, and is read to its end, where its freshness is.
		for n := 0; len(streams) > 0; n++ {
			newest := slices.MaxFunc(streams, func(a, b *logStream) int { return a.time().Compare(b.time()) })
			if r.Limit == 0 || n < r.Limit {
				if err := emit(newest.folder, newest.entry); err != nil {
					return fresh, err
				}
			}
			if !newest.advance() {
				streams = slices.DeleteFunc(streams, func(s *logStream) bool { return s == newest })
			}
		}
		return fresh, errors.Join(failures...)
	}
}

func yieldLog(
	ctx context.Context, svc api.Service, r api.LogRequest, yield func(api.LogEntry) bool,
) (api.Freshness, error) {
	return api.OpLog.Call(ctx, svc, r, func(e api.LogEntry) error {
		if !yield(e) {
			return context.Canceled
		}
		return nil
	})
}
