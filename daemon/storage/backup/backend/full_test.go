package backend

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

func TestFullDisk(t *testing.T) {
	dir := t.TempDir()
	f := newFixture(t, Options{Location: Location{URL: dir}}, dir)
	defer failpoint.Reset()
	for cause, full := range map[error]bool{syscall.ENOSPC: true, syscall.EDQUOT: true, syscall.EROFS: false} {
		failpoint.Set("backend/written", func() error { return cause })
		err := f.store.Put(t.Context(), "packs/a", []byte("data"))
		if err == nil || errors.Is(err, ErrFull) != full {
			t.Errorf("%v: got %v", cause, err)
		}
		f.checkFiles("*/*"+partSuffix, 0)
	}
}

func TestFullSFTPServer(t *testing.T) {
	const (
		open, write     = 3, 6
		denied, failure = 3, 4
	)
	f := &fixture{T: t}
	for _, c := range []struct {
		request, status byte
		full            bool
	}{
		{write, failure, true}, {open, statusNoSpace, true}, {open, statusQuotaExceeded, true},
		{open, failure, false}, {write, denied, false},
	} {
		f.store = f.open(Options{Location: Location{URL: "sftp://me@127.0.0.1:1/backup"}})
		reply := string([]byte{0x65, 0, 0, 0, c.status})
		f.store.(*fileStore).volume.(*sftpServer).idle <- hostileConn(f, c.request, reply)
		err := f.store.Put(t.Context(), "a", []byte("data"))
		if err == nil || errors.Is(err, ErrFull) != c.full {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestFullS3Server(t *testing.T) {
	for _, c := range []struct {
		status        int
		code, message string
		want          error
	}{
		{http.StatusInsufficientStorage, "XMinioStorageFull", "Storage backend has reached its minimum free drive threshold.", ErrFull},
		{http.StatusBadRequest, "XMinioAdminBucketQuotaExceeded", "Bucket quota exceeded", ErrFull},
		{http.StatusForbidden, "QuotaExceeded", "", ErrFull},
		{http.StatusForbidden, "AccessDenied", "Cannot upload files, storage cap exceeded.", ErrFull},
		{http.StatusForbidden, "AccessDenied", "Access Denied", ErrDenied},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			w.WriteHeader(c.status)
			fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", c.code, c.message)
		}))
		defer server.Close()
		f := &fixture{T: t}
		store := f.open(Options{
			Location:    Location{URL: "s3://backups/prefix", Endpoint: server.URL, Region: "us-east-1"},
			Credentials: Credentials{AccessKey: "access", SecretKey: "secret"},
		})
		f.is(store.Put(t.Context(), "a", []byte("data")), c.want)
	}
}
