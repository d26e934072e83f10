package ui

import (
	"cmp"
	"compress/flate"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/archive"
)

type zipLinkRequest struct {
	Target api.Target    `json:"target" doc:"A directory."`
	Rev    api.Rev       `json:"rev,omitzero" doc:"The default is the head."`
	Paths  []api.RawPath `json:"paths,omitempty" maxItems:"5000" doc:"Paths below the directory, relative to the folder. The default is all of it."`
}

type zipLinkResponse struct {
	URL string `json:"url" doc:"Relative to the UI's address. It needs no token."`
}

const (
	selectionLifetime = 10 * time.Minute
	// maxSelections is how many links to archives one caller has at a time. A new one ends the oldest.
	maxSelections = 4
	// An archive's index stays in memory to the end. These limit it for a device or a login.
	maxZipEntries   = 20_000
	maxZipPathBytes = 4 << 20
)

var errRevisionGone = newError(http.StatusGone, "this revision is no longer in history", "choose another revision")

var errZipTooLarge = newError(http.StatusUnprocessableEntity,
	"there are too many files for one download", "download fewer folders at a time")

// selection is what a link to an archive gives access to.
type selection struct {
	key       string
	expiry    *time.Timer
	directory api.Target
	rev       api.Rev // a number, or zero for a caller without history
	paths     []api.RawPath
}

// selections holds the selections of unexpired links by a random key, because they can be too long
// for a URL. It is safe for concurrent use.
type selections struct {
	mu      sync.Mutex
	byOwner map[string][]selection // oldest first
}

func (s *selections) add(owner string, selected selection) (key string) {
	key = rand.Text()
	selected.key = key
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byOwner == nil {
		s.byOwner = map[string][]selection{}
	}
	own := s.byOwner[owner]
	if len(own) == maxSelections {
		own[0].expiry.Stop()
		own = slices.Delete(own, 0, 1)
	}
	selected.expiry = time.AfterFunc(selectionLifetime, func() { s.remove(owner, key) })
	s.byOwner[owner] = append(own, selected)
	return key
}

func (s *selections) remove(owner, key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byOwner[owner] = slices.DeleteFunc(s.byOwner[owner], func(x selection) bool { return x.key == key })
}

func (s *selections) get(owner, key string) (selection, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, selected := range s.byOwner[owner] {
		if selected.key == key {
			return selected, true
		}
	}
	return selection{}, false
}

func revisionNumber(n uint64) api.Rev {
	return api.Rev{Kind: api.RevNumber, Number: n, Text: strconv.FormatUint(n, 10)}
}

func (h filesAPI) zipLink(ctx context.Context, r zipLinkRequest) (zipLinkResponse, error) {
	page, err := callerOf(ctx).list(ctx, api.ListRequest{Target: r.Target, Rev: r.Rev, Limit: 1})
	if err != nil {
		return zipLinkResponse{}, err
	}
	dir, err := api.DecodePath(page.Path, page.PathB64)
	if err != nil {
		return zipLinkResponse{}, err
	}
	if len(page.List) == 1 && page.List[0].Path == page.Path {
		return zipLinkResponse{}, newError(http.StatusUnprocessableEntity,
			"the target is not a directory", "use link to download a file")
	}
	for _, p := range r.Paths {
		if dir != "" && !strings.HasPrefix(string(p), dir+"/") {
			return zipLinkResponse{}, newError(http.StatusUnprocessableEntity,
				fmt.Sprintf("%q is not in %q", p, dir), "give paths relative to the folder")
		}
	}
	if len(r.Paths) == 0 {
		r.Paths = []api.RawPath{api.RawPath(dir)}
	}
	directory := api.Target{Folder: page.Folder, Rel: api.RawPath(dir), Checkpoint: r.Target.Checkpoint}
	selected := selection{directory: directory, paths: r.Paths}
	if page.Revision != 0 {
		selected.rev = revisionNumber(page.Revision)
	}
	if callerOf(ctx).Owner != "" { // The page can explain a limit, which a broken download cannot.
		if err := selected.walk(ctx, func(string, api.ListEntry) error { return nil }); err != nil {
			return zipLinkResponse{}, err
		}
	}
	key := h.selections.add(callerOf(ctx).Owner, selected)
	signed, err := sign(h.door.signer(), callerOf(ctx).Owner, key)
	return zipLinkResponse{apiPrefix[1:] + "zip/" + signed}, err
}

// zip streams an archive. After a failure it breaks the connection without writing the
// archive's index, so that neither a browser nor an unzip program takes it for complete.
func (h filesAPI) zip(w http.ResponseWriter, r *http.Request, key string) error {
	selected, known := h.selections.get(callerOf(r.Context()).Owner, key)
	if !known {
		return errBadTicket
	}
	name := archive.SafeName(path.Base(cmp.Or(string(selected.directory.Rel), selected.directory.Folder))) + ".zip"
	out := newDownload(w, name, "application/zip")
	return out.finish(h.writeArchive(r.Context(), selected, out))
}

// walk calls visit for the selected paths and all that is below them, with each directory before its entries.
func (s selection) walk(ctx context.Context, visit func(path string, e api.ListEntry) error) error {
	who := callerOf(ctx)
	entries, pathBytes := 0, 0
	// Directories wait in a queue, so that a deep tree does not hold a page for each level.
	for waiting := slices.Clone(s.paths); len(waiting) > 0; waiting = waiting[1:] {
		request := api.ListRequest{Target: s.directory, Rev: s.rev}
		request.Target.Rel = waiting[0]
		first, err := who.list(ctx, request)
		if err != nil {
			return err
		}
		if first.Revision != s.rev.Number {
			return errRevisionGone
		}
		if len(first.List) == 0 { // A selected directory is otherwise implied by its entries.
			empty := api.ListEntry{PathState: api.PathState{Kind: "directory"}}
			if err := visit(string(waiting[0]), empty); err != nil {
				return err
			}
		}
		err = who.listRest(ctx, request, first, func(e api.ListEntry) error {
			p, err := api.DecodePath(e.Path, e.PathB64)
			if err != nil {
				return err
			}
			entries++
			pathBytes += len(p) + len(e.Target)
			if entries > maxZipEntries || pathBytes > maxZipPathBytes {
				return errZipTooLarge
			}
			if e.Kind == "directory" {
				waiting = append(waiting, api.RawPath(p))
			}
			return visit(p, e)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (h filesAPI) writeArchive(ctx context.Context, selected selection, w io.Writer) error {
	out, err := archive.NewWriter(w, string(selected.directory.Rel), flate.BestSpeed)
	if err != nil {
		return err
	}
	if callerOf(ctx).Owner == "" {
		err = h.addLeased(ctx, out, selected)
	} else {
		err = h.addFromDrive(ctx, out, selected)
	}
	if err != nil {
		return err
	}
	return out.Close()
}

func (h filesAPI) addFromDrive(ctx context.Context, out *archive.Writer, selected selection) error {
	return selected.walk(ctx, func(p string, e api.ListEntry) error {
		return addEntry(out, p, e.PathState, func(w io.Writer) error {
			target := api.Target{Folder: selected.directory.Folder, Rel: api.RawPath(p)}
			file, err := h.openExactly(ctx, fileVersion{target, selected.rev})
			if err != nil {
				return err
			}
			if file.entry.Revision != selected.rev.Number {
				return errRevisionGone
			}
			return h.copyRange(ctx, w, file, 0, file.size)
		})
	})
}

// addLeased reads as a restore does, which also works in a checkpoint and on a halted machine. Only the
// administrator can, because the lease holds back garbage collection for as long as the download takes.
func (h filesAPI) addLeased(ctx context.Context, out *archive.Writer, selected selection) error {
	var lease string
	add := func(item api.TreeItem) error {
		if item.Info != nil {
			if item.Info.Revision != selected.rev.Number {
				return errRevisionGone
			}
			if item.Info.Notice != "" { // Some files were purged, or are withheld.
				out.Omit(item.Info.Notice)
			}
			lease = item.Info.Lease
		}
		if item.State == nil {
			return nil
		}
		p, err := api.DecodePath(item.Path, item.PathB64)
		if err != nil {
			return err
		}
		request := api.CatRequest{Target: selected.directory, Rev: revisionNumber(item.State.Revision), Lease: lease}
		request.Target.Rel = api.RawPath(p)
		return addEntry(out, p, *item.State, func(w io.Writer) error {
			return api.OpCat.Call(ctx, h.node, request, func(api.CatInfo) io.Writer { return w })
		})
	}
	for _, root := range selected.paths {
		request := api.TreeRequest{Target: selected.directory, Rev: revisionNumber(selected.rev.Number), Lease: true}
		request.Target.Rel = root
		if err := api.OpTree.Call(ctx, h.node, request, add); err != nil {
			return err
		}
	}
	return nil
}

// addEntry adds one path. If that is a file, it calls writeContent.
func addEntry(out *archive.Writer, p string, state api.PathState, writeContent func(io.Writer) error) error {
	var modified time.Time
	if state.MTime != nil {
		modified = *state.MTime
	}
	switch {
	case out.Has(p): // It is the directory itself, or was selected twice.
		return nil
	case state.Purged:
		out.Omit(fmt.Sprintf("%q was purged", p))
		return nil
	case state.Kind == "symlink": // Extracting one could redirect later entries to any place.
		out.Omit(fmt.Sprintf("%q is a symbolic link to %q", p, state.Target))
		return nil
	case state.Kind == "directory":
		return out.AddDirectory(p, modified)
	}
	mode, err := strconv.ParseUint(state.Mode, 8, 32)
	if err != nil {
		return fmt.Errorf("read the mode of %q: %w", p, err)
	}
	w, err := out.AddFile(p, fs.FileMode(mode), modified)
	if err != nil {
		return err
	}
	return writeContent(w)
}
