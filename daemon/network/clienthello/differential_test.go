package clienthello

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
)

// recording is a client that has already sent everything.
type recording struct {
	net.Conn
	sent io.Reader
}

func (r recording) Read(b []byte) (int, error)  { return r.sent.Read(b) }
func (r recording) Write(b []byte) (int, error) { return len(b), nil }

// A hello that the two parsers read differently would be served within the wrong budget.
func FuzzAgreesWithTLS(f *testing.F) {
	f.Add(firstFlight(f, "A.example", "h2", "lockstep-member/2"))
	f.Add(firstFlight(f, "a.example", "acme-tls/1"))
	f.Add(firstFlight(f, "192.0.2.1"))
	f.Fuzz(func(t *testing.T, data []byte) {
		ours, err := readHello(bytes.NewReader(data))
		if err != nil {
			return
		}
		compare := func(theirs *tls.ClientHelloInfo) (*tls.Config, error) {
			sameName := ours.ServerName == strings.ToLower(theirs.ServerName)
			if !sameName || !slices.Equal(ours.Protocols, theirs.SupportedProtos) {
				t.Errorf("got %q; package tls reads %q, %q", ours, theirs.ServerName, theirs.SupportedProtos)
			}
			return nil, io.EOF
		}
		_ = tls.Server(recording{sent: bytes.NewReader(data)}, &tls.Config{GetConfigForClient: compare}).Handshake()
	})
}
