package resumable

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"time"

	tusd "github.com/tus/tusd/v2/pkg/handler"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home/spool"
)

// exchange is one request for an upload. It implements tusd.Upload.
type exchange struct {
	store      *Store
	to         Destination
	connection *http.ResponseController
	hasBody    bool
	upload     *upload // nil until it is created
}

func (x *exchange) close() {
	if x.upload != nil {
		x.store.release(x.upload)
	}
}

func (x *exchange) create(ctx context.Context, info tusd.FileInfo) error {
	file, err := parseFile(info.MetaData, info.Size)
	if err != nil {
		return err
	}
	uploadID := x.idFor(info)
	x.upload = x.store.acquire(x.to.Owner(), uploadID)
	if x.upload != nil {
		return nil
	}
	if err := rehearse(ctx, x.to, file); err != nil {
		return err
	}
	quota, err := x.to.Quota(file)
	if err != nil {
		return err
	}
	r := record{Owner: x.to.Owner(), Share: quota.Share, Metadata: maps.Clone(info.MetaData), Size: info.Size}
	if dir := x.to.DirectoryOf(ctx, file); dir != "" {
		r.Metadata["in"] = dir
		r.Metadata["path"] = url.PathEscape(file.Path.Base())
	}
	x.upload, err = x.store.add(uploadID, r, quota)
	return err
}

func (x *exchange) GetInfo(context.Context) (tusd.FileInfo, error) {
	r, _ := x.store.recordOf(x.upload)
	return tusd.FileInfo{ID: x.upload.id, Size: r.Size, Offset: r.Offset}, nil
}

func (x *exchange) GetReader(context.Context) (io.ReadCloser, error) {
	return nil, tusd.ErrNotImplemented
}

func (x *exchange) Terminate(context.Context) error {
	x.store.remove(x.upload)
	return nil
}

// WriteChunk keeps what arrives, even of a request that breaks off. tusd ends body at the announced size.
func (x *exchange) WriteChunk(_ context.Context, offset int64, body io.Reader) (int64, error) {
	r, exists := x.store.recordOf(x.upload)
	// tusd reads the offset for an announcement before it has the lock.
	if !exists || offset != r.Offset {
		return 0, tusd.ErrMismatchOffset
	}
	if offset == r.Size {
		return 0, nil
	}
	written, err := x.receive(r, body)
	if errors.Is(err, spool.ErrLost) {
		x.store.remove(x.upload)
		return 0, tusd.ErrNotFound
	}
	if err == nil {
		return written, nil
	}
	if errors.Is(err, errOverQuota) || x.explain(err).Status < http.StatusInternalServerError {
		x.store.remove(x.upload)
	}
	return written, x.answer(err)
}

// receive appends body to the upload's data, for as long as the client has the right to.
func (x *exchange) receive(r record, body io.Reader) (written int64, _ error) {
	data, err := x.store.openForWriting(x.upload, r.Offset)
	if err != nil {
		return 0, err
	}
	defer data.Close()
	for data.Size() < r.Size {
		if err := x.checkRights(r); err != nil {
			return written, err
		}
		copied, err := io.CopyN(data, body, checkBytes)
		written += copied
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return written, err
		}
	}
	if data.Size() == r.Size { // FinishUpload follows.
		return written, nil
	}
	return written, x.keep(data, data.Size())
}

// checkRights fails if the client may no longer write, or if its unfinished uploads no longer fit into its quota.
func (x *exchange) checkRights(r record) error {
	// All of this upload has arrived before, and the quota may have been charged for it. Its save decides.
	if r.Attempted {
		return nil
	}
	file, err := parseFile(r.Metadata, r.Size)
	if err != nil {
		return err
	}
	quota, err := x.to.Quota(file)
	if err != nil {
		return err
	}
	if quota.IsLimited && x.store.Unfinished(r.Share) > quota.Room {
		return quota.exceeded()
	}
	return nil
}

// keep lets the upload continue at offset. The data comes first, or a power cut could leave a hole in the file.
func (x *exchange) keep(data *spool.File, offset int64) error {
	if err := data.Sync(); err != nil {
		return err
	}
	return x.store.update(x.upload, func(r *record) { r.Offset = offset })
}

// FinishUpload saves the file. That may take longer than a client or a proxy waits, so it goes on without them.
func (x *exchange) FinishUpload(context.Context) error {
	// These fail only if the client is gone.
	_ = x.connection.SetReadDeadline(time.Time{})
	_ = x.connection.SetWriteDeadline(time.Time{})

	x.upload.saving.Lock()
	defer x.upload.saving.Unlock()
	defer x.upload.charged.Store(false)
	r, exists := x.store.recordOf(x.upload)
	if !exists {
		return tusd.ErrNotFound
	}
	if r.Saved {
		return nil
	}
	if err := x.saveOrKeep(x.store.running, r); err != nil {
		if x.explain(err).Status < http.StatusInternalServerError {
			x.store.remove(x.upload)
		}
		return x.answer(err)
	}
	// The file is saved even if the receipt cannot be written.
	_ = x.store.update(x.upload, func(r *record) {
		r.Saved = true
		r.Offset = r.Size
		r.Metadata = nil // The name must not outlast a purge.
	})
	x.store.deleteFile(x.upload.id)
	return nil
}

// saveOrKeep keeps all but the last byte if the save fails.
func (x *exchange) saveOrKeep(ctx context.Context, r record) error {
	file, err := parseFile(r.Metadata, r.Size)
	if err != nil {
		return err
	}
	data, err := x.store.dir.Resume(x.upload.id, r.Size)
	if err != nil {
		return err
	}
	defer data.Close()
	err = x.save(ctx, file, data)
	if err != nil {
		_ = x.keep(data, max(0, r.Size-1)) // Otherwise the client repeats its whole last request.
	}
	return err
}

// save may follow an attempt that has worked after all, as when a commit times out or the daemon is killed. So all
// attempts have one key, which is stored before the first.
func (x *exchange) save(ctx context.Context, file File, data *spool.File) error {
	err := x.store.update(x.upload, func(r *record) {
		r.Attempted = true
		r.Key = cmp.Or(r.Key, rand.Text())
		file.Key = r.Key
	})
	if err != nil {
		return err
	}
	err = x.to.Save(ctx, file, &Data{Reader: data.Content(), file: data, charged: &x.upload.charged})
	if err != nil && api.AsError(err).Cause.Is(reason.AlreadyDone) {
		return nil
	}
	return err
}

func (x *exchange) explain(err error) *Refusal {
	if refusal, ok := errors.AsType[*Refusal](err); ok {
		return refusal
	}
	switch {
	case x.store.running.Err() != nil:
		return errStopping
	case errors.Is(err, spool.ErrNoSpace):
		return errNoSpace
	}
	return x.to.Explain(err)
}

// answer turns an error into a response. tusd would show the client the text of any other error.
func (x *exchange) answer(err error) error {
	if err == nil {
		return nil
	}
	refusal := x.explain(err)
	status := refusal.Status
	if status == http.StatusNotFound || status == http.StatusConflict { // tus clients would try again.
		status = http.StatusUnprocessableEntity
	}
	body, _ := json.Marshal(refusal) // Strings cannot fail.
	return tusd.Error{ErrorCode: "ERR_REFUSED", HTTPResponse: tusd.HTTPResponse{
		StatusCode: status, Body: string(body), Header: tusd.HTTPHeader{"Content-Type": "application/json"},
	}}
}
