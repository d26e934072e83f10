package cli_test

import (
	"encoding/xml"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// serveBucket serves the archive's bucket in place of the S3 server that the old program used, and returns its URL.
func (c oldCluster) serveBucket() string {
	listener := c.port("127.0.0.1:8333")
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: &bucket{dir: c.path("backups", "bucket")}}}
	server.Start()
	c.t.Cleanup(server.Close)
	return server.URL
}

// bucket is as much of S3 as a backup needs, for one bucket whose objects are the files in dir. It checks no signatures.
type bucket struct {
	mu  sync.Mutex
	dir string
}

func (b *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	key := strings.TrimPrefix(r.URL.Path, "/bucket/")
	path := filepath.Join(b.dir, key)
	var err error
	switch {
	case key == "":
		err = b.list(w, r.URL.Query().Get("prefix"))
	case r.Method == http.MethodPut:
		err = putObject(path, r.Body)
	case r.Method == http.MethodDelete:
		err = os.RemoveAll(path)
		w.WriteHeader(http.StatusNoContent)
	default:
		http.ServeFile(w, r, path)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// list writes the objects in a directory, whose name is prefix.
func (b *bucket) list(w io.Writer, prefix string) error {
	type object struct {
		Key  string
		Size int64
	}
	var result struct {
		XMLName  xml.Name `xml:"ListBucketResult"`
		Contents []object
	}
	entries, _ := os.ReadDir(filepath.Join(b.dir, prefix)) // In S3, a directory that does not exist is empty.
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			return err
		}
		result.Contents = append(result.Contents, object{prefix + entry.Name(), info.Size()})
	}
	return xml.NewEncoder(w).Encode(result)
}

func putObject(path string, body io.Reader) error {
	data, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}
