package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/recovery"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

const (
	folderName = "docs"
	backupName = "offsite"
	kib        = 1 << 10
	// patience only ends a test that hangs.
	patience = 3 * time.Minute
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// mustFail checks that the message of err contains that of want.
func mustFail(t *testing.T, err, want error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want.Error()) {
		t.Fatalf("got error %v, want %v", err, want)
	}
}

// eventually calls check until it succeeds.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// machine is a complete node that runs in this process, because a backup needs most of one.
type machine struct {
	t      *testing.T
	home   string
	root   string // of its folder
	client *api.Client
	stop   func()
	// eraseDelay applies from the next start.
	eraseDelay string
}

// newMachine returns a machine that has no node yet.
func newMachine(t *testing.T) *machine {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	m := &machine{t: t, home: filepath.Join(dir, "home"), root: filepath.Join(dir, folderName), stop: func() {}, eraseDelay: "7d"}
	m.client = api.NewClient(m.home)
	t.Cleanup(func() { m.stop() })
	return m
}

// newCluster starts machine "a" with an empty folder.
func newCluster(t *testing.T) *machine {
	t.Helper()
	m := newMachine(t)
	must(t, node.Init(node.InitOptions{Home: m.home, Name: "a", Listen: testutil.PrivateLoopback()}))
	m.start()
	m.addFolder()
	return m
}

// invite starts machine "b", which syncs the same folder as m.
func (m *machine) invite() *machine {
	m.t.Helper()
	invite := call(m, api.OpInvite, api.InviteRequest{Role: "auto"})
	other := newMachine(m.t)
	must(m.t, node.Join(m.t.Context(), node.JoinOptions{Home: other.home, Token: invite.Token, Name: "b", Listen: testutil.PrivateLoopback()}))
	other.start()
	other.addFolder()
	return other
}

// start runs the node until stop is called. It has no cache, so that it evicts all that it may.
func (m *machine) start() {
	m.t.Helper()
	settings := fmt.Sprintf("mdns = false\ncache_size = 0\nerase_delay = %q\n", m.eraseDelay)
	must(m.t, os.WriteFile(filepath.Join(m.home, "config.toml"), []byte(settings), 0o600))
	ctx, cancel := context.WithCancel(m.t.Context())
	ready := make(chan struct{})
	done := make(chan error, 1)
	go func() { done <- node.Run(ctx, node.RunOptions{Home: m.home, Ready: func(string) { close(ready) }}) }()
	select {
	case <-ready:
	case err := <-done:
		cancel()
		m.t.Fatalf("start the node: %v", err)
	}
	m.stop = func() {
		m.stop = func() {}
		cancel()
		if err := <-done; err != nil {
			m.t.Errorf("run the node: %v", err)
		}
	}
}

// try performs an operation on m.
func try[Req, Res any](m *machine, op api.Unary[Req, Res], req Req) (Res, error) {
	return op.Call(m.t.Context(), m.client, req)
}

// call is like try, but fails the test on error.
func call[Req, Res any](m *machine, op api.Unary[Req, Res], req Req) Res {
	m.t.Helper()
	res, err := try(m, op, req)
	if err != nil {
		m.t.Fatalf("%s: %v", op.Name, err)
	}
	return res
}

func (m *machine) addFolder() {
	m.t.Helper()
	must(m.t, os.Mkdir(m.root, 0o755))
	call(m, api.OpFolderAdd, api.FolderAddRequest{Path: api.RawPath(m.root), Name: folderName})
}

func (m *machine) set(key, value string) {
	m.t.Helper()
	call(m, api.OpFolderSet, api.FolderSetRequest{Name: folderName, Set: map[string]string{key: value}})
}

// wait waits until m is in sync and that many keepers hold all history. It returns the revision.
func (m *machine) wait(copies int) uint64 {
	m.t.Helper()
	return call(m, api.OpWait, api.WaitRequest{Folder: folderName, Copies: copies, Timeout: patience}).Folders[0].Revision
}

// version is the content of a file at a revision.
type version struct {
	path     string
	revision uint64
	data     []byte
}

// save commits a file with new, incompressible content.
func (m *machine) save(path string, size int) version {
	m.t.Helper()
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(rand.Uint32())
	}
	must(m.t, os.WriteFile(filepath.Join(m.root, path), data, 0o644))
	return version{path: path, revision: m.wait(0), data: data}
}

func (m *machine) tag(name string) {
	m.t.Helper()
	call(m, api.OpTag, api.TagRequest{Name: name, Target: api.Target{Folder: folderName}, Rev: api.Rev{Kind: api.RevHead, Text: "head"}})
}

// checkReads checks that m can read the versions.
func (m *machine) checkReads(versions ...version) {
	m.t.Helper()
	for _, v := range versions {
		var got bytes.Buffer
		req := api.CatRequest{
			Target: api.Target{Folder: folderName, Rel: api.RawPath(v.path)},
			Rev:    api.Rev{Kind: api.RevNumber, Number: v.revision, Text: fmt.Sprint(v.revision)},
		}
		must(m.t, api.OpCat.Call(m.t.Context(), m.client, req, func(api.CatInfo) io.Writer { return &got }))
		if !bytes.Equal(got.Bytes(), v.data) {
			m.t.Fatalf("%s has the wrong content at revision %d", v.path, v.revision)
		}
	}
}

// evict makes the backup the only keeper, and waits until each machine stores less than limit bytes.
func evict(limit int64, machines ...*machine) {
	machines[0].t.Helper()
	machines[0].set("copies", "1")
	for _, m := range machines {
		m.set("history", "thin")
	}
	for _, m := range machines {
		eventually(m.t, func() error {
			if res := call(m, api.OpGC, api.GCRequest{Now: true}); res.Needed+res.Kept >= limit {
				return fmt.Errorf("old versions are not evicted: %+v", res)
			}
			return nil
		})
	}
}

// verify returns the result and the problems of a verification.
func (m *machine) verify(req api.VerifyRequest) (res api.VerifyResult, problems []api.VerifyProblem) {
	m.t.Helper()
	res, err := api.OpVerify.Call(m.t.Context(), m.client, req, func(item api.VerifyItem) error {
		if item.Problem != nil {
			problems = append(problems, *item.Problem)
		}
		return nil
	})
	must(m.t, err)
	return res, problems
}

func (m *machine) status() api.Status {
	m.t.Helper()
	return call(m, api.OpStatus, api.StatusRequest{})
}

// await waits until m lists a backup that matches, and returns it.
func (m *machine) await(what string, match func(api.Backup) bool) (found api.Backup) {
	m.t.Helper()
	eventually(m.t, func() error {
		backups := m.status().Backups
		i := slices.IndexFunc(backups, match)
		if i < 0 {
			return fmt.Errorf("no remote is %s: %+v", what, backups)
		}
		found = backups[i]
		return nil
	})
	return found
}

func (m *machine) awaitState(state api.BackupState) api.Backup {
	m.t.Helper()
	return m.await(string(state), func(r api.Backup) bool { return r.State == state })
}

func (m *machine) awaitFailure(code reason.Code) api.Backup {
	m.t.Helper()
	return m.await(string(code), func(r api.Backup) bool { return r.State == api.BackupFailed && r.Cause.Is(code) })
}

// awaitNoCopy waits until the backup's watermark has been reset.
func (m *machine) awaitNoCopy() {
	m.t.Helper()
	head := m.wait(0)
	m.await("without a watermark", func(r api.Backup) bool { return r.Behind == head })
}

func (m *machine) checkNoBackups() {
	m.t.Helper()
	if backups := m.status().Backups; len(backups) > 0 {
		m.t.Fatalf("the machine lists %+v", backups)
	}
}

// copyHome returns a copy of the home directory of m, which must be stopped.
func (m *machine) copyHome() string {
	m.t.Helper()
	image := filepath.Join(m.t.TempDir(), "image")
	must(m.t, filepath.WalkDir(m.home, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		to := filepath.Join(image, strings.TrimPrefix(path, m.home))
		if d.IsDir() {
			return os.Mkdir(to, 0o700)
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(to, data, 0o600)
	}))
	return image
}

// prefix is the part of an S3 server that one test uses.
type prefix struct {
	t      *testing.T
	server *s3test.Server
	name   string
	key    string // the recovery key, once create has been called
}

// request returns a request to add the prefix with a recovery key, which may be empty.
func (p *prefix) request(key string) api.BackupAddRequest {
	return api.BackupAddRequest{
		Name:      backupName,
		URL:       p.server.URL(p.name),
		Endpoint:  p.server.Endpoint,
		AccessKey: p.server.AccessKey,
		SecretKey: p.server.SecretKey,
		Key:       key,
	}
}

// add adds the prefix on m, and checks the action that this takes.
func (p *prefix) add(m *machine, key, action string) api.BackupAddResult {
	p.t.Helper()
	res := call(m, api.OpBackupAdd, p.request(key))
	if res.Action != action {
		p.t.Fatalf("the remote was %s, want %s", res.Action, action)
	}
	if shown := res.Key != ""; shown != (action == "created") {
		p.t.Fatalf("the remote was %s, and the result has the key %q", action, res.Key)
	}
	return res
}

// create makes m the first writer, and waits for the upload.
func (p *prefix) create(m *machine) {
	p.t.Helper()
	p.key = p.add(m, "", "created").Key
	m.awaitState(api.BackupCurrent)
}

// restore starts a new machine from nothing but the backup, and checks that no version is lost.
// Unless readOnly is set, it takes the backup over.
func (p *prefix) restore(readOnly bool) *machine {
	p.t.Helper()
	return p.restoreBefore(time.Time{}, readOnly)
}

// restoreBefore is like restore, for the newest snapshot before a time.
func (p *prefix) restoreBefore(before time.Time, readOnly bool) *machine {
	p.t.Helper()
	m := newMachine(p.t)
	res, err := recovery.Recover(p.t.Context(), recovery.RecoverOptions{
		Home:     m.home,
		Backup:   p.request(p.key),
		Listen:   testutil.PrivateLoopback(),
		To:       filepath.Dir(m.root),
		ReadOnly: readOnly,
		Before:   before,
		Progress: func(int64, int64) {},
		WriteFiles: func(recovery.RestoreResult) error {
			m.start()
			m.wait(0)
			return nil
		},
	})
	must(p.t, err)
	if res.Incomplete > 0 || len(res.Corruption) > 0 {
		p.t.Fatalf("the bucket is incomplete: %+v", res)
	}
	return m
}

// objects downloads everything under the prefix, by name.
func (p *prefix) objects() map[string][]byte {
	p.t.Helper()
	ctx := p.t.Context()
	all := map[string][]byte{}
	for o := range p.server.Client.ListObjectsIter(ctx, s3test.Bucket, minio.ListObjectsOptions{Prefix: p.name + "/", Recursive: true}) {
		must(p.t, o.Err)
		body, err := p.server.Client.GetObject(ctx, s3test.Bucket, o.Key, minio.GetObjectOptions{})
		must(p.t, err)
		all[o.Key], err = io.ReadAll(body)
		must(p.t, errors.Join(err, body.Close()))
	}
	return all
}

func (p *prefix) put(name string, data []byte) {
	p.t.Helper()
	_, err := p.server.Client.PutObject(p.t.Context(), s3test.Bucket, name, bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{})
	must(p.t, err)
}

// checkSize checks that the objects take the given number of bytes, plus a little for metadata.
func (p *prefix) checkSize(content int) {
	p.t.Helper()
	size := 0
	for _, data := range p.objects() {
		size += len(data)
	}
	if size < content || size > content+64*kib {
		p.t.Fatalf("the bucket has %d bytes, want about %d", size, content)
	}
}

func (p *prefix) checkUnchanged(before map[string][]byte) {
	p.t.Helper()
	if !maps.EqualFunc(before, p.objects(), bytes.Equal) {
		p.t.Fatal("the bucket has changed")
	}
}

// corrupt flips a bit in the middle of the largest object.
func (p *prefix) corrupt() {
	p.t.Helper()
	all := p.objects()
	name := slices.MaxFunc(slices.Collect(maps.Keys(all)), func(a, b string) int { return len(all[a]) - len(all[b]) })
	data := all[name]
	data[len(data)/2] ^= 1
	p.put(name, data)
}
