package backup

import (
	"context"
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"

	"golang.org/x/crypto/ssh"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

// PrepareSSH handles api.OpBackupSSH, for users who cannot set up SSH in a terminal. It leaves ~/.ssh unchanged.
func PrepareSSH(ctx context.Context, h home.Dir, r api.BackupSSHRequest) (res api.BackupSSHResult, _ error) {
	err := backend.SSH{}.TryLogin(ctx, r.URL)
	if err == nil {
		return res, nil
	}
	if unknown, ok := errors.AsType[*backend.UnknownHostError](err); ok {
		res.HostKey = unknown.Fingerprint
		if res.FormerHostKey, err = formerHostKey(h, r.URL, res.HostKey); err != nil {
			return res, err
		}
	} else if codeOf(err) == reason.BackupFailed.Code() {
		return res, err
	} else if !errors.Is(err, backend.ErrLogin) {
		return res, reason.Errorf(reason.New(codeOf(err)), "connect to %s: %w", r.URL, err)
	}
	res.SSHKey = h.Path(home.SSHKeyFile)
	key, err := loadOrCreateKey(res.SSHKey)
	if err != nil {
		return res, fmt.Errorf("prepare this machine's SSH key: %w", err)
	}
	authorized := ssh.MarshalAuthorizedKey(key.PublicKey())
	res.PublicKey = strings.TrimSpace(string(authorized)) + " lockstep"
	return res, nil
}

// formerHostKey returns a fingerprint other than presented that the user has confirmed for the server of url, or "".
func formerHostKey(h home.Dir, url, presented string) (string, error) {
	configs, err := loadConfigs(h)
	if err != nil {
		return "", fmt.Errorf("read the confirmed host keys: %w", err)
	}
	for _, c := range configs {
		expectsOtherKey := c.HostKey != "" && c.HostKey != presented
		if expectsOtherKey && backend.SameServer(c.URL, url) {
			return c.HostKey, nil
		}
	}
	return "", nil
}

// creatingKey serializes loadOrCreateKey. Otherwise two requests could each show the user a new key, of which only
// one would be saved.
var creatingKey sync.Mutex

func loadOrCreateKey(file string) (ssh.Signer, error) {
	creatingKey.Lock()
	defer creatingKey.Unlock()
	saved, err := atomicfile.ReadSmall(file)
	if err == nil {
		return ssh.ParsePrivateKey(saved)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	block, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		return nil, err
	}
	if err := atomicfile.Write(file, pem.EncodeToMemory(block), 0o600); err != nil {
		return nil, err
	}
	return ssh.NewSignerFromKey(key)
}
