package webui

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"path"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

const binaryType = "application/octet-stream"

type fileVersion struct {
	Target api.Target `json:"target"`
	Rev    api.Rev    `json:"rev" doc:"The default is the head."`
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// read returns a version's content. Of a version larger than limit bytes, it only checks that the
// start can be read.
func (h handlers) read(ctx context.Context, v fileVersion, limit int64) (info api.CatInfo, content string, _ error) {
	var buf strings.Builder
	v.Rev.Kind = cmp.Or(v.Rev.Kind, api.RevHead)
	err := api.OpCat.Call(ctx, h.node, api.CatRequest{Target: v.Target, Rev: v.Rev}, func(i api.CatInfo) io.Writer {
		info = i
		if info.Size > limit {
			return writerFunc(func([]byte) (int, error) { return 0, errEnough })
		}
		return &buf
	})
	return info, buf.String(), ignoreEnough(err)
}

// grant is the signed part of a link. Content is the version's hash, because a revision number
// refers to something else once it is pruned or the folder is recreated.
type grant struct {
	Version fileVersion `json:"version"`
	Content string      `json:"content"`
}

type linkResponse struct {
	URL string `json:"url" doc:"Relative to the UI's address. It needs no token."`
}

func (h handlers) link(ctx context.Context, v fileVersion) (linkResponse, error) {
	if v.Rev.Kind != api.RevNumber {
		page, err := api.OpList.Call(ctx, h.node, api.ListRequest{Target: v.Target, Rev: v.Rev, Limit: 1})
		if err != nil {
			return linkResponse{}, err
		}
		path, err := api.DecodePath(page.Path, page.PathB64) // A time can select a conflict copy.
		if err != nil {
			return linkResponse{}, err
		}
		v.Target = api.Target{Folder: page.Folder, Rel: api.RawPath(path), Checkpoint: v.Target.Checkpoint}
		v.Rev.Number = page.Revision
	}
	v.Rev = revisionNumber(v.Rev.Number)
	info, _, err := h.read(ctx, v, 0)
	if err != nil {
		return linkResponse{}, err
	}
	data, err := json.Marshal(grant{v, info.Content})
	return linkResponse{apiPrefix[1:] + "content/" + h.auth.sign(data)}, err
}

type contentRequest struct {
	Ticket string `path:"ticket"`
}

func (h handlers) content(ctx context.Context, r *contentRequest) (*huma.StreamResponse, error) {
	var g grant
	if data, ok := h.auth.verify(r.Ticket); !ok || json.Unmarshal(data, &g) != nil {
		return nil, newError(http.StatusForbidden, "the link has expired or is not valid", "start the download again")
	}
	connlimit.Keep(ctx, connlimit.Holder{Credential: r.Ticket})
	return &huma.StreamResponse{Body: func(c huma.Context) {
		_, w := humago.Unwrap(c)
		h.download(ctx, w, g)
	}}, nil
}

func (h handlers) download(ctx context.Context, w http.ResponseWriter, g grant) {
	var started bool
	// Cat can fail after its last write. Staying one write behind keeps such a download incomplete.
	var pending []byte
	err := api.OpCat.Call(ctx, h.node, api.CatRequest{Target: g.Version.Target, Rev: g.Version.Rev}, func(info api.CatInfo) io.Writer {
		started = info.Content == g.Content
		if !started {
			return writerFunc(func([]byte) (int, error) { return 0, errEnough })
		}
		name := path.Base(info.Path)
		w.Header().Set("Content-Type", cmp.Or(thumbnail.ImageType(name), binaryType))
		w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
		w.Header().Set("Content-Length", strconv.FormatInt(info.Size, 10))
		return writerFunc(func(p []byte) (int, error) {
			_, err := w.Write(pending)
			pending = append(pending[:0], p...)
			return len(p), err
		})
	})
	switch {
	case started && err == nil:
		_, _ = w.Write(pending) // fails only if the client is gone
	case started:
		panic(http.ErrAbortHandler)
	case ignoreEnough(err) == nil:
		newError(http.StatusGone, "this version is no longer in history", "choose another version").write(w)
	default:
		toAPIError(err).write(w)
	}
}
