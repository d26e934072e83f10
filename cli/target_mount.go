package cli

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/lockstep-sync/lockstep/cli/mount"
	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

// Paths in mounts are turned into FOLDER:path here, because the daemon must never look at a mount point.

// target parses a PATH argument that has no revision.
func (e *environment) target(arg string) (api.Target, error) {
	place, isMounted := e.mountedPlace(arg)
	if !isMounted {
		wd, _ := e.getwd() // only relative paths need it, and the parser reports that
		return ParseTarget(arg, wd)
	}
	if place.Tree != "" {
		return api.Target{}, badUsage("%s is one version in a history mount, but this command takes no revision; use %s",
			output.Printable(arg), shell.Quote(place.Target().String()))
	}
	return place.Target(), nil
}

// targetOfAnyVersion is like target, but ignores the revision of a path in a history mount.
func (e *environment) targetOfAnyVersion(arg string) (api.Target, error) {
	if place, isMounted := e.mountedPlace(arg); isMounted {
		return place.Target(), nil
	}
	return e.target(arg)
}

// targetRev parses PATH@REV, or a path in a history mount.
func (e *environment) targetRev(arg string) (api.Target, api.Rev, error) {
	if place, _ := e.mountedPlace(arg); place.History && !e.endsInRevision(arg) {
		svc, err := e.service()
		if err != nil {
			return api.Target{}, api.Rev{}, err
		}
		rev, err := place.Revision(context.Background(), svc) // The operation has a timeout.
		return place.Target(), rev, err
	}
	wd, _ := e.getwd()
	t, rev, err := ParseTargetRev(arg, wd, e.now())
	if err != nil {
		return t, rev, err
	}
	place, isMounted := e.placeOf(t)
	if !isMounted {
		return t, rev, nil
	}
	if place.Tree != "" {
		return api.Target{}, api.Rev{}, badUsage("%s has two revisions, because it is in %s of a history mount; remove the @REV, or use %s",
			output.Printable(arg), output.Printable(place.Tree), shell.Quote(place.Target().String()+"@"+rev.Text))
	}
	return place.Target(), rev, nil
}

// endsInRevision reports whether a local path has an @ that is not part of a file's name, as in icon@2x.png.
func (e *environment) endsInRevision(arg string) bool {
	if !hasRevision(arg) {
		return false
	}
	path, err := e.absolute(arg)
	if err == nil {
		_, err = os.Lstat(path)
	}
	return err != nil
}

// inHistoryMount reports whether a PATH argument is in a history mount, and so needs no @REV.
func (e *environment) inHistoryMount(arg string) bool {
	place, _ := e.mountedPlace(arg)
	return place.History
}

// mountedPlace returns the place of a PATH argument, if that is in a mount.
func (e *environment) mountedPlace(arg string) (mount.Place, bool) {
	wd, _ := e.getwd()
	t, err := ParseTarget(arg, wd)
	if err != nil {
		return mount.Place{}, false
	}
	return e.placeOf(t)
}

func (e *environment) placeOf(t api.Target) (mount.Place, bool) {
	home, err := e.home()
	if err != nil || t.Local == "" {
		return mount.Place{}, false
	}
	path := string(t.Local)
	if wd, _ := e.getwd(); path == wd { // The shell may have entered the mount through a symlink.
		if resolved, err := filepath.EvalSymlinks(wd); err == nil {
			path = resolved
		}
	}
	place, isMounted := mount.Locate(home, path)
	if !isMounted {
		return mount.Place{}, false
	}
	if t.Folder != "" && e.mayBeFolder(t.Folder) { // A bare word names a folder if it can.
		return mount.Place{}, false
	}
	return place, true
}

// mayBeFolder reports whether name is that of a folder. It returns true if the daemon does not say, so that
// the command goes on to report that.
func (e *environment) mayBeFolder(name string) bool {
	svc, err := e.service()
	if err != nil {
		return true
	}
	list, err := api.OpFolders.Call(context.Background(), svc, api.FoldersRequest{}) // The operation has a timeout.
	return err != nil || slices.ContainsFunc(list, func(f api.Folder) bool { return f.Name == name })
}

// serviceAndSyncedTarget is like serviceAndTarget, for a command that is about the files in a synced directory.
func (c *connector) serviceAndSyncedTarget(arg string) (api.Service, api.Target, error) {
	if place, isMounted := c.env.mountedPlace(arg); isMounted {
		return nil, api.Target{}, api.Errorf(api.CodeFailed, "%s is in a mount of %q, but this command is only for synced directories", output.Printable(arg), place.Folder).
			WithHint("`lockstep status` describes the mount, and `%s` lists the saved versions",
				shell.Commandf("lockstep log %s", place.Target().String()))
	}
	return c.serviceAndTarget(arg)
}
