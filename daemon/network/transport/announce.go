package transport

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// maxAnnouncement is the size limit in bytes, enough for about 1,900 neighbors.
	maxAnnouncement = 128 << 10
	// announceGap is the least time between announcements. The receiver enforces it too, because
	// each one may cause a disk write.
	announceGap = 100 * time.Millisecond
)

// announcement tells a peer how to reach the sender, and whom the sender can relay to.
type announcement struct {
	Addresses []string  `json:"addresses"`
	Neighbors []id.Node `json:"neighbors,omitempty"`
	// Responsive counts the members that answer the sender. Its purpose is to cause an announcement when one falls
	// silent.
	Responsive int `json:"responsive,omitempty"`
	// Statements is the result of Proofs.Issue for the peer. It is left out unless it has changed.
	Statements []byte `json:"statements,omitempty"`
}

func decodeAnnouncement(line []byte) (a announcement, err error) {
	err = json.Unmarshal(line, &a)
	return a, err
}

// sendAnnouncements keeps the peer of s informed until the session ends.
func (t *Transport) sendAnnouncements(s *session) error {
	c, err := s.openStream(header{purpose: purposeAnnounce})
	if err != nil {
		return err
	}
	defer c.Close()
	var sent, sentStatements []byte
	for s.ctx.Err() == nil {
		linksChanged := t.links.watch()
		addressesChanged := t.book.Changed()
		a := announcement{Addresses: t.book.Lookup(t.Self())}
		if s.direct() {
			a.Neighbors = t.links.neighbors()
		}
		a.Responsive = t.links.countResponsive()
		line, err := json.Marshal(a)
		if err != nil {
			return err
		}
		statements := t.proofs.Issue(s.node)
		newStatements := !bytes.Equal(statements, sentStatements)
		if newStatements || !bytes.Equal(line, sent) {
			if newStatements {
				a.Statements = statements
			}
			if err := json.NewEncoder(c).Encode(a); err != nil {
				return fmt.Errorf("send an announcement: %w", err)
			}
			sent = line
			sentStatements = statements
			_ = ctxutil.Sleep(s.ctx, announceGap)
		}
		select {
		case <-linksChanged:
		case <-addressesChanged:
		case <-s.ctx.Done():
		}
	}
	return nil
}

// receiveAnnouncements applies the announcements on c until the session ends.
func (t *Transport) receiveAnnouncements(s *session, c *Conn) error {
	if s.announced.Swap(true) {
		return errUnexpected
	}
	lines := bufio.NewScanner(c)
	lines.Buffer(nil, maxAnnouncement)
	for s.ctx.Err() == nil && lines.Scan() {
		a, err := decodeAnnouncement(lines.Bytes())
		if err != nil {
			return fmt.Errorf("decode an announcement: %w", err)
		}
		// The sender may have lost the leader, and this node votes for no other until it has noticed that too.
		t.links.wake()
		t.links.setNeighbors(s, a.Neighbors)
		t.recordAnnounced(s.node, a.Addresses)
		if len(a.Statements) > 0 && t.proofs.Collect(a.Statements) {
			t.links.notify() // the other peers get the new statements
		}
		_ = ctxutil.Sleep(s.ctx, announceGap)
	}
	if err := errors.Join(lines.Err(), c.Close()); err != nil {
		return fmt.Errorf("receive announcements: %w", err)
	}
	return nil
}

// recordAnnounced stores a node's current addresses, and forgets those that it has withdrawn.
func (t *Transport) recordAnnounced(node id.Node, current []string) {
	previous := t.book.Get(node, addrbook.Announced)
	withdrawn := func(a string) bool { return slices.Contains(previous, a) && !slices.Contains(current, a) }
	for _, source := range []addrbook.Source{addrbook.Verified, addrbook.Referred} {
		if known := t.book.Get(node, source); slices.ContainsFunc(known, withdrawn) {
			t.setAddresses(node, source, slices.DeleteFunc(known, withdrawn)...)
		}
	}
	t.setAddresses(node, addrbook.Announced, current...)
}

// maxVerified allows for a LAN address, a public address and one more.
const maxVerified = 3

// recordVerified notes that node was reached at address.
func (t *Transport) recordVerified(node id.Node, address string) {
	others := slices.DeleteFunc(t.book.Get(node, addrbook.Verified), func(a string) bool { return a == address })
	t.setAddresses(node, addrbook.Verified, append([]string{address}, others[:min(len(others), maxVerified-1)]...)...)
}

func (t *Transport) setAddresses(node id.Node, source addrbook.Source, addresses ...string) {
	if err := t.book.Set(node, source, addresses...); err != nil {
		t.log.Warn("cannot save a member's addresses", "node", node, "err", err)
	}
}
