package harness

import (
	"net"
	"testing"
)

func TestLoopbackAvoidsEphemeralPorts(t *testing.T) {
	t.Parallel()
	if !manyLoopbacks() {
		t.Skip("this system has only one loopback address")
	}
	addr, err := net.ResolveTCPAddr("tcp", loopback())
	if err != nil {
		t.Fatal(err)
	}
	for range 100 {
		wildcard, err := net.Listen("tcp", ":0")
		if err != nil {
			t.Fatal(err)
		}
		defer wildcard.Close()
		if port := wildcard.Addr().(*net.TCPAddr).Port; addr.Port == 0 || addr.Port >= port {
			t.Fatalf("node address %s is not below ephemeral port %d", addr, port)
		}
	}
}
