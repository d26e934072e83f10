package e2e

import (
	"encoding/hex"
	"fmt"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// holders has the machines that are known to have a version or a revocation, and since when. Lockstep
// must not lose what has a holder. A power cut changes nothing about that, but a machine that is rolled back
// holds nothing any more.
type holders map[string]ledgerTime

// A ledgerTime orders the events in a ledger.
type ledgerTime int

// A savedVersion is content that was saved once. Revision numbers do not identify it, because a server
// that was rolled back commits its later saves again.
type savedVersion struct {
	file         string // the same wherever the file is moved
	author       string
	sum          [32]byte
	saved        ledgerTime
	acknowledged bool
	holders      holders
}

func (v *savedVersion) String() string {
	return fmt.Sprintf("%s (content %x, saved by %s as event %d, held by %v)", v.file, v.sum[:4], v.author, v.saved, v.holders)
}

// A ledger records what Lockstep has promised, independently of its history. It is safe for concurrent use.
type ledger struct {
	mu          sync.Mutex
	now         ledgerTime
	versions    map[[32]byte]*savedVersion
	revocations map[*api.ShareInvitation]holders
	started     map[string]ledgerTime // when each machine's daemon last started
	rolledBack  map[string]ledgerTime // when each machine last went back to a snapshot
	// untraceable has the files that a disk which is in sync need not show.
	untraceable map[string]bool
	// doubtfulUntil has the time of the last save of a file that a fault may have torn. Lockstep may take
	// the torn file for an edit, which then replaces the versions before it.
	doubtfulUntil map[string]ledgerTime
}

func newLedger() *ledger {
	return &ledger{
		versions: map[[32]byte]*savedVersion{}, revocations: map[*api.ShareInvitation]holders{},
		started: map[string]ledgerTime{}, untraceable: map[string]bool{}, doubtfulUntil: map[string]ledgerTime{},
		rolledBack: map[string]ledgerTime{},
	}
}

// tick returns a new time. The caller must hold l.mu.
func (l *ledger) tick() ledgerTime {
	l.now++
	return l.now
}

// hold adds a machine to h. The caller must hold l.mu.
func (l *ledger) hold(h holders, machine string) {
	if _, ok := h[machine]; !ok {
		h[machine] = l.tick()
	}
}

// save records content that is about to be saved.
func (l *ledger) save(file, author string, content []byte) *savedVersion {
	l.mu.Lock()
	defer l.mu.Unlock()
	v := &savedVersion{file: file, author: author, sum: harness.Sum(content), saved: l.tick(), holders: holders{}}
	l.versions[v.sum] = v
	return v
}

// acknowledge records that a machine has acknowledged a version.
func (l *ledger) acknowledge(v *savedVersion, machine string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	v.acknowledged = true
	l.hold(v.holders, machine)
}

// sawOnDisk records that a machine has received the acknowledged versions among sums.
func (l *ledger) sawOnDisk(machine string, sums map[[32]byte]bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for sum := range sums {
		if v := l.versions[sum]; v != nil && len(v.holders) > 0 {
			l.hold(v.holders, machine)
		}
	}
}

// sawReplicated records that a machine has all that any other has.
func (l *ledger) sawReplicated(machine string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, v := range l.versions {
		if len(v.holders) > 0 {
			l.hold(v.holders, machine)
		}
	}
}

// sawRevoked records that a machine knows of a login's revocation.
func (l *ledger) sawRevoked(machine string, login *api.ShareInvitation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.revocations[login] == nil {
		l.revocations[login] = holders{}
	}
	l.hold(l.revocations[login], machine)
}

// stopTracing records that a file is deleted, is moved while disks are read, or has several writers.
func (l *ledger) stopTracing(file string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.untraceable[file] = true
}

// restart records that a machine starts after a fault, which interrupted the given saves.
func (l *ledger) restart(machine string, interrupted map[string]*savedVersion) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.started[machine] = l.tick()
	for file, v := range interrupted {
		l.doubtfulUntil[file] = v.saved
	}
}

// rollBack records that a machine may have lost anything.
func (l *ledger) rollBack(machine string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rolledBack[machine] = l.tick()
	for _, v := range l.versions {
		delete(v.holders, machine)
	}
	for _, h := range l.revocations {
		delete(h, machine)
	}
}

// required returns the versions that must be in history, oldest first, and the number of other acknowledged ones.
func (l *ledger) required() (versions []*savedVersion, excused int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, v := range l.versions {
		if len(v.holders) > 0 {
			versions = append(versions, v)
		} else if v.acknowledged {
			excused++
		}
	}
	slices.SortFunc(versions, func(a, b *savedVersion) int { return int(a.saved - b.saved) })
	return versions, excused
}

// checkExcused returns an error unless a rollback explains the loss of the content with the given hash: the version
// has no holder, and the machine on which it was saved has gone back since. The phone saves on server.
func (l *ledger) checkExcused(hash, server string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for sum, v := range l.versions {
		if hex.EncodeToString(sum[:]) != hash {
			continue
		}
		savedOn := v.author
		if savedOn == phoneAuthor {
			savedOn = server
		}
		if len(v.holders) > 0 || l.rolledBack[savedOn] < v.saved {
			return fmt.Errorf("no rollback excuses the loss of %v", v)
		}
		return nil
	}
	return fmt.Errorf("nobody has saved the content %s", hash)
}

// revoked returns the logins that must be refused.
func (l *ledger) revoked() (logins []*api.ShareInvitation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for login, h := range l.revocations {
		if len(h) > 0 {
			logins = append(logins, login)
		}
	}
	return logins
}

// time returns a time that is later than every event so far.
func (l *ledger) time() ledgerTime {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tick()
}

// A syncClaim is a machine's statement that it is in sync with the machines that are online.
type syncClaim struct {
	by     string
	online []string   // includes by
	asked  ledgerTime // before the machine was asked
}

// covers reports whether the claiming machine must have known of a version. It knows what it holds
// itself, and it has asked the machines that are online since it started. Anything else may still
// be on its way, or may be known only to a machine that is off. The caller must hold l.mu.
func (l *ledger) covers(c syncClaim, v *savedVersion) bool {
	for machine, since := range v.holders {
		heldItself := machine == c.by && since < c.asked
		wasTold := slices.Contains(c.online, machine) && since < l.started[c.by]
		if heldItself || wasTold {
			return true
		}
	}
	return false
}

// lacking describes the files of which a disk has neither the newest version that a claim covers, nor a later one.
func (l *ledger) lacking(c syncClaim, disk map[[32]byte]bool) (files []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	newestOnDisk := map[string]ledgerTime{}
	for sum := range disk {
		if v := l.versions[sum]; v != nil {
			newestOnDisk[v.file] = max(newestOnDisk[v.file], v.saved)
		}
	}
	for _, v := range l.versions {
		isTraced := !l.untraceable[v.file] && v.saved > l.doubtfulUntil[v.file]
		if isTraced && v.saved > newestOnDisk[v.file] && l.covers(c, v) {
			files = append(files, v.String())
		}
	}
	slices.Sort(files)
	return files
}
