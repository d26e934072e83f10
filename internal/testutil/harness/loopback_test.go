package harness

import (
	"net"
	"testing"
)

// TestLoopback: while a node is down no program that listens anywhere at any port is in its way.
func TestLoopback(t *testing.T) {
	t.Parallel()
	if !manyLoopbacks() {
		t.Skip("SKIPPED: this system has one loopback address")
	}
	at, err := net.ResolveTCPAddr("tcp", loopback())
	if err != nil {
		t.Fatal(err)
	}
	for range 100 {
		any, err := net.Listen("tcp", ":0")
		if err != nil {
			t.Fatal(err)
		}
		defer any.Close()
		if port := any.Addr().(*net.TCPAddr).Port; at.Port == 0 || at.Port >= port {
			t.Fatalf("a node listens on %s, and others are given port %d", at, port)
		}
	}
}
