package resumable

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// maxChunks and maxChunkName keep a record small enough to write after each chunk.
	maxChunks    = 10_000
	maxChunkName = 40
)

var (
	errNoUpload     = refuse(http.StatusNotFound, "There is no such upload. It may have expired.")
	errBadChunk     = refuse(http.StatusBadRequest, "This chunk has an invalid name or length, or there are too many.")
	errNeedsLength  = refuse(http.StatusLengthRequired, "A chunk needs a Content-Length.")
	errMissingChunk = refuse(http.StatusBadRequest, "A chunk of the file has not arrived.")
	errOutOfOrder   = refuse(http.StatusConflict, "Send the chunks of a file one at a time, in order, and leave none out.")
)

// ErrWrongLength means that the chunks of an upload do not add up to the length that was sent with one of them.
// Android's app leaves out a last chunk of one byte.
var ErrWrongLength = errors.New("the chunks do not add up to the length of the file")

// Chunk is a part of a Chunked upload.
type Chunk struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
	// FileSize is the length of the whole file, if the client has sent that with this chunk.
	FileSize *int64 `json:"file_size,omitempty"`
}

// Chunked is an upload that arrives in named chunks, as Nextcloud's apps send it. Unlike with tus, the client need not
// say how long the file is, or where it goes, until the end. The chunks must arrive in order, so
// that they form one file on the disk.
//
// It shares the limits and the lifetime of all other uploads in its Store. Its methods fail with a *Refusal, with
// ErrWrongLength, with spool.ErrNoSpace, or with an error of the disk. It is safe for concurrent use.
type Chunked struct {
	store     *Store
	owner, id string
}

// Chunked returns the upload to which a client has given a name. It need not exist. owner is as in Destination.
func (s *Store) Chunked(owner, name string) Chunked {
	sum := id.Sum(fmt.Appendf(nil, "chunked %q %q", owner, name))
	return Chunked{store: s, owner: owner, id: hex.EncodeToString(sum[:16])}
}

// Begin creates the upload. If that exists, it keeps its chunks.
func (c Chunked) Begin(quota Quota) error {
	u, err := c.store.add(c.id, record{Owner: c.owner, Share: quota.Share, IsChunked: true}, quota)
	if err != nil {
		return err
	}
	c.store.release(u)
	return nil
}

// use calls fn while no other request uses the upload.
func (c Chunked) use(fn func(*upload, record) error) error {
	u := c.store.acquire(c.owner, c.id)
	if u == nil {
		return errNoUpload
	}
	defer c.store.release(u)
	u.saving.Lock()
	defer u.saving.Unlock()
	r, exists := c.store.recordOf(u)
	if !exists {
		return errNoUpload
	}
	err := fn(u, r)
	if errors.Is(err, spool.ErrLost) {
		c.store.remove(u)
		return errNoUpload
	}
	return err
}

// List returns the chunks that are safely on the disk, in order.
func (c Chunked) List() (chunks []Chunk, _ error) {
	err := c.use(func(_ *upload, r record) error {
		chunks = r.Chunks
		return nil
	})
	return chunks, err
}

// Discard deletes the upload.
func (c Chunked) Discard() error {
	return c.use(func(u *upload, _ record) error {
		c.store.remove(u)
		return nil
	})
}

// Append adds a chunk, whose content is read from body. It replaces the last chunk if that has the same name, because
// the client may have missed the answer. If it fails, nothing of the chunk is kept, and Finish fails until it has arrived.
// A negative size, which stands for an unknown one, is refused. quota is as in Destination.
func (c Chunked) Append(chunk Chunk, body io.Reader, quota func() (Quota, error)) error {
	return c.use(func(u *upload, r record) error {
		if err := c.noteOffered(u, r, chunk); err != nil {
			return err
		}
		kept, err := chunksBefore(r.Chunks, chunk)
		if err != nil {
			return err
		}
		if len(kept) < len(r.Chunks) { // Forget the old chunk first, or a power cut could leave it half overwritten.
			if err := c.keep(u, kept); err != nil {
				return err
			}
		}
		end := sizeOf(kept) + chunk.Size
		if err := c.write(u, sizeOf(kept), end, body, func() error { return c.reserve(u, end, quota) }); err != nil {
			return errors.Join(err, c.keep(u, kept))
		}
		return c.keep(u, slices.Concat(kept, []Chunk{chunk}))
	})
}

// noteOffered records that the client has tried to send a chunk. It does so before the chunk can fail, and on the disk,
// or a restart would make the file look complete without that chunk.
func (c Chunked) noteOffered(u *upload, r record, chunk Chunk) error {
	number, isValid := chunk.number()
	switch {
	case isValid && number == 0 && !r.HasOfferedZero:
		return c.store.update(u, func(r *record) { r.HasOfferedZero = true })
	case isValid && number > r.Offered:
		return c.store.update(u, func(r *record) { r.Offered = number })
	}
	return nil
}

// hasAllChunks reports whether the upload has every chunk that its client has tried to send, and at least one.
func (r record) hasAllChunks() bool {
	if len(r.Chunks) == 0 {
		return false
	}
	first, _ := r.Chunks[0].number()
	if r.HasOfferedZero && first != 0 {
		return false
	}
	last, _ := r.Chunks[len(r.Chunks)-1].number()
	return last >= r.Offered
}

// chunksBefore returns those of chunks that next is to follow. It fails if that would leave a gap. Some clients never say
// how long the file is, so a missing chunk would not be noticed later.
func chunksBefore(chunks []Chunk, next Chunk) ([]Chunk, error) {
	if next.Size < 0 {
		return nil, errNeedsLength
	}
	if len(chunks) > 0 && chunks[len(chunks)-1].Name == next.Name {
		chunks = chunks[:len(chunks)-1]
	}
	_, isValid := next.number()
	fits := next.Size > 0 && next.Size <= maxSize-sizeOf(chunks) && len(chunks) < maxChunks
	if !isValid || !fits {
		return nil, errBadChunk
	}
	if !isGapless(slices.Concat(chunks, []Chunk{next})) {
		return nil, errOutOfOrder
	}
	return chunks, nil
}

// isGapless reports whether the chunks are all counted from 0, all counted from 1, or all named after their offsets in
// the file. These are the ways that clients have. A mixture of them could hide a gap.
func isGapless(chunks []Chunk) bool {
	countsFromZero, countsFromOne, hasOffsets := true, true, true
	var offset int64
	for i, chunk := range chunks {
		number, _ := chunk.number()
		countsFromZero = countsFromZero && number == int64(i)
		countsFromOne = countsFromOne && number == int64(i)+1
		hasOffsets = hasOffsets && number == offset
		offset += chunk.Size
	}
	return countsFromZero || countsFromOne || hasOffsets
}

// number reads a name of the form NUMBER or NUMBER-END.
func (c Chunk) number() (number int64, isValid bool) {
	first, _, _ := strings.Cut(c.Name, "-")
	number, err := strconv.ParseInt(first, 10, 64)
	hasOnlyDigits := strings.Trim(c.Name, "0123456789-") == ""
	return number, err == nil && hasOnlyDigits && len(c.Name) <= maxChunkName
}

func sizeOf(chunks []Chunk) (size int64) {
	for _, chunk := range chunks {
		size += chunk.Size
	}
	return size
}

// reserve counts the upload against a quota, with the size that it is about to have.
func (c Chunked) reserve(u *upload, size int64, currentQuota func() (Quota, error)) error {
	quota, err := currentQuota()
	if err != nil {
		return err
	}
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	others := c.store.unfinishedLocked(quota.Share)
	if u.record.Share == quota.Share {
		others -= u.record.Size
	}
	if quota.IsLimited && size > quota.Room-others {
		return quota.exceeded()
	}
	u.record.Share = quota.Share
	u.record.Size = size
	return nil
}

// write fills the upload's data from offset to end, for as long as checkRights agrees.
func (c Chunked) write(u *upload, offset, end int64, body io.Reader, checkRights func() error) error {
	data, err := c.store.openForWriting(u, offset)
	if err != nil {
		return err
	}
	defer data.Close()
	for data.Size() < end {
		if err := checkRights(); err != nil {
			return err
		}
		if _, err := io.CopyN(data, body, min(checkBytes, end-data.Size())); err != nil {
			return err
		}
	}
	return data.Sync()
}

// keep records that the upload consists of the given chunks. It cuts off any further data, which no quota would count.
func (c Chunked) keep(u *upload, chunks []Chunk) error {
	size := sizeOf(chunks)
	recordErr := c.store.update(u, func(r *record) {
		r.Chunks = chunks
		r.Size = size
		r.Offset = size
	})
	data, err := c.store.dir.Resume(c.id, size)
	if err == nil {
		data.Close()
	}
	return errors.Join(recordErr, err)
}

// Finish calls save with the whole content, and deletes the upload if that works. A save may take longer than a client
// or a proxy waits, so its context ends only with the Store.
func (c Chunked) Finish(save func(ctx context.Context, data *Data, size int64) error) error {
	return c.use(func(u *upload, r record) error {
		if !r.hasAllChunks() {
			return errMissingChunk
		}
		for _, chunk := range r.Chunks {
			if chunk.FileSize != nil && *chunk.FileSize != r.Offset {
				return ErrWrongLength
			}
		}
		data, err := c.store.dir.Resume(c.id, r.Offset)
		if err != nil {
			return err
		}
		defer u.charged.Store(false)
		err = save(c.store.running, &Data{Reader: data.Content(), file: data, charged: &u.charged}, r.Offset)
		data.Close()
		if err == nil {
			c.store.remove(u)
		}
		return err
	})
}
