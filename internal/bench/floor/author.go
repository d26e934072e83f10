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

	"github.com/zeebo/blake3"
	"golang.org/x/sync/errgroup"
)

const (
	// largeFile is the size from which a file is fsynced in place instead of compressed into
	// the pack.
	largeFile = 64 << 20
	// blockSize is the size of a read in bytes.
	blockSize = 1 << 20
	// workers is the number of goroutines per node that read or write files.
	workers   = 2
	queueSize = 64 // channel capacity in records
)

// author is the node on which files change.
type author struct {
	root  string
	pack  *os.File // doubles as the metadata log
	begin int64    // begin and end delimit the last push in the pack
	end   int64
	paths []string // paths of the last push
	links []link
	// The chunk hashes of large files in the previous push, which receivers have, and in this
	// one.
	prev, next *sync.Map
}

// push sends the files at or below paths to the receivers. They install nothing until the pack
// is durable.
func (a *author) push(paths []string) error {
	var g errgroup.Group
	out := make(chan record, queueSize)
	outs := make([]chan record, 1+len(a.links)) // one for the pack, then one per link
	for i := range outs {
		outs[i] = make(chan record, queueSize)
	}
	stored := make(chan struct{}) // closed when the pack is durable, or failed is set
	var failed error
	g.Go(func() error {
		defer drain(outs[0])
		defer close(stored)
		failed = a.store(outs[0])
		return failed
	})
	durable := func() error { <-stored; return failed }
	for i, l := range a.links {
		g.Go(func() error {
			defer drain(outs[1+i])
			return l.send(outs[1+i], paths, durable)
		})
	}
	g.Go(func() error {
		for r := range out {
			if r.buf != nil {
				r.buf.refs.Store(int32(len(outs)))
			}
			for _, o := range outs {
				o <- r
			}
		}
		for _, o := range outs {
			close(o)
		}
		return nil
	})
	a.next = &sync.Map{}
	err := a.read(paths, out)
	close(out)
	a.paths = paths
	a.prev = a.next
	return errors.Join(err, g.Wait())
}

func drain(c <-chan record) {
	for range c {
	}
}

// store appends records to the pack and fsyncs it. It omits the payloads of large files.
func (a *author) store(in <-chan record) error {
	w := bufio.NewWriterSize(a.pack, blockSize)
	var scratch []byte
	for r := range in {
		if r.large {
			r.payload = nil
		}
		if err := r.write(w, &scratch); err != nil {
			return err
		}
		r.release()
	}
	if err := errors.Join(w.Flush(), a.pack.Sync()); err != nil {
		return err
	}
	end, err := a.pack.Seek(0, io.SeekCurrent)
	a.begin = a.end
	a.end = end
	return err
}

// send streams records to a receiver. Once the pack is durable, it requests their installation
// and waits for the acknowledgment.
func (l link) send(in <-chan record, paths []string, durable func() error) error {
	var scratch []byte
	for r := range in {
		if err := r.write(l.author, &scratch); err != nil {
			return err
		}
		r.release()
	}
	if err := errors.Join(record{kind: kindEnd}.write(l.author, &scratch), l.out.w.Flush()); err != nil {
		return err
	}
	if err := durable(); err != nil {
		return err
	}
	if err := writeInstall(l.author, paths); err != nil {
		return err
	}
	_, err := io.ReadFull(l.author, make([]byte, 1))
	return err
}

// writeInstall writes the records that make a receiver install paths.
func writeInstall(w io.Writer, paths []string) error {
	var scratch []byte
	for _, p := range paths {
		if err := (record{kind: kindInstall, path: p}).write(w, &scratch); err != nil {
			return err
		}
	}
	return record{kind: kindDone}.write(w, &scratch)
}

type sourceFile struct {
	path string
	id   uint32
}

// read walks paths and concurrently turns the files it finds into records.
func (a *author) read(paths []string, out chan<- record) error {
	var g errgroup.Group
	files := make(chan sourceFile, queueSize)
	for range workers {
		g.Go(func() (err error) {
			buf := make([]byte, blockSize+maxChunk)
			for f := range files {
				if err == nil {
					err = a.readFile(f, buf, out)
				}
			}
			return err
		})
	}
	n := uint32(0)
	var err error
	for _, p := range paths {
		err = errors.Join(err, filepath.WalkDir(filepath.Join(a.root, p), func(p string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			rel, err := filepath.Rel(a.root, p)
			if err != nil {
				return err
			}
			if !d.IsDir() {
				n++
				files <- sourceFile{rel, n}
				return nil
			}
			st, err := d.Info()
			if err == nil {
				out <- record{kind: kindDir, path: rel, mode: st.Mode().Perm()}
			}
			return err
		}))
	}
	close(files)
	return errors.Join(err, g.Wait())
}

func (a *author) readFile(file sourceFile, buf []byte, out chan<- record) error {
	f, err := open(filepath.Join(a.root, file.path), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return err
	}
	r := record{kind: kindChunk, path: file.path, file: file.id, mode: st.Mode().Perm(), mtime: st.ModTime().UnixNano(), large: st.Size() >= largeFile}
	var g errgroup.Group
	if r.large {
		g.Go(f.Sync)
	}
	if st.Size() <= minChunk {
		b := buf[:st.Size()]
		if _, err := io.ReadFull(f, b); err != nil {
			return err
		}
		r.last = true
		out <- a.chunk(r, b)
	} else if err := a.readChunked(f, st.Size(), r, buf, out); err != nil {
		return err
	}
	after, err := f.Stat()
	if err != nil {
		return errors.Join(err, g.Wait())
	}
	if after.Size() != st.Size() || !after.ModTime().Equal(st.ModTime()) {
		err = fmt.Errorf("%q changed while it was read", file.path)
	}
	return errors.Join(err, g.Wait())
}

// readChunked splits a file into chunks and computes the whole-file hash in parallel.
func (a *author) readChunked(f io.Reader, size int64, r record, buf []byte, out chan<- record) error {
	whole, hashed, rest := blake3.New(), make(chan struct{}), 0
	for size > 0 {
		b := buf[:rest+int(min(size, blockSize))]
		if _, err := io.ReadFull(f, b[rest:]); err != nil {
			return err
		}
		size -= int64(len(b) - rest)
		go func(b []byte) { // waited for before the next block
			_, _ = whole.Write(b) // never fails
			hashed <- struct{}{}
		}(b[rest:])
		needed := maxChunk // to be sure of the next boundary
		if size == 0 {
			needed = 1
		}
		for len(b) >= needed {
			n := nextBoundary(b)
			r.last = size == 0 && n == len(b)
			out <- a.chunk(r, b[:n])
			b = b[n:]
		}
		<-hashed
		rest = copy(buf, b)
	}
	out <- record{kind: kindFileHash, path: r.path, sum: [32]byte(whole.Sum(nil))}
	return nil
}

// chunk returns r with a copy of b as its payload. The payload is omitted if the receivers have
// it, and compressed if that saves space.
func (a *author) chunk(r record, b []byte) record {
	r.sum = blake3.Sum256(b)
	r.length = uint32(len(b))
	if r.large {
		a.next.Store(r.sum, nil)
		if _, had := a.prev.Load(r.sum); had {
			return r
		}
	}
	r.buf = newBuffer()
	if !r.large {
		r.payload = encoder.EncodeAll(b, r.buf.b[:0])
		r.compressed = len(r.payload) < len(b)-len(b)/16
	}
	if !r.compressed {
		r.payload = r.buf.b[:copy(r.buf.b, b)]
	}
	return r
}
