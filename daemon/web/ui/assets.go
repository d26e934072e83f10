package ui

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"time"
)

// asset is a static file, prepared so that strangers who ask for it cause neither hashing nor copying.
type asset struct {
	name       string // in static
	hash       []byte
	compressed []byte
}

// assets returns a loader for each static file, by its path below static. A file is prepared at its first request.
// Errors are ignored here, because the files are part of the program, and are only copied to memory.
var assets = sync.OnceValue(func() map[string]func() asset {
	loaders := map[string]func() asset{}
	_ = fs.WalkDir(static, "static", func(name string, d fs.DirEntry, _ error) error {
		if !d.IsDir() {
			loaders[strings.TrimPrefix(name, "static/")] = sync.OnceValue(func() asset { return prepareAsset(name) })
		}
		return nil
	})
	return loaders
})

// compressing is held while a file is prepared. A compressor takes a megabyte, and there are a hundred files.
var compressing sync.Mutex

func prepareAsset(name string) asset {
	compressing.Lock()
	defer compressing.Unlock()
	var compressed bytes.Buffer
	compressor := gzip.NewWriter(&compressed)
	hash := sha256.New()
	_, _ = io.Copy(io.MultiWriter(compressor, hash), openStatic(name))
	_ = compressor.Close()
	return asset{name: name, hash: hash.Sum(nil), compressed: bytes.Clone(compressed.Bytes())}
}

// openStatic opens a file that exists. It need not be closed.
func openStatic(name string) io.ReadSeeker {
	file, _ := static.Open(name)
	return file.(io.ReadSeeker)
}

// send answers a request whose Content-Type has been set.
func (a asset) send(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Add("Vary", "Accept-Encoding")
	r.Header.Del("Range") // Browsers need none, and thousands fit into one header.
	if !acceptsGzip(r.Header.Get("Accept-Encoding")) {
		h.Set("ETag", fmt.Sprintf(`"%x"`, a.hash))
		http.ServeContent(w, r, "", time.Time{}, openStatic(a.name))
		return
	}
	h.Set("ETag", fmt.Sprintf(`"%x-gzip"`, a.hash))
	h.Set("Content-Encoding", "gzip")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(a.compressed))
}

// acceptsGzip takes a coding with a weight for a refusal, which is always safe. Browsers give none.
func acceptsGzip(header string) bool {
	for coding := range strings.SplitSeq(header, ",") {
		if strings.TrimSpace(coding) == "gzip" {
			return true
		}
	}
	return false
}
