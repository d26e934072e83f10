package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

const (
	libraryDisk = 256 << 20
	videoBytes  = 4 << 20
	// videosPerDisk is how many videos would fill the server's disk.
	videosPerDisk = libraryDisk / videoBytes
)

var errNoRoom = errors.New("the server has refused an upload for lack of room")

// library is a person's own folder of numbered videos, on a small server whose bucket holds the only copy.
type library struct {
	t       *testing.T
	ctx     context.Context
	s3      *s3test.Server
	server  *harness.Node
	address string
	app     api.Pairing

	mu    sync.Mutex
	next  int   // the number of the next video
	saved []int // the videos that the server has acknowledged
}

func TestLibraryInBucket(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	requireRoot(t)
	t.Parallel()
	l := &library{t: t, ctx: testContext(t, 15*time.Minute), s3: s3test.New(t), address: freeAddress(t)}
	l.newServer()
	must(t, l.server.Init(l.ctx, "init"))
	l.serve()
	location := []string{l.s3.URL("library"), "--endpoint", l.s3.Endpoint}
	added := lockstep(t, l.ctx, l.server, 0, append([]string{"--json", "backup", "add", "cloud", "--only-copy"}, location...)...)
	l.run("person add sam")
	l.app = decode[api.Pairing](t, l.run("device add phone --person sam --app --json"))

	t.Log("Three times the disk arrives, although the server is killed at random moments")
	must(t, l.uploadAndKill(3*videosPerDisk))
	l.checkReads(l.saved)
	l.run("status --check")

	t.Log("While the bucket is down, nothing new is evicted")
	l.run("wait sam --copies 1")
	l.run("history gc --now --yes")
	l.s3.Kill()
	before := len(l.saved)
	if err := l.upload(l.ctx, videosPerDisk); !errors.Is(err, errNoRoom) {
		t.Fatalf("uploading a whole disk without the bucket: %v", err)
	}
	must(t, errors.Join(l.server.Kill(), l.server.Start(l.ctx)))
	l.run("history gc --now --yes")
	l.checkReads(l.saved[before:])
	must(t, l.s3.Restart())
	l.run("wait sam --copies 1")

	t.Log("A new small server serves all that the bucket has confirmed, and takes more")
	confirmed := slices.Clone(l.saved)
	must(t, l.upload(l.ctx, 5))
	must(t, l.server.Kill())
	l.recover(decode[api.BackupAddResult](t, added.Stdout).Key, location)
	l.checkReads(confirmed)
	l.saved = nil
	must(t, l.upload(l.ctx, videosPerDisk))
	l.checkReads(l.saved)
}

// One person can neither park data on the server's disk, nor store it without a revision, until nobody else has room.
func TestLibraryKeepsRoomForOthers(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	requireRoot(t)
	t.Parallel()
	l := &library{t: t, ctx: testContext(t, 3*time.Minute), address: freeAddress(t)}
	l.newServer()
	must(t, l.server.Init(l.ctx, "init"))
	l.serve()
	l.run("backup add cloud --only-copy --stays-attached " + t.TempDir())
	l.run("person add sam")
	l.run("person add kim")
	sam := decode[api.Pairing](t, l.run("device add phone --person sam --app --json"))
	kim := decode[api.Pairing](t, l.run("device add phone --person kim --app --json"))

	// The disk has room for only one such file at a time, so each upload evicts the one before.
	large := randomBytes(1, libraryDisk/5)
	for attempt := range 4 {
		if status := l.send(sam, http.MethodPut, "/dav/large", large); status >= http.StatusBadRequest {
			t.Errorf("upload %d of the same file: status %d", attempt, status)
		}
		l.run("wait sam --copies 1")
	}

	for i := range 40 {
		upload := fmt.Sprintf("/remote.php/dav/uploads/%s/%d", sam.User, i)
		l.send(sam, "MKCOL", upload, nil)
		for size := len(large); size > 1<<10; size /= 4 {
			if l.send(sam, http.MethodPut, upload+"/1", large[:size]) == http.StatusCreated {
				break
			}
		}
	}
	if status := l.send(kim, http.MethodPut, "/dav/video", video(0)); status != http.StatusCreated {
		t.Errorf("an upload beside another person's unfinished ones: status %d", status)
	}
}

// send makes one request, and returns its status. A refusal that cuts the request off counts as 507.
func (l *library) send(app api.Pairing, method, path string, body []byte) int {
	request, err := http.NewRequestWithContext(l.ctx, method, "http://"+l.address+path, bytes.NewReader(body))
	must(l.t, err)
	request.SetBasicAuth(app.User, app.Password)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return http.StatusInsufficientStorage
	}
	defer response.Body.Close()
	return response.StatusCode
}

func video(number int) []byte {
	content := make([]byte, videoBytes)
	rand.NewChaCha8([32]byte{byte(number), byte(number >> 8)}).Read(content)
	return content
}

// newServer replaces the server with a machine that has an empty, small disk.
func (l *library) newServer() {
	withKeys := func(o *harness.Options) {
		o.Direct = true
		if l.s3 != nil {
			o.Env = l.s3.Env()
		}
	}
	n, err := newCluster(l.t, withKeys).NewNode("a")
	must(l.t, err)
	must(l.t, os.MkdirAll(n.Home, 0o700))
	must(l.t, syscall.Mount("tmpfs", n.Home, "tmpfs", 0, fmt.Sprint("mode=0700,size=", libraryDisk)))
	l.t.Cleanup(func() { syscall.Unmount(n.Home, syscall.MNT_DETACH) })
	l.server = n
}

func (l *library) serve() {
	l.run("config set webdav_listen " + l.address)
	l.run("config set webdav_url https://files.example")
	must(l.t, l.server.Start(l.ctx))
	l.run("machine set a server=true")
}

func (l *library) run(command string) string {
	l.t.Helper()
	return linkOwner{l.t, l.ctx, l.server}.output(command)
}

func (l *library) recover(key string, location []string) {
	keyFile := filepath.Join(l.t.TempDir(), "key")
	must(l.t, os.WriteFile(keyFile, []byte(key), 0o600))
	l.newServer()
	command := append([]string{"backup", "recover", "--key-file", keyFile, "--listen", "127.0.0.1:0"}, location...)
	lockstep(l.t, l.ctx, l.server, 0, command...)
	l.serve()
	l.run("share set sam sam --resume")
	for _, device := range decode[api.People](l.t, l.run("person ls --json")).People[0].Devices {
		if device.State == api.GuestSuspended {
			l.run("share set sam " + device.Name + " --resume")
		}
	}
}

// uploadAndKill is like upload, but kills and restarts the server every few seconds.
func (l *library) uploadAndKill(count int) error {
	done := make(chan error, 1)
	go func() { done <- l.upload(l.ctx, count) }()
	for kills := 0; ; kills++ {
		// The pauses grow, so that even a slow machine gets through.
		pause := rand.N(time.Duration(kills+1) * time.Second)
		select {
		case err := <-done:
			l.t.Logf("killed the server %d times", kills)
			return err
		case <-time.After(pause):
			must(l.t, errors.Join(l.server.Kill(), l.server.Start(l.ctx)))
		}
	}
}

// upload sends new videos, four at a time. Like an app, it tries again while the server is away.
func (l *library) upload(ctx context.Context, count int) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(4)
	for range count {
		number := l.next
		l.next++
		g.Go(func() error {
			status, _, err := l.request(ctx, http.MethodPut, number, video(number))
			switch {
			case err != nil:
				return err
			case status == http.StatusInsufficientStorage:
				return errNoRoom
			case status != http.StatusCreated && status != http.StatusNoContent:
				return fmt.Errorf("upload video %d: status %d", number, status)
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			l.saved = append(l.saved, number)
			return nil
		})
	}
	return g.Wait()
}

func (l *library) checkReads(numbers []int) {
	l.t.Helper()
	if len(numbers) == 0 {
		l.t.Fatal("there are no videos to read")
	}
	for _, number := range numbers {
		status, content, err := l.request(l.ctx, http.MethodGet, number, nil)
		if err != nil || status != http.StatusOK || !bytes.Equal(content, video(number)) {
			l.t.Fatalf("read video %d: status %d, %d bytes, %v", number, status, len(content), err)
		}
	}
}

// request repeats a request for a video until the server gives an answer other than 503.
func (l *library) request(ctx context.Context, method string, number int, body []byte) (status int, content []byte, err error) {
	address := fmt.Sprintf("http://%s/dav/%d.mov", l.address, number)
	err = harness.Until(ctx, "an answer from the server", func() error {
		request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
		if err != nil {
			return err
		}
		request.SetBasicAuth(l.app.User, l.app.Password)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		status = response.StatusCode
		if content, err = io.ReadAll(response.Body); err == nil && status == http.StatusServiceUnavailable {
			err = fmt.Errorf("status 503: %s", content)
		}
		return err
	})
	return status, content, err
}

// The server that takes a backup over may be no larger, so it must not start to download everything.
func TestOnlyCopyMovesWithTheBackup(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2, withoutProxies)
	old, fresh := linkOwner{t, ctx, c.Nodes[0]}, linkOwner{t, ctx, c.Nodes[1]}
	old.output("machine set a server=true")
	old.output("person add sam")
	add := "--json backup add cloud --stays-attached " + t.TempDir()
	key := decode[api.BackupAddResult](t, old.output(add+" --only-copy")).Key
	must(t, harness.Until(ctx, "the folder to be left to the backup", func() error {
		folders := decode[api.Status](t, fresh.output("status --json")).PrivateFolders
		if len(folders) == 0 || folders[0].SoleBackup == "" {
			return fmt.Errorf("the folders are %+v", folders)
		}
		return nil
	}))

	keyFile := filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(keyFile, []byte(key), 0o600))
	fresh.output("machine set b server=true")
	if !decode[api.BackupAddResult](t, fresh.output(add+" --key-file "+keyFile)).OnlyCopy {
		t.Error("the choice was lost")
	}
}

// A recovery that is killed, even with a start of the daemon in between, downloads only the rest.
func TestRecoveryContinues(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	const fileBytes, files = 16 << 20, 10
	ctx := testContext(t, 5*time.Minute)
	old := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	for i := range files {
		writeFile(t, old, fmt.Sprint(i), randomBytes(byte(i), fileBytes))
	}
	backup := addBackup(t, ctx, old)
	backUpNow(t, ctx, old)
	want := snapshot(t, old)
	must(t, old.Kill())

	fresh, err := newCluster(t, withoutProxies).NewNode("a")
	must(t, err)
	args := backup.recoverArgs(fresh)
	killed := exec.CommandContext(ctx, binary, append(args, "--home", fresh.Home)...)
	killed.Env = append(os.Environ(), failpoint.Env+"=restore/downloaded=kill")
	if out, err := killed.CombinedOutput(); err == nil || killed.ProcessState.Exited() {
		t.Fatalf("the recovery was not killed: %v\n%s", err, out)
	}
	lockstep(t, ctx, fresh, 0, "ui", "--print") // A container starts like this.
	lockstep(t, ctx, fresh, 0, "stop")
	result := decode[struct{ Bytes int64 }](t, lockstep(t, ctx, fresh, 0, append(args, "--json")...).Stdout)
	if result.Bytes == 0 || result.Bytes > files*fileBytes/2 {
		t.Errorf("the second attempt has downloaded %d of %d bytes", result.Bytes, files*fileBytes)
	}
	if d := harness.Diff(want, snapshot(t, fresh)); len(d) > 0 {
		t.Errorf("the recovered tree differs: %s", harness.Summary(d))
	}
}
