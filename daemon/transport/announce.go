package transport

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/addrbook"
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
	var sent []byte
	for s.ctx.Err() == nil {
		linksChanged, addressesChanged := t.links.watch(), t.book.Changed()
		a := announcement{Addresses: t.book.Lookup(t.Self())}
		if s.direct() {
			a.Neighbors = t.links.neighbors()
		}
		line, err := json.Marshal(a)
		if err != nil {
			return err
		}
		if !bytes.Equal(line, sent) {
			if _, err := c.Write(append(line, '\n')); err != nil {
				return err
			}
			sent = line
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
			return err
		}
		t.links.setNeighbors(s, a.Neighbors)
		for _, address := range t.book.Get(s.node, addrbook.Verified) {
			if slices.Contains(t.book.Get(s.node, addrbook.Announced), address) && !slices.Contains(a.Addresses, address) && !(s.direct() && s.outbound) {
				t.setAddresses(s.node, addrbook.Verified) // the node has moved
			}
		}
		t.setAddresses(s.node, addrbook.Announced, a.Addresses...)
		_ = ctxutil.Sleep(s.ctx, announceGap)
	}
	return cmp.Or(lines.Err(), c.Close())
}

func (t *Transport) setAddresses(node id.Node, source addrbook.Source, addresses ...string) {
	if err := t.book.Set(node, source, addresses...); err != nil {
		t.log.Warn("cannot save a member's addresses", "node", node, "err", err)
	}
}
