package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// localPath removes quotes around a path, expands a leading ~ and the system's shorthand, and cleans the path. It
// rejects relative paths, because the user does not know the daemon's working directory.
func localPath(raw api.RawPath) (api.RawPath, error) {
	path := expandShorthand(withoutQuotes(string(raw)))
	if startsAtHome(path) {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", api.Errorf(api.CodeFailed, "locate your home directory: %w", err).WithHint("enter a full path")
		}
		path = home + path[1:]
	}
	if !filepath.IsAbs(path) {
		hint := "enter a full path, or one that starts with ~/"
		if runtime.GOOS == "windows" {
			hint = `choose Browse, or start with a drive, as in D:\Photos`
		}
		return "", api.Errorf(api.CodeUsage, `"%s" is not an absolute path`, path).WithHint("%s", hint)
	}
	return api.RawPath(filepath.Clean(path)), nil
}

// withoutQuotes undoes the quoting of Explorer's "Copy as path". No absolute path starts with a quote.
func withoutQuotes(path string) string {
	if len(path) >= 2 && path[0] == '"' && path[len(path)-1] == '"' {
		return path[1 : len(path)-1]
	}
	return path
}

// startsAtHome reports whether the first element of path is ~.
func startsAtHome(path string) bool {
	rest, ok := strings.CutPrefix(path, "~")
	if !ok {
		return false
	}
	return rest == "" || os.IsPathSeparator(rest[0])
}

func (h handlers) folderAdd(ctx context.Context, r api.FolderAddRequest) (res api.FolderAddResult, err error) {
	if r.Path, err = localPath(r.Path); err != nil {
		return res, err
	}
	err = os.Mkdir(string(r.Path), 0o777) // subject to the umask
	created := err == nil
	if !created && !isDir(string(r.Path)) {
		return res, api.Errorf(api.CodeFailed, "create the folder's directory: %w", err).
			WithHint("choose an existing directory, or a new name inside one")
	}
	res, err = api.OpFolderAdd.Call(ctx, h.node, r)
	added := err == nil && !r.DryRun
	if created && !added {
		_ = fileops.Remove(string(r.Path)) // fails if it is no longer empty
	}
	return res, err
}

func (h handlers) folderEstimate(ctx context.Context, r api.FolderAddRequest) (res api.FolderEstimate, err error) {
	if r.Path, err = localPath(r.Path); err != nil {
		return res, err
	}
	return api.OpFolderEstimate.Call(ctx, h.node, r)
}

func (h handlers) folderMove(ctx context.Context, r api.FolderMoveRequest) (res api.FolderMoveResult, err error) {
	if r.Path, err = localPath(r.Path); err != nil {
		return res, err
	}
	return api.OpFolderMove.Call(ctx, h.node, r)
}

func (h handlers) shareAccept(ctx context.Context, r api.ShareAcceptRequest) (res api.ShareAcceptResult, err error) {
	if r.Path != "" {
		if r.Path, err = localPath(r.Path); err != nil {
			return res, err
		}
	}
	return api.OpShareAccept.Call(ctx, h.node, r)
}

type directoriesRequest struct {
	Path api.RawPath `json:"path" doc:"An absolute path, or one that starts with ~. The default is the container's directory for files, or else the user's home directory."`
}

type directoriesResponse struct {
	Path   string      `json:"path"`
	Parent string      `json:"parent" doc:"Empty at the root."`
	Items  []directory `json:"items" nullable:"false" doc:"Omits names that are hidden or not valid UTF-8."`
	More   bool        `json:"more"`
	Drives []directory `json:"drives,omitempty" nullable:"false" doc:"The drives, on Windows."`
}

type directory struct {
	Name string `json:"name"`
	Path string `json:"path"`
}

func (h handlers) directories(_ context.Context, r directoriesRequest) (res directoriesResponse, _ error) {
	path, err := localPath(cmp.Or(r.Path, api.RawPath(h.files), "~"))
	if err != nil {
		return res, err
	}
	res.Path = string(path)
	res.Drives = drives()
	if parent := filepath.Dir(res.Path); parent != res.Path {
		res.Parent = parent
	}
	entries, err := os.ReadDir(res.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return res, fmt.Errorf("%s does not exist", res.Path)
	} else if err != nil {
		return res, fmt.Errorf("list directories: %w", err)
	}
	dirs := newList[directory](0)
	for _, e := range entries {
		d := directory{e.Name(), filepath.Join(res.Path, e.Name())}
		if e.Type().IsRegular() || d.Name[0] == '.' || hasHiddenAttribute(e) || !utf8.ValidString(d.Name) {
			continue
		}
		if ignore.IsCache(id.Path(d.Name)) { // A NAS puts these everywhere, and hides them from its users.
			continue
		}
		if !e.IsDir() && !isDir(d.Path) { // A symlink counts if it leads to a directory.
			continue
		}
		if dirs.add(d) != nil {
			break
		}
	}
	res.Items = dirs.Items
	res.More = dirs.More
	return res, nil
}

type directoryRequest struct {
	Path api.RawPath `json:"path" doc:"An absolute path, or one that starts with ~."`
}

type directoryResponse struct {
	Path    string `json:"path" doc:"The absolute path."`
	Missing bool   `json:"missing" doc:"Whether nothing is there, so that using the path would create a directory."`
}

func (handlers) directory(_ context.Context, r directoryRequest) (directoryResponse, error) {
	path, err := localPath(r.Path)
	if err != nil {
		return directoryResponse{}, err
	}
	_, err = os.Stat(string(path)) // The operation that uses the path explains any other failure.
	return directoryResponse{Path: string(path), Missing: errors.Is(err, fs.ErrNotExist)}, nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
