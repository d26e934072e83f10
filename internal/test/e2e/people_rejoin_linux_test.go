package e2e

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	tusd "github.com/tus/tusd/v2/pkg/handler"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// uploadedText is the content that uploadTo gives a file. It is too long to be stored in the metadata.
func uploadedText(path string) string { return strings.Repeat(path, 5000) }

func (u siteUser) uploadTo(folder, path string) {
	u.t.Helper()
	text := uploadedText(path)
	metadata := tusd.SerializeMetadataHeader(map[string]string{"folder": folder, "path": path})
	response := visitor{u.t}.request("POST", "http://"+u.Address+"/api/v1/uploads/", strings.NewReader(text),
		"Authorization", "Bearer "+u.Token, "Tus-Resumable", "1.0.0", "Upload-Metadata", metadata,
		"Upload-Length", strconv.Itoa(len(text)), "Content-Type", "application/offset+octet-stream")
	if response.status != 201 {
		u.t.Fatalf("%s: got %d %s", path, response.status, response.body)
	}
}

// checkUploads checks that the machine can read files that uploadTo has made.
func (o linkOwner) checkUploads(folder string, paths ...string) {
	o.t.Helper()
	dir := filepath.Join(o.t.TempDir(), folder)
	lockstep(o.t, o.ctx, o.node, 0, "restore", folder+"@head", "--to", dir)
	for _, path := range paths {
		if got, err := os.ReadFile(filepath.Join(dir, path)); string(got) != uploadedText(path) {
			o.t.Errorf("%s has %d bytes on %s: %v", path, len(got), o.node.Name, err)
		}
	}
}

// The server is repaired after a new one was recovered from its backup. No directory has the files of the own folders.
func TestRepairedServerBringsOwnFolders(t *testing.T) {
	s := newTheftScene(t)
	ctx, old := s.server.ctx, s.server.node
	s.server.expectWords(0, "person add sam")
	phone := s.addOn(s.server, "sam", "phone")
	phone.uploadTo("sam", "in-backup")
	backup := addBackup(t, ctx, old)
	backUpNow(t, ctx, old)
	s.server.expectWords(0, "backup rm usb")

	phone.uploadTo("sam", "later")
	s.addWith(phone, "tablet").uploadTo("sam", "by-new-device")
	s.server.expectWords(0, "person add kim")
	s.addOn(s.server, "kim", "phone").uploadTo("kim", "by-new-person")
	s.server.expectWords(0, "wait")
	must(t, s.laptop.node.Stop(ctx))
	must(t, old.Stop(ctx))

	recovered, err := newCluster(t, func(o *harness.Options) { o.Direct = true }).NewNode("new")
	must(t, err)
	lockstep(t, ctx, recovered, 0, backup.recoverArgs(recovered)...)
	must(t, recovered.Start(ctx))
	must(t, old.Start(ctx))
	invite := decode[api.Invite](t, lockstep(t, ctx, recovered, 0, "invite", "--json").Stdout)
	lockstep(t, ctx, old, 0, "machine", "join", invite.Token)
	waitNotice(t, ctx, old, "rejoined the others")
	s.server.expectWords(0, "wait --all --timeout 60s")
	linkOwner{t, ctx, recovered}.checkUploads("sam", "in-backup", "later", "by-new-device")

	t.Log("the backup does not know kim, so her file stays in a checkpoint, and an alert says so")
	if alert := waitAlert(t, ctx, old, "saves_not_brought"); alert.Folder != "kim" {
		t.Errorf("the alert is about %q", alert.Folder)
	}
	s.server.expectWords(0, "history gc")
	checkpoints, err := filepath.Glob(filepath.Join(old.Home, "checkpoints", "branch-*"))
	if err != nil || len(checkpoints) != 1 {
		t.Fatalf("checkpoints %q, %v", checkpoints, err)
	}
	dir := filepath.Join(t.TempDir(), "kim")
	lockstep(t, ctx, old, 0, "restore", "kim@head", "--checkpoint", filepath.Base(checkpoints[0]), "--to", dir)
	if got, err := os.ReadFile(filepath.Join(dir, "by-new-person")); string(got) != uploadedText("by-new-person") {
		t.Errorf("the restored file has %d bytes: %v", len(got), err)
	}
}

// The laptop carries on without the server, which has taken an upload that the laptop never heard of.
func TestServerBringsOwnFoldersAfterRecover(t *testing.T) {
	s := newTheftScene(t)
	ctx, server, laptop := s.server.ctx, s.server.node, s.laptop.node
	s.server.expectWords(0, "person add sam")
	phone := s.addOn(s.server, "sam", "phone")
	phone.uploadTo("sam", "known")
	s.laptop.expectWords(0, "status --linearizable")
	must(t, laptop.Stop(ctx))
	phone.uploadTo("sam", "later")
	s.server.expectWords(0, "wait")
	must(t, server.Stop(ctx))

	must(t, laptop.Start(ctx))
	recoverAlone(t, ctx, laptop)
	must(t, server.Start(ctx))
	waitNotice(t, ctx, server, "the cluster has split")
	s.server.expectWords(0, "recover --continue-with others")
	waitNotice(t, ctx, server, "rejoined the others")
	s.server.expectWords(0, "machine set a server=true")
	s.server.expectWords(0, "wait --all --timeout 60s")
	s.laptop.checkUploads("sam", "known", "later")
}
