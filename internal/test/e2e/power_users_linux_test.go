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
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// Every machine saves in commonDir, and only the phone in phoneDir. Each machine also has a directory with
// its name to itself, in which it moves files between "left" and "right".
const (
	commonDir = "common"
	phoneDir  = "phone"
)

const phoneLogin = "phone"

// phoneAuthor is the author of uploads in the ledger.
const phoneAuthor = "the phone"

// startUsers saves, uploads, revokes logins and checks claims until the returned function is called.
func (p *powerTest) startUsers(ctx context.Context) (stop func()) {
	stopped := make(chan struct{})
	var users sync.WaitGroup
	repeat := func(longestPause time.Duration, step func(context.Context, *rand.Rand) error) {
		rnd := rand.New(rand.NewPCG(p.rnd.Uint64(), 0))
		users.Go(func() {
			for {
				select {
				case <-stopped:
					return
				case <-time.After(time.Duration(rnd.Int64N(int64(longestPause)))):
				}
				if err := step(ctx, rnd); err != nil {
					p.t.Error(err)
					return
				}
			}
		})
	}
	for _, m := range p.machines {
		repeat(300*time.Millisecond, func(ctx context.Context, rnd *rand.Rand) error { return p.saveAndWait(ctx, rnd, m) })
		repeat(100*time.Millisecond, func(ctx context.Context, _ *rand.Rand) error { return p.checkClaim(ctx, m) })
	}
	repeat(600*time.Millisecond, p.upload)
	repeat(time.Second, p.revokeOrAddLogin)
	return sync.OnceFunc(func() {
		close(stopped)
		users.Wait()
	})
}

// uniqueContent returns content that is never used again. Some of it is large enough to be cloned,
// and to be staged apart from other files.
func uniqueContent(rnd *rand.Rand) []byte {
	size := 50 + rnd.IntN(10_000)
	switch rnd.IntN(40) {
	case 0:
		size += 4 << 20
	case 1, 2:
		size += 1 << 20
	case 3, 4, 5, 6:
		size += 200_000
	}
	content := make([]byte, size)
	var seed [32]byte
	copy(seed[:], fmt.Sprint(rnd.Uint64()))
	_, _ = rand.NewChaCha8(seed).Read(content) // It cannot fail.
	return content
}

// saveAndWait changes a few files on m without flushing them, and often asks for an acknowledgement.
func (p *powerTest) saveAndWait(ctx context.Context, rnd *rand.Rand, m *poweredMachine) error {
	m.mu.Lock()
	var err error
	for i := rnd.IntN(3); i >= 0 && err == nil; i-- {
		err = p.changeFile(rnd, m)
	}
	faults := m.faults
	m.mu.Unlock()
	if err != nil && !errors.Is(err, os.ErrNotExist) { // After a rollback, the daemon too deletes and moves these files.
		return fmt.Errorf("save on %s: %w", m.Name, err)
	}
	if rnd.IntN(3) == 0 {
		return nil
	}
	request := api.WaitRequest{Folder: folderName, Timeout: 3 * time.Second, All: rnd.IntN(2) == 0}
	result, err := api.OpWait.Call(ctx, m.Client(), request)
	if err != nil || len(result.Folders[0].Unsettled) > 0 {
		return nil // Nothing was acknowledged.
	}
	m.mu.Lock()
	if m.faults == faults {
		for _, v := range m.unacknowledged {
			p.ledger.acknowledge(v, m.Name)
		}
		clear(m.unacknowledged)
	}
	m.mu.Unlock()
	if request.All {
		return p.noteReceived()
	}
	return nil
}

// changeFile makes one random change. The caller must hold m.mu.
func (p *powerTest) changeFile(rnd *rand.Rand, m *poweredMachine) error {
	const maxOwnFiles = 8
	own, err := filepath.Glob(treePath(m.Node, m.Name+"/*/*.own"))
	if err != nil {
		return err
	}
	own = slices.DeleteFunc(own, func(name string) bool { return strings.Contains(name, "(conflict") })
	action := rnd.IntN(10)
	wantsNewFile := action < 3 && len(own) < maxOwnFiles
	if len(own) == 0 || wantsNewFile {
		name := fmt.Sprintf("%s/left/%08x.own", m.Name, rnd.Uint32())
		return p.saveFile(m, treePath(m.Node, name), uniqueContent(rnd), false)
	}
	chosen := own[rnd.IntN(len(own))]
	file := filepath.Base(chosen)
	switch action {
	case 6, 7:
		name := fmt.Sprintf("%d.common", rnd.IntN(3))
		p.ledger.stopTracing(name)
		return p.saveFile(m, treePath(m.Node, path.Join(commonDir, name)), uniqueContent(rnd)[:50], true)
	case 8:
		p.ledger.stopTracing(file)
		delete(m.unacknowledged, file)
		side := []string{"left", "right"}[rnd.IntN(2)]
		return os.Rename(chosen, treePath(m.Node, path.Join(m.Name, side, file)))
	case 9:
		p.ledger.stopTracing(file)
		delete(m.unacknowledged, file)
		return os.Remove(chosen)
	}
	return p.saveFile(m, chosen, uniqueContent(rnd), rnd.IntN(2) == 0)
}

// saveFile writes a file in place, or through a temporary name that is ignored. The caller must hold m.mu.
func (p *powerTest) saveFile(m *poweredMachine, target string, content []byte, replace bool) error {
	v := p.ledger.save(filepath.Base(target), m.Name, content)
	written := target
	if replace {
		written += ".tmp"
	}
	if err := os.WriteFile(written, content, 0o644); err != nil {
		return err
	}
	if replace {
		if err := os.Rename(written, target); err != nil {
			return err
		}
	}
	m.unacknowledged[v.file] = v
	return nil
}

// noteReceived reads from the disks which versions each machine has received.
func (p *powerTest) noteReceived() error {
	for _, m := range p.machines {
		if err := p.noteReceivedBy(m); err != nil {
			return err
		}
	}
	return nil
}

func (p *powerTest) noteReceivedBy(m *poweredMachine) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	sums, err := m.contents()
	p.ledger.sawOnDisk(m.Name, sums)
	return err
}

// upload has the phone upload a file to the server.
func (p *powerTest) upload(ctx context.Context, rnd *rand.Rand) error {
	name := fmt.Sprintf("%d.jpg", rnd.IntN(6))
	content := uniqueContent(rnd)
	v := p.ledger.save(name, phoneAuthor, content)
	server := p.server()
	server.mu.Lock()
	rollbacks := server.rollbacks
	server.mu.Unlock()
	status, err := requestAs(ctx, p.phone, http.MethodPut, path.Join(phoneDir, name), content)
	if err != nil || status >= 300 {
		return nil // Nothing was acknowledged.
	}
	server.mu.Lock()
	defer server.mu.Unlock()
	if server.rollbacks == rollbacks {
		p.ledger.acknowledge(v, server.Name)
	}
	return nil
}

// requestAs sends a WebDAV request with a login, and returns the status of the response.
func requestAs(ctx context.Context, login *api.ShareInvitation, method, name string, body []byte) (status int, err error) {
	address := strings.TrimSuffix(login.URL, "/") + "/" + name
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	request.Close = true
	request.SetBasicAuth(login.User, login.Password)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return response.StatusCode, err
}

// revokeOrAddLogin has a random machine revoke one of the logins, if there are a few. Otherwise it adds one.
// So a login is often older than the snapshot that its revocation is missing from.
func (p *powerTest) revokeOrAddLogin(ctx context.Context, rnd *rand.Rand) error {
	const loginsInUse = 4
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // A request may wait for a server that is off.
	defer cancel()
	if len(p.logins) < loginsInUse {
		request := api.ShareAddRequest{Folder: folderName, Name: fmt.Sprintf("visitor-%08x", rnd.Uint32()), WebDAV: true}
		if login, err := api.OpShareAdd.Call(ctx, p.server().Client(), request); err == nil {
			p.logins = append(p.logins, &login)
		}
		return nil
	}
	r := revocation{login: p.logins[0], listedAt: map[*poweredMachine]int{}}
	p.logins = p.logins[1:]
	for _, m := range p.machines {
		m.mu.Lock()
		if names, _ := listLogins(ctx, m); names[r.login.Name] {
			r.listedAt[m] = m.rollbacks
		}
		m.mu.Unlock()
	}
	by := p.machines[rnd.IntN(len(p.machines))]
	if _, err := api.OpShareRemove.Call(ctx, by.Client(), api.ShareRemoveRequest{Folder: folderName, Name: r.login.Name}); err != nil {
		return nil // Nothing was acknowledged.
	}
	p.revocations = append(p.revocations, r)
	p.noteRevocations(ctx)
	return nil
}

// A revocation has been acknowledged. A machine has received it if it listed the login before and no
// longer does, unless it was rolled back in between.
type revocation struct {
	login *api.ShareInvitation
	// listedAt has the machines that listed the login, and how often they had been rolled back by then.
	listedAt map[*poweredMachine]int
}

// noteRevocations asks each machine which revocations it has received.
func (p *powerTest) noteRevocations(ctx context.Context) {
	for _, m := range p.machines {
		m.mu.Lock()
		names, answered := listLogins(ctx, m)
		for _, r := range p.revocations {
			rollbacks, wasListed := r.listedAt[m]
			if answered && wasListed && rollbacks == m.rollbacks && !names[r.login.Name] {
				p.ledger.sawRevoked(m.Name, r.login)
			}
		}
		m.mu.Unlock()
	}
}

// listLogins returns the names of the logins that m knows of. It reports false if m cannot tell, as
// during a rejoin. The phone's login is never revoked, so a list without it is not complete.
func listLogins(ctx context.Context, m *poweredMachine) (names map[string]bool, complete bool) {
	shares, err := api.OpShares.Call(ctx, m.Client(), api.SharesRequest{Folder: folderName})
	if err != nil {
		return nil, false
	}
	names = map[string]bool{}
	for _, guest := range shares.Guests {
		names[guest.Name] = true
	}
	return names, names[phoneLogin]
}
