package clienthello

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
)

// firstFlight returns the bytes with which a real client begins.
func firstFlight(t testing.TB, name string, protocols ...string) []byte {
	t.Helper()
	client, server := net.Pipe()
	defer server.Close()
	go func() { _ = tls.Client(client, &tls.Config{ServerName: name, NextProtos: protocols}).Handshake() }()
	data := make([]byte, MaxSize)
	n, err := server.Read(data)
	if err != nil {
		t.Fatal(err)
	}
	return data[:n]
}

func TestPeekLosesNothing(t *testing.T) {
	t.Parallel()
	sent := append(firstFlight(t, "Files.Example.org", "acme-tls/1"), "and more"...)
	client, server := net.Pipe()
	go func() {
		defer client.Close()
		for i := range sent {
			_, _ = client.Write(sent[i : i+1])
		}
	}()
	hello, conn, err := Peek(server, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if hello.ServerName != "files.example.org" || !hello.IsACME() || hello.IsLockstep() {
		t.Errorf("got %+v", hello)
	}
	if got, _ := io.ReadAll(conn); !bytes.Equal(got, sent) {
		t.Errorf("read %d bytes that differ from the %d sent", len(got), len(sent))
	}
}

func TestThousandsOfProtocolsAreRefused(t *testing.T) {
	t.Parallel()
	sent := firstFlight(t, "a.example", slices.Repeat([]string{"a"}, 7000)...)
	if _, err := readHello(bytes.NewReader(sent)); err == nil {
		t.Error("the hello was accepted")
	}
}

func TestOnlyBrowsersMaySendALargeHello(t *testing.T) {
	t.Parallel()
	for protocol, want := range map[string]bool{"h2": true, "lockstep-member/2": false} {
		sent := firstFlight(t, strings.Repeat("a", 4000), protocol)
		if _, err := readHello(bytes.NewReader(sent)); (err == nil) != want {
			t.Errorf("%s: got %v", protocol, err)
		}
	}
}

func TestHelloInManyRecords(t *testing.T) {
	t.Parallel()
	var sent []byte
	for part := range slices.Chunk(firstFlight(t, "a.example", "h2", "lockstep-member/2")[5:], 3) {
		sent = slices.Concat(sent, []byte{22, 3, 1, 0, byte(len(part))}, part)
	}
	hello, err := readHello(bytes.NewReader(sent))
	if err != nil || hello.ServerName != "a.example" || !hello.IsLockstep() {
		t.Errorf("got %+v, %v", hello, err)
	}
}

func FuzzHello(f *testing.F) {
	f.Add(firstFlight(f, "a.example", "h2", "lockstep-member/2"))
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	// A hello that claims 65,535 bytes, in records of four.
	f.Add(bytes.Repeat([]byte{22, 3, 1, 0, 4, 1, 0, 255, 255}, MaxSize/4))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := bytes.NewReader(data)
		_, _ = readHello(r)
		if used := len(data) - r.Len(); used > MaxSize {
			t.Errorf("read %d bytes", used)
		}
	})
}
