package sockowner

import (
	"context"
	"net"
	"syscall"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ownConn returns the accepted end of a connection from this process.
func ownConn(t *testing.T) net.Conn {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	conn, err := listener.Accept()
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	if IsStranger(t.Context(), conn) {
		t.Fatal("this user counts as a stranger")
	}
	return conn
}

func TestNobodyIsTrustedWithoutFileDescriptors(t *testing.T) {
	conn := ownConn(t)
	var limit syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}))
	refused := IsStranger(t.Context(), conn)
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
	if !refused {
		t.Error("a connection is trusted although its owner could not be looked up")
	}
}

func TestAbandonedLookupsDoNotPileUp(t *testing.T) {
	conn := ownConn(t)
	reading <- struct{}{}
	defer func() { <-reading }()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if !IsStranger(ctx, conn) {
		t.Error("the tables were read during another lookup, for a caller that has gone")
	}
}

// connFrom claims to come from an address at which no socket of this machine is.
type connFrom struct {
	net.Conn
	peer string
}

func (c connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.peer), Port: 1} }

func TestOnlyOtherMachinesNeedNoSocketHere(t *testing.T) {
	conn := ownConn(t)
	if IsStranger(t.Context(), connFrom{conn, "203.0.113.9"}) {
		t.Error("another machine, or the host of a container, counts as a user of this one")
	}
	if !IsStranger(t.Context(), connFrom{conn, "127.0.0.9"}) && !isWSL() {
		t.Error("a user who has closed the socket is trusted")
	}
}
