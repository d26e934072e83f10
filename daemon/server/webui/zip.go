package webui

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

const selectionLifetime = 10 * time.Minute

// selection is what a link to an archive gives access to.
type selection struct {
	directory api.Target
	revision  uint64
	paths     []api.RawPath
}

// selections holds the selections of unexpired links by a random key, because they can be too long
// for a URL. It is safe for concurrent use.
type selections struct{ byKey sync.Map }

func (s *selections) add(selected selection) (key string) {
	key = rand.Text()
	s.byKey.Store(key, selected)
	time.AfterFunc(selectionLifetime, func() { s.byKey.Delete(key) })
	return key
}

func (s *selections) get(key string) (selection, bool) {
	value, _ := s.byKey.Load(key)
	selected, ok := value.(selection)
	return selected, ok
}

func revisionNumber(n uint64) api.Rev {
	return api.Rev{Kind: api.RevNumber, Number: n, Text: strconv.FormatUint(n, 10)}
}

func (h filesAPI) zipLink(ctx context.Context, r zipLinkRequest) (zipLinkResponse, error) {
	page, err := api.OpList.Call(ctx, h.node, api.ListRequest{Target: r.Target, Rev: r.Rev, Limit: 1})
	if err != nil {
		return zipLinkResponse{}, err
	}
	dir, err := api.DecodePath(page.Path, page.PathB64)
	if err != nil {
		return zipLinkResponse{}, err
	}
	if len(page.List) == 1 && page.List[0].Path == page.Path {
		return zipLinkResponse{}, newError(http.StatusUnprocessableEntity, "the target is not a directory", "use link to download a file")
	}
	for _, p := range r.Paths {
		if dir != "" && !strings.HasPrefix(string(p), dir+"/") {
			return zipLinkResponse{}, newError(http.StatusUnprocessableEntity, fmt.Sprintf("%q is not in %q", p, dir), "give paths relative to the folder")
		}
	}
	if len(r.Paths) == 0 {
		r.Paths = []api.RawPath{api.RawPath(dir)}
	}
	directory := api.Target{Folder: page.Folder, Rel: api.RawPath(dir), Checkpoint: r.Target.Checkpoint}
	key := h.selections.add(selection{directory, page.Revision, r.Paths})
	signed, err := sign(h.door.signer(), callerOf(ctx).Owner, key)
	return zipLinkResponse{apiPrefix[1:] + "zip/" + signed}, err
}

// zip streams an archive. After a failure it breaks the connection without writing the
// archive's index, so that neither a browser nor an unzip program takes it for complete.
func (h filesAPI) zip(w http.ResponseWriter, r *http.Request, key string) error {
	selected, known := h.selections.get(key)
	if !known {
		return errBadTicket
	}
	name := archive.SafeName(path.Base(cmp.Or(string(selected.directory.Rel), selected.directory.Folder))) + ".zip"
	out := newDownload(w, name, "application/zip")
	return out.finish(writeArchive(r.Context(), h.node, selected, out))
}

// selectionWriter writes a selection as a zip file.
type selectionWriter struct {
	node     api.Service
	selected selection
	out      *archive.Writer
}

func writeArchive(ctx context.Context, node api.Service, selected selection, w io.Writer) error {
	out, err := archive.NewWriter(w, string(selected.directory.Rel), flate.BestSpeed)
	if err != nil {
		return err
	}
	a := &selectionWriter{node: node, selected: selected, out: out}
	for _, p := range selected.paths {
		if err := a.addTree(ctx, p); err != nil {
			return err
		}
	}
	return out.Close()
}

// addTree adds root and everything below it.
func (a *selectionWriter) addTree(ctx context.Context, root api.RawPath) error {
	target := a.selected.directory
	target.Rel = root
	var lease string
	request := api.TreeRequest{Target: target, Rev: revisionNumber(a.selected.revision), Lease: true}
	return api.OpTree.Call(ctx, a.node, request, func(item api.TreeItem) error {
		if item.State != nil {
			return a.addEntry(ctx, item, lease)
		}
		if item.Info == nil {
			return nil
		}
		if item.Info.Revision != a.selected.revision {
			return newError(http.StatusGone, "this revision is no longer in history", "choose another revision")
		}
		if item.Info.Notice != "" { // Some files were purged.
			a.out.Omit(item.Info.Notice)
		}
		lease = item.Info.Lease
		return nil
	})
}

func (a *selectionWriter) addEntry(ctx context.Context, item api.TreeItem, lease string) error {
	p, err := api.DecodePath(item.Path, item.PathB64)
	if err != nil {
		return err
	}
	if a.out.Has(p) { // It is the directory itself, or was selected twice.
		return nil
	}
	state := item.State
	if state.Kind == "symlink" { // Extracting one could redirect later entries to any place.
		a.out.Omit(fmt.Sprintf("%q is a symbolic link to %q", p, state.Target))
		return nil
	}
	var modified time.Time
	if state.MTime != nil {
		modified = *state.MTime
	}
	if state.Kind == "directory" {
		return a.out.AddDirectory(p, modified)
	}
	mode, err := strconv.ParseUint(state.Mode, 8, 32)
	if err != nil {
		return fmt.Errorf("read the mode of %q: %w", p, err)
	}
	w, err := a.out.AddFile(p, fs.FileMode(mode), modified)
	if err != nil {
		return err
	}
	target := a.selected.directory
	target.Rel = api.RawPath(p)
	request := api.CatRequest{Target: target, Rev: revisionNumber(state.Revision), Lease: lease}
	return api.OpCat.Call(ctx, a.node, request, func(api.CatInfo) io.Writer { return w })
}
