package resumable

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	tusd "github.com/tus/tusd/v2/pkg/handler"

	"github.com/lockstep-sync/lockstep/daemon/home/spool"
)

const dataType = "application/offset+octet-stream"

// client is a share with a quota of 100 bytes, and its Destination.
type client struct {
	t     *testing.T
	store *Store
	name  string
	saved []string
	keys  []string // of saved
	// failBefore and failAfter are the errors of a save that has not worked, and of one that has.
	failBefore, failAfter error
	// quota, if set, replaces the usual one.
	quota func() (Quota, error)
}

func newClient(t *testing.T) *client {
	return &client{t: t, name: "anna", store: Open(spool.Dir{Path: t.TempDir()})}
}

func (c *client) Owner() string          { return c.name }
func (c *client) Explain(error) *Refusal { return refuse(http.StatusServiceUnavailable, "Later.") }

func (c *client) Quota(File) (Quota, error) {
	if c.quota != nil {
		return c.quota()
	}
	return Quota{Share: c.name, IsLimited: true, Room: 100}, nil
}

func (c *client) Save(_ context.Context, file File, data io.Reader) error {
	if slices.Contains(c.keys, file.Key) {
		return nil
	}
	if c.failBefore != nil {
		return c.failBefore
	}
	content, err := io.ReadAll(data)
	if err != nil {
		return err
	}
	c.saved = append(c.saved, string(content))
	c.keys = append(c.keys, file.Key)
	return c.failAfter
}

func (c *client) DirectoryOf(context.Context, File) string { return "" }

func (c *client) restart() { c.store = Open(c.store.dir) }

func (c *client) want(status int, method, uploadID, body string, headers ...string) http.Header {
	c.t.Helper()
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, method, "/", strings.NewReader(body))
	r.Header.Set("Tus-Resumable", "1.0.0")
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	w := httptest.NewRecorder()
	c.store.Serve(w, r, uploadID, c)
	if w.Code != status || strings.Contains(w.Body.String(), "private") {
		c.t.Fatalf("%s: got %d %q, want %d", method, w.Code, w.Body, status)
	}
	return w.Header()
}

func (c *client) announce(status, size int, key string) (uploadID string) {
	c.t.Helper()
	metadata := tusd.SerializeMetadataHeader(map[string]string{"path": "file", "key": key})
	header := c.want(status, "POST", "", "", "Upload-Length", strconv.Itoa(size), "Upload-Metadata", metadata)
	return header.Get("Location")
}

func (c *client) send(status int, uploadID string, offset int, data string) {
	c.t.Helper()
	c.want(status, "PATCH", uploadID, data, "Upload-Offset", strconv.Itoa(offset), "Content-Type", dataType)
}

func (c *client) wantOffset(uploadID string, want int) {
	c.t.Helper()
	if got := c.want(200, "HEAD", uploadID, "").Get("Upload-Offset"); got != strconv.Itoa(want) {
		c.t.Fatalf("the offset is %s, want %d", got, want)
	}
}

func (c *client) wantSaved(want ...string) {
	c.t.Helper()
	if !slices.Equal(c.saved, want) {
		c.t.Fatalf("saved %q, want %q", c.saved, want)
	}
}

func TestUploadAndReceiptSurviveRestart(t *testing.T) {
	c := newClient(t)
	u := c.announce(201, 6, "")
	c.send(204, u, 0, "abc")
	// A power cut can leave anything after the part that was synced.
	if err := os.WriteFile(filepath.Join(c.store.dir.Path, u), []byte("abc\x00\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.restart()
	c.announce(507, 95, "")
	c.wantOffset(u, 3)
	c.send(413, u, 3, "defg")
	c.send(204, u, 3, "def")
	c.restart()
	c.wantOffset(u, 6)
	c.send(409, u, 3, "def")
	c.wantSaved("abcdef")
	c.announce(201, 100, "")
}

func TestUploadOfAnEarlierReleaseContinues(t *testing.T) {
	c := newClient(t)
	for name, content := range map[string]string{
		"0123":      "ab",
		"0123.json": `{"owner":"anna","share":"anna","metadata":{"folder":"docs","path":"d/f"},"size":3,"offset":2,"attempted":true}`,
	} {
		if err := os.WriteFile(filepath.Join(c.store.dir.Path, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c.restart()
	c.send(204, "0123", 2, "c")
	c.wantSaved("abc")
}

func TestLostDataLeavesNoHole(t *testing.T) {
	c := newClient(t)
	u := c.announce(201, 6, "")
	c.send(204, u, 0, "abc")
	c.store.deleteFile(u)
	c.send(404, u, 3, "def")
	c.wantSaved()
}

func TestFailedSaveIsNeitherCompleteNorDuplicated(t *testing.T) {
	for _, hasWorked := range []bool{false, true} {
		c := newClient(t)
		u := c.announce(201, 3, "")
		c.failAfter = errors.New("private")
		if !hasWorked {
			c.failBefore = c.failAfter
		}
		c.send(503, u, 0, "abc")
		c.announce(503, 0, "empty")
		c.wantOffset(u, 2)
		c.send(409, u, 3, "")
		c.restart()
		c.failBefore = nil
		c.failAfter = nil
		c.send(204, u, 2, "c")
		c.announce(201, 0, "empty")
		c.announce(201, 0, "empty")
		c.wantSaved("abc", "")
	}
}

func TestRightsAreCheckedAtBothEnds(t *testing.T) {
	c := newClient(t)
	u := c.announce(201, 3, "")
	c.failBefore = refuse(http.StatusForbidden, "No.")
	c.announce(403, 3, "")
	c.send(403, u, 0, "abc")
	c.want(404, "HEAD", u, "")
}

func TestUploadBelongsToItsOwner(t *testing.T) {
	c := newClient(t)
	u := c.announce(201, 60, "key")
	c.send(204, u, 0, "private")
	other := &client{t: t, store: c.store, name: "other"}
	if c.announce(201, 60, "key") != u || other.announce(201, 60, "key") == u {
		t.Error("a key must name one upload for each owner")
	}
	for _, method := range []string{"HEAD", "GET", "PATCH", "DELETE"} {
		other.want(404, method, u, "")
	}
	c.want(405, "GET", u, "")
	c.want(405, "POST", u, "", "X-HTTP-Method-Override", "GET")
	c.announce(507, 60, "")
	c.want(204, "DELETE", u, "")
	c.announce(201, 60, "")
}

func TestUploadsAreLimitedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(t)
		var hasEnded atomic.Bool
		go c.store.Run(t.Context(), func(Sender) bool { return hasEnded.Load() })
		synctest.Wait() // The first upload must wake it.
		oldest := c.announce(201, 1, "")
		time.Sleep(time.Second)
		for range maxUnfinished - 1 {
			c.announce(201, 1, "")
		}
		c.announce(429, 1, "")
		time.Sleep(2 * abandonedAfter)
		u := c.announce(201, 2, "")
		c.want(404, "HEAD", oldest, "")

		time.Sleep(lifetime - time.Minute)
		c.send(204, u, 0, "a")
		time.Sleep(time.Hour)
		if left := c.store.Unfinished(c.name); left != 2 {
			t.Errorf("%d bytes are unfinished, want only those of the upload in use", left)
		}
		hasEnded.Store(true)
		time.Sleep(2 * sweepInterval)
		if left, err := os.ReadDir(c.store.dir.Path); err != nil || len(left) != 0 {
			t.Errorf("the share has left %v, %v", left, err)
		}
	})
}

func TestResumingTakesOverFromDeadConnection(t *testing.T) {
	c := newClient(t)
	u := c.announce(201, 6, "")
	serve := func(w http.ResponseWriter, r *http.Request) { c.store.Serve(w, r, u, c) }
	server := httptest.NewServer(http.HandlerFunc(serve))
	defer server.Close()
	dead, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer dead.Close()
	fmt.Fprintf(dead, "PATCH / HTTP/1.1\r\nHost: a\r\nTus-Resumable: 1.0.0\r\nUpload-Offset: 0\r\n"+
		"Content-Type: %s\r\nContent-Length: 6\r\n\r\nabc", dataType)
	for arrived := []byte{}; len(arrived) < 3; time.Sleep(time.Millisecond) {
		arrived, _ = os.ReadFile(filepath.Join(c.store.dir.Path, u))
	}
	c.wantOffset(u, 3)
	c.send(204, u, 3, "def")
	c.wantSaved("abcdef")
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte(`{"size":3,"offset":3}`))
	f.Add([]byte(`{"size":3,"offset":1,"metadata":{"path":"a/%2e%2e/b","modified":"1"}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, ok := decodeRecord(data)
		if ok && !r.Saved && r.Size > 0 && r.Offset >= r.Size {
			t.Errorf("%+v looks complete", r)
		}
		if file, err := parseFile(r.Metadata, r.Size); err == nil && file.Path.Check() != nil {
			t.Errorf("the path is %q", file.Path)
		}
	})
}

func TestRightsAreCheckedWithinOneRequest(t *testing.T) {
	c := newClient(t)
	c.quota = func() (Quota, error) { return Quota{Share: c.name}, nil }
	u := c.announce(201, 16<<20, "")
	c.quota = func() (Quota, error) {
		if info, err := os.Stat(filepath.Join(c.store.dir.Path, u)); err == nil && info.Size() > 0 {
			return Quota{}, refuse(http.StatusForbidden, "Read-only.")
		}
		return Quota{Share: c.name}, nil
	}
	c.send(403, u, 0, strings.Repeat("x", 8<<20))
	if left, err := os.ReadDir(c.store.dir.Path); err != nil || len(left) > 0 {
		t.Errorf("the refused upload has left %v, %v", left, err)
	}
}

func TestRefusedPathsSayWhy(t *testing.T) {
	for path, want := range map[string]error{
		".lockstep": errReserved, ".lockstep/a": errReserved, strings.Repeat("a", 2000): errLongName, "a/../b": errBadPath,
	} {
		if _, err := parseFile(map[string]string{"path": path}, 1); !errors.Is(err, want) {
			t.Errorf("%.20q: got %v, want %v", path, err, want)
		}
	}
}
