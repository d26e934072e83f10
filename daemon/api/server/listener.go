package server

import (
	"net"
	"sync"
)

// SharedListener lets successive servers use one socket. A client that connects while the node
// is restarting waits for the next server instead of being refused.
type SharedListener struct {
	l         net.Listener
	conns     chan net.Conn
	done      chan struct{} // closed by Close
	once      sync.Once
	err       error // result of closing l
	accepting sync.WaitGroup
}

// NewSharedListener takes ownership of l and starts accepting connections.
func NewSharedListener(l net.Listener) *SharedListener {
	s := &SharedListener{l: l, conns: make(chan net.Conn), done: make(chan struct{})}
	s.accepting.Go(s.accept)
	return s
}

func (s *SharedListener) accept() {
	for {
		c, err := s.l.Accept()
		if err != nil {
			return // the listener was closed or has failed
		}
		select {
		case s.conns <- c:
		case <-s.done:
			_ = c.Close()
		}
	}
}

// Listener returns a listener for one server. Closing it leaves the socket open.
func (s *SharedListener) Listener() net.Listener {
	return &serverListener{shared: s, closed: make(chan struct{})}
}

// Close closes the socket but not established connections. It is idempotent.
func (s *SharedListener) Close() error {
	s.once.Do(func() {
		close(s.done)
		s.err = s.l.Close()
		s.accepting.Wait()
	})
	return s.err
}

type serverListener struct {
	shared *SharedListener
	once   sync.Once
	closed chan struct{}
}

// Accept implements net.Listener. If the shared socket is closed, Accept blocks until this
// listener is closed too, so that the server shuts down without an error.
func (w *serverListener) Accept() (net.Conn, error) {
	select {
	case <-w.closed:
		return nil, net.ErrClosed
	case c := <-w.shared.conns:
		return c, nil
	}
}

// Close implements net.Listener.
func (w *serverListener) Close() error {
	w.once.Do(func() { close(w.closed) })
	return nil
}

// Addr implements net.Listener.
func (w *serverListener) Addr() net.Addr { return w.shared.l.Addr() }
