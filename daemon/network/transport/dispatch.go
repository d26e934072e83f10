package transport

import (
	"net"
	"time"
)

// serveMember makes a new TLS connection from a member its session, or adds it to the session as a
// bulk connection.
func (t *Transport) serveMember(c *Conn, arrived time.Time) error {
	h, err := c.readHeader()
	if err != nil {
		return err
	}
	switch h.purpose {
	case purposeSession:
		return t.acceptSession(c, arrived)
	case purposeCopy:
		t.links.noteRefusal(c.node)
		return ErrCopy
	}
	s := t.links.session(c.node)
	if s == nil {
		return errUnexpected
	}
	if c.route.throughMember() && h.purpose != purposePeer {
		return errUnexpected
	}
	if err := s.attach(c); err != nil {
		return err
	}
	t.workers.Go(func() { t.closeOnError(c, t.dispatch(s, c, h, onBulk)) })
	return nil
}

// acceptSession answers offerSession. An offer normally replaces the current session, because it
// shows that the peer has given up on that one. If both nodes make an offer at once, the node with
// the lower ID waits until its own is accepted, and then declines the other.
func (t *Transport) acceptSession(c *Conn, arrived time.Time) error {
	if err := t.refuseCopy(c); err != nil {
		return err
	}
	if compareNodes(t.Self(), c.node) < 0 {
		done, err := t.links.negotiate(t.ctx, c.node, c.route)
		if err != nil {
			return err
		}
		defer done()
	}
	switch current := t.links.session(c.node); {
	case improves(c.route, current):
	case current.started.After(arrived):
		return errRedundant
	case current.direct() && !c.route.direct():
		current.alive.probe() // if it is dead, the peer's next offer succeeds
		return errRedundant
	}
	return t.startSession(c, newFrameConn(c), false)
}

// serveRequest reads the header of a stream or bulk connection of s, and serves it.
func (t *Transport) serveRequest(s *session, c *Conn, on carrier) {
	h, err := c.readHeader()
	if err == nil {
		s.noteUse(c, h.purpose)
		err = t.dispatch(s, c, h, on)
	}
	t.closeOnError(c, err)
}

// dispatch hands c to the handler for its purpose. The caller closes c only after an error.
func (t *Transport) dispatch(s *session, c *Conn, h header, on carrier) error {
	switch h.purpose {
	case purposeRaft:
		return t.raftListener.enqueue(c)
	case purposePeer:
		return t.peerListener.enqueue(c)
	case purposeAnnounce:
		return t.receiveAnnouncements(s, c)
	}
	if s.route.throughMember() {
		return errNotDirect
	}
	switch h.purpose {
	case purposeRelay:
		return t.serveRelay(s, c, h.target, on)
	case purposeRelayed:
		return t.serveRelayed(c)
	case purposeCallMe:
		_ = c.Close()
		return t.callBack(s)
	case purposeCallback:
		return s.deliverCallback(c)
	}
	return errUnexpected
}

// callBack dials a bulk connection for a peer that may be unable to dial this node.
func (t *Transport) callBack(s *session) error {
	if !s.outbound {
		return errUnexpected
	}
	c, err := t.open(s.ctx, s, header{purpose: purposeCallback}, onBulk)
	if err == nil {
		t.workers.Go(func() { t.serveRequest(s, c, onBulk) })
	}
	return err
}

// closeOnError closes an incoming connection or stream that could not be served.
func (t *Transport) closeOnError(c net.Conn, err error) {
	if err != nil {
		t.log.Debug("refused a connection", "from", c.RemoteAddr(), "err", err)
		_ = c.Close()
	}
}
