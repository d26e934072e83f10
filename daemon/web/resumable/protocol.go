package resumable

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"path"
	"time"

	tusd "github.com/tus/tusd/v2/pkg/handler"
	"github.com/tus/tusd/v2/pkg/memorylocker"
	expslog "golang.org/x/exp/slog"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// newProtocol returns a handler for requests that have an exchange in their context.
func newProtocol() http.Handler {
	composer := tusd.NewStoreComposer()
	composer.UseCore(backend{})
	composer.UseTerminater(backend{})
	// A request for a locked upload interrupts the one that has it, whose connection may be dead.
	composer.UseLocker(memorylocker.New())
	handler, err := tusd.NewHandler(tusd.Config{
		StoreComposer: composer, BasePath: "/", MaxSize: maxSize,
		DisableDownload: true, Cors: &tusd.CorsConfig{Disable: true},
		GracefulRequestCompletionTimeout: time.Millisecond, // Saves have a context of their own.
		Logger:                           expslog.New(expslog.NewTextHandler(io.Discard, nil)),
	})
	if err != nil {
		panic(err) // The configuration is constant.
	}
	return handler
}

// Serve answers a request of an admitted client. The endpoint's URL must end in a slash, and uploadID is what
// follows that.
func (s *Store) Serve(w http.ResponseWriter, r *http.Request, uploadID string, to Destination) {
	x := &exchange{store: s, to: to, connection: http.NewResponseController(w), hasBody: r.ContentLength != 0}
	defer x.close()
	if uploadID != "" {
		// This comes before tusd's lock, so that nobody can even interrupt another's upload.
		x.upload = s.acquire(to.Owner(), uploadID)
		if x.upload == nil {
			http.Error(w, "There is no such upload. It may have expired.", http.StatusNotFound)
			return
		}
	}
	r = r.Clone(context.WithValue(r.Context(), exchangeKey{}, x))
	r.URL.Path = "/" + uploadID
	s.protocol.ServeHTTP(relativeLocation{w}, r)
}

// relativeLocation shortens the URL of a new upload to its ID. Behind a proxy, only the client knows the rest.
type relativeLocation struct{ http.ResponseWriter }

func (w relativeLocation) WriteHeader(status int) {
	if location := w.Header().Get("Location"); location != "" {
		w.Header().Set("Location", path.Base(location))
	}
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (w relativeLocation) Unwrap() http.ResponseWriter { return w.ResponseWriter }

type exchangeKey struct{}

// backend gives tusd the exchange of each request.
type backend struct{}

func (backend) NewUpload(ctx context.Context, info tusd.FileInfo) (tusd.Upload, error) {
	x := ctx.Value(exchangeKey{}).(*exchange)
	return x, x.answer(x.create(ctx, info))
}

func (backend) GetUpload(ctx context.Context, _ string) (tusd.Upload, error) {
	x := ctx.Value(exchangeKey{}).(*exchange)
	r, exists := x.store.recordOf(x.upload)
	looksComplete := r.Size == 0 && !r.Saved // It has no last byte to withhold.
	if !exists || looksComplete {
		return nil, tusd.ErrNotFound
	}
	return x, nil
}

func (backend) AsTerminatableUpload(u tusd.Upload) tusd.TerminatableUpload { return u.(*exchange) }

// idFor names a new upload. If the client has put a random "key" into the metadata, repeating an announcement
// gives the same upload, so a lost response costs no quota and duplicates no empty file.
func (x *exchange) idFor(info tusd.FileInfo) string {
	key := info.MetaData["key"]
	if key == "" || x.hasBody { // Data in a repeated announcement would be appended to what has arrived.
		key = rand.Text()
	}
	sum := id.Sum(fmt.Appendf(nil, "%q %q %d %q", x.to.Owner(), key, info.Size, info.MetaData))
	return hex.EncodeToString(sum[:16])
}
