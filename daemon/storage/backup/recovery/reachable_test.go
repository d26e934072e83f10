package recovery

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// A machine that is too old to sync with this program still works, so a recovery must not replace it.
func TestMemberWithAnOldReleaseIsReachable(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	public, private, err := ed25519.GenerateKey(nil)
	check(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)} // Like that of release 0.2.0, it states no level.
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	check(err)
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
		NextProtos:   []string{string(transport.ProtoJoin)},
	})
	check(err)
	defer listener.Close()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	}()

	self, err := transport.NewIdentity()
	check(err)
	members := []command.NodeRecord{
		{ID: id.Node(public), Name: "old", Address: listener.Addr().String()},
		{ID: id.Node{1}, Name: "replaced", Address: listener.Addr().String()},
	}
	if got := reachable(t.Context(), self, id.Cluster{1}, members); !slices.Equal(got, []string{"old"}) {
		t.Errorf("got %q, want only the old machine", got)
	}
}
