package access

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// downloadRange is how many bytes a download reads at a time. It holds nothing else while the client is slow.
const downloadRange = 1 << 20

// Open returns the current version of a file. It reads nothing yet. Reads fail once ctx is done or the share
// has ended. The reader is not safe for concurrent use. An upload-only share cannot open anything.
func (a *Access) Open(ctx context.Context, p id.Path) (io.ReadSeekCloser, api.DriveEntry, error) {
	file, err := a.Stat(ctx, p)
	switch {
	case err != nil:
		return nil, api.DriveEntry{}, err
	case a.share.UploadOnly:
		return nil, api.DriveEntry{}, errNoDownload
	case file.Kind != api.DriveFile:
		return nil, api.DriveEntry{}, pathError(reason.DriveIsDirectory, p)
	}
	return a.download(ctx, file), file, nil
}

func (a *Access) download(ctx context.Context, file api.DriveEntry) *download {
	fetch := func(offset, length int64, w io.Writer) error {
		return a.shares.opts.Reader.ReadTo(ctx, a.share.Folder, file, offset, length, w)
	}
	return &download{fetch: fetch, guard: a.newGuard(), size: file.Size}
}

type download struct {
	fetch func(offset, length int64, w io.Writer) error
	guard *guard
	size  int64
	// ahead has the bytes from offset on that have been fetched.
	offset int64
	ahead  bytes.Buffer
}

func (d *download) Read(p []byte) (int, error) {
	if err := d.guard.check(); err != nil {
		return 0, err
	}
	if d.offset >= d.size {
		return 0, io.EOF
	}
	if d.ahead.Len() == 0 {
		if err := d.fill(); err != nil {
			d.ahead.Reset()
			return 0, err
		}
	}
	n := copy(p, d.ahead.Next(len(p)))
	d.offset += int64(n)
	return n, nil
}

func (d *download) fill() error {
	length := min(downloadRange, d.size-d.offset)
	d.ahead.Reset()
	d.ahead.Grow(int(length))
	if err := d.fetch(d.offset, length, &d.ahead); err != nil {
		return err
	}
	if int64(d.ahead.Len()) != length {
		return io.ErrUnexpectedEOF
	}
	return nil
}

func (d *download) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += d.offset
	case io.SeekEnd:
		offset += d.size
	}
	if offset < 0 {
		return d.offset, errors.New("seek before the start of a file")
	}
	if skip := offset - d.offset; skip >= 0 && skip <= int64(d.ahead.Len()) {
		d.ahead.Next(int(skip))
	} else {
		d.ahead.Reset()
	}
	d.offset = offset
	return offset, nil
}

func (d *download) Close() error { return nil }
