package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// isMissing reports whether nothing is at path. Whatever uses the path explains any other failure.
func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// confirmDirectory asks on a terminal whether dir is to be created, if it is missing. A mistyped path would otherwise
// become an empty folder that is in sync.
func confirmDirectory(ctx context.Context, a *app, dir string) error {
	if !a.prompt.ShouldAsk() || !isMissing(dir) {
		return nil
	}
	declined := errors.New("the directory was not created; check its spelling, and that its disk is connected")
	return a.prompt.Confirm(ctx, output.Printable(dir)+" does not exist. Create it?", declined)
}

// offerDirectory creates dir if it is missing, and the user agrees on a terminal. It does nothing in a script.
func offerDirectory(ctx context.Context, a *app, dir string) error {
	if !a.prompt.ShouldAsk() {
		return nil
	}
	if err := confirmDirectory(ctx, a, dir); err != nil {
		return err
	}
	return createDirectory(dir)
}

// createDirectory creates dir and its parents, if it is missing.
func createDirectory(dir string) error {
	if !isMissing(dir) {
		return nil
	}
	if err := os.MkdirAll(dir, 0o777); err != nil { // subject to the umask
		return fmt.Errorf("create the folder's directory: %w", err)
	}
	return nil
}

// isSuggestedDirectory reports whether r is as in a command that Lockstep suggests: it names one of the cluster's
// folders, and a directory that is called after that folder, in a parent that exists.
func isSuggestedDirectory(ctx context.Context, svc api.Service, r api.FolderAddRequest) bool {
	parent, dir := filepath.Split(string(r.Path))
	if r.Name == "" || isMissing(parent) {
		return false
	}
	// A machine that has just joined does not know the folders until it has caught up. After a failure, the user is
	// merely asked.
	_, _ = api.OpStatus.Call(ctx, svc, api.StatusRequest{Linearizable: true})
	folders, _ := api.OpFolders.Call(ctx, svc, api.FoldersRequest{Suggest: true})
	return slices.ContainsFunc(folders, func(f api.Folder) bool {
		isCalledAfter := dir == f.SuggestedDirectory || spelling.StandsFor(dir, f.Name)
		return f.Name == r.Name && isCalledAfter
	})
}
