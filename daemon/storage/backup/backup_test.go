package backup_test

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// The tests in this file need no S3 server.

// unreachable returns a valid request for a server that is not running.
func unreachable(t *testing.T) api.BackupAddRequest {
	t.Helper()
	listener, err := net.Listen("tcp", testutil.PrivateLoopback())
	must(t, err)
	must(t, listener.Close())
	return api.BackupAddRequest{
		Name:      backupName,
		URL:       "s3://backups/prefix",
		Endpoint:  "http://" + listener.Addr().String(),
		Region:    "us-east-1",
		AccessKey: "the-access-key",
		SecretKey: "the-secret-key",
	}
}

func TestRefusedRequestsLeaveNoBackup(t *testing.T) {
	t.Parallel()
	a := newCluster(t)
	for name, spoil := range map[string]func(*api.BackupAddRequest){
		"no name":       func(r *api.BackupAddRequest) { r.Name = "" },
		"no scheme":     func(r *api.BackupAddRequest) { r.URL = "backups/prefix" },
		"endpoint path": func(r *api.BackupAddRequest) { r.Endpoint += "/backups" },
		"no secret key": func(r *api.BackupAddRequest) { r.SecretKey = "" },
	} {
		req := unreachable(t)
		spoil(&req)
		if _, err := try(a, api.OpBackupAdd, req); api.CodeOf(err) != api.CodeUsage {
			t.Errorf("%s: got %v, want a usage error", name, err)
		}
	}

	req := unreachable(t)
	_, err := try(a, api.OpBackupAdd, req)
	mustFail(t, err, backend.ErrUnreachable)
	req.Key = "AGE-SECRET-KEY-1MISTYPED"
	_, err = try(a, api.OpBackupAdd, req)
	mustFail(t, err, repository.ErrWrongKey)
	_, err = try(a, api.OpBackupRemove, api.BackupRemoveRequest{Name: backupName})
	mustFail(t, err, errors.New("no backup"))
	a.checkNoBackups()
}

func TestUnreachableBackupHoldsNothingUp(t *testing.T) {
	t.Parallel()
	key, err := repository.NewKey()
	must(t, err)
	config := backup.NewConfig(unreachable(t))
	config.ID = id.Node{1}
	config.Key = key
	config.Writer = "token"
	a := newCluster(t)
	a.stop()
	must(t, backup.SaveConfigs(home.Dir(a.home), []backup.Config{config}))
	a.start()

	old := a.save("file", kib)
	current := a.save("file", kib)
	call(a, api.OpGC, api.GCRequest{})
	a.checkReads(old, current)

	got := a.awaitFailure(reason.BackupUnreachable.Code())
	if got.URL != config.URL || got.Behind != current.revision || got.Cause.Detail == "" {
		t.Errorf("the status is %+v, with the cause %+v", got, got.Cause)
	}
	status, err := json.Marshal(a.status())
	must(t, err)
	for _, secret := range []string{config.Key, config.AccessKey, config.SecretKey} {
		if strings.Contains(string(status), secret) {
			t.Errorf("the status contains %q", secret)
		}
	}
	if res, problems := a.verify(api.VerifyRequest{}); res.Backups != 0 || res.Unrepaired != 1 {
		t.Errorf("%d remotes are verified, with the problems %+v", res.Backups, problems)
	}

	call(a, api.OpBackupRemove, api.BackupRemoveRequest{Name: backupName})
	a.stop()
	a.start()
	a.checkNoBackups()
}

func TestSupersessionFromPeers(t *testing.T) {
	t.Parallel()
	f := historytest.New(t)
	log := slog.New(slog.DiscardHandler)
	network := peers.New(peers.Options{Members: f.Members, Log: log})
	options := backup.Options{
		Home:    home.Dir(t.TempDir()),
		Machine: f.Machine,
		Local:   f.Local,
		Members: f.Members,
		Peers:   network.Presence,
		Objects: network.Objects,
		Pauses:  network.Pauses,
		Changed: func() {},
		Log:     log,
	}
	service, err := backup.New(options)
	must(t, err)
	stranger := id.Node{0xff}
	for _, step := range []struct {
		what  string
		heard peers.Supersession
		want  string
	}{
		{"an invalid name", peers.Supersession{Version: 9, Name: "a\nb", Writer: stranger}, ""},
		{"a report", peers.Supersession{Version: 1, Name: "first", Writer: stranger}, "first"},
		{"a peer that knows nothing", peers.Supersession{}, "first"},
		{"a concurrent withdrawal", peers.Supersession{Version: 1}, "first"},
		{"a later withdrawal", peers.Supersession{Version: 2}, ""},
		{"the withdrawn report", peers.Supersession{Version: 1, Name: "first", Writer: stranger}, ""},
		{"a concurrent report", peers.Supersession{Version: 2, Name: "second", Writer: stranger}, "second"},
		{"a report about a member", peers.Supersession{Version: 3, Name: "third", Writer: f.Self}, ""},
	} {
		service.ObserveSupersession(step.heard)
		if got := service.Superseded(); got != step.want {
			t.Fatalf("after %s, the cluster is superseded by %q, want %q", step.what, got, step.want)
		}
		service, err = backup.New(options)
		must(t, err)
		if got := service.Superseded(); got != step.want {
			t.Fatalf("after %s and a restart, the cluster is superseded by %q, want %q", step.what, got, step.want)
		}
	}
}
