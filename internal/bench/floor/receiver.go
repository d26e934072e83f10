package floor

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/zeebo/blake3"
	"golang.org/x/sync/errgroup"
)

// receiver writes incoming files to a staging directory and then installs them in its root.
type receiver struct {
	root, stage string
	log         *os.File

	mu         sync.Mutex         // guards next during staging
	prev, next map[[32]byte]int64 // chunk offsets in the old and new versions of a large file
}

func newReceiver(root string) (*receiver, error) {
	v := &receiver{root: root, stage: root + ".stage"}
	log, err := os.Create(root + ".log")
	v.log = log
	return v, errors.Join(err, os.Mkdir(v.stage, 0o755))
}

// receive stages and installs one push.
func (v *receiver) receive(from io.Reader) error {
	from = bufio.NewReaderSize(from, 64<<10)
	var g errgroup.Group
	v.next = map[[32]byte]int64{}
	files := make([]chan record, workers) // all chunks of a file go to the same worker
	for i := range files {
		files[i] = make(chan record, queueSize)
		g.Go(func() error {
			defer drain(files[i])
			return v.write(files[i])
		})
	}
	err := v.dispatch(from, files)
	for _, f := range files {
		close(f)
	}
	if err = errors.Join(err, g.Wait()); err != nil {
		return err
	}
	if err := syncFS(v.stage); err != nil { // also flushes the log
		return err
	}
	v.prev = v.next
	for {
		r, err := readRecord(from)
		if err == nil && r.kind == kindInstall {
			err = v.install(r.path)
		}
		if err != nil || r.kind == kindDone {
			return err
		}
	}
}

// dispatch logs records and passes chunks to the workers until it reads kindEnd.
func (v *receiver) dispatch(from io.Reader, files []chan record) error {
	log := bufio.NewWriter(v.log)
	var scratch []byte
	for {
		r, err := readRecord(from)
		if err != nil {
			return err
		}
		scratch = r.appendHeader(scratch[:0])
		if _, err := log.Write(scratch); err != nil {
			return err
		}
		switch r.kind {
		case kindDir:
			if err := os.MkdirAll(filepath.Join(v.stage, r.path), r.mode); err != nil {
				return err
			}
		case kindChunk:
			files[int(r.file)%len(files)] <- r
			continue
		case kindEnd:
			return log.Flush()
		}
		r.release()
	}
}

// writebackSize is the number of bytes written between calls to startWriteback.
const writebackSize = 8 << 20

// stagedFile is a file that is being written.
type stagedFile struct {
	*os.File
	size, flushed int64
	old           *os.File // previous version, the source of chunks that were not sent
}

func create(p string, mode fs.FileMode) (*os.File, error) {
	f, err := open(p, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil { // the file was sent without its directory
		return nil, err
	}
	return open(p, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
}

// write verifies and writes files.
func (v *receiver) write(in <-chan record) error {
	files := map[uint32]*stagedFile{}
	var buf []byte
	for r := range in {
		f, p := files[r.file], filepath.Join(v.stage, r.path)
		if f == nil {
			out, err := create(p, r.mode)
			if err != nil {
				return err
			}
			f = &stagedFile{File: out}
			files[r.file] = f
		}
		b, err := v.chunkData(r, f, buf[:0])
		if err != nil {
			return err
		}
		if len(r.payload) < int(r.length) {
			buf = b // reuse b only if it is not the record's pooled buffer
		}
		if _, err := f.Write(b); err != nil {
			return err
		}
		if r.large {
			v.mu.Lock()
			v.next[r.sum] = f.size
			v.mu.Unlock()
		}
		r.release()
		f.size += int64(len(b))
		if n := f.size - f.flushed; n >= writebackSize {
			startWriteback(f.File, f.flushed, n)
			f.flushed = f.size
		}
		if r.last {
			delete(files, r.file)
			t := time.Unix(0, r.mtime)
			if f.old != nil {
				f.old.Close()
			}
			if err := errors.Join(f.Close(), os.Chtimes(p, t, t)); err != nil {
				return err
			}
		}
	}
	return nil
}

// chunkData returns a record's verified chunk, reading it from the old file if it was not sent.
func (v *receiver) chunkData(r record, f *stagedFile, buf []byte) (b []byte, err error) {
	switch {
	case r.compressed:
		b, err = decoder.DecodeAll(r.payload, buf)
	case len(r.payload) == 0 && r.length > 0:
		b, err = v.readOld(r, f, buf)
	default:
		b = r.payload
	}
	if err == nil && blake3.Sum256(b) != r.sum {
		err = fmt.Errorf("%q: corrupt chunk", r.path)
	}
	return b, err
}

// readOld reads a chunk from the file that f will replace.
func (v *receiver) readOld(r record, f *stagedFile, buf []byte) (_ []byte, err error) {
	at, ok := v.prev[r.sum]
	if !ok {
		return nil, fmt.Errorf("%q: missing chunk", r.path)
	}
	if f.old == nil {
		if f.old, err = os.Open(filepath.Join(v.root, r.path)); err != nil {
			return nil, err
		}
	}
	if cap(buf) < int(r.length) {
		buf = make([]byte, maxChunk)
	}
	_, err = f.old.ReadAt(buf[:r.length], at)
	return buf[:r.length], err
}

// install moves a staged path into the root, with one rename if it is new and otherwise file by
// file.
func (v *receiver) install(path string) error {
	from, to := filepath.Join(v.stage, path), filepath.Join(v.root, path)
	if _, err := os.Lstat(to); errors.Is(err, fs.ErrNotExist) {
		return os.Rename(from, to)
	}
	return filepath.WalkDir(from, func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		rel, err := filepath.Rel(v.stage, p)
		if err != nil {
			return err
		}
		// Like Lockstep, swap the files and stat the displaced one before removing it.
		if err := exchange(p, filepath.Join(v.root, rel)); err != nil {
			return err
		}
		if _, err := os.Lstat(p); err != nil {
			return err
		}
		return os.Remove(p)
	})
}
