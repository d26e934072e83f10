package relay

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// laggingListener has a flood of connections whose goroutines get no further, as on a machine that is too busy.
type laggingListener struct {
	net.Listener
	queued atomic.Int64
	resume chan struct{}
	closed chan struct{}
}

func (l *laggingListener) Accept() (net.Conn, error) {
	if l.queued.Add(-1) < 0 {
		<-l.closed
		return nil, net.ErrClosed
	}
	c, _ := net.Pipe()
	return laggingConn{Conn: c, resume: l.resume}, nil
}

func (l *laggingListener) Close() error {
	close(l.closed)
	return nil
}

type laggingConn struct {
	net.Conn
	resume chan struct{}
}

func (laggingConn) SetReadDeadline(time.Time) error { return nil }

func (c laggingConn) Read([]byte) (int, error) {
	<-c.resume
	return 0, net.ErrClosed
}

func TestAcceptingDoesNotOutrunServing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server, err := newServer(preparedDir(t), quiet, limits{arrivals: 4})
		must(t, err)
		listener := &laggingListener{resume: make(chan struct{}), closed: make(chan struct{})}
		listener.queued.Store(100)
		background(t, func(ctx context.Context) error { return server.Run(ctx, listener) })
		synctest.Wait()
		if listener.queued.Load() <= 0 {
			t.Error("the whole flood is in memory at once")
		}
		close(listener.resume)
		synctest.Wait()
		if listener.queued.Load() > 0 {
			t.Error("the relay has stopped accepting")
		}
	})
}
