// Package resumable receives files by the tus protocol (https://tus.io), so that an upload continues after a lost
// connection or a restart. The library tusd speaks the protocol. This package keeps the data, and saves it.
//
// The last byte of an upload counts only once the file is saved. So no response says that an upload is complete
// unless it is, and a client repeats a failed save by sending that byte again. A saved upload leaves a receipt, for
// a client that has missed the last response. Only its owner can reach an upload, and nobody can read it back.
//
// The same store keeps the [Chunked] uploads of Nextcloud's apps.
package resumable

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// maxSize keeps sums of sizes from overflowing.
	maxSize = 1 << 50
	// maxDepth limits the directories that one upload can create.
	maxDepth = 64
	// checkBytes is how much of an upload is taken between two checks of the client's rights.
	checkBytes = 1 << 20
)

// File is what a client has announced.
type File struct {
	Folder string
	// In, if set, is the ID of the directory at which Path starts.
	In string
	// Path is valid. The directories above it may not exist yet.
	Path id.Path
	// IsDirectory is true for an empty directory, which a client sends as a path with a final slash, and no data.
	IsDirectory bool
	// Replace is the version that the user has chosen to replace, if any.
	Replace string
	// Modified is zero if it is not known.
	Modified time.Time
	Size     int64
	// Key is the api.DriveChange.Key of the save. It is empty until the file has arrived.
	Key string
}

// Destination is where the uploads of one credential go.
type Destination interface {
	// Owner identifies the credential.
	Owner() string
	// Quota returns what a file counts against. It fails if the credential may not write. It is called
	// throughout an upload.
	Quota(File) (Quota, error)
	// Save must refuse what it can before it reads data. It is called when an upload is announced, with data
	// that fails, and again with a *Data. A repeat with the same File.Key must have no further effect.
	Save(ctx context.Context, file File, data io.Reader) error
	// DirectoryOf returns the ID of the directory that an announced file is in, so that the upload follows when that is
	// renamed. If it returns "", the upload goes by its path.
	DirectoryOf(context.Context, File) string
	// Explain returns what the client may know of an error.
	Explain(error) *Refusal
}

// Quota is the room of a share. Its zero value is for the administrator, who has no limit.
type Quota struct {
	Share     string
	IsLimited bool
	// Room is in bytes. The unfinished uploads of the Store have not been subtracted.
	Room int64
	// WhenFull, if set, is the message for an upload that does not fit.
	WhenFull string
}

// exceeded returns the error for an upload that does not fit. It matches errOverQuota.
func (q Quota) exceeded() error {
	if q.WhenFull == "" {
		return errOverQuota
	}
	return errors.Join(refuse(http.StatusInsufficientStorage, q.WhenFull), errOverQuota)
}

// Refusal is a failure in words for the client. A Status below 500 means that trying again would not help.
type Refusal struct {
	Status  int    `json:"-"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
}

func (r *Refusal) Error() string { return r.Message }

func refuse(status int, message string) *Refusal { return &Refusal{Status: status, Message: message} }

var (
	errBadPath   = refuse(http.StatusBadRequest, "This name or path cannot be used.")
	errReserved  = refuse(http.StatusBadRequest, "Lockstep reserves the name "+id.ReservedName+" for itself. Rename it, and upload it again.")
	errLongName  = refuse(http.StatusBadRequest, "This name is too long. Shorten it, and upload the file again.")
	errLongPath  = refuse(http.StatusBadRequest, "This path is too long. Use shorter names, or fewer levels.")
	errTooMany   = refuse(http.StatusTooManyRequests, "There are too many uploads at once.")
	errStopping  = refuse(http.StatusServiceUnavailable, "The server is stopping.")
	errNoSpace   = refuse(http.StatusInsufficientStorage, "The server does not have enough free space.")
	errOverQuota = refuse(http.StatusInsufficientStorage,
		"Together with the uploads that are not finished, this would exceed the upload limit.")
)

// Data is the whole content of an upload. It is a spool.Complete, so saving it needs no further copy.
type Data struct {
	io.Reader
	file    *spool.File
	charged *atomic.Bool
}

// Spooled implements spool.Complete.
func (d *Data) Spooled() *io.SectionReader { return d.file.Content() }

// Name returns the path of a file that has exactly this content until Save returns.
func (d *Data) Name() string { return d.file.Name() }

// Release takes the upload out of Store.Unfinished, for a commit that is about to charge it.
func (d *Data) Release() { d.charged.Store(true) }

// checkPath refuses a path that no file can have. It says why if the user can do something about that.
func checkPath(p id.Path) error {
	switch {
	case id.IsReserved(p.First()):
		return errReserved
	case len(p.Base()) > id.MaxComponent:
		return errLongName
	case len(p) > id.MaxPath, strings.Count(string(p), "/") > maxDepth:
		return errLongPath
	case p.Check() != nil:
		return errBadPath
	}
	return nil
}

// parseFile interprets a client's Upload-Metadata. The path is percent-encoded, because it can have any bytes.
func parseFile(metadata map[string]string, size int64) (File, error) {
	path, err := url.PathUnescape(metadata["path"])
	if err != nil {
		return File{}, errBadPath
	}
	path, isDirectory := strings.CutSuffix(path, "/")
	if isDirectory && size != 0 {
		return File{}, errBadPath
	}
	if err := checkPath(id.Path(path)); err != nil {
		return File{}, err
	}
	file := File{
		Folder: metadata["folder"], In: metadata["in"], Path: id.Path(path), IsDirectory: isDirectory,
		Replace: metadata["replace"], Size: size,
	}
	// A date that makes no sense is no reason to refuse the file.
	milliseconds, err := strconv.ParseInt(metadata["modified"], 10, 64)
	if err == nil && milliseconds > 0 && milliseconds < math.MaxInt64/int64(time.Millisecond) {
		file.Modified = time.UnixMilli(milliseconds)
	}
	return file, nil
}

// rehearse saves a file up to the point at which its data is needed. So the checks at the start of an upload are
// the same code as those at its end.
func rehearse(ctx context.Context, to Destination, file File) error {
	if file.Size == 0 {
		return nil // It is saved at once.
	}
	var data missingData
	err := to.Save(ctx, file, &data)
	if data.wasWanted.Load() {
		return nil
	}
	return err
}

type missingData struct{ wasWanted atomic.Bool }

func (d *missingData) Read([]byte) (int, error) {
	d.wasWanted.Store(true)
	// The save is called off, so that nobody logs it as a failure.
	return 0, fmt.Errorf("the data has not arrived yet: %w", context.Canceled)
}
