package ui

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

type fileVersion struct {
	Target api.Target `json:"target"`
	Rev    api.Rev    `json:"rev" doc:"The default is the head."`
}

// isCurrent reports whether v asks for no history.
func (v fileVersion) isCurrent() bool {
	isHead := cmp.Or(v.Rev.Kind, api.RevHead) == api.RevHead && v.Rev.Back == 0
	isNone := v.Rev.Kind == api.RevNumber && v.Rev.Number == 0 // as in a listing without history
	isLatest := isHead || isNone
	return isLatest && v.Target.Checkpoint == "" && v.Target.Local == ""
}

// openFile is one version of a file that the caller may see.
type openFile struct {
	// at has a folder's name, and either a revision's number or no revision.
	at fileVersion
	// entry is zero if the drive does not have the file.
	entry api.DriveEntry
	size  int64
	// content is the hash of the bytes, in hexadecimal.
	content string
}

// open finds a version without reading it. It fails for one that was purged.
func (h filesAPI) open(ctx context.Context, v fileVersion) (_ openFile, err error) {
	if v.Target, err = callerOf(ctx).locate(ctx, v.Target, v.Rev); err != nil {
		return openFile{}, err
	}
	if v.isCurrent() {
		return h.openExactly(ctx, fileVersion{Target: v.Target})
	}
	at, err := h.resolve(ctx, v)
	if err != nil {
		return openFile{}, err
	}
	return h.openExactly(ctx, at)
}

// resolve returns the path and the revision's number that v means. The drive cannot, because it resolves a
// revision for the whole folder. For one file, a time can select a conflict copy, and a pruned revision a later one.
func (h filesAPI) resolve(ctx context.Context, v fileVersion) (fileVersion, error) {
	page, err := api.OpList.Call(ctx, h.node, api.ListRequest{Target: v.Target, Rev: v.Rev, Limit: 1})
	if err != nil {
		return v, err
	}
	path, err := api.DecodePath(page.Path, page.PathB64)
	if err != nil {
		return v, err
	}
	target := api.Target{Folder: page.Folder, Rel: api.RawPath(path), Checkpoint: v.Target.Checkpoint}
	return fileVersion{target, revisionNumber(page.Revision)}, nil
}

// openExactly is like open for a version that needs no resolving.
func (h filesAPI) openExactly(ctx context.Context, at fileVersion) (openFile, error) {
	if at.Target.Checkpoint != "" {
		return h.openInHistory(ctx, at)
	}
	tree := api.DriveTree{Folder: at.Target.Folder, Rev: at.Rev}
	entry, err := api.OpDriveStat.Call(ctx, h.node, api.DriveStatRequest{DriveTree: tree, Path: at.Target.Rel})
	switch {
	case err == nil && entry.Kind == api.DriveFile:
		return openFile{at: at, entry: entry, size: entry.Size, content: entry.Hash.String()}, nil
	case callerOf(ctx).Owner == "":
		return h.openInHistory(ctx, at)
	case err == nil:
		return openFile{}, newError(http.StatusUnprocessableEntity, "this is not a file", "choose a file")
	}
	return openFile{}, err
}

// openInHistory is for what only the administrator can read, and the drive lacks: checkpoints, the targets of
// symlinks, what an accepted share withholds, and everything on a halted machine.
// Its errors say whether a version was deleted, pruned or purged.
func (h filesAPI) openInHistory(ctx context.Context, at fileVersion) (openFile, error) {
	file := openFile{at: at}
	err := api.OpCat.Call(ctx, h.node, file.catRequest(), func(info api.CatInfo) io.Writer {
		file.size = info.Size
		file.content = info.Content
		return writerFunc(func([]byte) (int, error) { return 0, errEnough })
	})
	return file, ignoreEnough(err)
}

func (f openFile) catRequest() api.CatRequest {
	f.at.Rev.Kind = cmp.Or(f.at.Rev.Kind, api.RevHead)
	return api.CatRequest{Target: f.at.Target, Rev: f.at.Rev}
}

// isOnDrive reports whether copyRange can read a part of f.
func (f openFile) isOnDrive() bool { return f.entry.Kind != "" }

// readStep is how many bytes one call reads from the drive. Each call checks that they have not been purged.
const readStep = 4 << 20

// copyRange writes length bytes from offset. Unless the file is on the drive, that must be all of it.
func (h filesAPI) copyRange(ctx context.Context, w io.Writer, f openFile, offset, length int64) error {
	if !f.isOnDrive() {
		return api.OpCat.Call(ctx, h.node, f.catRequest(), func(info api.CatInfo) io.Writer {
			if info.Content != f.content {
				return writerFunc(func([]byte) (int, error) { return 0, errVersionGone })
			}
			return w
		})
	}
	for end := offset + length; offset < end; offset += readStep {
		request := api.DriveReadRequest{
			Folder: f.at.Target.Folder, Path: f.at.Target.Rel, File: f.entry,
			Offset: offset, Length: min(readStep, end-offset),
		}
		if err := api.OpDriveRead.Call(ctx, h.node, request, func(api.CatInfo) io.Writer { return w }); err != nil {
			return err
		}
	}
	return nil
}

// readAll returns a file's content. The caller must have checked its size.
func (h filesAPI) readAll(ctx context.Context, f openFile) ([]byte, error) {
	content := bytes.NewBuffer(make([]byte, 0, f.size))
	err := h.copyRange(ctx, content, f, 0, f.size)
	return content.Bytes(), err
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
