package backup_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
)

// The cases share a server, because it is slow to start. Each has its own prefix and cluster.
func TestWithBackup(t *testing.T) {
	t.Parallel()
	server := s3test.New(t)
	for name, test := range map[string]func(*testing.T, *prefix){
		"attach":         testAttach,
		"upload":         testUpload,
		"paused":         testPaused,
		"onlyCopy":       testOnlyCopy,
		"takeover":       testTakeover,
		"ahead":          testAhead,
		"witness":        testWitness,
		"superseded":     testSuperseded,
		"collection":     testCollection,
		"corruption":     testCorruption,
		"verifyByOther":  testVerifyByOther,
		"emptied":        testEmptied,
		"purgedByOther":  testPurgedByOther,
		"destroyExpires": testDestroyExpires,
		"recoverOld":     testRecoverOld,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, &prefix{t: t, server: server, name: name})
		})
	}
}

func testAttach(t *testing.T, p *prefix) {
	a := newCluster(t)
	denied := p.request("")
	denied.SecretKey = "wrong"
	_, err := try(a, api.OpBackupAdd, denied)
	mustFail(t, err, backend.ErrDenied)
	otherKey, err := repository.NewKey()
	must(t, err)
	_, err = try(a, api.OpBackupAdd, p.request(otherKey))
	mustFail(t, err, repository.ErrNotFound)
	a.checkNoBackups()

	t.Log("only working credentials replace the old ones")
	p.create(a)
	p.add(a, "", "updated")
	_, err = try(a, api.OpBackupAdd, denied)
	mustFail(t, err, backend.ErrDenied)
	a.save("file", kib)
	a.wait(2)

	t.Log("a name stands for one prefix")
	elsewhere := p.request("")
	elsewhere.URL += "-elsewhere"
	_, err = try(a, api.OpBackupAdd, elsewhere)
	mustFail(t, err, errors.New(`the name "offsite" is taken`))
	a.stop()

	t.Log("another cluster cannot use the prefix, even with its key")
	before := p.objects()
	stranger := newCluster(t)
	_, err = try(stranger, api.OpBackupAdd, p.request(""))
	if err == nil || !api.AsError(err).Cause.Is(reason.BackupInUse) {
		t.Fatalf("got error %v for a prefix that is in use", err)
	}
	_, err = try(stranger, api.OpBackupAdd, p.request(otherKey))
	mustFail(t, err, repository.ErrWrongKey)
	_, err = try(stranger, api.OpBackupAdd, p.request(p.key))
	mustFail(t, err, repository.ErrOtherCluster)
	stranger.checkNoBackups()
	p.checkUnchanged(before)
}

func testUpload(t *testing.T, p *prefix) {
	a := newCluster(t)
	earlier := a.save("confidential", 300*kib)
	p.create(a)
	later := a.save("confidential", 200*kib)
	a.tag("release")
	a.wait(2)

	got := a.awaitState(api.BackupCurrent)
	if got.Name != backupName || got.Writer != "a" || got.URL != p.request("").URL || got.Behind != 0 || got.Bytes < 500*kib || got.Saved.IsZero() {
		t.Errorf("the status is %+v", got)
	}
	a.stop()
	for name, data := range p.objects() {
		for _, secret := range []string{"confidential", "release", p.key, string(later.data[:32])} {
			if strings.Contains(name, secret) || bytes.Contains(data, []byte(secret)) {
				t.Errorf("%s contains %q", name, secret)
			}
		}
	}

	restored := p.restore(true)
	restored.checkReads(earlier, later)
	if tags := call(restored, api.OpTags, api.TagsRequest{}); len(tags) != 1 || tags[0].Name != "release" {
		t.Errorf("the bucket has the tags %+v", tags)
	}

	t.Log("removing the remote leaves its objects")
	a.start()
	call(a, api.OpBackupRemove, api.BackupRemoveRequest{Name: backupName})
	a.checkNoBackups()
	p.checkSize(500 * kib)
}

func testPaused(t *testing.T, p *prefix) {
	a := newCluster(t)
	saved := a.save("photo", 900*kib)
	call(a, api.OpFolderPause, api.FolderPauseRequest{Name: folderName, Paused: true})
	p.key = p.add(a, "", "created").Key
	a.await("a snapshot", func(r api.Backup) bool { return !r.Saved.IsZero() })
	size := 0
	for _, data := range p.objects() {
		size += len(data)
	}
	if size >= len(saved.data) {
		t.Errorf("the bucket has %d bytes although the folder is paused", size)
	}

	call(a, api.OpFolderPause, api.FolderPauseRequest{Name: folderName})
	a.wait(2)
	a.stop()
	p.restore(true).checkReads(saved)
}

func testOnlyCopy(t *testing.T, p *prefix) {
	a := newCluster(t)
	b := a.invite()
	old := b.save("file", 512*kib)
	b.wait(2)
	current := b.save("file", kib)
	p.create(a)
	evict(256*kib, a, b)
	if got := b.awaitState(api.BackupCurrent); got.Writer != "a" || got.URL != "" {
		t.Errorf("the other machine reports %+v", got)
	}

	_, err := try(a, api.OpBackupRemove, api.BackupRemoveRequest{Name: backupName})
	mustFail(t, err, errors.New("only confirmed copy"))
	b.checkReads(old, current) // through the writer
	a.checkReads(old, current)

	a.stop()
	b.awaitState(api.BackupOffline)
	a.start()
	call(a, api.OpBackupRemove, api.BackupRemoveRequest{Name: backupName, Force: true})
	a.checkNoBackups()
}

func testTakeover(t *testing.T, p *prefix) {
	a := newCluster(t)
	a.set("copies", "3")
	b := a.invite()
	first := a.save("file", 256*kib)
	p.create(a)

	p.add(b, p.key, "attached")
	a.awaitOnlyWriter("b")
	if notice := a.status().Cluster.Notice; strings.Contains(notice, backupName) {
		t.Errorf("a takeover by a member causes the notice %q", notice)
	}
	call(a, api.OpBackupRemove, api.BackupRemoveRequest{Name: backupName})

	second := b.save("file", kib)
	b.wait(3)
	if got := a.awaitState(api.BackupCurrent); got.Writer != "b" {
		t.Errorf("the former writer reports %+v", got)
	}
	b.stop()
	p.checkSize(257 * kib) // Nothing was uploaded twice.
	p.restore(true).checkReads(first, second)
}

// revert makes a forget a save that its backup has, as if its disk had been restored from an image. It leaves a stopped.
func revert(t *testing.T, a *machine, p *prefix) (forgotten version) {
	t.Helper()
	a.save("file", kib)
	p.create(a)
	a.stop()
	image := a.copyHome()
	a.start()
	forgotten = a.save("forgotten", kib)
	a.wait(2)
	a.stop()
	must(t, os.Remove(filepath.Join(a.root, forgotten.path)))
	must(t, os.RemoveAll(a.home))
	must(t, os.Rename(image, a.home))
	return forgotten
}

// A writer whose disk was reverted must not replace the history that it has forgotten. The second member may have
// voted since, so the writer cannot take that history back either.
func testAhead(t *testing.T, p *prefix) {
	a := newCluster(t)
	a.invite().stop()
	forgotten := revert(t, a, p)
	before := p.objects()

	a.start()
	a.save("diverged", kib)
	call(a, api.OpGC, api.GCRequest{})
	a.awaitFailure(reason.BackupAhead.Code())
	a.awaitNoCopy()
	_, err := try(a, api.OpBackupAdd, p.request(""))
	mustFail(t, err, repository.ErrAhead)

	p.checkUnchanged(before)
	p.restore(true).checkReads(forgotten)
}

// The only machine of a cluster takes the history that it has forgotten back from its backup, and keeps its new saves.
func testWitness(t *testing.T, p *prefix) {
	a := newCluster(t)
	forgotten := revert(t, a, p)
	diverged := version{path: "diverged", data: []byte("written after the disk was restored")}
	must(t, os.WriteFile(filepath.Join(a.root, diverged.path), diverged.data, 0o644))

	a.start()
	eventually(t, func() error { // The node restarts meanwhile, and refuses calls.
		_, err := os.Stat(filepath.Join(a.root, forgotten.path))
		return err
	})
	diverged.revision = a.wait(2)
	a.stop()
	p.restore(true).checkReads(forgotten, diverged)
}

// A cluster learns from its backup that it was recovered elsewhere.
func testSuperseded(t *testing.T, p *prefix) {
	a := newCluster(t)
	a.save("file", kib)
	p.create(a)
	a.stop()
	p.restore(false).stop()
	superseded := func() bool { return strings.Contains(a.status().Cluster.Notice, "recovered from backup "+backupName) }

	a.start()
	a.awaitFailure(reason.BackupTakenOver.Code())
	if !superseded() {
		t.Fatalf("the cluster reports %+v", a.status().Cluster)
	}

	t.Log("it can take the bucket back, because the history has not changed")
	p.add(a, "", "updated")
	if superseded() {
		t.Fatal("the cluster is still superseded")
	}
	a.save("file", kib)
	a.wait(2)
}

func testCollection(t *testing.T, p *prefix) {
	a := newCluster(t)
	a.stop()
	a.eraseDelay = "0s"
	a.start()
	a.save("file", 2048*kib)
	tagged := a.save("file", 512*kib)
	a.tag("keep")
	current := a.save("file", 256*kib)
	a.save("secret", 128*kib) // too small for an ordinary collection to rewrite its pack
	p.create(a)
	collect := func() {
		t.Helper()
		call(a, api.OpGC, api.GCRequest{})
		a.awaitState(api.BackupCurrent)
	}

	t.Log("a collection deletes nothing while all versions are retained")
	collect()
	p.checkSize((2048 + 512 + 256 + 128) * kib)

	t.Log("it deletes only the pruned version")
	a.set("retention", "last=1")
	collect()
	p.checkSize((512 + 256 + 128) * kib)

	t.Log("a purge is erased without being asked for a collection")
	a.set("retention", "last=100")
	must(t, os.Remove(filepath.Join(a.root, "secret")))
	a.wait(0)
	call(a, api.OpPurge, api.PurgeRequest{Target: api.Target{Folder: folderName, Rel: "secret"}})
	a.awaitState(api.BackupCurrent)
	p.checkSize((512 + 256) * kib)
	p.restore(true).checkReads(tagged, current)
}

func testCorruption(t *testing.T, p *prefix) {
	a := newCluster(t)
	old := a.save("file", 1024*kib)
	a.save("file", kib)
	p.create(a)

	p.corrupt()
	_, problems := a.verify(api.VerifyRequest{Repair: true})
	if len(problems) != 1 || problems[0].Part != api.PartBackup || problems[0].Pack != backupName || !problems[0].Repaired {
		t.Fatalf("the repair reports %+v", problems)
	}
	if res, problems := a.verify(api.VerifyRequest{}); res.Backups != 1 || len(problems) > 0 {
		t.Fatalf("after the repair, %d remotes are verified with the problems %+v", res.Backups, problems)
	}
	evict(512*kib, a)
	a.awaitState(api.BackupCurrent)
	a.checkReads(old)

	t.Log("the only copy cannot be repaired, and the lost version is named")
	evict(512*kib, a)
	a.awaitState(api.BackupCurrent)
	p.corrupt()
	if res, problems := a.verify(api.VerifyRequest{Repair: true}); res.Unrepaired == 0 {
		t.Fatalf("the repair reports %+v", problems)
	}
	_, problems = a.verify(api.VerifyRequest{Folder: folderName})
	namesVersion := func(x api.VerifyProblem) bool { return x.Path == old.path && x.Revision == old.revision && !x.Repaired }
	if !slices.ContainsFunc(problems, namesVersion) {
		t.Fatalf("the verification reports %+v", problems)
	}
}

// Only the writer can check a backup, and the others must not seem to have done so.
func testVerifyByOther(t *testing.T, p *prefix) {
	a := newCluster(t)
	b := a.invite()
	p.create(a)
	b.awaitState(api.BackupCurrent)

	if res, _ := a.verify(api.VerifyRequest{}); res.Backups != 1 || len(res.OtherBackups) > 0 {
		t.Errorf("the writer reports %+v", res)
	}
	want := []api.VerifyBackup{{Name: backupName, Writer: "a", Online: true}}
	if res, _ := b.verify(api.VerifyRequest{}); res.Backups != 0 || !slices.Equal(res.OtherBackups, want) {
		t.Errorf("the other machine reports %+v", res)
	}
}

// A backup that has been emptied is no copy, until it is added again.
func testEmptied(t *testing.T, p *prefix) {
	a := newCluster(t)
	saved := a.save("file", 256*kib)
	p.create(a)
	for name := range p.objects() {
		must(t, p.server.Client.RemoveObject(t.Context(), s3test.Bucket, name, minio.RemoveObjectOptions{}))
	}
	if res, _ := a.verify(api.VerifyRequest{}); res.Unrepaired == 0 {
		t.Fatalf("the verification reports %+v", res)
	}
	a.awaitFailure(reason.BackupGone.Code())
	a.awaitNoCopy()

	p.add(a, "", "updated")
	a.awaitState(api.BackupCurrent)
	p.checkSize(256 * kib)
	p.restore(true).checkReads(saved)
}
